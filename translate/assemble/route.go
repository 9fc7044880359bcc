package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/parallel"
	"github.com/fleetgate/fleetgate/translate/record"
)

// evaluateAll evaluates the marked routes. It evaluates clusters in parallel, because a route affects only Gateways of
// its own cluster.
func (s *State) evaluateAll(w *work) {
	clusters := map[string][]record.Key{}
	for k := range w.routes {
		clusters[k.Cluster] = append(clusters[k.Cluster], k)
	}
	names := slices.Collect(maps.Keys(clusters))
	found := make([]*work, len(names))
	states := make([][]*routeState, len(names))
	parallel.For(len(names), func(i int) {
		found[i] = newWork()
		for _, k := range clusters[names[i]] {
			states[i] = append(states[i], s.evaluate(k, found[i]))
		}
	})
	for i, name := range names {
		w.merge(found[i])
		for j, k := range clusters[name] {
			s.setRoute(k, states[i][j])
		}
	}
}

// setRoute stores the evaluated state of a route, nil = it was deleted.
func (s *State) setRoute(k record.Key, next *routeState) {
	if old := s.routes[k]; old != nil {
		for _, g := range old.gateways() {
			s.attached.Remove(g, k)
		}
	}
	if next == nil {
		delete(s.routes, k)
		return
	}
	s.routes[k] = next
	for _, g := range next.gateways() {
		s.attached.Add(g, k)
	}
}

// evaluate chooses the live content of a route, attaches the route again if its content or a Gateway changed, and
// updates the Gateways' configurations. It returns the new state of the route, nil = it was deleted. The only shared
// state that it changes is that of Gateways in the route's cluster, so routes of different clusters can be evaluated in
// parallel.
func (s *State) evaluate(k record.Key, w *work) (evaluated *routeState) {
	w.status[k] = struct{}{}
	old := s.routes[k]
	if old == nil {
		old = &routeState{}
	}
	next := s.routeState(k)
	if evaluated = next; next == nil {
		next = &routeState{}
	}
	same := old.cur == next.cur && old.live.same(next.live) && maps.EqualFunc(old.own, next.own, live.same) &&
		maps.Equal(old.labels, next.labels) && (old.labels == nil) == (next.labels == nil)
	for _, g := range s.affectedGateways(k, old, next) {
		if a := old.shown.to(g.key); same && a != nil && a.gateway == g && !a.stale {
			s.keepAttachment(k, g, old, next, w)
			continue
		}
		s.reattach(k, g, old, next, w)
	}
	return evaluated
}

// gateways returns the Gateways that the status of a route mentions, or that serve its traffic. The result may contain
// duplicates.
func (r *routeState) gateways() []record.Key {
	return append(r.shown.gateways(), r.attachments.gateways()...)
}

// routeState returns the current state of a route, without attachments.
func (s *State) routeState(k record.Key) *routeState {
	e := s.entries[k]
	if e == nil {
		return nil
	}
	e.choose(s.exists)
	r := &routeState{before: s.before, cur: e.cur, live: e.live, own: e.own, index: e.cur.Index}
	r.labels = s.labels(k)
	if e.live.decoded != nil {
		r.index = s.liveIndex(e.live)
	}
	for fleet, l := range e.own {
		if r.behind == nil {
			r.behind = map[string]uint64{}
		}
		if r.behind[fleet] = e.cur.Index; l.decoded != nil {
			r.behind[fleet] = s.liveIndex(l)
		}
	}
	return r
}

// indexIn returns the log index at which the current live content of the route became live in a fleet.
func (r *routeState) indexIn(fleet string) uint64 {
	if index, ok := r.behind[fleet]; ok {
		return index
	}
	return r.index
}

// liveIndex returns the index since which a content can be served: its own, or that of a backend or of
// credentials that were written later.
func (s *State) liveIndex(l live) uint64 {
	out := l.Index
	for _, r := range l.Refs {
		if e := s.entries[r]; (r.Kind == record.KindBackend || r.Kind == record.KindSecret) && e != nil {
			out = max(out, e.cur.Index)
		}
	}
	return out
}

