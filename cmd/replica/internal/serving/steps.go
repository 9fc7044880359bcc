package serving

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A step assembles all events of the store that are waiting, as far as their order allows. During a burst, a Gateway is
// therefore rebuilt and sent once for many log entries, and the longer a step takes, the more the next one includes.

// maxStep is the number of changes at which a step takes no further event. Endpoints that are sent ahead of the log
// wait for the step in progress.
const maxStep = 2048

// step serves events, in as few calls of State.Apply as possible.
func (p *Pipeline) step(events ...store.Event) error {
	for len(events) > 0 {
		n := together(events)
		// A step that has panicked may be half applied. If the store cannot be served either, the replica must stop,
		// because it no longer knows what its proxies have.
		apply := func() error { return p.apply(events[:n]) }
		if events[0].Reset || contain.Call(p.log, "serving a change", apply) != nil {
			if err := contain.Call(p.log, "serving the store", p.rebuild); err != nil {
				return err
			}
		}
		events = events[n:]
	}
	return nil
}

// waiting returns an event and those that have arrived after it. It does not block.
func (p *Pipeline) waiting(first store.Event) []store.Event {
	events := []store.Event{first}
	for range len(p.events) {
		events = append(events, <-p.events)
	}
	return events
}

// together returns how many events at the start of a list can be applied as one: at least one.
func together(events []store.Event) int {
	changes, endpoints := 0, map[store.Key]bool{}
	for i, e := range events {
		// A global policy may change any fleet, and span.indexOf could not tell which.
		if slices.ContainsFunc(e.Changes, isGlobal) {
			return max(i, 1)
		}
		if i > 0 && (e.Reset || changes >= maxStep) || repeatsEndpoints(e, endpoints) && i > 0 {
			return i
		}
		// These refer to the state after the event.
		if e.Reset || e.TableMoved || e.DrainsMoved || e.Completed != "" || e.Removed != "" {
			return i + 1
		}
		changes += len(e.Changes)
	}
	return len(events)
}

// repeatsEndpoints adds the endpoints records that an event writes to seen, and reports whether one was there. Such
// events must be applied separately: if the second takes back the first, assembly would see no change, and proxies
// would keep the endpoints that were sent ahead of the first.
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

// apply serves events that can be applied as one; see together.
func (p *Pipeline) apply(events []store.Event) error {
	began := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	last := events[len(events)-1]
	if last.Removed != "" {
		p.complete.forget(last.Removed)
		delete(p.loading.complete, last.Removed)
	}
	var completed []string
	if last.Completed != "" {
		completed = []string{last.Completed}
	}
	if last.Index <= p.from {
		p.finish(completed...)
		return nil
	}
	var records []store.Change
	var at span
	for _, e := range events {
		if e.Index <= p.from {
			continue // the scan included it: applying it now could restore older bytes
		}
		p.dropCommitted(e.Put, e.Changes)
		for _, c := range e.Changes {
			if !p.loading.takes(c.Key, e.Index) {
				p.dropDeleted(c)
				continue
			}
			records = append(records, c)
			at.add(c.Key.Cluster, e.Index)
		}
	}
	changes, err := p.changesOf(records)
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
		p.doubtStale()
	}
	p.finish(completed...)
	p.markServed(last.Index)
	return nil
}

// reportStep calls Config.Stepped. The caller holds mu.
func (p *Pipeline) reportStep(events []store.Event, began time.Time, d assemble.Delta) {
	if p.stepped == nil {
		return
	}
	fleets := make(map[string]uint64, len(d.Fleets))
	for _, f := range d.Fleets {
		if !f.Gone && !f.Withheld {
			fleets[f.Fleet] = p.fleets[f.Fleet]
		}
	}
	contain.Do(p.log, "timing a change", func() { p.stepped(events, began, fleets) })
}

// LastChanges returns the index of each fleet's last change.
func (p *Pipeline) LastChanges() map[string]uint64 { return p.indexesAfter(0).Fleets }

// newestOf removes the changes that a later one of the same record replaces.
func newestOf(changes []assemble.Change) []assemble.Change {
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

// span describes the log entries whose changes a step contains.
type span struct {
	first, last uint64
	clusters    map[string]uint64 // index of the last entry that changed a record of a member cluster
}

func (s *span) add(cluster string, index uint64) {
	if s.clusters == nil {
		s.first, s.clusters = index, map[string]uint64{}
	}
	s.clusters[cluster], s.last = index, index
}

// indexOf returns the index of the last entry that may have caused the changes of a fleet. Entries of other clusters
// count only if the fleet imports from them, since the edge replicas of its cluster never see the rest.
func (s span) indexOf(f assemble.FleetDelta) uint64 {
	index := max(s.first, s.clusters[f.Gateway.Cluster])
	for _, r := range f.Resources {
		index = max(index, min(r.Index, s.last))
	}
	return index
}

func isGlobal(c store.Change) bool {
	return c.Key.Kind == record.KindGlobal || c.Key.Kind == record.KindCluster
}
