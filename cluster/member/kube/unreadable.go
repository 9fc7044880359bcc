package kube

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// maxUnreadable is the number of unreadable objects that the problems of a cluster name.
const maxUnreadable = 10

// noteUnreadable records which of the delivered objects are stand-ins, and tells their authors with an Event.
func (r *runner) noteUnreadable(events []member.Event) {
	for _, e := range events {
		why := e.Unreadable()
		if e.Unknown || why == r.unreadable[e.Ref()] {
			continue
		}
		r.mu.Lock()
		r.unreadable[e.Ref()] = why
		if why == "" {
			delete(r.unreadable, e.Ref())
		}
		r.mu.Unlock()
		if why != "" {
			r.log.Warn("cannot decode an object", "object", e.Ref().String(), "why", why)
			r.Notify(member.Notice{Kind: e.Kind, Namespace: e.Namespace, Name: e.Name, UID: string(e.Object.GetUID()),
				Warning: true, Reason: "Unreadable", Text: adviseUnreadable(e.Kind, why)})
		}
	}
}

func adviseUnreadable(kind, why string) string {
	effect := "Its last readable version stays in use, if there was one"
	if kind == access.name {
		effect = "All requests to its targets are denied, and a global policy keeps its last valid version, if any"
	}
	return fmt.Sprintf("Fleetgate cannot read this object: %s. %s", why, effect)
}

// unreadableProblems names the first objects that cannot be decoded. The caller holds mu.
func (s *Source) unreadableProblems() (out []member.Problem) {
	refs := slices.SortedFunc(maps.Keys(s.unreadable), func(a, b member.Ref) int {
		return strings.Compare(a.String(), b.String())
	})
	for _, ref := range refs[:min(len(refs), maxUnreadable)] {
		out = append(out, member.Problem{File: "cluster " + s.name, Object: ref.String(), Contained: true,
			Message: adviseUnreadable(ref.Kind, s.unreadable[ref])})
	}
	if more := len(refs) - maxUnreadable; more > 0 {
		out = append(out, member.Problem{File: "cluster " + s.name, Contained: true, Message: fmt.Sprintf(
			"%d more objects cannot be read. Run kubectl get events -A --field-selector reason=Unreadable", more)})
	}
	return out
}
