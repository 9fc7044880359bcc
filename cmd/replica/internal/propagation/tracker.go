// Package propagation follows each change from its member cluster to the ACK of the last proxy.
//
// Only the leader has the reports of all proxies, so only the leader's Tracker runs. The Tracker keeps its results in
// memory, because storing them would double the number of log entries. After a restart or a change of leader, the state
// of earlier changes is unknown.
package propagation

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	// maxTrackedEntries is the number of log entries that a Tracker remembers. It exceeds the number of route edits that
	// the change history holds, so that the history can show when each of them became live.
	maxTrackedEntries = 20_000
	// pendingAckPollInterval is how often all pending ACKs are checked. Polling is needed because a proxy that has not
	// ACKed can stop counting toward its fleet, and no report announces that.
	pendingAckPollInterval = time.Second
)

// Fleets reports which indexes the proxies of a fleet have ACKed. See status.StateReader.
type Fleets interface {
	AckedIndex(fleet string) (index uint64, rejects bool)
	Converged(fleet string, index uint64, part record.Key) status.Convergence
}

// Config connects a Tracker to its replica.
type Config struct {
	Fleets Fleets
	// ModifiedIndex returns the index of a record's newest content, or 0 if the record does not exist.
	ModifiedIndex func(record.Key) uint64
	// Observe is called with the stages of each log entry that all proxies have ACKed.
	Observe func([]api.Stage)
}

// Tracker remembers when changes became live. Its methods are safe for concurrent use.
type Tracker struct {
	cfg  Config
	wake chan struct{}

	// mu is never held during a call to cfg.Fleets, because that call waits for the pipeline step that calls Assembled.
	mu          sync.Mutex
	termStart   time.Time               // start of this term as leader; zero if this replica is not the leader
	entries     []*trackedEntry         // sorted by index
	pendingAcks map[string][]pendingAck // by fleet, oldest first; no list is empty
	// fleetsToCheck holds the fleets with pending ACKs whose proxies have reported since the last check.
	fleetsToCheck map[string]bool
}

// pendingAck is an index that the proxies of a fleet have yet to ACK.
type pendingAck struct {
	index        uint64
	pendingSince time.Time
	batch        *entryBatch // nil if the index belongs to no tracked entry, as for a change of endpoints
	position     int         // the index of the fleet in batch.fleets
}

// New returns a Tracker that ignores all calls until BeginTerm is called.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, wake: make(chan struct{}, 1), pendingAcks: map[string][]pendingAck{},
		fleetsToCheck: map[string]bool{}}
}

// BeginTerm starts tracking when this replica becomes the leader. lastChanges returns the index of each fleet's last
// change, so that the Tracker notices proxies that already lag.
func (t *Tracker) BeginTerm(lastChanges func() map[string]uint64) {
	now := time.Now()
	t.mu.Lock()
	t.termStart = now
	t.mu.Unlock()
	// Call lastChanges only after termStart is set. From then on, Assembled records every pipeline step, so each change
	// is seen by lastChanges or by Assembled.
	fleets := lastChanges()
	t.mu.Lock()
	defer t.mu.Unlock()
	for fleet, index := range fleets {
		if len(t.pendingAcks[fleet]) == 0 {
			t.pendingAcks[fleet] = []pendingAck{{index: index, pendingSince: now}}
		}
	}
}

// EndTerm clears the Tracker's state. It must be called after Run has returned.
func (t *Tracker) EndTerm() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.termStart, t.entries = time.Time{}, nil
	clear(t.pendingAcks)
	clear(t.fleetsToCheck)
}

// NotifyReport tells the Tracker that a proxy of the fleet has sent a report. It does not block.
func (t *Tracker) NotifyReport(fleet string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.scheduleCheck(fleet)
}

// scheduleCheck wakes Run to check a fleet that has pending ACKs. The caller holds mu.
func (t *Tracker) scheduleCheck(fleet string) {
	if len(t.pendingAcks[fleet]) == 0 {
		return
	}
	t.fleetsToCheck[fleet] = true
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// Run completes pending ACKs as proxies acknowledge them, until ctx is done. All replicas must have reported their
// proxies before Run is called.
func (t *Tracker) Run(ctx context.Context) {
	tick := loop.After(pendingAckPollInterval)
	for all := true; ; {
		for _, fleet := range t.takeFleetsToCheck(all) {
			contain.Do(nil, "timing the changes of "+fleet, func() { t.checkFleet(fleet, all) })
		}
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
			all = false
		case <-tick:
			all = true
			tick = loop.After(pendingAckPollInterval)
		}
	}
}

// takeFleetsToCheck empties fleetsToCheck, and returns the fleets that were in it. If the argument is true, it returns
// every fleet with pending ACKs instead.
func (t *Tracker) takeFleetsToCheck(all bool) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	reported := t.fleetsToCheck
	t.fleetsToCheck = map[string]bool{}
	if all {
		return slices.Collect(maps.Keys(t.pendingAcks))
	}
	return slices.Collect(maps.Keys(reported))
}

// checkFleet completes the pending ACKs that a fleet's proxies have acknowledged. Counting the fleet's proxies is
// costly, and the ACKs of a large fleet for one change arrive in hundreds of reports. Unless thorough is set,
// checkFleet therefore counts only if the oldest pending ACK may be complete.
func (t *Tracker) checkFleet(fleet string, thorough bool) {
	t.mu.Lock()
	waits := t.pendingAcks[fleet]
	if len(waits) == 0 {
		t.mu.Unlock()
		return
	}
	// Note the oldest and newest pending index before unlocking. More pending ACKs may be added while the proxies are
	// counted below, and the count must not complete those.
	oldest, newest := waits[0].index, waits[len(waits)-1].index
	t.mu.Unlock()
	acked, _ := t.cfg.Fleets.AckedIndex(fleet)
	if acked < oldest && acked > 0 && !thorough {
		return
	}
	c := t.cfg.Fleets.Converged(fleet, newest, record.Key{})
	if c.Acked == c.Counted && !c.Early { // This also holds if there is no proxy to wait for.
		acked = newest
	}
	for _, stages := range t.completeAcks(fleet, min(acked, newest), c.Counted) {
		t.cfg.Observe(stages)
	}
}

// completeAcks completes a fleet's pending ACKs up to index. It returns the stages of the entries that have become
// live.
func (t *Tracker) completeAcks(fleet string, index uint64, proxies int) (live [][]api.Stage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	waits := t.pendingAcks[fleet]
	for ; len(waits) > 0 && waits[0].index <= index; waits = waits[1:] {
		if b := waits[0].batch; b != nil {
			live = append(live, b.recordAck(waits[0].position, proxies, time.Now())...)
		}
	}
	t.pendingAcks[fleet] = waits
	if len(waits) == 0 {
		delete(t.pendingAcks, fleet)
	}
	return live
}

// OverdueChanges returns, by fleet, the index of the oldest change that a proxy has not ACKed. It includes only changes
// that are older than limit.
func (t *Tracker) OverdueChanges(limit time.Duration) map[string]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[string]uint64{}
	for fleet, waits := range t.pendingAcks {
		if time.Since(waits[0].pendingSince) > limit {
			out[fleet] = waits[0].index
		}
	}
	return out
}

// Lag returns, by member cluster, the age of the oldest change that a proxy has not ACKed. For a change from before
// this term, the age counts from the start of the term.
func (t *Tracker) Lag() map[string]time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[string]time.Duration{}
	for fleet, waits := range t.pendingAcks {
		cluster, _, _ := record.SplitName(fleet)
		out[cluster] = max(out[cluster], time.Since(waits[0].pendingSince))
	}
	return out
}
