// Package propagation follows each change from its member cluster to the ACK of the last proxy.
//
// Only the leader has the reports of all proxies, so only its Tracker runs. It keeps what it learns in memory: storing
// it would double the entries of the log. After a restart or a change of leader, earlier changes are unknown.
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
	// maxEntries is how many log entries are remembered: more than the history holds of edits of routes.
	maxEntries = 20_000
	// recheckInterval is how often all waits are checked, since a proxy that stops counting sends no report.
	recheckInterval = time.Second
)

// Fleets tells how far proxies are; see status.StateReader.
type Fleets interface {
	AckedIndex(fleet string) (index uint64, rejects bool)
	Converged(fleet string, index uint64, part record.Key) status.Convergence
}

// Config connects a Tracker to its replica.
type Config struct {
	Fleets Fleets
	// Modified returns the index of a record's newest content, 0 = there is no such record.
	Modified func(record.Key) uint64
	// Observe is called with the stages of each log entry that all proxies have ACKed.
	Observe func([]api.Stage)
}

// Tracker remembers when changes became live. Its methods are safe for concurrent use.
type Tracker struct {
	cfg  Config
	wake chan struct{}

	// mu is never held during a call of cfg.Fleets, which waits for the step that calls Assembled.
	mu       sync.Mutex
	began    time.Time         // of this term as leader; zero = this replica does not lead
	entries  []*entry          // by index
	waits    map[string][]wait // by fleet, the oldest first; no list is empty
	reported map[string]bool   // fleets with waits whose proxies have reported since they were checked
}

// wait is an index that the proxies of a fleet have to ACK.
type wait struct {
	index uint64
	since time.Time
	batch *batch // nil = no entry of the history depends on it
}

// New returns a Tracker that ignores everything until Begin is called.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, wake: make(chan struct{}, 1), waits: map[string][]wait{}, reported: map[string]bool{}}
}

// Begin starts a term as leader. lastChanges returns the index of each fleet's last change, so that a proxy which
// already lags is noticed.
func (t *Tracker) Begin(lastChanges func() map[string]uint64) {
	now := time.Now()
	t.mu.Lock()
	t.began = now
	t.mu.Unlock()
	fleets := lastChanges() // after began is set, so that no step falls in between
	t.mu.Lock()
	defer t.mu.Unlock()
	for fleet, index := range fleets {
		if len(t.waits[fleet]) == 0 {
			t.waits[fleet] = []wait{{index: index, since: now}}
		}
	}
}

// End forgets everything, after Run has returned.
func (t *Tracker) End() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.began, t.entries = time.Time{}, nil
	clear(t.waits)
	clear(t.reported)
}

// Reported signals that a proxy of a fleet has reported. It does not block.
func (t *Tracker) Reported(fleet string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.noteReport(fleet)
}

// noteReport has a fleet checked soon. The caller holds mu.
func (t *Tracker) noteReport(fleet string) {
	if len(t.waits[fleet]) == 0 {
		return
	}
	t.reported[fleet] = true
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// Run ends the waits that proxies have ACKed, until ctx is done. All replicas must have reported their proxies.
func (t *Tracker) Run(ctx context.Context) {
	tick := loop.After(recheckInterval)
	for all := true; ; {
		for _, fleet := range t.takeFleets(all) {
			contain.Do(nil, "timing the changes of "+fleet, func() { t.check(fleet, all) })
		}
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
			all = false
		case <-tick:
			all = true
			tick = loop.After(recheckInterval)
		}
	}
}

// takeFleets returns the fleets that have reported, or all that have waits.
func (t *Tracker) takeFleets(all bool) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	reported := t.reported
	t.reported = map[string]bool{}
	if all {
		return slices.Collect(maps.Keys(t.waits))
	}
	return slices.Collect(maps.Keys(reported))
}

// check ends the waits of a fleet that its proxies have ACKed. Unless thorough is set, it counts the proxies only if
// there is such a wait, since a large fleet reports a change in hundreds of batches.
func (t *Tracker) check(fleet string, thorough bool) {
	t.mu.Lock()
	waits := t.waits[fleet]
	if len(waits) == 0 {
		t.mu.Unlock()
		return
	}
	oldest, newest := waits[0].index, waits[len(waits)-1].index // later waits are not covered by the answers below
	t.mu.Unlock()
	acked, _ := t.cfg.Fleets.AckedIndex(fleet)
	if acked < oldest && acked > 0 && !thorough {
		return
	}
	c := t.cfg.Fleets.Converged(fleet, newest, record.Key{})
	if c.Acked == c.Counted && !c.Early { // also if there is no proxy to wait for
		acked = newest
	}
	for _, stages := range t.endWaits(fleet, min(acked, newest), c.Counted) {
		t.cfg.Observe(stages)
	}
}

// endWaits ends the waits of a fleet up to an index, and returns the stages of the entries that are live now.
func (t *Tracker) endWaits(fleet string, index uint64, proxies int) (live [][]api.Stage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	waits := t.waits[fleet]
	for ; len(waits) > 0 && waits[0].index <= index; waits = waits[1:] {
		if b := waits[0].batch; b != nil {
			live = append(live, b.acked(fleet, proxies, time.Now())...)
		}
	}
	t.waits[fleet] = waits
	if len(waits) == 0 {
		delete(t.waits, fleet)
	}
	return live
}

// Overdue returns, by fleet, the index of the oldest change that a proxy has not ACKed, if that is older than limit.
func (t *Tracker) Overdue(limit time.Duration) map[string]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[string]uint64{}
	for fleet, waits := range t.waits {
		if time.Since(waits[0].since) > limit {
			out[fleet] = waits[0].index
		}
	}
	return out
}

// Lag returns, by member cluster, the age of the oldest change that a proxy has not ACKed. A change from before this
// term counts from its beginning.
func (t *Tracker) Lag() map[string]time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[string]time.Duration{}
	for fleet, waits := range t.waits {
		cluster, _, _ := record.SplitName(fleet)
		out[cluster] = max(out[cluster], time.Since(waits[0].since))
	}
	return out
}
