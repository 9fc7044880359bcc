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

// goneAfter is the time after which a proxy that is not connected is gone. It then no longer counts, unless its fleet
// lists it.
const goneAfter = time.Minute

// ReportsCall is the name of the call between replicas that carries a reportBatch.
const ReportsCall = "reports"

// reportBatch is what a replica sends to the leader: a full report once in each term, and then only changes. If a full
// report needs several batches, only the last of them is Full.
type reportBatch struct {
	Session string       `json:"session"`
	Term    uint64       `json:"term"`
	Full    bool         `json:"full"`
	More    bool         `json:"more,omitempty"` // more batches of the same full report follow
	Reports []xds.Report `json:"reports"`
}

// maxBatch is the approximate limit of bytes of reports in one call. Replicas reject calls above 16 MiB, and a rejected
// batch would be sent again forever.
const maxBatch = 4 << 20

// split divides a batch that is too large for one call.
func (b reportBatch) split() []reportBatch {
	size := 0
	for i, r := range b.Reports {
		size += r.Size()
		if size <= maxBatch || i == 0 {
			continue
		}
		first, rest := b, b
		first.Reports, first.Full, first.More = b.Reports[:i], false, b.Full
		rest.Reports = b.Reports[i:]
		return append([]reportBatch{first}, rest.split()...)
	}
	return []reportBatch{b}
}

// Hooks tell the status writer about proxies. They are called without a lock, and must not block.
type Hooks struct {
	Changed func() // anything may have changed about any proxy
	// proxies of one fleet have reported, and whether what they reject has changed
	Reported func(fleet string, rejections bool)
	// all statuses must be recomputed, because proxies that were awaited after a start have not reconnected
	RecheckAll func()
	Received   func()           // a batch was recorded
	Crashed    func(xds.Report) // a proxy has reported crashes, which may be known already; it may be nil
}

// Acks holds one record for each proxy: on the leader those of all, and on a writer those of its clusters. On every
// replica, it also holds the reports of that replica's own streams.
type Acks struct {
	log   *slog.Logger
	now   func() time.Time
	hooks Hooks
	self  string // this replica's id in the group

	mu            sync.Mutex
	lastRefresh   time.Time                         // when refresh last ran
	proxies       map[string]map[string]proxyReport // fleet -> proxy -> newest report
	rejecting     map[string]bool                   // fleets with proxies that reject something
	last          map[string]laggard                // by fleet; see reached
	term          uint64                            // in which this replica leads
	addressed     uint64                            // the newest term in which a replica has taken this one for the leader
	mirror        mirror
	subscriptions map[string]*Subscription // by cluster
	// when this process started; for goneAfter after that, unknown proxies may still reconnect
	started time.Time
	early   bool              // converged has returned Early
	full    map[string]uint64 // the newest term in which a session has sent a full report
	// session -> proxies in the batches of its full report so far
	reporting map[string]map[string]bool
	own       ownReports
	wake      chan struct{} // holds a token when own has reports to send
	rejected  chan struct{} // holds a token when a proxy has reported a rejection
}

// laggard is the proxy of a fleet that has ACKed the lowest index.
type laggard struct {
	proxy  string
	acked  uint64
	listed int // how many proxies the fleet lists
}

// proxyReport is the record of a proxy. Statuses, DNS, drains and rollouts all judge it by connected and gone.
type proxyReport struct {
	xds.Report
	session string
	silent  bool      // that session is not live, and so cannot report the end of the stream
	at      time.Time // when it was last reported, or was connected to a live replica
	// last reports of its other streams, by session: a stream that broke silently is still reported as connected after
	// the proxy has moved to another replica
	others  map[string]xds.Report
	clean   uint64          // the highest index that it has ACKed while it rejected nothing
	tainted uint64          // the highest index that it has ACKed while it rejected something
	refused []xds.Rejection // what it rejected last
}

// connected reports whether a proxy has a stream to a live replica.
func (p proxyReport) connected() bool { return p.Connected && !p.silent }

// gone reports whether a proxy has not been heard for goneAfter.
func (p proxyReport) gone(now time.Time) bool { return now.Sub(p.at) >= goneAfter }

