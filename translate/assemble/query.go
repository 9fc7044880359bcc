package assemble

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// GatewayStatus returns the status of a managed Gateway.
func (s *State) GatewayStatus(k record.Key) (GatewayStatus, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f := s.fleets[k]
	if f == nil {
		return s.unusableGateway(k)
	}
	out := gatewayStatus(f.gateway)
	if newest := rejectedAs[record.Gateway](s.entries[k]); newest != nil {
		out.Object, out.Rejected = newest.Object, true
		observe(newest.Object, out.Conditions)
		for _, l := range out.Listeners {
			observe(newest.Object, l.Conditions)
		}
	}
	return out, true
}

// RouteStatus returns the status of a route, whether or not a managed Gateway accepts it.
func (s *State) RouteStatus(k record.Key) (RouteStatus, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.routes[k]
	if r == nil {
		return RouteStatus{}, false
	}
	out := RouteStatus{Index: r.index, Pending: r.live.pending, Rejected: r.live.rejected,
		RolledBack: r.live.rolledBack, Held: r.live.held}
	newest := r.newest()
	if newest == nil {
		return s.unusableRoute(k, r), true
	}
	route := newest.value.(*record.Route)
	if out.RolledBack { // the status is written to the newest version of the object
		route = new(*route)
		route.Object = r.cur.route().Object
	}
	out.Object, out.Hostnames = route.Object, route.Hostnames
	for _, p := range append(slices.Clip(route.Parents), r.defaultParents(route)...) {
		parent, ok := parentKey(k.Cluster, p)
		if !ok {
			continue
		}
		if name := p.Namespace + "/" + p.Name; !s.exists(parent) && !slices.Contains(out.MissingParents, name) {
			out.MissingParents = append(out.MissingParents, name)
		}
		if a, o := r.outcome(p); a != nil && s.fleets[a.gateway.key] != nil {
			out.Parents = append(out.Parents, parentStatus(k, s.withBackends(route, newest, a), o, a,
				r.in(a.gateway.fleet), newest))
		}
	}
	return out, true
}

// withBackends adds to a route's problems those that are known only from the records of its backends, and those that
// result from where the route is attached.
func (s *State) withBackends(r *record.Route, d *decoded, a *attachment) *record.Route {
	out := *r
	add := func(p *record.Problem) { out.Problems = append(slices.Clip(out.Problems), *p) }
	if len(a.bindings) > 0 {
		m := s.meetingOf(r, d.Refs, a)
		out.Problems = slices.Concat(out.Problems, m.droppedHeaders(), m.limitedSettings(), m.serviceNotices(),
			s.failoverNotices(m), problemsOf(m.headersOfPolicies()), a.gateway.addressing.closedRules(r))
	}
	for _, k := range d.Refs {
		if e := liveAs[record.Endpoints](s.entries[k]); e != nil && e.Problem != nil {
			add(e.Problem)
		}
		b := liveAs[record.Backend](s.entries[k])
		if b == nil {
			continue
		}
		if b.Problem != nil {
			add(b.Problem)
		}
		out.Problems = append(out.Problems, s.unverifiedOfRoute(k, b, a)...)
		if b.TLS == nil || !b.TLS.Own {
			continue
		}
		if key := b.ClientKey(); key != nil {
			if secret := liveAs[record.Secret](s.entries[*key]); secret != nil && secret.Problem != nil {
				add(secret.Problem)
			}
		}
		if l := a.passes(); l != nil {
			add(&record.Problem{Condition: string(gatewayv1.RouteConditionResolvedRefs),
				Reason: string(gatewayv1.RouteReasonUnsupportedProtocol), Rule: -1,
				Message: fmt.Sprintf("listener %q passes TLS through, but %s tells the proxy to use TLS itself: set "+
					"its tls.mode to None, or terminate TLS at the listener", l.Name, describe(k))})
		}
	}
	return &out
}

