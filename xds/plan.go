package xds

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// plan returns the responses to send now, in the order of resource.Type. It reads the fleet, and changes only the
// stream's own state. ok is false if the client must reconnect.
func (s *stream) plan(now time.Time) (out []*response, ok bool) {
	f := s.fleet
	f.mu.RLock()
	defer f.mu.RUnlock()
	if s.formChanged() {
		return nil, false
	}
	s.index, s.deadline, s.pace.waiting = f.index, time.Time{}, nil
	s.grow(now)
	s.planAgent(now)
	for t := range s.types {
		s.types[t].collect(s.table(resource.Type(t)), f.seq, s.acked)
	}
	s.noteUnsentListeners(now)
	for t := resource.Type(0); t < resource.NumTypes; t++ {
		if s.types[t].started {
			out = append(out, s.planType(t, now)...)
		}
	}
	return out, true
}

// batch holds what planType found to send for one type.
type batch struct {
	items      []*item
	superseded []*item // see isSuperseded: sent after all others
	removed    []uint32
}

// maxAnswers is the number of responses in flight from which requests for Extensions and routes wait for an ACK. Envoy
// sends one request for each tenant. Routes are then answered together, and Extensions this many at a time, so that
// secrets and routes do not queue behind thousands of them.
const maxAnswers = 4 * singleMax

func (s *stream) planType(t resource.Type, now time.Time) []*response {
	sub, table := &s.types[t], s.table(t)
	if (t == resource.Extension || t == resource.Route) && len(sub.inflight) >= maxAnswers {
		return nil
	}
	floor := min(sub.floor, sub.asked)
	var b batch
	sub.forced.each(func(id uint32) {
		if s.incomplete != nil && !table.items[id].exists() {
			return // it may still arrive: answered once the configuration is complete
		}
		if t == resource.Extension && len(b.items) == maxAnswers {
			return
		}
		sub.forced.remove(id)
		s.answer(t, table.items[id], &b, now)
		if sub.due.has(id) {
			sub.lowerFloor(sub.asked)
		}
	})
	until, busy := sub.busy(now, s.srv.cfg.GateTimeout)
	if !busy {
		sub.due.each(func(id uint32) { s.consider(t, table.items[id], &b, now) })
		sub.late.each(func(id uint32) { s.considerLate(t, table.items[id], &b, now) })
	} else if !sub.due.empty() {
		s.wakeAt(until)
	}
	if t != resource.Extension || sub.forced.empty() {
		sub.asked = noFloor
		if sub.due.empty() {
			sub.floor = noFloor
		}
	}
	if t == resource.Cluster {
		s.followWithEndpoints(b.items)
	}
	out := split(t, b, floor)
	for _, r := range split(t, batch{items: b.superseded}, floor) {
		r.superseded = true
		out = append(out, r)
	}
	if s.incomplete == nil {
		if names := sub.absent(table); len(names) > 0 && t != resource.Extension {
			out = append(out, &response{typ: t, names: names, floor: noFloor})
		}
	}
	if !busy {
		out = append(out, s.removeStrays(t, now)...)
	}
	if sub.firstDue && s.fleet.known && len(out) == 0 && sub.due.empty() {
		out = append(out, &response{typ: t, floor: noFloor})
	}
	sub.firstDue = sub.firstDue && len(out) == 0
	for _, r := range out {
		s.register(r, now)
	}
	return out
}

// answer answers a request for an id. Only the gate can delay the answer. Deleted endpoints are reported at once, even
// if the client still has their cluster: it may be waiting for them to finish an update of that cluster. Without an
// answer it would never ACK the update, and the cluster could not be removed either.
func (s *stream) answer(t resource.Type, it *item, b *batch, now time.Time) {
	sub := &s.types[t]
	if !it.exists() && t != resource.Extension {
		if sub.present.has(it.id) && (t != resource.Endpoints || s.additive()) && !s.mayRemove(t, it, now) {
			sub.late.add(it.id)
			return
		}
		sub.drop(it.id) // it stays in named: the client may still be subscribed to it
		b.removed = append(b.removed, it.id)
		return
	}
	delete(sub.rejected, it.id)
	s.consider(t, it, b, now)
}

