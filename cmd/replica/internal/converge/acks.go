package converge

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math"
	"reflect"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// proxyGoneAfter is how long a proxy must be disconnected to be considered gone. Statuses no longer wait for a proxy
// that is gone, unless it is still listed in store.Fleet.Proxies.
const proxyGoneAfter = time.Minute

// ReportsCall is the name of the call between replicas that carries a reportBatch.
const ReportsCall = "reports"

// reportBatch carries proxy reports from a replica to the leader. Once per Raft term, a replica sends a full report,
// which covers all its proxies. After that it sends only the reports that have changed. If a full report needs several
// batches, only the last batch has Full set.
type reportBatch struct {
	Session string       `json:"session"`
	Term    uint64       `json:"term"`
	Full    bool         `json:"full"`
	More    bool         `json:"more,omitempty"` // more batches of the same full report follow
	Reports []xds.Report `json:"reports"`
}

// maxBatchBytes is the approximate size limit of the reports in one call. It is well below the 16 MiB above which
// replicas reject a call, because a rejected batch would be resent forever.
const maxBatchBytes = 4 << 20

// split divides a batch that is too large for one call.
func (b reportBatch) split() []reportBatch {
	size := 0
	for i, r := range b.Reports {
		size += r.Size()
		if size <= maxBatchBytes || i == 0 {
			continue
		}
		first, rest := b, b
		first.Reports, first.Full, first.More = b.Reports[:i], false, b.Full
		rest.Reports = b.Reports[i:]
		return append([]reportBatch{first}, rest.split()...)
	}
	return []reportBatch{b}
}

// Hooks notify the status writer of changes to proxies. They are called without a lock, and must not block.
type Hooks struct {
	Changed func() // Changed is called when the state of any proxy may have changed.
	// Reported is called when proxies of a fleet have reported. Its second argument is true if the set of resources
	// that they reject has changed.
	Reported func(fleet string, rejections bool)
	// RecheckAll is called when all statuses must be recomputed. After a start, proxies get proxyGoneAfter to
	// reconnect. RecheckAll is called at the end of that period, if any status was computed without them.
	RecheckAll func()
	Received   func() // Received is called after a batch of proxy reports was recorded.
	// Crashed is called for every report that lists crashes, even if they were reported before. It may be nil.
	Crashed func(xds.Report)
}

// Acks holds the latest known state of each proxy, such as the index that it has ACKed. On the leader it covers all
// proxies. On a replica that writes the statuses of some member clusters, it covers the proxies of those clusters. On
// every replica, it also buffers the reports of that replica's own xDS streams for the leader.
type Acks struct {
	log       *slog.Logger
	now       func() time.Time
	hooks     Hooks
	replicaID string // this replica's id in the group

	mu              sync.Mutex
	lastRefresh     time.Time                         // when refreshProxyPresence last ran
	proxies         map[string]map[string]proxyReport // fleet -> proxy -> newest report
	rejectingFleets map[string]bool                   // fleets with proxies that reject something
	slowestByFleet  map[string]slowestProxy           // by fleet; a cache for minAcked
	leaderTerm      uint64                            // the term in which this replica leads
	// newestReportTerm is the highest Raft term of any batch received. Replicas send batches only to the leader, so
	// this replica was the leader in that term.
	newestReportTerm uint64
	mirror           mirror
	subscriptions    map[string]*Subscription // by cluster
	// startedAt is when this process started. Until proxyGoneAfter has passed since then, unknown proxies may still
	// reconnect.
	startedAt time.Time
	// returnedEarlyConvergence means that converged has returned a result with Convergence.Early set, because proxies
	// might still reconnect after this process started.
	returnedEarlyConvergence bool
	// for each replica session, the newest term in which it has reported all its proxies
	fullReportTerms map[string]uint64
	// partialReports holds, for each replica session that is sending a full report in several batches, the proxies in
	// the batches received so far.
	partialReports     map[string]map[string]bool
	localReports       ownReports
	localReportsSignal chan struct{} // signalled when this replica's own streams have reports to send
	rejectionSignal    chan struct{} // signalled when a proxy reports a rejection
}

