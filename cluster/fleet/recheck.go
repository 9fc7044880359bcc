package fleet

import (
	"reflect"

	"github.com/fleetgate/fleetgate/cluster/workqueue"
)

// Recheck has a fleet reconciled if its Gateway now asks for something else than at the last reconciliation. Most
// changes of a Gateway's status, such as one more route or ListenerSet, do not concern the fleet. It does not block.
func (p *Provisioner) Recheck(namespace, name string) { p.rechecks.Add(namespace, name) }

func (p *Provisioner) recheck(id workqueue.ID) {
	g, decision := p.Decide(id[0], id[1])
	if last, ok := p.decided.Load(id); !ok || decision != Run || !reflect.DeepEqual(last, g) {
		p.Add(id[0], id[1])
	}
}

// decide calls Decide for a reconciliation. Meanwhile the fleet has no last decision, because the next one may be older
// than what recheck sees.
func (p *Provisioner) decide(id workqueue.ID) (Gateway, Decision) {
	p.decided.Delete(id)
	g, decision := p.Decide(id[0], id[1])
	if decision == Run {
		p.decided.Store(id, g)
	}
	return g, decision
}