// consider decides whether an id that is due is sent now or later.
func (s *stream) consider(t resource.Type, it *item, b *batch, now time.Time) {
	sub := &s.types[t]
	switch rejected := sub.rejected[it.id]; {
	case !sub.wants(it.id) || s.isHidden(t, it):
		sub.due.remove(it.id)
	case !it.exists() && t == resource.Extension: // it is never removed: see extensions.go
		sub.due.remove(it.id)
		delete(sub.rejected, it.id)
	case !it.exists():
		sub.due.remove(it.id)
		delete(sub.gated, it.id) // a gate belongs to one wait: if the resource is added again, a new one begins
		if sub.present.has(it.id) {
			sub.late.add(it.id)
		}
	case s.keeps(t, it), s.awaitsListener(t, it), s.awaitsExtension(it), s.awaitsAgent(t, now):
		sub.due.add(it.id)
	case rejected != nil && rejected.version == it.version:
		sub.due.remove(it.id)
		delete(sub.gated, it.id)
	case s.isPaced(t, it, now):
		sub.due.add(it.id)
		delete(sub.gated, it.id)
	case s.isGated(t, it, now):
		sub.due.add(it.id)
	default:
		s.include(t, it, b, now)
	}
}

// include adds a resource to those that are sent now.
func (s *stream) include(t resource.Type, it *item, b *batch, now time.Time) {
	sub := &s.types[t]
	if t == resource.Listener {
		s.chargeListener(it, now)
	}
	if t == resource.Route && s.isSuperseded(it) {
		b.superseded = append(b.superseded, it)
	} else {
		b.items = append(b.items, it)
	}
	sub.due.remove(it.id)
	sub.late.remove(it.id)
	sub.present.add(it.id)
}

// isGated reports whether a resource must wait because this client has not ACKed something that it needs: the clusters
// of a listener, route or Extension, or the scoped routes of a listener.
func (s *stream) isGated(t resource.Type, it *item, now time.Time) bool {
	if !s.srv.cfg.Gate || !refers(t) && t != resource.Extension {
		return false
	}
	sub, missing := &s.types[t], s.missing(it)
	if len(missing) == 0 {
		if s.awaitsRoutes(t, it, now) {
			return true
		}
		delete(sub.gated, it.id)
		return false
	}
	g := sub.gated[it.id]
	if g == nil {
		g = &gate{since: now}
		set(&sub.gated, it.id, g)
		s.srv.stats.gated.Add(1)
	}
	if end := s.gateOpens(g, missing, now); now.Before(end) {
		s.wakeAt(end)
		return true
	}
	s.expire(t, it, missing)
	return false
}

// gateOpens returns the time at which a gate opens even if ACKs are still missing.
func (s *stream) gateOpens(g *gate, missing []uint32, now time.Time) time.Time {
	latest := g.since.Add(maxGateTimeouts * s.srv.cfg.GateTimeout)
	switch {
	case !s.hasReceived(missing):
		g.received = time.Time{}
		return latest
	case g.received.IsZero():
		g.received = now
	}
	if end := g.received.Add(s.srv.cfg.GateTimeout); end.Before(latest) {
		return end
	}
	return latest
}

// hasReceived reports whether the client has received the given clusters. It has if it has answered them, or something
// that was sent after them.
func (s *stream) hasReceived(clusters []uint32) bool {
	sub := &s.types[resource.Cluster]
	if slices.ContainsFunc(clusters, sub.due.has) {
		return false
	}
	return !slices.ContainsFunc(sub.inflight, func(r *response) bool {
		return r.sent.After(s.answered) &&
			slices.ContainsFunc(r.items, func(it *item) bool { return slices.Contains(clusters, it.id) })
	})
}

// missing returns the existing clusters that a resource uses, and that this client has not ACKed.
func (s *stream) missing(it *item) (out []uint32) {
	clusters := &s.types[resource.Cluster]
	if !clusters.started {
		return nil
	}
	it.uses.eachExcept(clusters.acked, func(id uint32) {
		if !clusters.expired.has(id) && clusters.wants(id) && s.fleet.tables[resource.Cluster].items[id].exists() {
			out = append(out, id)
		}
	})
	return out
}

