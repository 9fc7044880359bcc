package planner

import (
	"maps"
	"reflect"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// refusal is a plan.Refusal together with the refused object and the cause.
type refusal struct {
	plan.Refusal
	subject rootcause.Object
	cause   record.Cause
}

func (r refusal) finding() rootcause.Finding {
	// Group only two kinds of refusal by root cause: those of AccessPolicies, and those of listeners that deny all
	// requests. A plan omits problems that already exist, so a listener's denial of all requests must not be hidden
	// under another problem of that listener.
	if r.subject.Kind != "AccessPolicy" && !rootcause.IsFailClosed(r.Reason) {
		return rootcause.Finding{}
	}
	return rootcause.Finding{Subject: r.subject, Reason: r.Reason, Code: r.Code, Cause: r.cause}
}

// findRefusals adds the refusals to the result, grouped by root cause.
func (c *comparison) findRefusals() {
	amend := func(cause refusal, _ []refusal, text string) refusal {
		cause.Message += text
		return cause
	}
	for _, r := range rootcause.Fold(c.refusals(), refusal.finding, amend) {
		c.result.Refused.Add(r.Refusal)
	}
	c.findMissingGatewayClasses()
}

// refusals returns all problems that the changed objects would have, and the new problems of unchanged objects.
func (c *comparison) refusals() (out []refusal) {
	keys := c.after.Objects()
	slices.SortFunc(keys, record.Key.Compare)
	for _, k := range keys {
		var ref event.Ref
		ref.Kind, ref.Namespace, ref.Name = translate.ObjectOf(k)
		name := ref.String() + c.clusterSuffix(k)
		now, known := statusview.Refusals(c.after.State, k)
		var old []statusview.Refusal
		if !known {
			now = c.noLongerServed(k, ref)
		} else if len(now) > 0 && !c.changed[name] {
			old, _ = statusview.Refusals(c.before.State, k)
		}
		for _, r := range now {
			if !slices.Contains(old, r) {
				out = append(out, refusal{
					plan.Refusal{Object: name, Part: r.Part, Place: c.positionOf(k, ref), Reason: r.Reason,
						Message: r.Message, Code: r.Code},
					rootcause.Object{Cluster: k.Cluster, Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}, r.Cause})
			}
		}
	}
	return out
}

func (c *comparison) positionOf(k record.Key, ref event.Ref) string {
	if k.Cluster != c.result.Cluster {
		return ""
	}
	return c.manifestPositions[ref]
}

// noLongerServed returns a refusal for an object that has a status today, but none after the change. It must be called
// only for objects without a status after the change.
func (c *comparison) noLongerServed(k record.Key, ref event.Ref) []statusview.Refusal {
	if _, known := statusview.Refusals(c.before.State, k); known {
		return []statusview.Refusal{{Reason: "NotServed",
			Message: "Fleetgate would no longer serve it: check the name and the class of its Gateway"}}
	}
	if c.changed[ref.String()+c.clusterSuffix(k)] && (k.Kind == record.KindRoute || k.Kind == record.KindListenerSet) {
		c.addNote("%s belongs to no Gateway of Fleetgate", ref)
	}
	return nil
}

// findMissingGatewayClasses adds a refusal for each changed Gateway whose GatewayClass does not exist. Such a Gateway
// gets no status that would show the problem.
func (c *comparison) findMissingGatewayClasses() {
	for _, e := range c.events {
		g, ok := e.Object.(*gatewayv1.Gateway)
		if !ok {
			continue
		}
		class := event.Ref{Kind: "GatewayClass", Name: string(g.Spec.GatewayClassName)}
		if c.Objects.Get(class) == nil && c.manifestObjects[class] == nil {
			c.result.Refused.Add(plan.Refusal{Object: e.Ref().String(), Place: c.manifestPositions[e.Ref()],
				Reason:  "NoClass",
				Message: class.String() + " does not exist: correct the name, or create it", Code: record.CodeClassNotFound})
		}
	}
}

// findEmptyBackends adds a refusal for each changed route that would begin to use a backend without a ready endpoint.
// newer holds the records that the change writes.
func (c *comparison) findEmptyBackends(newer map[record.Key]*record.Content) {
	for _, k := range slices.SortedFunc(maps.Keys(newer), record.Key.Compare) {
		var ref event.Ref
		ref.Kind, ref.Namespace, ref.Name = translate.ObjectOf(k)
		if k.Kind != record.KindRoute || newer[k] == nil || !c.changed[ref.String()] || len(c.after.Bindings(k)) == 0 {
			continue
		}
		known := map[api.Ref]bool{}
		for _, backend := range c.before.BackendsOf(k) {
			known[problems.BackendRef(backend)] = known[problems.BackendRef(backend)] ||
				explain.LacksEndpoints(c.before.State, backend)
		}
		_, verdicts := (&hostnames.Reader{State: c.after.State}).Served(k, "")
		for _, backend := range hostnames.Needs(verdicts) {
			f := problems.EmptyBackendFinding(backend, api.Ref{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}, 1)
			if !known[f.Subject] && explain.LacksEndpoints(c.after.State, backend) {
				known[f.Subject] = true
				c.result.Refused.Add(plan.Refusal{Object: ref.String(), Place: c.positionOf(k, ref), Reason: f.Reason,
					Message: f.Message})
			}
		}
	}
}

// noteHolds says that a Gateway would hold a refused edit of a route, since the plan shows that edit as served.
func (c *comparison) noteHolds(newer map[record.Key]*record.Content) {
	for _, k := range slices.SortedFunc(maps.Keys(newer), record.Key.Compare) {
		var ref event.Ref
		ref.Kind, ref.Namespace, ref.Name = translate.ObjectOf(k)
		if k.Kind != record.KindRoute || newer[k] == nil || !slices.ContainsFunc(c.result.Refused.Items,
			func(r plan.Refusal) bool { return r.Object == ref.String() }) {
			continue
		}
		if slices.ContainsFunc(c.before.Bindings(k), func(at assemble.Binding) bool {
			served, _ := c.before.InEffect("", at.Gateway)
			infrastructure := record.AsGateway(served.Value).Infrastructure
			return infrastructure != nil && infrastructure.HoldsEdits
		}) {
			c.addNote("%s is on a Gateway with holdFailingEdits, so its present version may stay in use: the plan "+
				"shows the edit as if it were not held", ref)
		}
	}
}

// noteFailingRouteRules adds a note for each route rule that would start to fail without any condition reporting the
// failure. newer holds the records that the change writes.
func (c *comparison) noteFailingRouteRules(newer map[record.Key]*record.Content) {
	// A change of a Gateway or a ListenerSet can change the policies in front of any route.
	listeners := false
	for k := range newer {
		listeners = listeners || k.Kind == record.KindGateway || k.Kind == record.KindListenerSet
	}
	routes := slices.DeleteFunc(c.after.Routes(), func(k record.Key) bool {
		if !listeners && newer[k] == nil {
			return true
		}
		after := hostnames.RuleFinding(c.after.State, k)
		return after == nil || reflect.DeepEqual(after, hostnames.RuleFinding(c.before.State, k))
	})
	for _, f := range hostnames.RuleFindings(c.after.State, routes) {
		c.addNote("%s", f)
	}
}