// with returns p updated by a session's report. The report of a stream that ended does not hide a live stream to
// another replica.
func (p proxyReport) with(r xds.Report, session string, now time.Time) proxyReport {
	delete(p.others, session)
	if len(r.Rejected) > 0 {
		p.tainted, p.refused = max(p.tainted, r.Acked), r.Rejected
	} else if r.Connected && r.Acked > p.tainted { // a rejection also ends when its resource is removed
		p.clean = max(p.clean, r.Acked)
	}
	if r.Crashes.Valid() && (p.Crashes == nil || p.Crashes.Total <= r.Crashes.Total) {
		p.Crashes = r.Crashes // the stream that ended may be newer than one that still seems live
	} else if !r.Crashes.Valid() {
		r.Crashes = nil
	}
	switch {
	case r.Connected && p.Connected && p.session != session:
		if p.others == nil {
			p.others = map[string]xds.Report{}
		}
		p.others[p.session] = p.Report
	case !r.Connected && p.Connected && p.session != session:
		return p
	case !r.Connected:
		r.Acked = max(r.Acked, p.Acked)
	}
	p.Report, p.session, p.silent, p.at = r, session, false, now
	if !r.Connected {
		return p.withoutStream()
	}
	return p
}

// withoutStream returns p after its stream has ended: the report of another stream, if there is one.
func (p proxyReport) withoutStream() proxyReport {
	p.Connected = false
	for session, r := range p.others {
		if !p.Connected || r.Acked > p.Acked {
			p.Report, p.session = r, session
		}
	}
	delete(p.others, p.session)
	return p
}

// preferLive returns p with the report of a live session, if there is one.
func (p proxyReport) preferLive(live func(session string) bool) proxyReport {
	if !p.Connected || live(p.session) {
		return p
	}
	for session, r := range p.others {
		if live(session) {
			delete(p.others, session)
			p.others[p.session] = p.Report
			p.Report, p.session = r, session
			break
		}
	}
	return p
}

// NewAcks returns Acks without reports. All hooks must be set.
func NewAcks(log *slog.Logger, hooks Hooks) *Acks {
	return &Acks{log: log, now: time.Now, hooks: hooks, started: time.Now(),
		proxies: map[string]map[string]proxyReport{}, rejecting: map[string]bool{}, last: map[string]laggard{},
		full:      map[string]uint64{},
		reporting: map[string]map[string]bool{}, subscriptions: map[string]*Subscription{},
		wake: make(chan struct{}, 1), rejected: make(chan struct{}, 1)}
}

// Local records the report of one of this replica's own streams. It does not block.
func (a *Acks) Local(r xds.Report) { a.own.put(r, a.wake) }

// TakeOwn returns the reports of this replica's own streams: all, or those that have changed since the last call. An
// edge replica uses it in place of Send.
func (a *Acks) TakeOwn(all bool) []xds.Report { return a.own.take(all) }

// OwnChanged returns a channel that holds a token when TakeOwn has changed reports.
func (a *Acks) OwnChanged() <-chan struct{} { return a.wake }

// Send passes the reports of this replica's session to the leader of its group, until ctx is done.
func (a *Acks) Send(ctx context.Context, session string, g *group.Group) {
	a.self = g.ID()
	leader := func() (string, uint64, <-chan struct{}) {
		changed := g.LeaderChanges()
		id, _ := g.Leader()
		return id, g.Term(), changed
	}
	a.send(ctx, session, leader,
		func(ctx context.Context, b []byte) error { _, err := g.CallLeader(ctx, ReportsCall, b); return err })
}

// send passes this replica's reports to the leader until ctx is done. It sends all of them in each term, since a leader
// that restarts may be elected again before any follower notices that it was down.
//
// The channel that leader returns is closed when leadership moves to another replica, but not when the same leader
// begins a new term. Therefore send also checks the term every second.
func (a *Acks) send(ctx context.Context, session string,
	leader func() (id string, term uint64, changed <-chan struct{}),
	call func(ctx context.Context, body []byte) error) {
	sentTo, sentInTerm := "", uint64(0)
	for {
		to, term, changed := leader()
		pause := time.Second
		if to != "" {
			batch := a.take(session, to != sentTo || term != sentInTerm)
			batch.Term = term
			if to == a.self {
				a.receiveOwn(batch)
			} else if err := deliver(ctx, batch, call); err != nil {
				a.log.Debug("proxy reports were not delivered, resending all", "leader", to, "err", err)
				to, pause = "", 200*time.Millisecond
			}
		}
		sentTo, sentInTerm = to, term
		select {
		case <-ctx.Done():
			return
		case <-a.wake:
		case <-changed:
		case <-loop.After(pause):
		}
	}
}

