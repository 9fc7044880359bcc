package assemble

import (
	"iter"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The queries in this file tell how Gateways, routes and backends are connected.

// Binding means that a listener serves a route for a hostname.
type Binding struct {
	Gateway  record.Key
	Set      *record.Key // the listener's ListenerSet; nil for a listener of the Gateway itself
	Listener string      // the listener's name; for a ListenerSet, namespace/set/name
	Port     int32
	UDP      bool
	Hostname string // empty means any hostname
}

// Bindings returns where the served content of a route is attached, sorted by Gateway.
func (s *State) Bindings(route record.Key) (out []Binding) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.routes[route]
	if r == nil {
		return nil
	}
	for _, a := range r.attachments {
		for _, b := range a.bindings {
			l := b.listener
			next := Binding{Gateway: a.gateway.key, Listener: l.id, Port: l.Port, UDP: l.Protocol == "UDP",
				Hostname: anyHost(b.domain)}
			if l.set != nil {
				next.Set = new(l.set.key)
			}
			out = append(out, next)
		}
	}
	slices.SortStableFunc(out, func(a, b Binding) int { return a.Gateway.Compare(b.Gateway) })
	return out
}

// Hostnames yields the hostnames of all Gateways, including those of their ListenerSets, and the hostnames of routes. A
// route counts if it has a parent that Fleetgate manages or that does not exist. For a served route, Hostnames yields
// the hostnames on which the route is served. For any other route, it yields the hostnames in the spec. "" stands for
// any hostname. The loop body must not call methods of the State.
func (s *State) Hostnames() iter.Seq2[record.Key, string] {
	return func(yield func(record.Key, string) bool) {
		var hosts []string
		for e := range s.scanEntries() {
			hosts = hosts[:0]
			switch e.key.Kind {
			case record.KindRoute:
				hosts = s.appendHostnames(hosts, e.key)
			case record.KindGateway:
				if f := s.fleets[e.key]; f != nil {
					for l := range f.gateway.all() {
						hosts = append(hosts, l.hostname)
					}
				}
			}
			for _, h := range hosts {
				if !yield(e.key, h) {
					return
				}
			}
		}
	}
}

func (s *State) appendHostnames(hosts []string, k record.Key) []string {
	r := s.routes[k]
	if r == nil || r.newest() == nil {
		return hosts
	}
	for _, a := range r.attachments {
		for _, b := range a.bindings {
			hosts = append(hosts, anyHost(b.domain))
		}
	}
	route := r.newest().route()
	missing := func(p record.Parent) bool {
		parent, ok := parentKey(k.Cluster, p)
		return ok && !s.exists(parent)
	}
	switch {
	case len(hosts) > 0, len(r.shown) == 0 && !slices.ContainsFunc(route.Parents, missing):
		return hosts
	case len(route.Hostnames) == 0:
		return append(hosts, "")
	}
	return append(hosts, route.Hostnames...)
}

// EachRouteOf is like RoutesOf, but does not copy or sort. The loop body must not call methods of the State.
func (s *State) EachRouteOf(gateway record.Key) iter.Seq[record.Key] {
	return func(yield func(record.Key) bool) {
		s.mu.RLock()
		defer s.mu.RUnlock()
		s.attached[gateway].All()(yield)
	}
}

// SizeOf returns the number of a Gateway's listeners, including the listeners of its ListenerSets, and the number of
// routes that RoutesOf returns.
func (s *State) SizeOf(gateway record.Key) (listeners, routes int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if f := s.fleets[gateway]; f != nil {
		for range f.gateway.all() {
			listeners++
		}
	}
	return listeners, s.attached[gateway].Len()
}

// RouteCount returns the number of routes.
func (s *State) RouteCount() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.routes)
}

// RoutesTo returns the number of routes that refer to a backend, and the first of them in key order. The number is 0 if
// no managed Gateway uses the backend.
func (s *State) RoutesTo(backend record.Key) (first record.Key, n int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.users[backend].Len() == 0 {
		return first, 0
	}
	for k := range s.referrers[backend].All() {
		if k.Kind != record.KindRoute {
			continue
		}
		n++
		if n == 1 || k.Compare(first) < 0 {
			first = k
		}
	}
	return first, n
}

// AllRoutesTo returns the routes that refer to a backend, sorted.
func (s *State) AllRoutesTo(backend record.Key) []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return filter(slices.SortedFunc(s.referrers[backend].All(), record.Key.Compare),
		func(k record.Key) bool { return k.Kind == record.KindRoute })
}

// BackendsOf returns the records of the backends that the served content of a route refers to.
func (s *State) BackendsOf(route record.Key) []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.routes[route]
	if r == nil || r.live.decoded == nil {
		return nil
	}
	return filter(r.live.Refs, func(k record.Key) bool { return k.Kind == record.KindBackend })
}

// AllBackendsOf is like BackendsOf, but covers every stored content of the route, as AllRoutesTo does. It may repeat a
// backend.
func (s *State) AllBackendsOf(route record.Key) []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e := s.entries[route]
	if e == nil {
		return nil
	}
	return filter(e.refs(), func(k record.Key) bool { return k.Kind == record.KindBackend })
}

// Assignment returns the endpoints of a backend as a marshalled ClusterLoadAssignment. It returns nil if the backend is
// not served, or if its Envoy cluster has the endpoints inline.
func (s *State) Assignment(fleet string, backend record.Key) []byte {
	s.mu.RLock()
	defer s.mu.RUnlock()
	b := liveAs[record.Backend](s.entries[backend].forFleet(fleet))
	switch {
	case b == nil || b.Missing:
		return nil
	case b.Import != nil:
		return s.importedEndpoints(backend, b, fleet, s.endpoints(fleet)).Bytes[0]
	}
	if e := liveAs[record.Endpoints](s.entries[endpointsKey(backend)].forFleet(fleet)); e != nil {
		return e.Bytes
	}
	return nil
}