// describe returns kind, namespace and name of the object that a backend is compiled from.
func describe(backend record.Key) string {
	kind, name := backend.BackendObject()
	return fmt.Sprintf("%s %s/%s", kind, backend.Namespace, name)
}

// passes returns a TLS passthrough listener to which the route is bound, nil = none.
func (a *attachment) passes() *listener {
	for _, b := range a.bindings {
		if len(b.configs) == 0 && b.listener.passes() {
			return b.listener
		}
	}
	return nil
}

// defaultParents returns the parents that a route has by default. Those that accept it come first, because a status has
// room for a limited number.
func (r *routeState) defaultParents(route *record.Route) []record.Parent {
	var took, refused []record.Parent
	for _, a := range r.shown {
		for _, p := range a.gateway.byDefault(route) {
			if _, o := r.outcome(p); o.reason == gatewayv1.RouteReasonAccepted {
				took = append(took, p)
			} else {
				refused = append(refused, p)
			}
		}
	}
	for _, all := range [][]record.Parent{took, refused} {
		slices.SortFunc(all, func(a, b record.Parent) int {
			return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
		})
	}
	return append(took, refused...)
}

// outcome returns the outcome of a parentRef and the attachment that contains it, or nil if there is none.
func (r *routeState) outcome(parent record.Parent) (*attachment, outcome) {
	for _, a := range r.shown {
		if i := slices.IndexFunc(a.outcomes, func(o outcome) bool { return *o.parent == parent }); i >= 0 {
			return a, a.outcomes[i]
		}
	}
	return nil, outcome{}
}

// ListenerSetStatus returns the status of a ListenerSet of a managed Gateway.
func (s *State) ListenerSetStatus(k record.Key) (ListenerSetStatus, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e := s.entries[k]
	if e == nil || k.Kind != record.KindListenerSet {
		return ListenerSetStatus{}, false
	}
	for _, g := range setParents(e) {
		f := s.fleets[g]
		if f == nil {
			continue
		}
		if set := f.gateway.setsByKey[k]; set != nil {
			return withRejection(listenerSetStatus(f.gateway, set), rejectedAs[record.ListenerSet](e)), true
		}
	}
	return ListenerSetStatus{}, false
}

// ParentOf returns the Gateway that the newest content of a ListenerSet names, and whether that has a record. ok is
// false if there is no such ListenerSet.
func (s *State) ParentOf(set record.Key) (gateway record.Key, exists, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if e := s.entries[set]; e != nil && set.Kind == record.KindListenerSet {
		if all := setParents(e); len(all) > 0 {
			return all[0], s.entries[all[0]] != nil, true
		}
	}
	return gateway, false, false
}

// ListenerSets returns the records of the ListenerSets of managed Gateways, sorted.
func (s *State) ListenerSets() []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out []record.Key
	for _, f := range s.fleets {
		for _, set := range f.gateway.sets {
			out = append(out, set.key)
		}
	}
	slices.SortFunc(out, record.Key.Compare)
	return out
}

// ListenerSetsOf returns the records of the ListenerSets that name a managed Gateway, in order of precedence.
func (s *State) ListenerSetsOf(gateway record.Key) (out []record.Key) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if f := s.fleets[gateway]; f != nil {
		out = slices.Grow(out, len(f.gateway.sets))
		for _, set := range f.gateway.sets {
			out = append(out, set.key)
		}
	}
	return out
}

// ClassStatus returns the status of a managed GatewayClass.
func (s *State) ClassStatus(k record.Key) (ClassStatus, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c := liveAs[record.Class](s.entries[k])
	if c == nil || !slices.Contains(s.config.ControllerNames, c.ControllerName) {
		return ClassStatus{}, false
	}
	out := classStatus(c)
	out.Used = s.classUses[k] > 0
	return out, true
}

