package xds

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// handleAck handles the ACK of a response.
func (s *stream) handleAck(r *response, now time.Time) {
	sub := &s.types[r.typ]
	s.srv.stats.acks.Add(1)
	for _, it := range r.items {
		if !sub.present.has(it.id) {
			continue // removed or unsubscribed meanwhile
		}
		sub.acked.add(it.id)
		sub.expired.remove(it.id)
		if r.trial == nil {
			delete(sub.rejected, it.id)
		}
		if refers(r.typ) {
			sub.held[it.id] = it
			sub.outdated.add(it.id)
			s.fleet.accepted(s.served(r.typ), it)
		} else {
			delete(sub.held, it.id)
		}
	}
	for _, id := range r.removed {
		if !sub.present.has(id) {
			delete(sub.held, id)
			delete(sub.rejected, id)
		}
	}
	if r.stray {
		sub.removing = false
	}
	if r.typ == resource.Cluster || r.typ == resource.Listener || r.typ == resource.Extension {
		s.progress = now
	}
	if r.superseded {
		s.pace.pauseAfter(r, now)
	}
	if r.typ == resource.Listener && len(r.items) > 0 {
		s.listened = max(s.listened, r.index)
		s.repeatScopes(r.sent)
	}
	s.settleOverdue()
	if r.trial != nil {
		s.handleTrial(r, true, now)
	}
}

// repeatScopes sends all scopes again if the client has listeners with scoped routes, but lacks some of the routes.
// When Envoy 1.40 removes its last listener with scoped routes, it ends its subscription to scopes without telling the
// server, and later subscribes again without sending a request. If it still has the scopes, receiving them again
// changes nothing. A subscription that began after the listeners were sent gets all scopes anyway.
func (s *stream) repeatScopes(listenersSent time.Time) {
	s.fleet.mu.RLock()
	defer s.fleet.mu.RUnlock()
	sub := &s.types[resource.Scope]
	if !sub.started || sub.since.After(listenersSent) || !s.lacksRoutes() {
		return
	}
	for _, it := range s.fleet.tables[resource.Scope].items {
		if it.exists() && sub.wants(it.id) {
			sub.forced.add(it.id)
		}
	}
}

// settleOverdue drops exceptions whose clusters were ACKed after all.
func (s *stream) settleOverdue() {
	clusters := &s.types[resource.Cluster]
	maps.DeleteFunc(s.overdue, func(_ itemKey, o overdue) bool {
		return !slices.ContainsFunc(o.clusters, func(id uint32) bool {
			return clusters.present.has(id) &&
				!clusters.acked.has(id)
		})
	})
}

// handleNack isolates the resource that caused a rejection: it sends the resources of the response again in two halves,
// and so on until the culprit is alone. This way, the good resources are ACKed separately. Otherwise, a client that has
// applied a response in part would run them without having recorded their versions. A culprit that consists of several
// parts is then narrowed down to the parts that cause the rejection (search.go).
func (s *stream) handleNack(r *response, message string, now time.Time) {
	s.srv.stats.nacks.Add(1)
	if r.trial != nil {
		r.trial.message = message
		s.handleTrial(r, false, now)
		return
	}
	if r.stray {
		s.types[r.typ].removing = false
	}
	items := s.current(r)
	s.log.Warn("a proxy rejected a response", "type", resource.URLs[r.typ], "resources", len(items), "message", message)
	s.veto.begun += len(r.items) - len(items)
	if len(r.items) == 1 {
		if len(items) == 1 {
			s.reject(r, message, now)
		}
		items = nil
	}
	half := (len(items) + 1) / 2
	for _, part := range [][]*item{items[:half], items[half:]} {
		if len(part) > 0 {
			s.probe(&response{typ: r.typ, items: part, floor: r.floor}, now)
		}
	}
	if len(r.items) > 0 && len(r.removed) > 0 {
		s.probe(&response{typ: r.typ, removed: r.removed, floor: r.floor}, now)
	}
}

// current returns the items of a response that are still the newest versions. Those that changed since are due anyway.
func (s *stream) current(r *response) (out []*item) {
	s.fleet.mu.RLock()
	defer s.fleet.mu.RUnlock()
	for _, it := range r.items {
		if s.table(r.typ).items[it.id].version == it.version && s.types[r.typ].wants(it.id) {
			out = append(out, it)
		}
	}
	return out
}

