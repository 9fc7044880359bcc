// Package converge tracks whether the proxies of each fleet run the committed configuration. It collects their ACKs on
// the leader. It also decides which earlier version of a record the proxies run when they reject the newest version, or
// when an operator rolls a route back.
package converge

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Progress tells how far proxies have caught up, by comparing the log indexes that they have ACKed with the indexes of
// their fleets' changes. On the leader it covers all proxies. On a replica that writes the statuses of some member
// clusters, it covers the proxies of those clusters.
type Progress struct {
	Store    *store.Store
	Pipeline *serving.Pipeline
	Acks     *Acks
}

// Converged returns how many proxies of a fleet have ACKed everything up to an index.
func (p *Progress) Converged(fleet string, index uint64, part record.Key) status.Convergence {
	state, _ := p.Store.Fleet(fleet)
	return p.Acks.converged(fleet, p.requiredIndex(fleet, index), part, countedProxies(state))
}

// ConvergedAmong is like Converged, but counts the listed proxies. A nil list stands for every proxy that was recently
// connected.
func (p *Progress) ConvergedAmong(fleet string, index uint64, listed []string) status.Convergence {
	return p.Acks.converged(fleet, p.requiredIndex(fleet, index), record.Key{}, listed)
}

// countedProxies returns the names of the proxies whose ACKs determine a fleet's status. A nil result means that the
// fleet has no list of proxies, so every proxy that was recently connected counts.
func countedProxies(state store.Fleet) []string {
	if state.Provisioned && state.Proxies == nil {
		return []string{}
	}
	return state.Proxies
}

// AckedIndex returns the index that all proxies of a fleet have ACKed, and whether any of them rejects a resource. If
// they have ACKed the fleet's last change, the index is math.MaxUint64, because nothing is left to ACK.
func (p *Progress) AckedIndex(fleet string) (uint64, bool) {
	state, _ := p.Store.Fleet(fleet)
	index, rejects := p.Acks.minAcked(fleet, countedProxies(state))
	if index >= p.requiredIndex(fleet, math.MaxUint64) && index > 0 {
		index = math.MaxUint64
	}
	return index, rejects
}

// Unconverged returns the fleets in which at least one proxy has not acknowledged the last change. It checks one member
// cluster, or all clusters if cluster is "". tooEarly means that the result is not reliable, because the replicas have
// just started and know no proxy of any checked fleet yet.
func (p *Progress) Unconverged(cluster string) (fleets []string, tooEarly bool) {
	heard := false
	for _, k := range p.Pipeline.Gateways() {
		if cluster != "" && k.Cluster != cluster {
			continue
		}
		fleet := record.FleetName(k.Cluster, k.Namespace, k.Name)
		c := p.Converged(fleet, math.MaxUint64, k)
		heard, tooEarly = heard || !c.Early, true
		if c.Acked < c.Counted {
			fleets = append(fleets, fleet)
		}
	}
	return fleets, tooEarly && !heard
}

// Watch runs on the leader until ctx is done. Every second, it updates which proxies count as connected, based on which
// replica sessions are live.
func (p *Progress) Watch(ctx context.Context, leader *shard.Leader) {
	loop.Every(ctx, time.Second, func() {
		live := leader.Live()
		p.Acks.refreshProxyPresence(func(session string) bool { _, ok := live[session]; return ok }, p.listedProxies)
	})
}

func (p *Progress) listedProxies(fleet string) []string {
	state, _ := p.Store.Fleet(fleet)
	return state.Proxies
}

// HasReports reports whether every live replica has reported its proxies to this leader.
func (p *Progress) HasReports(leader *shard.Leader) bool {
	names := slices.Collect(maps.Keys(leader.Live()))
	return len(names) > 0 && p.Acks.hasFullReports(names)
}

// AwaitReports waits until every live replica has reported its proxies. It stops waiting after twice shard.Silence, so
// that an unresponsive replica cannot block the caller. It returns false only if ctx ends first.
func (p *Progress) AwaitReports(ctx context.Context, leader *shard.Leader) bool {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	deadline := time.Now().Add(2 * shard.Silence)
	for {
		if p.HasReports(leader) || time.Now().After(deadline) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
}
