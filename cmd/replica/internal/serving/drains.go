package serving

import (
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

// newState returns a State with the drains of the store, and no records. These drains may be newer than records that
// were read before, so it also returns the index of the newest one.
func (p *Pipeline) newState() (state *assemble.State, drained uint64) {
	drains := p.db.Drains()
	for _, d := range drains {
		drained = max(drained, d.Index)
	}
	state = assemble.New(p.config)
	state.SetDrains(drains)
	return state, drained
}

// serveDrains serves the drains of an event, unless the state began with newer ones. The caller holds mu.
func (p *Pipeline) serveDrains(e store.Event) {
	if e.DrainsMoved && e.Index >= p.drained {
		p.publish(span{first: e.Index, last: e.Index}, p.state.SetDrains(e.Drains))
	}
}