func (s *stream) probe(r *response, now time.Time) {
	s.register(r, now)
	s.unsent = append(s.unsent, r)
	if r.typ == resource.Cluster {
		s.fleet.mu.RLock()
		defer s.fleet.mu.RUnlock()
		s.followWithEndpoints(r.items)
	}
}

// reject records that a resource was rejected on its own. If the resource has several parts, it starts a search for the
// culprits among them.
func (s *stream) reject(r *response, message string, now time.Time) {
	sub, it := &s.types[r.typ], r.items[0]
	s.srv.stats.rejected.Add(1)
	rej := &rejection{version: it.version, message: message, floor: r.floor}
	set(&sub.rejected, it.id, rej)
	s.rejecting = true
	s.veto.begun++
	s.beginSearch(r.typ, rej, it, now)
}

// beginSearch finds the suspects in a rejected version, and begins to try them if it has several parts.
func (s *stream) beginSearch(t resource.Type, rej *rejection, bad *item, now time.Time) {
	good := s.fleet.lastGood(s.served(t), s.types[t].held[bad.id], bad)
	rej.bad, rej.parts, rej.search = bad, suspects(good, bad), nil
	if s.srv.cfg.Trial != nil && len(bad.parts.All()) > 1 {
		rej.search = newSearch(rej.parts, s.fleet.hint(s.served(t), rej.parts, bad))
		s.sendTrial(t, rej, now)
	}
}

// overtaken reports whether a change has made the trials of a search impossible. To end the search then would blame
// all suspects. So it begins anew if the resource has kept its bytes, and otherwise gives way to the newer version.
func (s *stream) overtaken(t resource.Type, rej *rejection, now time.Time) bool {
	s.fleet.mu.RLock()
	newest := s.table(t).items[rej.bad.id]
	s.fleet.mu.RUnlock()
	switch {
	case newest.version != rej.version:
		delete(s.types[t].rejected, newest.id)
	case !maps.Equal(newest.parts.All(), rej.bad.parts.All()):
		s.beginSearch(t, rej, newest, now)
	default:
		return false
	}
	return true
}

// sendTrial sends the next trial that the search asks for. A trial with the same bytes as the rejected version is not
// sent, since its outcome is known.
func (s *stream) sendTrial(t resource.Type, rej *rejection, now time.Time) {
	last := rej.bad.parts.All()
	for {
		refuse, more := rej.search.next()
		if !more {
			break
		}
		it, exists := s.fleet.trial(s.srv.cfg.Trial, s.served(t), rej.bad, refuse)
		if it == nil && s.overtaken(t, rej, now) {
			return
		}
		if !exists && rej.search.vanished(refuse) {
			continue
		}
		if !exists { // the Gateway is in each of its resources, but this one exists only for the other parts
			last = maps.Clone(last)
			delete(last, s.gatewayPart())
		}
		if it == nil {
			break
		}
		if it.version != rej.version {
			s.probe(&response{typ: t, items: []*item{it}, floor: rej.floor, trial: rej}, now)
			return
		}
		if last = it.parts.All(); !rej.search.answer(false, last) {
			break
		}
	}
	s.endSearch(rej, last)
}

// gatewayPart returns the ID that the fleet's Gateway has in resource.Parts.
func (s *stream) gatewayPart() string {
	return strings.Join([]string{s.id.Cluster, s.id.Namespace, "gateway", s.id.Gateway}, "/")
}

// handleTrial handles the outcome of a trial, unless a newer version has made it obsolete.
func (s *stream) handleTrial(r *response, accepted bool, now time.Time) {
	sub, rej, it := &s.types[r.typ], r.trial, r.items[0]
	if sub.rejected[it.id] != rej {
		return
	}
	s.fleet.mu.RLock()
	current := s.table(r.typ).items[it.id].version == rej.version
	s.fleet.mu.RUnlock()
	switch {
	case !current:
		delete(sub.rejected, it.id)
	case rej.search.answer(accepted, it.parts.All()):
		s.sendTrial(r.typ, rej, now)
	default:
		s.endSearch(rej, it.parts.All())
	}
}

