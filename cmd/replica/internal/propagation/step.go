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

// entry is a log entry that changed more than endpoints.
type entry struct {
	index                  uint64
	receivedAt, proposedAt time.Time // by the clock of the shard's owner; zero if unknown
	batch                  *batch
	rejected               map[record.Key]string // records pinned to an earlier version, with the reason
	// globalPolicies lists the global policies that the entry changed. They reach proxies through later entries.
	globalPolicies []record.Key
}

// batch holds the entries of one member cluster that were assembled together. They reach each fleet as one update, and
// so become live together.
type batch struct {
	entries              []*entry
	takenAt, assembledAt time.Time
	fleets               map[string]fleetProgress // the fleets that the batch changed
	pendingFleets        int                      // number of fleets that have not ACKed the batch
	liveAt               time.Time                // time of the latest ACK by a fleet with proxies, or zero
}

// fleetProgress is the progress of a batch in one fleet.
type fleetProgress struct {
	index   uint64
	acked   bool
	proxies int // number of proxies that counted when the fleet ACKed the batch
}

// Assembled records one step of the serving pipeline. This replica took events from its store at the time taken, and
// has just handed the result to its xDS server. fleets holds the index that each changed fleet must ACK.
func (t *Tracker) Assembled(events []store.Event, taken time.Time, fleets map[string]uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.termStart.IsZero() {
		return
	}
	now, first := time.Now(), len(t.entries)
	batches := map[string]*batch{} // by member cluster
	for _, e := range events {
		t.markRejected(e)
		if !slices.ContainsFunc(e.Changes, isContentChange) {
			continue
		}
		cluster := e.Changes[0].Key.Cluster
		if batches[cluster] == nil {
			batches[cluster] = &batch{takenAt: taken, assembledAt: now, fleets: map[string]fleetProgress{}}
		}
		t.entries = append(t.entries, batches[cluster].add(e))
	}
	for fleet, index := range fleets {
		cluster, _, _ := record.SplitName(fleet)
		own := batches[cluster]
		t.addPendingAck(fleet, pendingAck{index, now, own})
		if e := findEntry(t.entries[first:], index); e != nil && e.batch != own { // The fleet imports from e's cluster.
			t.addPendingAck(fleet, pendingAck{index, now, e.batch})
		}
	}
	if over := len(t.entries) - maxEntries; over > 0 {
		clear(t.entries[:over])
		t.entries = t.entries[over:]
	}
}

// isContentChange reports whether a change may appear in the history. Changes of endpoints, pins and rollouts do not.
func isContentChange(c store.Change) bool {
	return c.Key.Kind != record.KindEndpoints && c.Key.Cluster != "" &&
		(c.Was != nil || c.Record == nil || c.Record.Modified == c.Index)
}

// isGlobal reports whether r is the record of a global policy. r may be nil.
func isGlobal(r *store.Record) bool {
	if r == nil || r.Key.Kind != record.KindPolicy {
		return false
	}
	var p struct{ Global *struct{} }
	return record.Unmarshal(r.Cur.Payload, &p) == nil && p.Global != nil
}

func (b *batch) add(e store.Event) *entry {
	out := &entry{index: e.Index, batch: b}
	if p := e.Put; p != nil && p.Proposed != 0 {
		out.receivedAt, out.proposedAt = time.UnixMicro(p.Received), time.UnixMicro(p.Proposed)
	}
	for _, c := range e.Changes {
		if isGlobal(c.Record) || isGlobal(c.Was) {
			out.globalPolicies = append(out.globalPolicies, c.Key)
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
		w.batch.fleets[fleet] = fleetProgress{index: w.index}
		w.batch.pendingFleets++
	}
	if len(waits) >= 2*maxEntries { // The entries of the oldest pendingAck are already forgotten.
		waits[1].since, waits = waits[0].since, waits[1:]
	}
	t.pendingAcks[fleet] = append(waits, w)
	t.scheduleCheck(fleet) // Proxies on other replicas may have ACKed already.
}

// markRejected marks a change as rejected if the event e pins its record. The caller holds mu.
func (t *Tracker) markRejected(e store.Event) {
	for _, c := range e.Changes {
		for _, pin := range c.Pins {
			// The pin is about an earlier version.
			if c.Record == nil || !strings.HasPrefix(pin.Hash, c.Record.Cur.Hash) {
				continue
			}
			if pinned := findEntry(t.entries, c.Record.Modified); pinned != nil {
				if pinned.rejected == nil {
					pinned.rejected = map[record.Key]string{}
				}
				pinned.rejected[c.Key] = pin.Reason
			}
		}
	}
}

// findEntry returns the entry with the given index, or nil.
func findEntry(entries []*entry, index uint64) *entry {
	i, ok := slices.BinarySearchFunc(entries, index, func(e *entry, i uint64) int { return cmp.Compare(e.index, i) })
	if !ok {
		return nil
	}
	return entries[i]
}

// recordAck records that a fleet has ACKed the batch. If that makes the batch live, it returns the stages of each
// entry.
func (b *batch) recordAck(fleet string, proxies int, now time.Time) (live [][]api.Stage) {
	b.fleets[fleet] = fleetProgress{b.fleets[fleet].index, true, proxies}
	if proxies > 0 {
		b.liveAt = now
	}
	b.pendingFleets--
	if b.pendingFleets > 0 || b.liveAt.IsZero() {
		return nil
	}
	for _, e := range b.entries {
		live = append(live, e.stages(b.liveAt))
	}
	return live
}

// stages returns the durations of the entry's finished stages. live is the time at which the entry became live, or zero
// if it is not live yet. The commit stage starts and ends on different clocks, so a negative duration is rounded up to
// zero.
func (e *entry) stages(live time.Time) (out []api.Stage) {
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
