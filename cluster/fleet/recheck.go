package fleet

import (
	"reflect"

	"github.com/fleetgate/fleetgate/cluster/workqueue"
)

// Recheck queues a fleet for reconciliation if its desired state has changed since the last reconciliation. The
// comparison saves work, because most changes to a Gateway's status, such as an added route or ListenerSet, do not
// affect the fleet. Recheck does not block.
func (p *Provisioner) Recheck(namespace, name string) { p.rechecks.Add(namespace, name) }

func (p *Provisioner) recheck(id workqueue.ID) {
	g, decision := p.Decide(id[0], id[1])
	last, ran := p.decided.Load(id)
	changed := ran != (decision == Run) || ran && !reflect.DeepEqual(last, g)
	if changed { // The change may fix a failure, so skip the backoff.
		p.Record(workqueue.Attempt{Of: id}, nil)
		for part := range p.Failed(id) {
			p.Record(workqueue.Attempt{Of: id, Part: part}, nil)
		}
	}
	if changed || decision != Run {
		p.Add(id[0], id[1])
	}
}

// decide calls p.Decide for a fleet's desired state, and caches the result so that a later Recheck can detect a change.
//
// The cache entry is deleted first, so that a concurrent Recheck finds no entry and queues the fleet. Otherwise that
// Recheck could find its own result unchanged, while this call goes on to apply an older result.
func (p *Provisioner) decide(id workqueue.ID) (Gateway, Decision) {
	p.decided.Delete(id)
	g, decision := p.Decide(id[0], id[1])
	if decision == Run {
		p.decided.Store(id, g)
	}
	return g, decision
}
