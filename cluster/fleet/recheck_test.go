package fleet

import (
	"testing"

	"github.com/fleetgate/fleetgate/cluster/workqueue"
)

// TestOnlyChangesOfTheFleetAreReconciled: every new tenant changes the status of its Gateway, but few add a port.
func TestOnlyChangesOfTheFleetAreReconciled(t *testing.T) {
	m, p := newMemory()
	for _, c := range []struct {
		name   string
		change func()
		due    int
	}{
		{"a new Gateway", func() {}, 1},
		{"nothing", func() {}, 0},
		{"a new port", func() {
			g := m.gateways["n/g"]
			g.Ports = []Port{{80, "TCP"}, {443, "TCP"}}
			m.set(g)
		}, 1},
		{"invalid parameters", func() { m.decision["n/g"] = Keep }, 1},
		{"the parameters from before", func() { m.decision["n/g"] = Run }, 1},
	} {
		c.change()
		p.recheck(workqueue.ID{"n", "g"})
		if due := p.Due(); len(due) != c.due {
			t.Errorf("after %s, these are due: %v", c.name, due)
		}
		m.round(p)
	}
}
