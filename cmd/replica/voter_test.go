package replica

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
)

// TestReplicaMovesToItsNewAddress: commands that run beside a replica read its address, too. The replica must find
// itself in the list of replicas that bootstrap the group.
func TestReplicaMovesToItsNewAddress(t *testing.T) {
	c, _ := newHome(t)
	c.Peers, c.XDSAdvertise = []string{c.Advertise, "fleetgate-1.fleetgate:17000"}, "fleetgate-0.fleetgate:18000"
	file := filepath.Join(c.KeysDir, addressFile)
	replicatest.WriteFile(t, file, "")
	if err := c.readAddress(); err != nil || c.Advertise != "fleetgate-0.fleetgate:17000" {
		t.Errorf("a replica without another address is reached at %s: %v", c.Advertise, err)
	}
	replicatest.WriteFile(t, file, "203.0.113.1:17000")
	if err := c.readAddress(); err != nil || c.Advertise != "203.0.113.1:17000" ||
		c.XDSAdvertise != "203.0.113.1:18000" || !slices.Contains(c.Peers, c.Advertise) {
		t.Errorf("reached at %s and %s, peers %v: %v", c.Advertise, c.XDSAdvertise, c.Peers, err)
	}
}