// slowestProxy identifies the proxy of a fleet that has ACKed the lowest index.
type slowestProxy struct {
	proxy       string
	acked       uint64
	listedCount int // length of store.Fleet.Proxies when this value was computed
}

// proxyReport is the known state of one proxy. Statuses, DNS, drains and rollouts all use its methods connected and
// isGone, so that they agree on which proxies are present.
type proxyReport struct {
	xds.Report
	session string
	// sessionDown means that the session of the proxy's replica is not live. The proxy's stream may then have ended
	// without any replica reporting it.
	sessionDown bool
	lastSeen    time.Time // when the proxy was last reported, or was last connected to a live replica
	// otherStreams holds the last reports of the proxy's streams to other replicas, by replica session. A proxy can
	// seem to have several streams, because a replica still reports a silently broken stream as connected after the
	// proxy has moved to another replica.
	otherStreams          map[string]xds.Report
	ackedWithoutRejection uint64          // the highest index that the proxy ACKed while it rejected nothing
	ackedWhileRejecting   uint64          // the highest index that the proxy ACKed while it rejected a resource
	lastRejections        []xds.Rejection // the proxy's most recent rejections
}

// connected reports whether a proxy has a stream to a live replica.
func (p proxyReport) connected() bool { return p.Connected && !p.sessionDown }

// isGone reports whether a proxy has not been seen for proxyGoneAfter.
func (p proxyReport) isGone(now time.Time) bool { return now.Sub(p.lastSeen) >= proxyGoneAfter }

// withReport returns the proxy's state updated with a report from a replica session. A report about an ended stream
// does not replace the report of a live stream to another replica.
func (p proxyReport) withReport(r xds.Report, session string, now time.Time) proxyReport {
	delete(p.otherStreams, session)
	if len(r.Rejected) > 0 {
		p.ackedWhileRejecting, p.lastRejections = max(p.ackedWhileRejecting, r.Acked), r.Rejected
	} else if r.Connected && r.Acked > p.ackedWhileRejecting {
		// Require a new ACK: a rejection also disappears when the rejected resource is removed, which does not show
		// that the proxy accepted anything.
		p.ackedWithoutRejection = max(p.ackedWithoutRejection, r.Acked)
	}
	if r.Crashes.Valid() && (p.Crashes == nil || p.Crashes.Total <= r.Crashes.Total) {
		// Keep the higher crash count even if this report is discarded below. The report of an ended stream may list
		// newer crashes than the report of a broken stream that still seems connected.
		p.Crashes = r.Crashes
	} else if !r.Crashes.Valid() {
		r.Crashes = nil
	}
	switch {
	case r.Connected && p.Connected && p.session != session:
		if p.otherStreams == nil {
			p.otherStreams = map[string]xds.Report{}
		}
		p.otherStreams[p.session] = p.Report
	case !r.Connected && p.Connected && p.session != session:
		return p
	case !r.Connected:
		r.Acked = max(r.Acked, p.Acked)
	}
	p.Report, p.session, p.sessionDown, p.lastSeen = r, session, false, now
	if !r.Connected {
		return p.withoutStream()
	}
	return p
}

// withoutStream returns p after its current stream has ended. If the proxy has another stream, that stream's report
// becomes the current report.
func (p proxyReport) withoutStream() proxyReport {
	p.Connected = false
	for session, r := range p.otherStreams {
		if !p.Connected || r.Acked > p.Acked {
			p.Report, p.session = r, session
		}
	}
	delete(p.otherStreams, p.session)
	return p
}

// preferLiveSession switches to the report of another of the proxy's streams if that stream's replica session is live
// and the current stream's is not. Otherwise it returns p unchanged.
func (p proxyReport) preferLiveSession(live func(session string) bool) proxyReport {
	if !p.Connected || live(p.session) {
		return p
	}
	for session, r := range p.otherStreams {
		if live(session) {
			delete(p.otherStreams, session)
			p.otherStreams[p.session] = p.Report
			p.Report, p.session = r, session
			break
		}
	}
	return p
}

