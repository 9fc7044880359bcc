// Package rollout determines from a view of the group whether proxies run the latest version of an object. It does not
// rely on a status that is older than the object's last edit, or that comes from a group without a leader.
package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// Target is the object of a rollout: a Gateway, a ListenerSet, a route, an AccessPolicy or a TrafficPolicy.
type Target struct {
	Kind, Namespace, Name string // Namespace "" = any
	Cluster               string // member cluster, "" = every one that has the object
	Spec                  string // api.SpecHash that the object must have, "" = any
	Generation            int64  // metadata.generation that the object must have at least
	Deleted               bool   // the target is reached when no proxy runs the object any more
	RolledBack            bool   // the target is reached when all proxies run the version that it is rolled back to
	NeedsPods             bool   // a route is not live while a backend or authorization server of it has no ready pod
}

// String returns the target as users name it: kind/name.
func (t Target) String() string { return strings.ToLower(t.Kind) + "/" + t.Name }

// Outcome is the state of a target according to a view.
type Outcome int

const (
	Pending    Outcome = iota
	Reached            // proxies run the target, or no longer run it if it is to be deleted
	Impossible         // the target cannot be reached, however long the caller waits
)

// Judge returns the state of the target over all member clusters that have it, and the reason.
func (t Target) Judge(v api.View) (Outcome, string) {
	if v.Leader == "" {
		return Pending, "the group has no leader, so no change can become live"
	}
	if t.RolledBack { // which does not depend on whether its cluster is being read
		return t.judgeRolledBack(v)
	}
	all := t.objects(v)
	if why := t.unread(v, all); why != "" {
		return Pending, why
	}
	if t.Deleted {
		return judgeDeleted(v, all)
	}
	if len(all) == 0 {
		if why := refusal(v, served{kind: t.Kind, namespace: t.Namespace, name: t.Name}); why != "" {
			return Impossible, why
		}
		return Pending, t.whyAbsent(v)
	}
	said := map[Outcome][]string{}
	for _, o := range all {
		got, why := o.judge(v, t)
		why = o.withFailure(got, why)
		if got == Reached && t.NeedsPods && o.lacksPods() {
			got = Pending
		}
		if got != Pending && o.unread != "" && refusal(v, o) == "" { // an invalid manifest is never read
			got, why = Pending, o.unread
		}
		if len(all) > 1 {
			why = "cluster " + o.cluster + ": " + why
		}
		said[got] = append(said[got], why)
	}
	for _, worst := range []Outcome{Impossible, Pending} {
		if len(said[worst]) > 0 {
			return worst, said[worst][0]
		}
	}
	if v.Unheard {
		return Pending, "no proxy has connected since the replicas started"
	}
	return Reached, strings.Join(slices.Compact(said[Reached]), "; ") // many namespaces may have the name
}

// whyAbsent says why a view lacks the target. A Gateway whose class does not exist belongs to no controller.
func (t Target) whyAbsent(v api.View) string {
	for _, f := range v.Failures {
		if s := f.Subject; s.Kind == t.Kind && s.Name == t.Name && cmp.Or(t.Namespace, s.Namespace) == s.Namespace &&
			cmp.Or(t.Cluster, s.Cluster) == s.Cluster {
			return f.Reason + ": " + f.Message
		}
	}
	return "there is no such object"
}

// withFailure adds to the reason for an outcome why requests fail. That does not change the outcome.
func (o served) withFailure(got Outcome, why string) string {
	if o.failure == nil || got == Impossible {
		return why
	}
	return why + "; requests fail: " + o.failure.String()
}

// lacksPods reports whether the object is a route whose requests fail because a Service has no ready pod.
func (o served) lacksPods() bool {
	return strings.HasSuffix(o.kind, "Route") && o.failure != nil && o.failure.Reason == "NoEndpoints"
}

// judgeDeleted returns whether the objects are no longer served.
func judgeDeleted(v api.View, left []served) (Outcome, string) {
	if len(left) > 0 && left[0].restored != "" {
		return Impossible, "RolledBack: " + left[0].restored
	}
	if len(left) > 0 && left[0].gone {
		return Pending, "it was deleted from cluster " + left[0].cluster + ", but is still served; see fleetgate " +
			"deletions list"
	}
	if len(left) > 0 {
		return Pending, "it still exists in cluster " + left[0].cluster
	}
	for _, p := range v.Proxies {
		if state, why := api.ProxyState(p); state == "Behind" {
			return Pending, "proxy " + p.Name() + " is behind: " + why
		}
	}
	if len(v.Unconverged) > 0 {
		return Pending, "proxies of " + v.Unconverged[0] + " have not acknowledged the newest change"
	}
	return Reached, "no proxy serves it"
}

// served is an object of any kind that proxies run.
type served struct {
	cluster, kind, namespace, name string
	where                          string
	gone                           bool  // deleted from its member cluster
	newest                         int64 // generation in the member cluster
	spec                           string
	parts                          [][]api.Condition // one for each of Fleetgate's parents of a route
	programmed                     string            // type of the condition that says whether proxies have ACKed it
	unread                         string            // see api.MemberState
	restored                       string            // describes the rollback that serves it although it is deleted
	listeners                      []api.Listener
	proxies                        *api.Count // see api.Route
	failure                        *api.Finding
	global                         bool // see api.Policy
	held                           bool // see api.Route
}

