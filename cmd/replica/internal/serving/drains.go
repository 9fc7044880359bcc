package serving

import (
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

// newState returns a State that has the store's cluster drains and no records. The drains may be newer than records
// that were read earlier, so newState also returns the index of the newest drain.
func (p *Pipeline) newState() (state *assemble.State, drained uint64) {
	drains := p.db.Drains()
	for _, d := range drains {
		drained = max(drained, d.Index)
	}
	state = assemble.New(p.config)
	state.SetDrains(drains)
	return state, drained
}

// serveDrains serves the cluster drains of an event, unless the state was created with newer drains. The caller holds
// mu.
func (p *Pipeline) serveDrains(e store.Event) {
	if e.DrainsMoved && e.Index >= p.drainIndex {
		p.publish(logSpan{first: e.Index, last: e.Index}, p.state.SetDrains(e.Drains))
	}
}
