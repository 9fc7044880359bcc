package serving

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A step assembles all queued store events together, as far as their order allows. During a burst, a Gateway is
// therefore rebuilt and sent once for many log entries. The longer a step takes, the more events the next step
// includes.

// maxStepChanges is the number of changes after which a step takes no more events. The limit exists because uncommitted
// endpoints wait for the step in progress.
const maxStepChanges = 2048

// serveEvents serves events, in as few calls of State.Apply as possible.
func (p *Pipeline) serveEvents(events ...store.Event) error {
	for len(events) > 0 {
		n := batchLength(events)
		// A step that has panicked may be half applied, so the state is rebuilt. If the rebuild fails too, the replica
		// must stop, because it no longer knows which configuration its proxies have.
		apply := func() error { return p.applyBatch(events[:n]) }
		if events[0].Reset || contain.Call(p.log, "serving a change", apply) != nil {
			if err := contain.Call(p.log, "serving the store", p.rebuild); err != nil {
				return err
			}
		}
		events = events[n:]
	}
	return nil
}

// takeQueuedEvents returns first, followed by the events that are already queued. It does not block.
func (p *Pipeline) takeQueuedEvents(first store.Event) []store.Event {
	events := []store.Event{first}
	for range len(p.events) {
		events = append(events, <-p.events)
	}
	return events
}

// batchLength returns how many leading events can be applied as one batch. The result is at least 1.
func batchLength(events []store.Event) int {
	changes, endpoints := 0, map[store.Key]bool{}
	for i, e := range events {
		// A change to a global policy gets a batch of its own. It may affect any fleet, so in a larger batch
		// logSpan.lastIndexAffecting could not tell which entry changed which fleet.
		if slices.ContainsFunc(e.Changes, mayAffectAnyFleet) {
			return max(i, 1)
		}
		if i > 0 && (e.Reset || changes >= maxStepChanges) || repeatsEndpoints(e, endpoints) && i > 0 {
			return i
		}
		// Each of these fields is handled only for the last event of a batch, so an event that sets one must end the
		// batch.
		if e.Reset || e.TableMoved || e.DrainsMoved || e.Completed != "" || e.Removed != "" {
			return i + 1
		}
		changes += len(e.Changes)
	}
	return len(events)
}

// repeatsEndpoints reports whether the event writes an endpoints record that is already in the given set, and adds the
// event's endpoints records to the set. Two events that write the same record must be applied separately. Otherwise, if
// the second event reverts the first, assembly would see no change, and proxies would keep the uncommitted endpoints of
// the first event.
func repeatsEndpoints(e store.Event, seen map[store.Key]bool) (repeats bool) {
	if e.Put == nil {
		return false
	}
	for _, op := range e.Put.Ops {
		if op.Key.Kind == record.KindEndpoints {
			repeats, seen[op.Key] = repeats || seen[op.Key], true
		}
	}
	return repeats
}

// applyBatch serves one batch of events. See batchLength.
func (p *Pipeline) applyBatch(events []store.Event) error {
	began := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	last := events[len(events)-1]
	if last.Removed != "" {
		p.completeness.forget(last.Removed)
		delete(p.loadQueue.completeInStore, last.Removed)
	}
	var completed []string
	if last.Completed != "" {
		completed = []string{last.Completed}
	}
	if last.Index <= p.rebuildIndex {
		p.markComplete(completed...)
		return nil
	}
	var records []store.Change
	var at logSpan
	for _, e := range events {
		if e.Index <= p.rebuildIndex {
			continue // The last rebuild included this event. Applying it now could restore older content.
		}
		p.dropSupersededUpdates(e.Put, e.Changes)
		for _, c := range e.Changes {
			if !p.loadQueue.admitChange(c.Key, e.Index) {
				p.forgetIfDeleted(c)
				continue
			}
			records = append(records, c)
			at.add(c.Key.Cluster, e.Index)
		}
	}
	changes, err := p.assemblyChangesOf(records)
	if err != nil {
		return err
	}
	if len(changes) > 0 {
		delta := p.state.Apply(changes)
		p.publish(at, delta)
		p.reportStep(events, began, delta)
	}
	p.serveDrains(last)
	if last.TableMoved {
		p.scheduleRecheckIfOwnerChanged()
	}
	p.markComplete(completed...)
	p.markServed(last.Index)
	return nil
}

// reportStep calls Config.Stepped. The caller holds mu.
func (p *Pipeline) reportStep(events []store.Event, began time.Time, d assemble.Delta) {
	if p.onStep == nil {
		return
	}
	fleets := make(map[string]uint64, len(d.Fleets))
	for _, f := range d.Fleets {
		if !f.Gone && !f.Withheld {
			fleets[f.Fleet] = p.lastChangeIndex[f.Fleet]
		}
	}
	contain.Do(p.log, "timing a change", func() { p.onStep(events, began, fleets) })
}

// LastChanges returns the index of each fleet's last change.
func (p *Pipeline) LastChanges() map[string]uint64 { return p.fleetIndexesAfter(0).Fleets }

// lastChangePerRecord keeps only the last change of each record.
func lastChangePerRecord(changes []assemble.Change) []assemble.Change {
	last := make(map[record.Key]int, len(changes))
	for i, c := range changes {
		last[c.Key] = i
	}
	out := changes[:0]
	for i, c := range changes {
		if last[c.Key] == i {
			out = append(out, c)
		}
	}
	return out
}

// logSpan describes the log entries whose changes a step contains.
type logSpan struct {
	first, last        uint64
	lastIndexByCluster map[string]uint64 // by member cluster, the index of the last entry that changed one of its records
}

func (s *logSpan) add(cluster string, index uint64) {
	if s.lastIndexByCluster == nil {
		s.first, s.lastIndexByCluster = index, map[string]uint64{}
	}
	s.lastIndexByCluster[cluster], s.last = index, index
}

// lastIndexAffecting returns the index of the last log entry that may have caused a fleet's changes. An entry of
// another member cluster counts only if the fleet imports Services from that cluster. An edge replica does not receive
// the entries of unrelated clusters, so its proxies could never ACK the index of such an entry.
func (s logSpan) lastIndexAffecting(f assemble.FleetDelta) uint64 {
	index := max(s.first, s.lastIndexByCluster[f.Gateway.Cluster])
	for _, r := range f.Resources {
		index = max(index, min(r.Index, s.last))
	}
	return index
}

func mayAffectAnyFleet(c store.Change) bool {
	return c.Key.Kind == record.KindGlobal || c.Key.Kind == record.KindCluster
}
