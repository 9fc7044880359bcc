// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// compileScope selects the live objects that a compiler needs for a change.
//
// The scope starts with the objects whose records can depend on the change, judging by the kinds of the changed
// objects. Those records also depend on other objects, which only compiling reveals. The scope is therefore widened
// until a trial compilation reads no object outside it.
type compileScope struct {
	*change
	wholeCluster bool
	// affectedNamespaces holds the namespaces whose records can depend on the change. The value is true if even the
	// namespace's unchanged routes can depend on the change.
	affectedNamespaces map[string]bool
	namespacesInScope  map[string]bool    // the namespaces whose objects are in scope, except for routes
	routes             map[event.Ref]bool // individual routes that are in scope
	allGateways        bool               // All Gateways are in scope.
}

func (c *change) newScope() *compileScope {
	r := &compileScope{change: c, wholeCluster: c.compileAll, affectedNamespaces: map[string]bool{},
		namespacesInScope: map[string]bool{"": true}, routes: map[event.Ref]bool{}}
	shared := map[string]bool{} // the namespaces with a changed object that other namespaces may use
	for _, e := range c.events {
		switch {
		case isRoute(e.Kind):
			r.routes[e.Ref()] = true
			r.markAffected(e.Namespace, false)
		case e.Kind == "Namespace":
			r.markAffected(e.Name, false)
		case translate.Local(e.Kind):
			r.markAffected(e.Namespace, true)
		case slices.Contains(kindsNeedingReferenceGrant, e.Kind):
			r.markAffected(e.Namespace, true)
			r.markGrantees(e)
			shared[e.Namespace] = true
		default:
			r.wholeCluster = true
		}
	}
	for namespace := range shared {
		for _, e := range slices.Collect(c.Objects.In(namespace)) {
			r.markGrantees(e)
			// If the namespace has an EnvoyFleet, compile the whole cluster, because any Gateway may name an EnvoyFleet
			// without a ReferenceGrant.
			r.wholeCluster = r.wholeCluster || e.Kind == "EnvoyFleet"
		}
	}
	r.markOverQuota()
	return r
}

// kindsNeedingReferenceGrant lists the kinds whose objects affect another namespace only if a ReferenceGrant gives that
// namespace access.
var kindsNeedingReferenceGrant = append(kinds.Names(kinds.MustExist),
	"TrafficPolicy", "ReferenceGrant")

func isRoute(kind string) bool { return kinds.Named(kind).Record == record.KindRoute }

func (r *compileScope) markAffected(namespace string, routes bool) {
	r.affectedNamespaces[namespace], r.namespacesInScope[namespace] = r.affectedNamespaces[namespace] || routes, true
}

// markGrantees marks as affected the namespaces to which the ReferenceGrant in the event grants access. It ignores
// events of other kinds.
func (r *compileScope) markGrantees(e event.Event) {
	if e.Kind != "ReferenceGrant" || e.Unpack() != nil || e.Object == nil {
		return
	}
	grant, ok := e.Object.(*gatewayv1.ReferenceGrant)
	r.wholeCluster = r.wholeCluster || !ok
	if ok {
		for _, from := range grant.Spec.From {
			r.markAffected(string(from.Namespace), true)
		}
	}
}

// markOverQuota marks all routes of a namespace as affected if the namespace may exceed its route limit, before or
// after the change. Adding or deleting one route can then change which of the others are accepted.
func (r *compileScope) markOverQuota() {
	limit := r.Compiler.Limits.Routes
	for namespace, all := range r.affectedNamespaces {
		if all || limit == 0 {
			continue
		}
		n := len(r.routes)
		for e := range r.Objects.In(namespace) {
			if isRoute(e.Kind) {
				n++
			}
		}
		r.affectedNamespaces[namespace] = n > limit
	}
}

// events returns the live objects in scope, except for the kinds that the compiler looks up on demand.
func (r *compileScope) events() (out []event.Event) {
	add := func(e event.Event) {
		if r.compileAll || !translate.AlwaysBorrowed(e.Kind) {
			out = append(out, e)
		}
	}
	for _, ref := range r.Unknown {
		if r.Objects.Get(ref) == nil {
			out = append(out, event.Event{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Unknown: true})
		}
	}
	if r.wholeCluster || r.allGateways {
		for e := range r.Objects.All() {
			if r.wholeCluster || e.Kind == "Gateway" && !r.namespacesInScope[e.Namespace] {
				add(e)
			}
		}
	}
	for namespace := range r.namespacesInScope {
		for e := range r.Objects.In(namespace) {
			if !r.wholeCluster && (!isRoute(e.Kind) || r.affectedNamespaces[namespace] || r.routes[e.Ref()]) {
				add(e)
			}
		}
	}
	return out
}

// referencedRecords returns the live records that must be compiled even if no route in scope refers to them. The change
// can affect these records, and a route in another namespace or a rolled-back route may still use them.
func (r *compileScope) referencedRecords() map[record.Key]bool {
	out, needed := map[record.Key]bool{}, r.wholeCluster
	for _, all := range r.affectedNamespaces {
		needed = needed || all
	}
	if !needed {
		return out
	}
	for k := range r.State.EachKey() {
		if k.Cluster == r.result.Cluster && (r.wholeCluster || r.affectedNamespaces[k.Namespace]) {
			out[k] = true
		}
	}
	return out
}

// widen adds to the scope the objects that a trial compilation tried to read, and reports whether the scope has grown.
func (r *compileScope) widen(t trialCompile) (wider bool) {
	if r.wholeCluster {
		return false
	}
	for k, changed := range t.compiledRecords {
		if _, affected := r.affectedNamespaces[k.Namespace]; !affected && !changed {
			continue
		}
		for _, ref := range t.Reads(k) {
			switch {
			case translate.AlwaysBorrowed(ref.Kind):
			case ref.Kind == "Gateway" && ref.Namespace == "":
				wider, r.allGateways = wider || !r.allGateways, true
			case isRoute(ref.Kind):
				if changed && !r.affectedNamespaces[ref.Namespace] && !r.routes[ref] && r.Objects.Get(ref) != nil {
					wider, r.routes[ref], r.namespacesInScope[ref.Namespace] = true, true, true
				}
			case !r.namespacesInScope[ref.Namespace]:
				wider, r.namespacesInScope[ref.Namespace] = true, true
			}
		}
	}
	return wider
}
