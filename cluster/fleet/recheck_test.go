package fleet

import (
	"errors"
	"testing"
	"testing/synctest"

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

// TestACorrectedGatewayWaitsForNoBackoff: an unchanged one does. The clock stands still.
func TestACorrectedGatewayWaitsForNoBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, p := newMemory()
		id, g := workqueue.ID{"n", "g"}, m.gateways["n/g"]
		g.Addresses = []Address{{Value: "10.96.0.9", Routability: "Cluster"}}
		m.set(g)
		m.refuse = errors.New("the label team is required")
		m.round(p)
		p.Add("n", "g") // as the event of a pod does
		p.recheck(id)
		if due := p.Due(); len(due) != 0 || m.states["n/g"].Problem == "" || len(m.states["n/g"].Refused) != 1 {
			t.Fatalf("without a change, %v are due, and the state is %+v", due, m.states["n/g"])
		}
		g.Labels, m.refuse = map[string]string{"team": "a"}, nil
		m.set(g)
		p.recheck(id)
		if due := p.Due(); len(due) != 1 {
			t.Fatalf("after the correction, these are due: %v", due)
		}
		m.round(p)
		if state := m.states["n/g"]; state.Problem != "" || len(state.Refused) > 0 {
			t.Errorf("the old errors stay: %+v", state)
		}
	})
}