// deliver sends a batch, unless it is empty.
func deliver(ctx context.Context, b reportBatch, call func(ctx context.Context, body []byte) error) error {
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

func (a *Acks) take(session string, full bool) reportBatch {
	return reportBatch{Session: session, Full: full, Reports: a.own.take(full)}
}

// HandleReports answers ReportsCall.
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
	fleets := map[string]bool{} // true = its rejections have changed
	a.mu.Lock()
	a.addressed = max(a.addressed, b.Term)
	for _, r := range b.Reports {
		fleets[r.Fleet] = a.set(a.proxies[r.Fleet][r.Proxy].with(r, b.Session, a.now())) || fleets[r.Fleet]
		if len(r.Rejected) > 0 {
			loop.Notify(a.rejected)
		}
	}
	if b.More || b.Full {
		a.noteReported(b)
	}
	if b.Full {
		a.full[b.Session] = max(a.full[b.Session], b.Term)
		a.dropUnreported(b.Session, a.reporting[b.Session])
		delete(a.reporting, b.Session)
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

// set stores the record of a proxy, and reports whether its rejections have changed. The caller holds mu.
func (a *Acks) set(r proxyReport) (rejections bool) {
	if a.proxies[r.Fleet] == nil {
		a.proxies[r.Fleet] = map[string]proxyReport{}
	}
	before := a.proxies[r.Fleet][r.Proxy]
	a.proxies[r.Fleet][r.Proxy] = r
	if r.Acked < a.last[r.Fleet].acked { // a new proxy, or a new stream
		delete(a.last, r.Fleet)
	}
	if len(r.Rejected) > 0 {
		a.rejecting[r.Fleet] = true
	}
	a.publish(r.Fleet, r.Proxy)
	return !reflect.DeepEqual(before.Rejected, r.Rejected)
}

// noteReported records the proxies that a session names while it sends a full report. The caller holds mu.
func (a *Acks) noteReported(b reportBatch) {
	named := a.reporting[b.Session]
	if named == nil {
		named = map[string]bool{}
		a.reporting[b.Session] = named
	}
	for _, r := range b.Reports {
		named[r.Fleet+"\x00"+r.Proxy] = true
	}
}

// dropUnreported marks proxies of a replica as disconnected if its full report does not name them. The end of their
// streams was reported to another leader, or was never reported, because the replica restarted or its call was lost.
// The caller holds mu.
func (a *Acks) dropUnreported(sender string, named map[string]bool) {
	for name, fleet := range a.proxies {
		for proxy, r := range fleet {
			over := func(session string) bool {
				return shard.ReplicaOf(session) == shard.ReplicaOf(sender) &&
					(session != sender || !named[name+"\x00"+proxy])
			}
			maps.DeleteFunc(r.others, func(session string, _ xds.Report) bool { return over(session) })
			if r.Connected && over(r.session) {
				a.set(r.withoutStream())
			}
		}
	}
}

// refresh updates the last-seen time of proxies that are connected to live sessions. A replica that dies cannot report
// the end of its streams, so its proxies are gone after goneAfter, and refresh then wakes the status writer. It also
// deletes those that no fleet lists, since a new pod always has a new name. Without live, it refreshes only the mirror.
func (a *Acks) refresh(live func(session string) bool, listed func(fleet string) []string) {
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
			r = a.withLiveness(r, live)
			switch {
			case r.connected():
				r.at = now
				fleet[proxy] = r
			case !r.gone(now):
			case !r.gone(a.lastRefresh):
				left = true
			case !slices.Contains(listed(name), proxy):
				delete(fleet, proxy)
			}
		}
		if len(fleet) == 0 {
			delete(a.proxies, name)
		}
	}
	clear(a.last)
	a.lastRefresh = now
	missed := a.early && now.Sub(a.started) >= goneAfter
	a.early = a.early && !missed
	a.mu.Unlock()
	if missed {
		a.hooks.RecheckAll()
	}
	if left {
		a.hooks.Changed()
	}
}

// withLiveness stores and returns a record with the state of its session. The caller holds mu.
func (a *Acks) withLiveness(r proxyReport, live func(session string) bool) proxyReport {
	if live == nil || !r.Connected {
		return r
	}
	next := r.preferLive(live)
	next.silent = !live(next.session)
	if next.session != r.session || next.silent != r.silent {
		a.set(next)
	}
	return next
}

