package propagation

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// trackedEntry is a Raft log entry that the Tracker follows. Entries that change only endpoints are not tracked.
type trackedEntry struct {
	index                  uint64
	receivedAt, proposedAt time.Time // by the clock of the replica that compiled the change; zero if unknown
	batch                  *entryBatch
	rejectionReasons       map[record.Key]string // records pinned to an earlier version, with the reason
	// changedGlobalPolicies lists the global policies that this log entry changed. The entry itself sends nothing to
	// proxies for these policies; later log entries roll them out.
	changedGlobalPolicies []record.Key
}

// entryBatch holds the entries of one member cluster that were assembled together. They reach each fleet as one update,
// and so become live together.
type entryBatch struct {
	entries              []*trackedEntry
	takenAt, assembledAt time.Time
	fleets               []fleetProgress // the fleets that the batch changed
	pendingFleetCount    int             // number of fleets that have not ACKed the batch
	liveAt               time.Time       // time of the latest ACK by a fleet with proxies, or zero
}

// fleetProgress records which index one fleet must ACK for a batch, and whether it has done so.
type fleetProgress struct {
	fleet      string
	index      uint64
	acked      bool
	proxyCount int // number of proxies whose ACK was required, at the time when the fleet ACKed the batch
}

// Assembled records one step of the serving pipeline, whose result this replica has just handed to its xDS server. The
// arguments are the store events that the step applied, the time at which the step began, and the log index that each
// changed fleet must ACK.
func (t *Tracker) Assembled(events []store.Event, taken time.Time, fleets map[string]uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.termStart.IsZero() {
		return
	}
	now, first := time.Now(), len(t.entries)
	batches := map[string]*entryBatch{} // by member cluster
	for _, e := range events {
		t.markRejected(e)
		if !slices.ContainsFunc(e.Changes, isContentChange) {
			continue
		}
		cluster := e.Changes[0].Key.Cluster
		if batches[cluster] == nil {
			batches[cluster] = &entryBatch{takenAt: taken, assembledAt: now}
		}
		t.entries = append(t.entries, batches[cluster].add(e))
	}
	for fleet, index := range fleets {
		cluster, _, _ := record.SplitName(fleet)
		own := batches[cluster]
		t.addPendingAck(fleet, pendingAck{index: index, pendingSince: now, batch: own})
		// If the fleet's index belongs to a log entry of another cluster, the fleet imports a Service from that
		// cluster. That entry's batch must then wait for the fleet too.
		if e := findEntry(t.entries[first:], index); e != nil && e.batch != own {
			t.addPendingAck(fleet, pendingAck{index: index, pendingSince: now, batch: e.batch})
		}
	}
	if over := len(t.entries) - maxTrackedEntries; over > 0 {
		clear(t.entries[:over])
		t.entries = t.entries[over:]
	}
}

// isContentChange reports whether a change may appear in the change history that users see. Changes to endpoints, to
// pins (which hold a record at an earlier version) and to rollouts of global policies never appear there.
func isContentChange(c store.Change) bool {
	return c.Key.Kind != record.KindEndpoints && c.Key.Cluster != "" &&
		(c.Was != nil || c.Record == nil || c.Record.Modified == c.Index)
}

// isGlobalPolicy reports whether r is the record of a global policy. r may be nil.
func isGlobalPolicy(r *store.Record) bool {
	if r == nil || r.Key.Kind != record.KindPolicy {
		return false
	}
	var p struct{ Global *struct{} }
	return record.Unmarshal(r.Cur.Payload, &p) == nil && p.Global != nil
}

func (b *entryBatch) add(e store.Event) *trackedEntry {
	out := &trackedEntry{index: e.Index, batch: b}
	if p := e.Put; p != nil && p.Proposed != 0 {
		out.receivedAt, out.proposedAt = time.UnixMicro(p.Received), time.UnixMicro(p.Proposed)
	}
	for _, c := range e.Changes {
		if isGlobalPolicy(c.Record) || isGlobalPolicy(c.Was) {
			out.changedGlobalPolicies = append(out.changedGlobalPolicies, c.Key)
		}
	}
	b.entries = append(b.entries, out)
	return out
}