// NewAcks returns an Acks without reports. All hooks except Crashed must be set.
func NewAcks(log *slog.Logger, hooks Hooks) *Acks {
	return &Acks{log: log, now: time.Now, hooks: hooks, startedAt: time.Now(),
		proxies: map[string]map[string]proxyReport{}, rejectingFleets: map[string]bool{},
		slowestByFleet: map[string]slowestProxy{}, fullReportTerms: map[string]uint64{},
		partialReports: map[string]map[string]bool{}, subscriptions: map[string]*Subscription{},
		localReportsSignal: make(chan struct{}, 1), rejectionSignal: make(chan struct{}, 1)}
}

// Local records a report from one of this replica's own xDS streams. It does not block.
func (a *Acks) Local(r xds.Report) { a.localReports.put(r, a.localReportsSignal) }

// TakeLocalReports returns the reports of this replica's own xDS streams: all of them if the argument is true, and
// otherwise those that have changed since the last call. An edge replica calls TakeLocalReports instead of Send.
func (a *Acks) TakeLocalReports(all bool) []xds.Report { return a.localReports.take(all) }

// LocalReportsChanged returns a channel that is signalled when the report of one of this replica's own xDS streams has
// changed. TakeLocalReports returns the changed reports.
func (a *Acks) LocalReportsChanged() <-chan struct{} { return a.localReportsSignal }

// Send passes the reports of this replica's session to the leader of its group, until ctx is done.
func (a *Acks) Send(ctx context.Context, session string, g *group.Group) {
	a.replicaID = g.ID()
	leader := func() (string, uint64, <-chan struct{}) {
		changed := g.LeaderChanges()
		id, _ := g.Leader()
		return id, g.Term(), changed
	}
	a.send(ctx, session, leader,
		func(ctx context.Context, b []byte) error { _, err := g.CallLeader(ctx, ReportsCall, b); return err })
}

// send passes this replica's proxy reports to the leader until ctx is done. In each Raft term it first reports all its
// proxies, even to the same leader. A leader that has restarted and lost the reports may be re-elected before any
// follower notices the restart.
//
// The argument leader returns a channel that is closed when another replica becomes the leader, but not when the same
// leader begins a new term. Therefore send also checks the term every second.
func (a *Acks) send(ctx context.Context, session string,
	leader func() (id string, term uint64, changed <-chan struct{}),
	call func(ctx context.Context, body []byte) error) {
	sentTo, sentInTerm := "", uint64(0)
	for {
		to, term, changed := leader()
		pause := time.Second
		if to != "" {
			batch := a.takeBatch(session, to != sentTo || term != sentInTerm)
			batch.Term = term
			if to == a.replicaID {
				a.receiveOwn(batch)
			} else if err := sendBatch(ctx, batch, call); err != nil {
				a.log.Debug("proxy reports were not delivered, resending all", "leader", to, "err", err)
				to, pause = "", 200*time.Millisecond
			}
		}
		sentTo, sentInTerm = to, term
		select {
		case <-ctx.Done():
			return
		case <-a.localReportsSignal:
		case <-changed:
		case <-loop.After(pause):
		}
	}
}

