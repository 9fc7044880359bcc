package kube

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// maxUnreadableProblems limits how many unreadable objects Problems reports individually.
const maxUnreadableProblems = 10

// noteUnreadable records which of the delivered objects could not be decoded, and emits a Kubernetes Event for each.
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
				Warning: true, Reason: "Unreadable", Text: unreadableMessage(e.Kind, why)})
		}
	}
}

func unreadableMessage(kind, why string) string {
	effect := "Its last readable version stays in use, if there was one"
	if kind == access.name {
		effect = "All requests to its targets are denied, and a global policy keeps its last valid version, if any"
	}
	return fmt.Sprintf("Fleetgate cannot read this object: %s. %s", why, effect)
}

// unreadableProblems returns one problem for each of the first maxUnreadableProblems objects that cannot be decoded,
// and one more problem that counts the rest. The caller holds mu.
func (s *Source) unreadableProblems() (out []member.Problem) {
	refs := slices.SortedFunc(maps.Keys(s.unreadable), func(a, b member.Ref) int {
		return strings.Compare(a.String(), b.String())
	})
	for _, ref := range refs[:min(len(refs), maxUnreadableProblems)] {
		out = append(out, member.Problem{File: "cluster " + s.name, Object: ref.String(), Contained: true,
			Message: unreadableMessage(ref.Kind, s.unreadable[ref])})
	}
	if more := len(refs) - maxUnreadableProblems; more > 0 {
		out = append(out, member.Problem{File: "cluster " + s.name, Contained: true, Message: fmt.Sprintf(
			"%d more objects cannot be read. Run kubectl get events -A --field-selector reason=Unreadable", more)})
	}
	return out
}
