// SPDX-License-Identifier: Apache-2.0

package api

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Totals counts what a view has. Status and Overview both take their numbers from it.
type Totals struct {
	Clusters     Count // the good ones are synced
	Replicas     Count // live, and not behind
	Gateways     Count // programmed
	ListenerSets Count // live with all their listeners
	Routes       Count // live; a route counts once for each parent
	Policies     Count // live at all their ancestors; one without any does not count
	Proxies      Count // current; those that a Gateway waits for count, even if they have never connected
	// Fleets has the proxies of each fleet.
	Fleets map[string]Count
}

// Totals counts the objects of a view.
func (v View) Totals() Totals {
	t := Totals{Clusters: v.countClusters(), Routes: v.countRoutes(), Fleets: v.countProxies()}
	for _, r := range v.Replicas {
		t.Replicas.add(r.Live && r.Trouble == "")
	}
	for _, g := range v.Gateways {
		t.Gateways.add(g.Programmed == "True")
	}
	for _, l := range v.ListenerSets {
		t.ListenerSets.add(FirstBad(l.Conditions) == nil &&
			!slices.ContainsFunc(l.Listeners, func(l Listener) bool { return FirstBad(l.Conditions) != nil }))
	}
	for _, p := range v.Policies {
		if len(p.Ancestors) > 0 {
			t.Policies.add(!slices.ContainsFunc(p.Ancestors, func(p Parent) bool { return FirstBad(p.Conditions) != nil }))
		}
	}
	for _, n := range t.Fleets {
		t.Proxies = Count{t.Proxies.Good + n.Good, t.Proxies.Total + n.Total}
	}
	return t
}

// countClusters includes the clusters that are known only by their Gateways, as on a replica that does not lead.
func (v View) countClusters() (n Count) {
	known := map[string]bool{}
	for _, c := range v.Clusters {
		known[c.Name] = true
		n.add(c.State() == "Synced")
	}
	for _, g := range v.Gateways {
		known[g.Cluster] = true
	}
	return Count{Good: n.Good, Total: len(known)}
}

func (v View) countRoutes() Count {
	if v.RouteCount != nil {
		return *v.RouteCount
	}
	n := Count{Good: v.LiveRoutes, Total: v.LiveRoutes}
	for _, r := range v.Routes {
		for _, p := range r.Parents { // a route whose listener is not served lacks the condition
			served := p.Controller != "" || FindCondition(p.Conditions, ConditionProgrammed).Status == "True"
			n.add(served && FirstBad(p.Conditions) == nil)
		}
	}
	return n
}

func (v View) countProxies() map[string]Count {
	fleets := map[string]Count{}
	for _, p := range v.Proxies {
		state, _ := ProxyState(p)
		n := fleets[p.Fleet]
		n.add(state == "Current")
		fleets[p.Fleet] = n
	}
	if v.Edge != nil { // it answers only for its own proxies
		return fleets
	}
	for _, g := range v.Gateways {
		name := record.FleetName(g.Cluster, g.Namespace, g.Name)
		fleets[name] = Count{Good: fleets[name].Good, Total: max(fleets[name].Total, g.Proxies)}
	}
	return fleets
}

func (c *Count) add(good bool) {
	c.Total++
	if good {
		c.Good++
	}
}