// affectedGateways returns the managed Gateways that a route names or named.
func (s *State) affectedGateways(k record.Key, old, next *routeState) []*gateway {
	keys := map[record.Key]bool{}
	for _, g := range old.gateways() {
		keys[g] = true
	}
	if next.cur != nil {
		contents := []*decoded{next.cur, next.live.decoded}
		for _, l := range next.own {
			contents = append(contents, l.decoded)
		}
		for _, d := range contents {
			for _, g := range s.gatewaysOf(k, d) {
				keys[g] = true
			}
		}
	}
	var out []*gateway
	for g := range keys {
		if f := s.fleets[g]; f != nil {
			out = append(out, f.gateway)
		}
	}
	return out
}

// keepAttachment reuses an attachment; only the index may have changed.
func (s *State) keepAttachment(k record.Key, g *gateway, old, next *routeState, w *work) {
	next.shown = append(next.shown, old.shown.to(g.key))
	a := old.attachments.to(g.key)
	if a == nil {
		return
	}
	next.attachments = append(next.attachments, a)
	if l := next.in(g.fleet); len(ofKind(l.Refs, record.KindSecret)) > 0 { // they may have changed
		g.countCredentials(l.Refs, 0)
		w.fleet(g.key)
	}
	index := next.indexIn(g.fleet)
	if old.indexIn(g.fleet) == index {
		return
	}
	w.fleet(g.key)
	for _, b := range a.bindings {
		for _, c := range b.configs {
			c.refresh(k, index)
		}
		g.refreshStream(b, k, index)
	}
}

// reattach recomputes how a route attaches to a Gateway: its newest content for status, and its live content for
// traffic.
func (s *State) reattach(k record.Key, g *gateway, old, next *routeState, w *work) {
	shown, use := attachContent(k, next.newest(), g, next.labels), next.servedIn(k, g.fleet)
	bound := shown
	if l := next.in(g.fleet); l.decoded != next.newest() {
		bound = attachContent(k, l.decoded, g, next.labels)
	}
	g.count(old.shown.to(g.key), shown, w)
	var before, bindings []binding
	if a := old.attachments.to(g.key); a != nil {
		before = a.bindings
	}
	if bound != nil {
		next.attachments, bindings = append(next.attachments, bound), bound.bindings
	}
	if shown != nil {
		next.shown = append(next.shown, shown)
	}
	w.fleet(g.key)
	g.placeUpgrades(k, use, bound)
	g.placeRewriting(k, use, bound)
	g.identities.place(k, use, bindings)
	g.chargeCopies(k, use, bindings)
	touched, passed := g.place(k, use, before, bindings)
	for _, r := range passed {
		w.status[r] = struct{}{}
		s.markPoliciesOf(r, w)
	}
	for _, b := range touched {
		w.backend(g.key, b)
	}
}

// attachContent is like attach, but returns nil if the content does not name the Gateway.
func attachContent(k record.Key, d *decoded, g *gateway, labels map[string]string) *attachment {
	if d == nil {
		return nil
	}
	a := attach(k, d.value.(*record.Route), g, labels)
	if len(a.outcomes) == 0 {
		return nil
	}
	return a
}

// newest returns the content that status describes: that of a rollback, or else the newest one that can be decoded.
func (r *routeState) newest() *decoded {
	if r.live.rolledBack || r.cur != nil && r.cur.err != nil {
		return r.live.decoded
	}
	return r.cur
}

// count replaces an old attachment with a new one in the counts of attached routes, and marks the statuses that show
// a count that changed.
func (g *gateway) count(old, next *attachment, w *work) {
	var before, after []*listener
	if old != nil && old.gateway == g {
		before = old.attached
	}
	if next != nil {
		after = next.attached
	}
	if slices.Equal(before, after) {
		return
	}
	for _, l := range before {
		l.routes--
		w.status[g.keyOf(l.set)] = struct{}{}
	}
	for _, l := range after {
		l.routes++
		w.status[g.keyOf(l.set)] = struct{}{}
	}
}

// in returns the content of a route that is live in a fleet.
func (r *routeState) in(fleet string) live {
	if own, ok := r.own[fleet]; ok {
		return own
	}
	return r.live
}

func (r *routeState) servedIn(k record.Key, fleet string) *served {
	l := r.in(fleet)
	if l.decoded == nil {
		return nil
	}
	if r.before != nil {
		r.before(k, l.decoded)
	}
	s := &served{key: k, route: l.value.(*record.Route), live: l, index: r.indexIn(fleet), part: PartID(k),
		asksServer: slices.ContainsFunc(l.Refs, isAuthServer)}
	s.readMatches()
	return s
}