// awaitsRoutes reports whether a listener must wait until the client has loaded the routes of all scopes. If Envoy
// already has a listener with scoped routes, it puts a new one into service at once, which would answer 404 until its
// routes arrive. The first listener must not wait, because Envoy requests scopes only once it has a listener. Envoy
// itself delays that listener until its routes are loaded.
func (s *stream) awaitsRoutes(t resource.Type, it *item, now time.Time) bool {
	starting := !s.listening && s.types[resource.Listener].acked.empty() // Envoy itself waits for the routes
	if t != resource.Listener || starting || s.isSameAsPlain(it) || !s.lacksRoutes() {
		return false
	}
	g := s.types[t].gated[it.id]
	if g == nil {
		g = &gate{since: now}
		set(&s.types[t].gated, it.id, g)
		s.srv.stats.gated.Add(1)
	}
	if g.routes.IsZero() {
		g.routes = now
	}
	// a client that has just reconnected may be about to request scopes
	if s.types[resource.Scope].started || now.Before(s.settled) || !s.unrouted.IsZero() {
		if end := later(g.routes, s.unrouted).Add(s.routesTimeout()); now.Before(end) {
			s.wakeAt(end)
			return true
		}
	}
	s.unrouted = now
	return false
}

// routesTimeout returns how long a listener waits for the routes of scopes: longer while the client is loading them.
func (s *stream) routesTimeout() time.Duration {
	if len(s.types[resource.Listener].inflight) > 0 || !s.types[resource.Scope].idle() || s.isWarming() {
		return maxGateTimeouts * s.srv.cfg.GateTimeout
	}
	return s.srv.cfg.GateTimeout
}

// lacksRoutes reports whether there are scoped routes that the client has not loaded yet.
func (s *stream) lacksRoutes() bool {
	if !s.usesScopes() {
		return false
	}
	routes, table := &s.types[resource.Route], &s.fleet.tables[resource.Route]
	return slices.ContainsFunc(s.fleet.tables[resource.Scope].items, func(scope *item) bool {
		if !scope.exists() {
			return false
		}
		r := table.lookup(scope.name)
		return r != nil && r.exists() && !routes.acked.has(r.id) && routes.rejected[r.id] == nil
	})
}

func (s *stream) expire(t resource.Type, it *item, missing []uint32) {
	delete(s.types[t].gated, it.id)
	for _, id := range missing {
		s.types[resource.Cluster].expired.add(id)
	}
	name := s.fleet.tables[resource.Cluster].items[missing[0]].name
	set(&s.overdue, itemKey{t, it.id}, overdue{missing, Exception{Type: resource.URLs[t], Name: it.name,
		Index: it.index, Why: "sent although the proxy has not acknowledged cluster " + name}})
	s.srv.stats.gateTimeouts.Add(1)
	s.log.Warn("a cluster was not acknowledged in time: sending the resources that use it anyway", "cluster", name,
		"resource",
		it.name)
}

// considerLate removes a deleted resource from the client, unless something that the client may be running refers to
// it.
func (s *stream) considerLate(t resource.Type, it *item, b *batch, now time.Time) {
	sub := &s.types[t]
	if it.exists() || !sub.wants(it.id) {
		sub.late.remove(it.id)
		return
	}
	if s.mayRemove(t, it, now) {
		sub.late.remove(it.id)
		sub.present.remove(it.id)
		sub.acked.remove(it.id)
		sub.expired.remove(it.id)
		delete(s.retired, itemKey{t, it.id})
		b.removed = append(b.removed, it.id)
	}
}

func (s *stream) mayRemove(t resource.Type, it *item, now time.Time) bool {
	if s.additive() {
		return false
	}
	if !s.srv.cfg.Gate {
		return true
	}
	switch t {
	case resource.Secret:
		return s.secretsIdle(it.seq, now)
	case resource.Cluster:
		return s.mayRemoveCluster(it, now)
	case resource.Endpoints:
		return !s.hasDeletedCluster(it.name)
	case resource.Scope:
		return s.hasKept(t, it, longestDrain, now)
	case resource.Route:
		return s.types[resource.Listener].idle()
	default:
		return true
	}
}

