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

// A proxy reports the index of its fleet's last change, as computed by the proxy's replica. The leader compares that
// index with its own index for the fleet. The two differ if either replica has applied several entries in one step, or
// has started from its disk. If the leader's index is higher, the leader would wait for an ACK that never comes. Each
// replica therefore raises its indexes to the leader's, once it has served the log that far. Raising an index sends
// nothing to proxies.

// AlignCall is the name of the call that returns the leader's fleetIndexes. The request body is an index, and the
// answer lists only the fleets that changed after that index.
const AlignCall = "fleet-indexes"

// indexAlignmentInterval is how often a replica compares its indexes with the leader's while changes arrive.
const indexAlignmentInterval = time.Second

// fleetIndexes holds a replica's served index, and the index of each listed fleet's last change.
type fleetIndexes struct {
	Served uint64            `json:"served"`
	Fleets map[string]uint64 `json:"fleets"`
}

// fleetIndexesAfter returns the served index, and the index of the last change of each fleet that changed after the
// given index.
func (p *Pipeline) fleetIndexesAfter(index uint64) fleetIndexes {
	p.mu.RLock()
	defer p.mu.RUnlock()
	out := fleetIndexes{Served: p.ServedIndex(), Fleets: map[string]uint64{}}
	for fleet, last := range p.lastChangeIndex {
		if last > index {
			out.Fleets[fleet] = last
		}
	}
	return out
}

// raiseFleetIndexes raises the index of each fleet's last change to the index that the argument gives for that fleet.
// It never lowers an index, and never raises one beyond the log index that this replica has served. It returns the log
// index up to which this replica's fleet indexes now agree with the given ones.
func (p *Pipeline) raiseFleetIndexes(to fleetIndexes) (aligned uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for fleet, index := range to.Fleets {
		own, known := p.lastChangeIndex[fleet]
		if known && own < index && index <= p.servedIndex && !p.needsFullUpdate[fleet] &&
			!p.completeness.isWithheld(fleet) {
			p.lastChangeIndex[fleet] = index
			p.server.Apply([]xds.Update{{Fleet: fleet, Index: index}})
		}
	}
	return min(p.servedIndex, to.Served)
}

// AlignWithLeader periodically raises this replica's fleet indexes to the leader's, until ctx is done.
func (p *Pipeline) AlignWithLeader(ctx context.Context, g *group.Group) error {
	var term, aligned uint64
	loop.Every(ctx, indexAlignmentInterval, func() {
		if now := g.Term(); now != term {
			term, aligned = now, 0
		}
		if served, _, _ := p.currentProgress(); aligned >= served {
			return
		}
		if to, err := fetchLeaderIndexes(ctx, g, aligned); err != nil {
			p.log.Debug("the leader did not return the indexes of fleets, retrying", "err", err)
		} else {
			aligned = p.raiseFleetIndexes(to)
		}
	})
	return nil
}

func fetchLeaderIndexes(ctx context.Context, g *group.Group, after uint64) (out fleetIndexes, err error) {
	ctx, cancel := context.WithTimeout(ctx, indexAlignmentInterval)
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
	return json.Marshal(p.fleetIndexesAfter(after))
}

// AlignEdge periodically raises the index of every fleet's last change to the log index that this edge replica has
// served, until ctx is done. An edge replica cannot ask the leader for the leader's fleet indexes. The served index is
// a sufficient substitute: the leader's index for a fleet is always that of a log entry that the edge replica receives
// too (see logSpan.lastIndexAffecting).
func (p *Pipeline) AlignEdge(ctx context.Context) error {
	var aligned uint64
	loop.Every(ctx, indexAlignmentInterval, func() {
		if aligned == p.ServedIndex() {
			return
		}
		to := p.fleetIndexesAfter(0)
		for fleet := range to.Fleets {
			to.Fleets[fleet] = to.Served
		}
		aligned = p.raiseFleetIndexes(to)
	})
	return nil
}
