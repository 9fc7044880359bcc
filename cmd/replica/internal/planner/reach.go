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

// reach selects the live objects that a compiler needs for a change: those whose records can depend on the change, and
// those on which these records depend. The first follow from the kinds that change. The others are what the compiler
// turns out to read, so a reach widens until a trial has read nothing beyond it.
type reach struct {
	*change
	everywhere bool
	// affected has the namespaces whose records can depend on the change, and whether their other routes can.
	affected map[string]bool
	read     map[string]bool    // the namespaces whose objects are given, apart from routes
	routes   map[event.Ref]bool // further routes that are given
	gateways bool               // all Gateways are given
}

func (c *change) newReach() *reach {
	r := &reach{change: c, everywhere: c.whole, affected: map[string]bool{}, read: map[string]bool{"": true},
		routes: map[event.Ref]bool{}}
	shared := map[string]bool{} // the namespaces in which something changes that others may use
	for _, e := range c.events {
		switch {
		case isRoute(e.Kind):
			r.routes[e.Ref()] = true
			r.affect(e.Namespace, false)
		case e.Kind == "Namespace":
			r.affect(e.Name, false)
		case translate.Local(e.Kind):
			r.affect(e.Namespace, true)
		case slices.Contains(granted, e.Kind):
			r.affect(e.Namespace, true)
			r.affectGrantees(e)
			shared[e.Namespace] = true
		default:
			r.everywhere = true
		}
	}
	for namespace := range shared {
		for _, e := range slices.Collect(c.Objects.In(namespace)) {
			r.affectGrantees(e)
			r.everywhere = r.everywhere || e.Kind == "EnvoyFleet" // Any Gateway may name it, without a grant.
		}
	}
	r.affectQuotas()
	return r
}

// granted lists the kinds that matter to another namespace only if a ReferenceGrant names it.
var granted = append(kinds.Names(kinds.MustExist),
	"TrafficPolicy", "ReferenceGrant")

func isRoute(kind string) bool { return kinds.Named(kind).Record == record.KindRoute }

func (r *reach) affect(namespace string, routes bool) {
	r.affected[namespace], r.read[namespace] = r.affected[namespace] || routes, true
}

// affectGrantees adds the namespaces that an object names, if it is a ReferenceGrant.
func (r *reach) affectGrantees(e event.Event) {
	if e.Kind != "ReferenceGrant" || e.Unpack() != nil || e.Object == nil {
		return
	}
	grant, ok := e.Object.(*gatewayv1.ReferenceGrant)
	r.everywhere = r.everywhere || !ok
	if ok {
		for _, from := range grant.Spec.From {
			r.affect(string(from.Namespace), true)
		}
	}
}

// affectQuotas adds the routes of the namespaces that may exceed their limit, before or after the change.
func (r *reach) affectQuotas() {
	limit := r.Compiler.Limits.Routes
	for namespace, all := range r.affected {
		if all || limit == 0 {
			continue
		}
		n := len(r.routes)
		for e := range r.Objects.In(namespace) {
			if isRoute(e.Kind) {
				n++
			}
		}
		r.affected[namespace] = n > limit
	}
}

// events returns the live objects within the reach, except those that the compiler looks up.
func (r *reach) events() (out []event.Event) {
	add := func(e event.Event) {
		if r.whole || !translate.AlwaysBorrowed(e.Kind) {
			out = append(out, e)
		}
	}
	for _, ref := range r.Unknown {
		if r.Objects.Get(ref) == nil {
			out = append(out, event.Event{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Unknown: true})
		}
	}
	if r.everywhere || r.gateways {
		for e := range r.Objects.All() {
			if r.everywhere || e.Kind == "Gateway" && !r.read[e.Namespace] {
				add(e)
			}
		}
	}
	for namespace := range r.read {
		for e := range r.Objects.In(namespace) {
			if !r.everywhere && (!isRoute(e.Kind) || r.affected[namespace] || r.routes[e.Ref()]) {
				add(e)
			}
		}
	}
	return out
}

// referenced returns the live records that the change can affect although no route within the reach refers to them. A
// route of another namespace may, or one that is rolled back.
func (r *reach) referenced() map[record.Key]bool {
	out, needed := map[record.Key]bool{}, r.everywhere
	for _, all := range r.affected {
		needed = needed || all
	}
	if !needed {
		return out
	}
	for k := range r.State.EachKey() {
		if k.Cluster == r.result.Cluster && (r.everywhere || r.affected[k.Namespace]) {
			out[k] = true
		}
	}
	return out
}

// widen adds what a trial has read beyond the reach, and reports whether there was anything.
func (r *reach) widen(t trial) (wider bool) {
	if r.everywhere {
		return false
	}
	for k, changed := range t.visited {
		if _, affected := r.affected[k.Namespace]; !affected && !changed {
			continue
		}
		for _, ref := range t.Reads(k) {
			switch {
			case translate.AlwaysBorrowed(ref.Kind):
			case ref.Kind == "Gateway" && ref.Namespace == "":
				wider, r.gateways = wider || !r.gateways, true
			case isRoute(ref.Kind):
				if changed && !r.affected[ref.Namespace] && !r.routes[ref] && r.Objects.Get(ref) != nil {
					wider, r.routes[ref], r.read[ref.Namespace] = true, true, true
				}
			case !r.read[ref.Namespace]:
				wider, r.read[ref.Namespace] = true, true
			}
		}
	}
	return wider
}