// secretsIdle reports whether secrets that were deleted at a seq are unused: no change of a cluster or listener is due
// or in flight. The secrets of an agent are used by routes.
func (s *stream) secretsIdle(seq uint64, now time.Time) bool {
	if s.agentOf != nil {
		return s.mayDelete(seq, now)
	}
	return s.types[resource.Cluster].idle() && s.types[resource.Listener].idle()
}

func (sub *subscription) idle() bool { return sub.due.empty() && len(sub.inflight) == 0 }

// removeStrays removes resources that the client holds from an earlier stream, and that this replica has never known.
func (s *stream) removeStrays(t resource.Type, now time.Time) []*response {
	sub := &s.types[t]
	if len(sub.stray.names) == 0 || s.additive() || t == resource.Extension {
		return nil
	}
	switch gate := s.srv.cfg.Gate; {
	case t == resource.Secret && gate && !s.secretsIdle(sub.began, now),
		t == resource.Cluster && gate && s.opaque(now),
		t == resource.Scope && now.Before(s.reporter.start.Add(longestDrain)),
		t == resource.Route && !s.types[resource.Listener].idle():
		return nil
	}
	names := slices.Sorted(maps.Keys(sub.stray.names))
	if end := s.reporter.start.Add(longestDrain); t == resource.Cluster && s.srv.cfg.Gate && now.Before(end) {
		names = slices.DeleteFunc(names, isFront)
		s.wakeAt(end)
	}
	if len(names) == 0 {
		return nil
	}
	for _, name := range names {
		sub.stray.remove(name)
	}
	sub.removing = true
	return []*response{{typ: t, names: names, stray: true, floor: noFloor}}
}

// opaque reports whether the client may be running listeners or routes that this replica does not know.
func (s *stream) opaque(now time.Time) bool { return s.mayUse(^uint32(0), now) }

// followWithEndpoints causes the endpoints of clusters to be sent right after the clusters, even if they are unchanged:
// Envoy waits for them whenever a cluster changes, and does not request them again.
func (s *stream) followWithEndpoints(clusters []*item) {
	sub := &s.types[resource.Endpoints]
	if !sub.started {
		return
	}
	for _, c := range clusters {
		name := strings.TrimPrefix(c.name, resource.OverTLS)
		if it := s.fleet.tables[resource.Endpoints].lookup(name); it != nil && sub.named.has(it.id) {
			sub.forced.add(it.id)
		}
	}
}

const (
	maxResponse = 3 << 20 // bytes; a gRPC client accepts 4 MiB by default. A larger resource is sent alone
	singleMax   = 16      // up to this many RouteConfigurations are sent one by one: a bad one then affects no others
)

// split divides a batch into responses. Removals are part of the first response, so that a new listener can take over
// the address of a removed one in one step.
func split(t resource.Type, b batch, floor uint64) (out []*response) {
	if len(b.items) == 0 && len(b.removed) == 0 {
		return nil
	}
	// Envoy 1.40 ACKs an Extension that it has rejected if it is sent again, so halving would not find the culprit.
	single := t == resource.Extension || t == resource.Route && len(b.items) <= singleMax
	r, size := &response{typ: t, removed: b.removed, floor: floor}, 0
	for _, it := range b.items {
		if len(r.items) > 0 && (single || size+it.entry.Len() > maxResponse) {
			out = append(out, r)
			r, size = &response{typ: t, floor: floor}, 0
		}
		r.items = append(r.items, it)
		size += it.entry.Len()
	}
	return append(out, r)
}

// register adds a response to those in flight.
func (s *stream) register(r *response, now time.Time) {
	r.sent, r.index, r.nonce = now, s.index, s.nextNonce()
	s.listening = s.listening || r.typ == resource.Listener
	s.types[r.typ].inflight = append(s.types[r.typ].inflight, r)
}

func (s *stream) wakeAt(t time.Time) {
	if !t.IsZero() && (s.deadline.IsZero() || t.Before(s.deadline)) {
		s.deadline = t
	}
}