func servedObjects(v api.View) []served {
	var out []served
	for _, g := range v.Gateways {
		out = append(out, served{g.Cluster, "Gateway", g.Namespace, g.Name, g.Where, g.Gone,
			max(g.Newest, g.Generation), g.SpecHash, [][]api.Condition{g.Conditions}, "Programmed", g.Unread, "",
			g.Listeners, nil, g.Failure, false, false})
	}
	for _, l := range v.ListenerSets {
		out = append(out, served{l.Cluster, "ListenerSet", l.Namespace, l.Name, l.Where, l.Gone,
			max(l.Newest, l.Generation), l.SpecHash, [][]api.Condition{l.Conditions}, "Programmed", l.Unread, "",
			l.Listeners, nil, l.Failure, false, false})
	}
	for _, r := range v.Routes {
		o := served{r.Cluster, r.Kind, r.Namespace, r.Name, r.Where, r.Gone, max(r.Newest, r.Generation), r.SpecHash,
			nil, api.ConditionProgrammed, r.Unread, "", nil, r.Proxies, r.Failure, false, r.Held}
		if r.Gone && r.Generation == 0 { // with a generation, its deletion is about to end the rollback
			o.restored = r.RolledBack
		}
		for _, p := range r.Parents {
			if p.Controller == "" {
				o.parts = append(o.parts, p.Conditions)
			}
		}
		out = append(out, o)
	}
	return append(out, servedPolicies(v)...)
}

// judge returns whether proxies run the newest generation of the object.
func (o served) judge(v api.View, t Target) (Outcome, string) {
	switch why := refusal(v, o); {
	case why != "":
		return Impossible, why
	case o.gone && o.restored == "":
		return Pending, "it was deleted from its cluster, but its last version is still served"
	case t.Spec != "" && t.Spec != o.spec:
		return Pending, fmt.Sprintf("generation %d in the cluster differs from the manifest: apply the manifest", o.newest)
	case o.newest < t.Generation:
		return Pending, fmt.Sprintf("the cluster has generation %d", o.newest)
	case len(o.parts) == 0:
		return Pending, "none of its parents belongs to Fleetgate"
	}
	say := ""
	for _, conditions := range o.parts {
		got, why := o.judgeConditions(conditions)
		if got != Reached {
			return got, why
		}
		say = why
	}
	if c := o.proxies; c != nil && c.Good < c.Total { // the status may be older than a change of another object
		return judgeProxies(c)
	}
	for _, l := range o.listeners {
		if bad := api.Cause(l.Conditions); bad != nil {
			return Pending, fmt.Sprintf("listener %s: %s: %s", l.Name, bad.Reason, bad.Message)
		}
	}
	return Reached, say
}

// isFinal reports whether a reason means that a generation will not be programmed, however long one waits.
func isFinal(kind, reason string) bool {
	return reason == "Rejected" || reason == "RolledBack" ||
		kind == "AccessPolicy" && slices.Contains([]string{"Stopped", "Expired", "NotAllowed"}, reason)
}

// judgeConditions considers only conditions of the current generation.
func (o served) judgeConditions(conditions []api.Condition) (Outcome, string) {
	c, generation := api.FindCondition(conditions, o.programmed), o.newest
	for _, each := range conditions {
		if each.ObservedGeneration < generation {
			return Pending, fmt.Sprintf("generation %d has no status yet: condition %s is for %d", generation, each.Type,
				each.ObservedGeneration)
		}
	}
	if bad := api.Cause(conditions); bad != nil {
		if isFinal(o.kind, c.Reason) && c.Status != "True" && !o.held {
			return Impossible, c.Reason + ": " + c.Message
		}
		if o.kind == "AccessPolicy" && !o.global && bad.Type == "PartiallyInvalid" { // A locked user causes that.
			rest := "; proxies have yet to acknowledge the rest: "
			if c.Status == "True" {
				rest = "; the rest is in effect: "
			}
			return Pending, bad.Reason + ": " + bad.Message + rest + c.Message
		}
		if o.global && bad.Type != c.Type { // The message says which version stays in force.
			return Pending, bad.Reason + ": " + bad.Message + "; " + c.Message
		}
		return Pending, bad.Reason + ": " + bad.Message
	}
	if accepted := api.FindCondition(conditions, "Accepted"); c.Status == "" && accepted.Message != "" {
		return Pending, "no proxy serves it: " + accepted.Message
	}
	if c.Status != "True" {
		return Pending, "no proxy has acknowledged it yet"
	}
	return Reached, c.Message
}

// refusal returns the problem that keeps the newest version of an object from being accepted, "" if there is none.
func refusal(v api.View, o served) string {
	file, _, _ := strings.Cut(o.where, ":")
	name := member.Ref{Kind: o.kind, Namespace: o.namespace, Name: o.name}.String()
	for _, p := range v.Problems {
		if o.cluster != "" && p.Cluster != o.cluster {
			continue
		}
		if p.Object == name || p.Object == "" && file != "" && p.File == file {
			return p.Where() + ": " + p.Message
		}
	}
	return ""
}
