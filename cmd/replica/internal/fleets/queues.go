package fleets

import (
	"github.com/fleetgate/fleetgate/cluster/xbackend"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Queues gives access to the work queues that the Manager keeps for each member cluster. Unlike a Manager, Queues is
// usable as soon as a replica starts. Its methods ignore the clusters that another replica writes to.
type Queues struct {
	Registry *registry.Registry // Registry is nil while the replica serves from a damaged store.
	Leading  func() bool
}

// TouchGateways queues the fleets of changed Gateways for reconciliation, if this replica provisions their cluster.
func (q Queues) TouchGateways(keys []record.Key) {
	if q.Registry == nil {
		return
	}
	for _, k := range keys {
		if k.Kind != record.KindGateway {
			continue
		}
		if p := q.Registry.Get(k.Cluster).ActiveProvisioner(); p != nil {
			p.Recheck(k.Namespace, k.Name)
		}
	}
}

// TouchSelections queues changed XBackends for reconciliation, if this replica selects their pods.
func (q Queues) TouchSelections(keys []record.Key) {
	if q.Registry == nil {
		return
	}
	for _, k := range keys {
		c := q.Registry.Get(k.Cluster)
		if c == nil {
			continue
		}
		if backends := c.Backends.Load(); backends != nil {
			kind, namespace, name := translate.ObjectOf(k)
			backends.Add(namespace, xbackend.ID(kind, name))
		}
	}
}

// Rollouts returns the unfinished rollouts that this replica leads, by cluster.
func (q Queues) Rollouts() map[string]*api.Rollout {
	out := map[string]*api.Rollout{}
	for _, c := range q.Registry.List() {
		if state := c.Rollout.Load(); state != nil && q.Leading() {
			out[c.Name] = state
		}
	}
	return out
}
