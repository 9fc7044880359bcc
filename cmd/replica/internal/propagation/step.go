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
	index              uint64
	received, proposed time.Time // by the clock of the shard's owner; zero = unknown
	batch              *batch
	rejected           map[record.Key]string // records that were pinned, with the reason
	globals            []record.Key          // its global policies, which reach proxies through later entries
}

// batch holds the entries of one member cluster that were assembled together. They reach each fleet as one update, and
// so become live together.
type batch struct {
	entries          []*entry
	taken, assembled time.Time
	fleets           map[string]target // those that it changed
	waiting          int               // how many of them have not ACKed it
	live             time.Time         // when the last one with proxies did; zero = none has
}

// target is the progress of a batch in one fleet.
type target struct {
	index   uint64
	acked   bool
	proxies int // that counted when it was ACKed
}

// Assembled records a step: the events that this replica took from its store at a time and has just handed to its xDS
// server, and the index that each changed fleet has to ACK.
func (t *Tracker) Assembled(events []store.Event, taken time.Time, fleets map[string]uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.began.IsZero() {
		return
	}
	now, first := time.Now(), len(t.entries)
	batches := map[string]*batch{} // by member cluster
	for _, e := range events {
		t.notePins(e)
		if !slices.ContainsFunc(e.Changes, isContent) {
			continue
		}
		cluster := e.Changes[0].Key.Cluster
		if batches[cluster] == nil {
			batches[cluster] = &batch{taken: taken, assembled: now, fleets: map[string]target{}}
		}
		t.entries = append(t.entries, batches[cluster].add(e))
	}
	for fleet, index := range fleets {
		cluster, _, _ := record.SplitName(fleet)
		own := batches[cluster]
		t.await(fleet, wait{index, now, own})
		if e := find(t.entries[first:], index); e != nil && e.batch != own { // the fleet imports from that cluster
			t.await(fleet, wait{index, now, e.batch})
		}
	}
	if over := len(t.entries) - maxEntries; over > 0 {
		clear(t.entries[:over])
		t.entries = t.entries[over:]
	}
}

// isContent reports whether a change may be in the history. Those of endpoints, pins and rollouts are not.
func isContent(c store.Change) bool {
	return c.Key.Kind != record.KindEndpoints && c.Key.Cluster != "" &&
		(c.Was != nil || c.Record == nil || c.Record.Modified == c.Index)
}

// isGlobal reports whether a record, which may be nil, is that of a global policy.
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
		out.received, out.proposed = time.UnixMicro(p.Received), time.UnixMicro(p.Proposed)
	}
	for _, c := range e.Changes {
		if isGlobal(c.Record) || isGlobal(c.Was) {
			out.globals = append(out.globals, c.Key)
		}
	}
	b.entries = append(b.entries, out)
	return out
}

// await adds a wait. The caller holds mu.
func (t *Tracker) await(fleet string, w wait) {
	waits := t.waits[fleet]
	if w.batch == nil && len(waits) > 0 && waits[len(waits)-1].batch == nil && len(waits) > 1 {
		waits[len(waits)-1].index = w.index // endpoints change all the time: one wait stands for many
		return
	}
	if w.batch != nil {
		w.batch.fleets[fleet] = target{index: w.index}
		w.batch.waiting++
	}
	if len(waits) >= 2*maxEntries { // the entries of the oldest one are forgotten
		waits[1].since, waits = waits[0].since, waits[1:]
	}
	t.waits[fleet] = append(waits, w)
	t.noteReport(fleet) // proxies of other replicas may have ACKed already
}

// notePins marks the changes that an event pins as rejected. The caller holds mu.
func (t *Tracker) notePins(e store.Event) {
	for _, c := range e.Changes {
		for _, pin := range c.Pins {
			if c.Record == nil || !strings.HasPrefix(pin.Hash, c.Record.Cur.Hash) { // it pins an earlier content
				continue
			}
			if pinned := find(t.entries, c.Record.Modified); pinned != nil {
				if pinned.rejected == nil {
					pinned.rejected = map[record.Key]string{}
				}
				pinned.rejected[c.Key] = pin.Reason
			}
		}
	}
}

// find returns the entry with an index, or nil.
func find(entries []*entry, index uint64) *entry {
	i, ok := slices.BinarySearchFunc(entries, index, func(e *entry, i uint64) int { return cmp.Compare(e.index, i) })
	if !ok {
		return nil
	}
	return entries[i]
}

// acked records that a fleet has ACKed the batch. If the batch is live now, it returns the stages of each entry.
func (b *batch) acked(fleet string, proxies int, now time.Time) (live [][]api.Stage) {
	b.fleets[fleet] = target{b.fleets[fleet].index, true, proxies}
	if proxies > 0 {
		b.live = now
	}
	b.waiting--
	if b.waiting > 0 || b.live.IsZero() {
		return nil
	}
	for _, e := range b.entries {
		live = append(live, e.stages(b.live))
	}
	return live
}

// stages returns the stages that have ended, given when the entry became live; zero = it is not. The commit is measured
// by two clocks, whose difference could make it negative.
func (e *entry) stages(live time.Time) (out []api.Stage) {
	add := func(name string, from, to time.Time) {
		if !from.IsZero() && !to.IsZero() {
			out = append(out, api.Stage{Name: name, Seconds: max(0, to.Sub(from)).Round(time.Microsecond).Seconds()})
		}
	}
	b := e.batch
	add(api.StageCompile, e.received, e.proposed)
	add(api.StageCommit, e.proposed, b.taken)
	add(api.StageAssemble, b.taken, b.assembled)
	add(api.StageAck, b.assembled, live)
	return out
}