// addPendingAck records that a fleet must ACK an index. The caller holds mu.
func (t *Tracker) addPendingAck(fleet string, w pendingAck) {
	waits := t.pendingAcks[fleet]
	if w.batch == nil && len(waits) > 0 && waits[len(waits)-1].batch == nil && len(waits) > 1 {
		waits[len(waits)-1].index = w.index // Endpoints change constantly, so one pendingAck covers many changes.
		return
	}
	if w.batch != nil {
		w.position = len(w.batch.fleets)
		w.batch.fleets = append(w.batch.fleets, fleetProgress{fleet: fleet, index: w.index})
		w.batch.pendingFleetCount++
	}
	if len(waits) >= 2*maxTrackedEntries { // Drop the oldest waits, whose log entries the Tracker has forgotten.
		waits[1].pendingSince, waits = waits[0].pendingSince, waits[1:]
	}
	t.pendingAcks[fleet] = append(waits, w)
	t.scheduleCheck(fleet) // Proxies on other replicas may have ACKed already.
}

// markRejected looks for records that the event pins to an earlier version, because proxies rejected the current
// version. It marks each such record as rejected in the log entry that wrote the current version. The caller holds mu.
func (t *Tracker) markRejected(e store.Event) {
	for _, c := range e.Changes {
		for _, pin := range c.Pins {
			// Skip a pin that was caused by a version other than the current one.
			if c.Record == nil || !strings.HasPrefix(pin.Hash, c.Record.Cur.Hash) {
				continue
			}
			if pinned := findEntry(t.entries, c.Record.Modified); pinned != nil {
				if pinned.rejectionReasons == nil {
					pinned.rejectionReasons = map[record.Key]string{}
				}
				pinned.rejectionReasons[c.Key] = pin.Reason
			}
		}
	}
}

// findEntry returns the entry with the given index, or nil.
func findEntry(entries []*trackedEntry, index uint64) *trackedEntry {
	i, ok := slices.BinarySearchFunc(entries, index, func(e *trackedEntry,
		i uint64) int {
		return cmp.Compare(e.index, i)
	})
	if !ok {
		return nil
	}
	return entries[i]
}

// recordAck records that the fleet at a position has ACKed the batch. If that makes the batch live, it returns the
// stage durations of each entry in the batch.
func (b *entryBatch) recordAck(position, proxies int, now time.Time) (live [][]api.Stage) {
	b.fleets[position].acked, b.fleets[position].proxyCount = true, proxies
	if proxies > 0 {
		b.liveAt = now
	}
	b.pendingFleetCount--
	if b.pendingFleetCount > 0 || b.liveAt.IsZero() {
		return nil
	}
	for _, e := range b.entries {
		live = append(live, e.stageDurations(b.liveAt))
	}
	return live
}

// stageDurations returns the durations of the entry's finished stages. The argument is the time at which the entry
// became live, or zero if it is not live yet. The start and the end of the commit stage are measured on different
// replicas' clocks, so a negative duration is reported as zero.
func (e *trackedEntry) stageDurations(live time.Time) (out []api.Stage) {
	add := func(name string, from, to time.Time) {
		if !from.IsZero() && !to.IsZero() {
			out = append(out, api.Stage{Name: name, Seconds: max(0, to.Sub(from)).Round(time.Microsecond).Seconds()})
		}
	}
	b := e.batch
	add(api.StageCompile, e.receivedAt, e.proposedAt)
	add(api.StageCommit, e.proposedAt, b.takenAt)
	add(api.StageAssemble, b.takenAt, b.assembledAt)
	add(api.StageAck, b.assembledAt, live)
	return out
}
