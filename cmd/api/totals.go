// SPDX-License-Identifier: Apache-2.0

package api

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Totals counts the items in a view, and how many of them are working (Count.Good). Status and Overview both take their
// numbers from it.
type Totals struct {
	Clusters     Count // good if synced
	Replicas     Count // good if live and not behind
	Gateways     Count // good if programmed
	ListenerSets Count // good if live with all listeners
	Routes       Count // good if served without problems; a route counts once per parent
	Policies     Count // good if live at all ancestors; a policy without ancestors is not counted
	Proxies      Count // good if current; includes expected proxies that have never connected
	// Fleets holds the proxy count of each fleet.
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
		if len(p.Ancestors) > 0 && p.Kind != "InferencePool" {
			t.Policies.add(!slices.ContainsFunc(p.Ancestors, func(p Parent) bool { return FirstBad(p.Conditions) != nil }))
		}
	}
	for _, n := range t.Fleets {
		t.Proxies = Count{t.Proxies.Good + n.Good, t.Proxies.Total + n.Total}
	}
	return t
}

// countClusters counts the member clusters. It includes clusters that are known only from their Gateways, as happens on
// a replica that is not the leader.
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
		for _, p := range r.Parents { // A route whose listener is not served has no Programmed condition.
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
	if v.Edge != nil { // An edge replica reports only its own proxies.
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
