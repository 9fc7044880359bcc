package serving

import (
	"fmt"
	"slices"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// After a start, a replica assembles the configuration on its disk in parts, beginning with those that proxies are
// waiting for. A proxy therefore waits for at most one part that no proxy has asked for.

// loading holds the parts of the configuration on disk that are not assembled yet. Its lock is held only briefly.
type loading struct {
	index    uint64   // of the configuration
	complete []string // member clusters whose configuration is complete
	mu       sync.Mutex
	parts    []*loadingPart // those for which proxies wait come first
}

type loadingPart struct {
	assemble.Part
	awaited bool
	done    chan struct{} // closed once the part is served
}

// await returns a channel that is closed once the configuration of a fleet is served, or nil if it is served already.
// It moves the part with this fleet ahead of the parts that no proxy has asked for.
func (l *loading) await(fleet string) <-chan struct{} {
	cluster, _, _ := record.SplitName(fleet)
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.parts, func(p *loadingPart) bool { return slices.Contains(p.Clusters, cluster) })
	if i < 0 {
		return nil
	}
	p := l.parts[i]
	if !p.awaited {
		p.awaited = true
		l.parts = slices.Delete(l.parts, i, i+1)
		behind := slices.IndexFunc(l.parts, func(p *loadingPart) bool { return !p.awaited })
		if behind < 0 {
			behind = len(l.parts)
		}
		l.parts = slices.Insert(l.parts, behind, p)
	}
	return p.done
}

// next returns the part to assemble next, or nil if none is left.
func (l *loading) next() *loadingPart {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.parts) == 0 {
		return nil
	}
	l.parts[0].awaited = true
	return l.parts[0]
}

// finish removes a part that is served.
func (l *loading) finish(p *loadingPart) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.parts = slices.DeleteFunc(l.parts, func(q *loadingPart) bool { return q == p })
	close(p.done)
}

// prepare checks the records on disk, and divides them into the parts that Load assembles.
func (p *Pipeline) prepare(records []*store.Record) error {
	p.logged, p.advanced, p.rebuilt = map[store.Key]logged{}, make(chan struct{}), make(chan struct{}, 1)
	p.confirming.doubted, p.confirming.owners = make(chan struct{}, 1), newRounds(roundInterval, p.askOwners)
	p.events, p.cancel = p.db.Subscribe()
	p.loading.index, p.loading.complete = p.db.Applied(), CompleteClusters(p.db)
	p.state, p.drained = p.newState()
	p.fleets, p.missedStep = map[string]uint64{}, map[string]bool{}
	p.uncommitted = map[store.Key]ahead{}
	pins := map[store.Key][]store.Pin{}
	for _, pin := range p.db.Pins() {
		pins[pin.Key] = append(pins[pin.Key], pin)
	}
	changes := make([]assemble.Change, len(records))
	for i, r := range records {
		if p.check != nil {
			if err := p.check(r); err != nil {
				return fmt.Errorf("reading the route store: %w", err)
			}
		}
		changes[i] = p.change(store.Change{Key: r.Key, Record: r, Pins: pins[r.Key]})
	}
	for _, part := range assemble.Parts(changes) {
		p.loading.parts = append(p.loading.parts, &loadingPart{Part: part, done: make(chan struct{})})
	}
	return nil
}

// Load assembles the records on disk. Proxies that connect meanwhile wait for the configuration of their fleet.
func (p *Pipeline) Load() {
	index, complete := p.loading.index, p.loading.complete
	for part := p.loading.next(); part != nil; part = p.loading.next() {
		p.mu.Lock()
		p.progress.whileLoading(func() { p.publish(span{first: index}, p.state.Apply(part.Changes)) })
		part.Changes = nil
		for _, cluster := range part.Clusters {
			if slices.Contains(complete, cluster) {
				p.finish(cluster)
			}
		}
		p.mu.Unlock()
		p.loading.finish(part)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.from = index
	p.markServed(index)
	p.finish(complete...)
	loop.Notify(p.rebuilt)
}
