package serving

import (
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

// newState returns an assemble.State that has no records yet, but knows which member clusters are being drained. It
// reads the drains from the store now, so they may be newer than records that the caller read earlier. It also returns
// the log index of the newest drain, so that serveDrains can skip older events.
func (p *Pipeline) newState() (state *assemble.State, drained uint64) {
	drains := p.db.Drains()
	for _, d := range drains {
		drained = max(drained, d.Index)
	}
	state = assemble.New(p.assemblyConfig)
	state.SetDrains(drains)
	return state, drained
}

// serveDrains applies an event's changes to the drains of member clusters, unless the assembled state was created with
// newer drains. The caller holds mu.
func (p *Pipeline) serveDrains(e store.Event) {
	if e.DrainsMoved && e.Index >= p.drainIndex {
		p.publish(logSpan{first: e.Index, last: e.Index}, p.state.SetDrains(e.Drains))
	}
}