// endSearch ends a search. From then on, the rejection is reported.
func (s *stream) endSearch(rej *rejection, last map[string]string) {
	rej.parts, rej.search = rej.search.culprits(last), nil
	s.log.Warn("a rejection was narrowed down", "resource", rej.bad.name, "records",
		slices.Sorted(maps.Keys(rej.parts)), "message", rej.message)
}

// suspects returns the parts of a rejected version that differ from the last good version, or all parts if there is no
// such version or no difference.
func suspects(good, bad *item) map[string]string {
	all := bad.parts.All()
	if good == nil {
		return all
	}
	out, had := map[string]string{}, good.parts.All()
	for id, hash := range all {
		if had[id] != hash {
			out[id] = hash
		}
	}
	if len(out) == 0 {
		return all
	}
	return out
}

// accepted records that a proxy of the fleet ACKed a version. If a proxy without a good version of its own rejects a
// later one, the rejected version is compared with this one.
func (f *fleet) accepted(t resource.Type, it *item) {
	if it.accepted.Load() || it.accepted.Swap(true) { // all streams share it, and reading is cheaper than writing
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if old := f.lastAccepted[t][it.id]; old == nil || old.seq <= it.seq {
		f.lastAccepted[t][it.id] = it
	}
}

// lastGood returns the client's own last good version, or else the fleet's.
func (f *fleet) lastGood(t resource.Type, held, bad *item) *item {
	if held != nil && !held.opaque {
		return held
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	if good := f.lastAccepted[t][bad.id]; good != nil && good.version != bad.version {
		return good
	}
	return nil
}

// hint returns the suspects that are not in the last version that another proxy of the fleet accepted.
func (f *fleet) hint(t resource.Type, suspects map[string]string, bad *item) (out []string) {
	if good := f.lastGood(t, nil, bad); good != nil {
		for part, hash := range suspects {
			if good.parts.Hash(part) != hash {
				out = append(out, part)
			}
		}
	}
	return out
}

// reporter limits the rate of one stream's reports.
type reporter struct {
	start    time.Time
	sent     time.Time
	noticed  time.Time // when the first change after the last report was noticed, if it was not urgent
	reported bool      // a report was sent
	last     Report
	answered bool // the client has answered a response since the last report
}

const (
	reportEvery = 100 * time.Millisecond
	// quietReport is the delay of a report that only skips indices at which the fleet did not change. Every change causes
	// one, and in a large fleet the ACK that replaces it takes longer than reportEvery.
	quietReport   = time.Second
	maxExceptions = 16
)

// due returns when the next report may be sent. If the proxy has not ACKed index yet, the report is delayed, because
// the ACK usually follows within a few milliseconds, and a report sent now would delay the one about the ACK.
func (r *reporter) due(now time.Time, index uint64, last, next Report) time.Time {
	due := r.sent.Add(reportEvery)
	if !r.reported || next.Acked == index || len(next.Rejected) != len(last.Rejected) {
		return due
	}
	if r.noticed.IsZero() {
		r.noticed = now
	}
	if !r.answered && slices.Equal(last.Waiting, next.Waiting) {
		return later(due, r.noticed.Add(quietReport))
	}
	return later(due, r.noticed.Add(reportEvery))
}

func (r *reporter) record(report Report, now time.Time) {
	r.reported, r.last, r.sent, r.noticed, r.answered = true, report, now, time.Time{}, false
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// report updates the watermark and reports the state of the proxy: the first change at once, then at most ten times a
// second.
func (s *stream) report(now time.Time) {
	s.advance(now)
	next := Report{Fleet: s.fleet.name, Proxy: s.id.Proxy, Replica: s.srv.cfg.Replica, Connected: true, Acked: s.acked,
		Waiting: s.waiting(now), Rejected: s.rejections(), SinceUnix: s.reporter.start.Unix(), Level: s.level,
		Pod: s.pod, Node: s.node, Zone: s.zone, Envoy: s.envoy, Crashes: s.crashes, Grown: s.grown}
	last := s.reporter.last
	if s.reporter.reported && sameReport(last, next) {
		return
	}
	// A proxy that has just reconnected still has the configuration that it ACKed elsewhere: do not report that it has
	// none.
	if !s.reporter.reported && next.Acked == 0 && len(next.Rejected) == 0 &&
		now.Before(s.reporter.start.Add(s.srv.cfg.GateTimeout)) {
		s.last.Store(new(next))
		s.wakeAt(s.reporter.start.Add(s.srv.cfg.GateTimeout))
		return
	}
	if due := s.reporter.due(now, s.index, last, next); now.Before(due) {
		s.wakeAt(due)
		return
	}
	s.reporter.record(next, now)
	s.last.Store(new(next)) // a copy, so that only a call that gets here allocates
	s.srv.report(next)
}

// advance raises the watermark to the highest index up to which everything due is ACKed. Rejected resources, and
// deleted ones that the client still holds, do not hold it back: they are reported separately.
func (s *stream) advance(now time.Time) {
	mark := s.index
	if s.agent.lags {
		mark = min(mark, s.agent.floor)
	}
	for t := range s.types {
		mark = min(mark, s.types[t].answered())
	}
	if !s.types[resource.Listener].started {
		// the proxy serves nothing yet: it requests listeners once its clusters are warm, which may take long
		return
	}
	if until := s.progress.Add(s.srv.cfg.GateTimeout); now.Before(until) && s.expectsMore() {
		s.wakeAt(until)
		return
	}
	if !s.isVetoed(mark) {
		s.acked = max(s.acked, mark)
	}
}

func (s *stream) waiting(now time.Time) (out []Exception) {
	add := func(e Exception) {
		if len(out) < maxExceptions {
			out = append(out, e)
		}
	}
	if e := s.lateAgent(now); e != nil {
		add(*e)
	}
	for _, o := range s.overdue {
		add(o.exception)
	}
	for _, e := range s.pace.waiting {
		add(e)
	}
	for t := range s.types {
		if !s.types[t].due.empty() { // what is gated is due
			s.eachGated(resource.Type(t), add)
		}
		for _, r := range s.types[t].inflight {
			if late := r.sent.Add(s.srv.cfg.GateTimeout); now.Before(late) {
				s.wakeAt(late)
			} else if len(r.items) > 0 {
				add(Exception{Type: resource.URLs[t], Name: r.items[0].name, Index: r.items[0].index,
					Why: "sent, but the proxy has not answered"})
			}
		}
	}
	slices.SortFunc(out, func(a, b Exception) int { return compareNames(a.Type, a.Name, b.Type, b.Name) })
	return out[:min(len(out), maxWaiting)]
}

func (s *stream) eachGated(t resource.Type, f func(Exception)) {
	s.fleet.mu.RLock()
	defer s.fleet.mu.RUnlock()
	for id := range s.types[t].gated {
		it := s.table(t).items[id]
		f(Exception{Type: resource.URLs[t], Name: it.name, Index: it.index,
			Why: "held back until the proxy has acknowledged the clusters or routes that it uses"})
	}
}

func (s *stream) rejections() (out []Rejection) {
	if !s.rejecting {
		return nil
	}
	s.fleet.mu.RLock()
	defer s.fleet.mu.RUnlock()
	for t := range s.types {
		for id, r := range s.types[t].rejected {
			if r.search != nil {
				continue // reported when the search has ended
			}
			it := s.table(resource.Type(t)).items[id]
			r.follow(it)
			out = append(out, Rejection{Type: resource.URLs[t], Name: it.name,
				Version: r.version, Message: s.explained(r.message), Parts: r.parts})
		}
	}
	slices.SortFunc(out, func(a, b Rejection) int { return compareNames(a.Type, a.Name, b.Type, b.Name) })
	return bounded(out)
}

func compareNames(aType, aName, bType, bName string) int {
	return cmp.Or(strings.Compare(aType, bType), strings.Compare(aName, bName))
}

func sameReport(a, b Report) bool {
	return a.Acked == b.Acked && a.Connected == b.Connected && a.Grown == b.Grown &&
		slices.Equal(a.Waiting, b.Waiting) &&
		slices.EqualFunc(a.Rejected, b.Rejected, func(x, y Rejection) bool {
			return x.Type == y.Type && x.Name == y.Name && x.Version == y.Version
		})
}