// Lead begins a term of this replica as leader. It writes no statuses until every live replica has sent a full report
// in this term. Some of these reports arrive before the leader knows that it leads, so Lead keeps them.
func (a *Acks) Lead(term uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.term, a.mirror = term, mirror{}
	clear(a.reporting)
	maps.DeleteFunc(a.full, func(_ string, in uint64) bool { return in < term })
	for _, fleet := range a.proxies { // What is left of earlier terms proves no connection.
		for proxy, r := range fleet {
			r.silent = a.full[r.session] < term
			fleet[proxy] = r
		}
	}
}

// complete reports whether all these sessions have sent a full report in this term.
func (a *Acks) complete(sessions []string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !slices.ContainsFunc(sessions, func(s string) bool { return a.full[s] < a.term })
}

// All returns the reports of all proxies that are not gone, sorted by fleet and name.
func (a *Acks) All() []xds.Report {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []xds.Report
	for _, fleet := range a.proxies {
		for _, r := range fleet {
			if !r.gone(a.now()) {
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

// converged returns how many proxies of a fleet have ACKed an index. It includes only rejections for which the record
// part is blamed.
func (a *Acks) converged(fleet string, index uint64, part record.Key, counting []string) status.Convergence {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out status.Convergence
	id := assemble.PartID(part)
	for _, r := range a.counted(a.proxies[fleet], counting) {
		out.Counted++
		if r.Acked >= index {
			out.Acked++
		} else if r.at.IsZero() {
			out.Silent++
		}
		for _, rej := range r.Rejected {
			if _, suspect := rej.Parts[id]; suspect {
				out.Rejected = fmt.Sprintf("proxy %s rejected it: %s", r.Name(), strings.TrimSpace(rej.Message))
			}
		}
	}
	out.Early = out.Counted == 0 && counting == nil && a.now().Sub(a.started) < goneAfter
	a.early = a.early || out.Early
	return out
}

// counted returns the proxies that count: those that the fleet lists or, if it lists none, those that are not
// gone. The report of a proxy that was never heard of is zero. The caller holds mu.
func (a *Acks) counted(known map[string]proxyReport, listed []string) iter.Seq2[string, proxyReport] {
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
			if !r.gone(now) && !yield(name, r) {
				return
			}
		}
	}
}

// reached returns the highest index that every counted proxy of a fleet has ACKed, and whether one of them rejects
// something. A thousand proxies ACK a change in hundreds of batches, so reached scans all of them only if the slowest
// one may have changed.
func (a *Acks) reached(fleet string, listed []string) (index uint64, rejects bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	known := a.proxies[fleet]
	if l, ok := a.last[fleet]; ok && !a.rejecting[fleet] && known[l.proxy].Acked == l.acked && len(listed) == l.listed {
		return l.acked, false
	}
	last := laggard{acked: math.MaxUint64, listed: len(listed)}
	counted := false
	for name, r := range a.counted(known, listed) {
		if r.Acked < last.acked {
			last.proxy, last.acked = name, r.Acked
		}
		counted, rejects = true, rejects || len(r.Rejected) > 0
	}
	if !counted {
		return 0, false
	}
	a.last[fleet] = last
	return last.acked, rejects
}

// rejections returns the pins that follow from the rejections of all proxies. A record is pinned if two proxies of a
// fleet, or its only one, blame it for a rejection.
func (a *Acks) rejections() []store.Pin {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []store.Pin
	for fleet := range a.rejecting {
		proxies, rejects := a.proxies[fleet], false
		connected := 0
		votes := map[store.Pin]int{} // by key and hash
		reasons := map[store.Pin]string{}
		for _, r := range proxies {
			rejects = rejects || len(r.Rejected) > 0 || len(r.others) > 0
			if !r.connected() {
				continue
			}
			connected++
			for _, pin := range a.blamed(fleet, r.Rejected) {
				vote := store.Pin{Key: pin.Key, Hash: pin.Hash, Fleet: fleet}
				votes[vote]++
				reasons[vote] = pin.Reason
			}
		}
		if !rejects {
			delete(a.rejecting, fleet)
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

// blamed returns the pins that follow from one proxy's rejections, one for each record and hash.
func (a *Acks) blamed(fleet string, rejections []xds.Rejection) map[string]store.Pin {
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