// sendBatch sends a batch, unless it is empty.
func sendBatch(ctx context.Context, b reportBatch, call func(ctx context.Context, body []byte) error) error {
	if len(b.Reports) == 0 && !b.Full {
		return nil
	}
	for _, part := range b.split() {
		body, err := json.Marshal(part)
		if err != nil {
			return err
		}
		cctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		err = call(cctx, body)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *Acks) takeBatch(session string, full bool) reportBatch {
	return reportBatch{Session: session, Full: full, Reports: a.localReports.take(full)}
}

// HandleReports handles ReportsCall.
func (a *Acks) HandleReports(_ context.Context, _ string, body []byte) ([]byte, error) {
	var b reportBatch
	if err := json.Unmarshal(body, &b); err != nil {
		return nil, fmt.Errorf("decoding proxy reports: %w", err)
	}
	a.receive(b)
	a.hooks.Received()
	return nil, nil
}

// receive records a batch on the leader.
func (a *Acks) receive(b reportBatch) {
	fleets := map[string]bool{} // The value is true if the fleet's rejections have changed.
	a.mu.Lock()
	a.newestReportTerm = max(a.newestReportTerm, b.Term)
	for i := range b.Reports {
		r := &b.Reports[i]
		known := a.proxies[r.Fleet][r.Proxy]
		r.Crashes = withoutFutureTimes(r.Crashes, known.Crashes, a.now())
		fleets[r.Fleet] = a.setReport(known.withReport(*r, b.Session, a.now())) || fleets[r.Fleet]
		if len(r.Rejected) > 0 {
			loop.Notify(a.rejectionSignal)
		}
	}
	if b.More || b.Full {
		a.addToPartialReport(b)
	}
	if b.Full {
		a.fullReportTerms[b.Session] = max(a.fullReportTerms[b.Session], b.Term)
		a.disconnectUnreported(b.Session, a.partialReports[b.Session])
		delete(a.partialReports, b.Session)
	}
	a.mu.Unlock()
	for _, r := range b.Reports {
		if r.Crashes != nil && a.hooks.Crashed != nil {
			a.hooks.Crashed(r)
		}
	}
	for fleet, rejections := range fleets {
		a.hooks.Reported(fleet, rejections)
	}
	if b.Full {
		a.hooks.Changed()
	}
}

// setReport stores the state of a proxy, and reports whether its rejections have changed. The caller holds mu.
func (a *Acks) setReport(r proxyReport) (rejectionsChanged bool) {
	if a.proxies[r.Fleet] == nil {
		a.proxies[r.Fleet] = map[string]proxyReport{}
	}
	before := a.proxies[r.Fleet][r.Proxy]
	a.proxies[r.Fleet][r.Proxy] = r
	if r.Acked < a.slowestByFleet[r.Fleet].acked { // A new proxy or a new stream may be slower than the cached one.
		delete(a.slowestByFleet, r.Fleet)
	}
	if len(r.Rejected) > 0 {
		a.rejectingFleets[r.Fleet] = true
	}
	a.notifySubscriber(r.Fleet, r.Proxy)
	return !reflect.DeepEqual(before.Rejected, r.Rejected)
}

// addToPartialReport records the proxies in one batch of a session's full report. The caller holds mu.
func (a *Acks) addToPartialReport(b reportBatch) {
	named := a.partialReports[b.Session]
	if named == nil {
		named = map[string]bool{}
		a.partialReports[b.Session] = named
	}
	for _, r := range b.Reports {
		named[r.Fleet+"\x00"+r.Proxy] = true
	}
}

// disconnectUnreported marks as disconnected the proxies that seem connected to the sender's replica, but are missing
// from the sender's report of all its proxies. This leader can miss the end of a stream if the replica told another
// leader, if the replica restarted, or if the call was lost. The caller holds mu.
func (a *Acks) disconnectUnreported(sender string, named map[string]bool) {
	for name, fleet := range a.proxies {
		for proxy, r := range fleet {
			over := func(session string) bool {
				return shard.ReplicaOf(session) == shard.ReplicaOf(sender) &&
					(session != sender || !named[name+"\x00"+proxy])
			}
			maps.DeleteFunc(r.otherStreams, func(session string, _ xds.Report) bool { return over(session) })
			if r.Connected && over(r.session) {
				a.setReport(r.withoutStream())
			}
		}
	}
}

// refreshProxyPresence updates the last-seen time of the proxies that are connected to a replica whose session is live.
// A replica that dies cannot report the end of its streams, but the last-seen time of its proxies stops advancing.
// After proxyGoneAfter, those proxies count as gone, and refreshProxyPresence wakes the status writer.
//
// It also deletes the gone proxies that their fleet does not list. These proxies will not return, because a replacement
// pod always has a new name.
//
// If the argument live is nil, refreshProxyPresence handles only the proxies whose state was copied from the leader,
// and trusts the leader's view of their sessions.
func (a *Acks) refreshProxyPresence(live func(session string) bool, listed func(fleet string) []string) {
	a.mu.Lock()
	if live == nil && len(a.mirror.clusters) == 0 {
		a.mu.Unlock()
		return
	}
	now, left := a.now(), false
	for name, fleet := range a.proxies {
		if live == nil && !a.mirror.clusters[clusterOf(name)] {
			continue
		}
		for proxy, r := range fleet {
			r = a.applySessionLiveness(r, live)
			switch {
			case r.connected():
				r.lastSeen = now
				fleet[proxy] = r
			case !r.isGone(now):
			case !r.isGone(a.lastRefresh):
				left = true
			case !slices.Contains(listed(name), proxy):
				delete(fleet, proxy)
			}
		}
		if len(fleet) == 0 {
			delete(a.proxies, name)
		}
	}
	clear(a.slowestByFleet)
	a.lastRefresh = now
	missed := a.returnedEarlyConvergence && now.Sub(a.startedAt) >= proxyGoneAfter
	a.returnedEarlyConvergence = a.returnedEarlyConvergence && !missed
	a.mu.Unlock()
	if missed {
		a.hooks.RecheckAll()
	}
	if left {
		a.hooks.Changed()
	}
}

// applySessionLiveness updates a proxy's state according to whether the session of the proxy's replica is live. It
// stores and returns the result. The caller holds mu.
func (a *Acks) applySessionLiveness(r proxyReport, live func(session string) bool) proxyReport {
	if live == nil || !r.Connected {
		return r
	}
	next := r.preferLiveSession(live)
	next.sessionDown = !live(next.session)
	if next.session != r.session || next.sessionDown != r.sessionDown {
		a.setReport(next)
	}
	return next
}

// BeginTerm starts this replica's term as leader. The leader writes no statuses until every live replica has reported
// all its proxies in this term. Such a report can arrive before this replica knows that it was elected, so BeginTerm
// keeps the reports that have already arrived for this term.
func (a *Acks) BeginTerm(term uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.leaderTerm, a.mirror = term, mirror{}
	clear(a.partialReports)
	maps.DeleteFunc(a.fullReportTerms, func(_ string, in uint64) bool { return in < term })
	for _, fleet := range a.proxies { // A report from an earlier term does not prove that the proxy is connected.
		for proxy, r := range fleet {
			r.sessionDown = a.fullReportTerms[r.session] < term
			fleet[proxy] = r
		}
	}
}

// hasFullReports reports whether each of the sessions has sent a full report in this term.
func (a *Acks) hasFullReports(sessions []string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !slices.ContainsFunc(sessions, func(s string) bool { return a.fullReportTerms[s] < a.leaderTerm })
}

// All returns the reports of all proxies that are not gone, sorted by fleet and name.
func (a *Acks) All() []xds.Report {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []xds.Report
	for _, fleet := range a.proxies {
		for _, r := range fleet {
			if !r.isGone(a.now()) {
				out = append(out, r.Report)
			}
		}
	}
	sort.Slice(out, func(i, j int) bool {
		return out[i].Fleet < out[j].Fleet || out[i].Fleet == out[j].Fleet && out[i].Proxy < out[j].Proxy
	})
	return out
}

// Crashes returns the crashes that a proxy has reported, or nil.
func (a *Acks) Crashes(fleet, proxy string) *xds.Crashes {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.proxies[fleet][proxy].Crashes
}

// converged returns how many proxies of a fleet have ACKed an index. The result includes a rejection only if the
// rejection is attributed to the record with the given key. If listed is not nil, only the proxies that it names are
// counted.
func (a *Acks) converged(fleet string, index uint64, recordKey record.Key, listed []string) status.Convergence {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out status.Convergence
	id := assemble.PartID(recordKey)
	for _, r := range a.countedReports(a.proxies[fleet], listed) {
		out.Counted++
		if r.Acked >= index {
			out.Acked++
		} else if r.lastSeen.IsZero() {
			out.Silent++
		}
		for _, rej := range r.Rejected {
			if _, suspect := rej.Parts[id]; suspect {
				out.Rejected = fmt.Sprintf("proxy %s rejected it: %s", r.Name(), strings.TrimSpace(rej.Message))
			}
		}
	}
	out.Early = out.Counted == 0 && listed == nil && a.now().Sub(a.startedAt) < proxyGoneAfter
	a.returnedEarlyConvergence = a.returnedEarlyConvergence || out.Early
	return out
}

// countedReports yields the proxies that count towards a fleet's status. If listed is not nil, these are exactly the
// proxies that it names, with a zero report for any that has never reported. Otherwise they are all known proxies that
// are not gone. The caller holds mu.
func (a *Acks) countedReports(known map[string]proxyReport, listed []string) iter.Seq2[string, proxyReport] {
	return func(yield func(string, proxyReport) bool) {
		for _, name := range listed {
			if !yield(name, known[name]) {
				return
			}
		}
		if listed != nil {
			return
		}
		now := a.now()
		for name, r := range known {
			if !r.isGone(now) && !yield(name, r) {
				return
			}
		}
	}
}

// minAcked returns the lowest index that any proxy from countedReports has ACKed, and whether any of these proxies
// rejects a resource. It caches the slowest proxy, and scans the fleet again only if another proxy may now be the
// slowest. A scan per call would be too costly, because the ACKs of a thousand proxies for one change arrive in
// hundreds of batches.
func (a *Acks) minAcked(fleet string, listed []string) (index uint64, rejects bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := a.proxies[fleet]
	if l, ok := a.slowestByFleet[fleet]; ok && !a.rejectingFleets[fleet] && known[l.proxy].Acked == l.acked &&
		len(listed) == l.listedCount {
		return l.acked, false
	}
	last := slowestProxy{acked: math.MaxUint64, listedCount: len(listed)}
	counted := false
	for name, r := range a.countedReports(known, listed) {
		if r.Acked < last.acked {
			last.proxy, last.acked = name, r.Acked
		}
		counted, rejects = true, rejects || len(r.Rejected) > 0
	}
	if !counted {
		return 0, false
	}
	a.slowestByFleet[fleet] = last
	return last.acked, rejects
}

// pinsForRejections returns the pins that the current rejections call for. A pin makes a fleet keep the last good
// version of a record. A record is pinned if two connected proxies of a fleet, or its only connected proxy, blame the
// record for a rejection.
func (a *Acks) pinsForRejections() []store.Pin {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []store.Pin
	for fleet := range a.rejectingFleets {
		proxies, rejects := a.proxies[fleet], false
		connected := 0
		votes := map[store.Pin]int{} // by key and hash
		reasons := map[store.Pin]string{}
		for _, r := range proxies {
			rejects = rejects || len(r.Rejected) > 0 || len(r.otherStreams) > 0
			if !r.connected() {
				continue
			}
			connected++
			for _, pin := range a.pinsForProxy(fleet, r.Rejected) {
				vote := store.Pin{Key: pin.Key, Hash: pin.Hash, Fleet: fleet}
				votes[vote]++
				reasons[vote] = pin.Reason
			}
		}
		if !rejects {
			delete(a.rejectingFleets, fleet)
		}
		for pin, n := range votes {
			if n >= min(2, connected) {
				pin.Reason = reasons[pin]
				out = append(out, pin)
			}
		}
	}
	slices.SortFunc(out, func(x, y store.Pin) int {
		return cmp.Or(x.Key.Compare(y.Key), cmp.Compare(x.Hash, y.Hash),
			cmp.Compare(x.Fleet, y.Fleet))
	})
	return out
}

// pinsForProxy returns one pin for each record version that one proxy's rejections are attributed to.
func (a *Acks) pinsForProxy(fleet string, rejections []xds.Rejection) map[string]store.Pin {
	out := map[string]store.Pin{}
	for _, rej := range rejections {
		for part, hash := range rej.Parts {
			key, err := assemble.ParsePart(part)
			if err != nil {
				a.log.Warn("a proxy rejected a resource that belongs to no record", "part", part)
				continue
			}
			out[part+" "+hash] = store.Pin{Key: key, Hash: hash, Fleet: fleet,
				Reason: strings.TrimSpace(rej.Message)}
		}
	}
	return out
}
