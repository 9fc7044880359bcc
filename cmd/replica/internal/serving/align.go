package serving

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/xds"
)

// A proxy reports the index of its fleet's last change as its replica knows it, and the leader compares that with its
// own. The two differ if one of them has applied several entries in one step, or has started from its disk. If the
// leader's is higher, it would wait for an ACK that never comes. So each replica raises its indexes to those of the
// leader, once it serves them. That sends nothing to proxies.

// AlignCall is the name of the call that returns the leader's fleetIndexes. Its body is the index after which they are
// wanted.
const AlignCall = "fleet-indexes"

// alignInterval is how often a replica compares its indexes, while there are changes.
const alignInterval = time.Second

// fleetIndexes holds the index of the last change of some fleets.
type fleetIndexes struct {
	Served uint64            `json:"served"`
	Fleets map[string]uint64 `json:"fleets"`
}

// indexesAfter returns the fleets whose last change is newer than an index.
func (p *Pipeline) indexesAfter(index uint64) fleetIndexes {
	p.mu.RLock()
	defer p.mu.RUnlock()
	out := fleetIndexes{Served: p.ServedIndex(), Fleets: map[string]uint64{}}
	for fleet, last := range p.fleets {
		if last > index {
			out.Fleets[fleet] = last
		}
	}
	return out
}

// raise adopts the indexes that are higher than this replica's. It returns the index up to which both agree.
func (p *Pipeline) raise(to fleetIndexes) (aligned uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for fleet, index := range to.Fleets {
		own, known := p.fleets[fleet]
		if known && own < index && index <= p.served && !p.missedStep[fleet] && !p.complete.withholds(fleet) {
			p.fleets[fleet] = index
			p.server.Apply([]xds.Update{{Fleet: fleet, Index: index}})
		}
	}
	return min(p.served, to.Served)
}

// AlignWithLeader raises the indexes of fleets to those of the leader, until ctx is done.
func (p *Pipeline) AlignWithLeader(ctx context.Context, g *group.Group) error {
	var term, aligned uint64
	loop.Every(ctx, alignInterval, func() {
		if now := g.Term(); now != term {
			term, aligned = now, 0
		}
		if served, _, _ := p.progressNow(); aligned >= served {
			return
		}
		if to, err := askIndexes(ctx, g, aligned); err != nil {
			p.log.Debug("the leader did not return the indexes of fleets, retrying", "err", err)
		} else {
			aligned = p.raise(to)
		}
	})
	return nil
}

func askIndexes(ctx context.Context, g *group.Group, after uint64) (out fleetIndexes, err error) {
	ctx, cancel := context.WithTimeout(ctx, alignInterval)
	defer cancel()
	body, err := g.CallLeader(ctx, AlignCall, fmt.Append(nil, after))
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	return out, err
}

// HandleAlign answers AlignCall.
func (p *Pipeline) HandleAlign(_ context.Context, _ string, body []byte) ([]byte, error) {
	var after uint64
	if err := json.Unmarshal(body, &after); err != nil {
		return nil, fmt.Errorf("decoding a request for the indexes of fleets: %w", err)
	}
	return json.Marshal(p.indexesAfter(after))
}

// AlignEdge raises the indexes of all fleets to the served one, until ctx is done. An edge replica cannot ask the
// leader, but receives every entry that span.indexOf may choose for its fleets.
func (p *Pipeline) AlignEdge(ctx context.Context) error {
	var aligned uint64
	loop.Every(ctx, alignInterval, func() {
		if aligned == p.ServedIndex() {
			return
		}
		to := p.indexesAfter(0)
		for fleet := range to.Fleets {
			to.Fleets[fleet] = to.Served
		}
		aligned = p.raise(to)
	})
	return nil
}