// Objects returns the records of all objects that have a status.
func (s *State) Objects() []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out []record.Key
	for _, keys := range s.objects {
		out = slices.AppendSeq(out, keys.All())
	}
	return out
}

// ObjectsIn is like Objects, but for one member cluster.
func (s *State) ObjectsIn(cluster string) []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(s.objects[cluster].All())
}

func hasStatus(kind record.Kind) bool {
	switch kind {
	case record.KindClass, record.KindGateway, record.KindListenerSet, record.KindRoute, record.KindPolicy,
		record.KindExport:
		return true
	}
	return false
}

// Clusters returns the member clusters that have records, sorted.
func (s *State) Clusters() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Sorted(maps.Keys(s.clusters))
}

// Gateways returns the records of the managed Gateways, sorted.
func (s *State) Gateways() []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(maps.Keys(s.fleets), record.Key.Compare)
}

// GatewaysIn is like Gateways, but for one member cluster.
func (s *State) GatewaysIn(cluster string) []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.DeleteFunc(slices.SortedFunc(s.gateways[cluster].All(), record.Key.Compare),
		func(k record.Key) bool { return s.fleets[k] == nil })
}

// Routes returns the records of all routes, sorted.
func (s *State) Routes() []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(maps.Keys(s.routes), record.Key.Compare)
}

// RoutesOf returns the records of the routes whose status mentions a Gateway, or whose traffic it serves, sorted.
func (s *State) RoutesOf(gateway record.Key) []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(s.attached[gateway].All(), record.Key.Compare)
}

// Fleets returns the names of the fleets, sorted.
func (s *State) Fleets() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out []string
	for _, f := range s.fleets {
		out = append(out, f.name)
	}
	slices.Sort(out)
	return out
}

// Resources returns all resources of a fleet, sorted by type and name, or nil if there is no such fleet.
func (s *State) Resources(fleet string) []resource.Resource {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f := s.fleet(fleet)
	if f == nil {
		return nil
	}
	return slices.SortedFunc(maps.Values(f.resources), compareResources)
}

// Resource returns a resource of a fleet, and false if the fleet does not have it.
func (s *State) Resource(fleet string, t resource.Type, name string) (r resource.Resource, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if f := s.fleet(fleet); f != nil {
		r, ok = f.resources[resourceKey{t, name}]
	}
	return r, ok
}

// Routing is the configuration by which the proxies of a Gateway route the requests for a host.
type Routing struct {
	Gateway  record.Key
	Listener string            // "" = the port's HTTP listeners share it
	Config   resource.Resource // a RouteConfiguration
	Edge     record.Edge       // how paths are normalized
}

// Routings returns the configuration of each Gateway that receives requests for a host on a port, sorted by Gateway.
// The host is in lower case and has no port.
func (s *State) Routings(port int32, tls bool, host string) (out []Routing) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	protocol := protocolHTTP
	if tls {
		protocol = protocolHTTPS
	}
	for key, f := range s.fleets {
		var chosen *listener
		for l := range f.gateway.all() {
			if l.Port == port && l.Protocol == protocol && len(l.configs) > 0 && (!tls || covers(l.hostname, host)) &&
				(chosen == nil || moreSpecific(l.hostname, chosen.hostname)) {
				chosen = l
			}
		}
		if chosen == nil {
			continue
		}
		config, ok := f.resources[resourceKey{resource.Route, configName(f.name, chosen)}]
		if !ok {
			name := resource.ScopeName(configName(f.name, chosen), envoy.ScopeOf(host))
			config, ok = f.resources[resourceKey{resource.Route, name}]
		}
		if !ok {
			continue
		}
		r := Routing{Gateway: key, Config: config}
		if i := f.gateway.record.Infrastructure; i != nil && i.Edge != nil {
			r.Edge = *i.Edge
		}
		if tls {
			r.Listener = chosen.id
		}
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b Routing) int { return a.Gateway.Compare(b.Gateway) })
	return out
}
