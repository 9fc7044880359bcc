package survey

import (
	"cmp"
	"context"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// The bounds of a graph.
const (
	maxRoutes     = 25
	maxSets       = 10 // besides those to which its routes are attached
	maxAddresses  = 12
	maxVersions   = 20
	maxProxyNames = 12
	maxEffective  = 8 // listeners for which the policies of each rule are listed
)

// drawing is a graph in the making.
type drawing struct {
	api.Graph
	state    *assemble.State
	source   Source
	view     api.View // of the Gateways of the subject's cluster
	proxies  map[string][]xds.Report
	bindings []assemble.Binding // of the routes that were added
}

// Graph returns a Gateway or a route from the listeners to the pods.
func (s *Survey) Graph(ctx context.Context, q api.GraphQuery) (api.Graph, error) {
	v, err := s.View(ctx, api.Query{Only: api.Gateways, Cluster: q.Cluster, OmitLive: true})
	if err != nil {
		return api.Graph{}, err
	}
	d := &drawing{state: s.State(), source: s.Source, view: v, proxies: map[string][]xds.Report{},
		Graph: api.Graph{Subject: api.Ref(q), Index: v.Index, Notice: v.Notice, Gateways: []api.GraphGateway{},
			Routes: []api.GraphRoute{}, Backends: []api.GraphBackend{}}}
	for _, p := range v.Proxies {
		d.proxies[p.Fleet] = append(d.proxies[p.Fleet], p)
	}
	for _, c := range v.Clusters {
		if c.Name == q.Cluster {
			d.Notice = cmp.Or(d.Notice, v.Unread(c))
		}
	}
	k := keyOf(d.Subject)
	if k.Kind == record.KindGateway {
		d.drawGateway(k, s.outlineOf(k))
		s.annotateGraph(&d.Graph)
		return d.Graph, nil
	}
	routes, err := s.View(ctx, api.Query{Only: api.Routes, Cluster: q.Cluster, Namespace: q.Namespace, Name: q.Name})
	if i := slices.IndexFunc(routes.Routes, func(r api.Route) bool { return r.Kind == q.Kind }); i >= 0 {
		d.drawRoute(k, routes.Routes[i])
		s.annotateGraph(&d.Graph)
	}
	return d.Graph, err
}

// drawRoute draws a route with its parents. route is its entry in the view.
func (d *drawing) drawRoute(k record.Key, route api.Route) {
	s, ok := d.state.RouteStatus(k)
	d.Found = ok
	if !ok {
		return
	}
	gateways, fleet := gatewaysOf(k, s), record.Key{}
	d.bindings = d.state.Bindings(k)
	if len(d.bindings) > 0 {
		fleet = d.bindings[0].Gateway
	}
	if len(route.Parents) == 0 { // no status has been written yet
		route.Parents = d.routeOf(k, s).Parents
	}
	d.addRoute(k, route, fleet, d.bindings)
	for _, key := range gateways {
		g, ok := d.gateway(key, s.Index, nil)
		if !ok {
			continue
		}
		attached := slices.DeleteFunc(slices.Clone(g.Listeners), func(l api.Listener) bool {
			return !slices.Contains(d.Routes[0].Listeners, api.ListenerRef{Gateway: nameOf(key), Listener: l.Name})
		})
		if len(attached) > 0 {
			g.Listeners, g.MoreListeners = attached, g.MoreListeners+len(g.Listeners)-len(attached)
		}
		d.Gateways = append(d.Gateways, g)
	}
}

// An outline is the part of a Gateway that its graph shows. Objects with a finding come first.
type outline struct {
	routes, sets []record.Key
	routeCount   int // of all routes of the Gateway
}

func (s *Survey) outlineOf(gateway record.Key) outline {
	troubles, version := s.current()
	return s.outlines.get(version, gateway, func() outline {
		state, others := s.State(), first[record.Key]{n: maxRoutes, compare: record.Key.Compare}
		for route := range state.EachRouteOf(gateway) {
			others.add(route)
		}
		routes, sets := troubled(gateway, troubles)
		return outline{routes: appendNew(routes, others.values, maxRoutes),
			sets: appendNew(sets, state.ListenerSetsOf(gateway), maxSets), routeCount: len(others.values) + others.more}
	})
}

// drawGateway draws a Gateway with its first routes and ListenerSets.
func (d *drawing) drawGateway(k record.Key, o outline) {
	for _, route := range o.routes {
		if s, ok := d.state.RouteStatus(route); ok {
			here := slices.DeleteFunc(d.state.Bindings(route), func(b assemble.Binding) bool { return b.Gateway != k })
			d.bindings = append(d.bindings, here...)
			d.addRoute(route, d.routeOf(route, s), k, here)
		}
	}
	d.MoreRoutes = max(0, o.routeCount-len(d.Routes))
	const newest = ^uint64(0)
	if g, ok := d.gateway(k, newest, slices.Clone(o.sets)); ok {
		d.Found, d.Gateways = true, append(d.Gateways, g)
	}
}

// troubled returns the first routes and ListenerSets of a Gateway that have a finding.
func troubled(gateway record.Key, troubles []*trouble) (routes, sets []record.Key) {
	found := first[*trouble]{n: maxFindings, compare: urgency}
	for _, t := range troubles {
		if slices.Contains(t.gateways, gateway) {
			found.add(t)
		}
	}
	for _, t := range found.values {
		if t.key.Kind == record.KindListenerSet {
			sets = appendNew(sets, []record.Key{t.key}, maxSets)
		} else if t.Graph != nil && t.Graph.Kind != "Gateway" {
			routes = appendNew(routes, []record.Key{keyOf(*t.Graph)}, maxRoutes)
		}
	}
	return routes, sets
}

// appendNew appends the values that a list lacks, while it is shorter than a limit.
func appendNew[T comparable](list, values []T, limit int) []T {
	for _, v := range values {
		if len(list) >= limit {
			break
		}
		if !slices.Contains(list, v) {
			list = append(list, v)
		}
	}
	return list
}

// gateway returns a Gateway with some of its ListenerSets, and with those that have a route of the graph. index is that
// of the graph's subject.
func (d *drawing) gateway(k record.Key, index uint64, sets []record.Key) (api.GraphGateway, bool) {
	i := slices.IndexFunc(d.view.Gateways, func(g api.Gateway) bool {
		return g.Namespace == k.Namespace && g.Name == k.Name
	})
	if i < 0 {
		return api.GraphGateway{}, false
	}
	fleet := fleetOf(k)
	g := api.GraphGateway{Gateway: d.view.Gateways[i]}
	g.Versions = versionsOf(d.proxies[fleet], d.source.Due(fleet, index))
	served, _ := d.state.InEffect(fleet, k)
	if r, ok := served.Value.(*record.Gateway); ok {
		g.Policies = d.policies(explain.PoliciesOf(r.Object, r.Policies))
	}
	for _, b := range d.bindings {
		if b.Gateway == k && b.Set != nil {
			sets = appendNew(sets, []record.Key{*b.Set}, maxSets+maxRoutes)
		}
	}
	for _, set := range sets {
		s, _ := d.state.ListenerSetStatus(set)
		listeners, _ := listenersOf(set, s)
		g.Listeners = slices.Concat(g.Listeners, listeners)
		served, _ := d.state.InEffect(fleet, set)
		if r, ok := served.Value.(*record.ListenerSet); ok {
			g.Policies = append(g.Policies, d.policies(explain.PoliciesOf(r.Object, r.Policies))...)
		}
	}
	listeners, _ := d.state.SizeOf(k)
	g.MoreListeners = max(0, listeners-len(g.Listeners))
	return g, true
}

// versionsOf groups proxies by their state and by what they have acknowledged, the oldest first.
func versionsOf(proxies []xds.Report, due uint64) []api.ProxyVersion {
	var out []api.ProxyVersion
	for _, p := range proxies {
		state, why := api.ProxyState(p)
		i := slices.IndexFunc(out, func(v api.ProxyVersion) bool { return v.State == state && v.Acked == p.Acked })
		if i < 0 {
			i = len(out)
			out = append(out, api.ProxyVersion{Acked: p.Acked, State: state, Why: clip(why),
				HasSubject: p.Acked >= due})
		}
		out[i].Count++
		if out[i].Count <= maxProxyNames {
			out[i].Proxies = append(out[i].Proxies, p.Name())
		}
	}
	slices.SortStableFunc(out, func(a, b api.ProxyVersion) int { return cmp.Compare(a.Acked, b.Acked) })
	out, _ = head(out, maxVersions)
	return out
}

// routeOf describes a route without asking the leader for its status.
func (d *drawing) routeOf(k record.Key, s assemble.RouteStatus) api.Route {
	ref := refOf(k)
	out := api.Route{Cluster: ref.Cluster, Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name,
		Hostnames: append([]string{}, s.Hostnames...), Generation: s.Object.Generation, Index: s.Index}
	if s.RolledBack {
		out.RolledBack = s.Pending
	}
	out.Parents = statusview.ComposedParents(s, func(fleet string) (c status.Convergence) {
		due := d.source.Due(fleet, s.Index)
		for _, p := range d.proxies[fleet] {
			c.Counted++
			if p.Acked >= due {
				c.Acked++
			}
		}
		return c
	})
	return out
}

// policies adds their conditions to policies.
func (d *drawing) policies(all []explain.Policy) (out []api.GraphPolicy) {
	for _, p := range all {
		if p.Global { // The version that is in force is a valid one.
			out = append(out, api.GraphPolicy{Policy: p, Conditions: []api.Condition{}})
			continue
		}
		s, _ := d.state.PolicyStatus(record.Key{Cluster: d.Subject.Cluster, Namespace: p.Namespace,
			Kind: record.KindPolicy, Name: record.Join(p.Kind, p.Name)})
		out = append(out, api.GraphPolicy{Policy: p, Conditions: statusview.PolicyConditions(s)})
	}
	return out
}
