package registry

import (
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
)

func TestTokensAreRenewedAtLeastHourly(t *testing.T) {
	issued := time.Unix(1e9, 0)
	for life, want := range map[time.Duration]time.Duration{7 * 24 * time.Hour: time.Hour, 24 * time.Hour: time.Hour,
		time.Hour: 30 * time.Minute} {
		due := tokenRenewalTime(store.Cluster{Issued: issued.Unix(), Expires: issued.Add(life).Unix()})
		if got := due.Sub(issued); got != want {
			t.Errorf("a token for %v is renewed after %v, want %v", life, got, want)
		}
	}
}

// TestNewSettingsWaitForTheUpgrade: replicas of an earlier release would ignore the pause of a configured cluster, and
// cannot store the settings of a voter. Its address, which they know, is still accepted.
func TestNewSettingsWaitForTheUpgrade(t *testing.T) {
	r := &Registry{Parts: Parts{Store: replicatest.NewCommitted(t).DB}, clusterSet: newClusterSet()}
	r.add(r.newCluster(ClusterConfig{Name: "home"}))
	keep := func(w api.Workload) error {
		return r.StoreWorkload(t.Context(), store.Cluster{}, w,
			func(c *store.Cluster) *[]byte { return &c.VoterWorkload })
	}
	for _, err := range []error{r.Pause(t.Context(), "home", true), keep(api.Workload{StorageClass: new("gp3")})} {
		if err == nil || !strings.Contains(err.Error(), "fleetgate upgrade finish") {
			t.Errorf("at level %d: %v", r.Store.Level(), err)
		}
	}
	if err := keep(api.Workload{Address: new("192.0.2.1:17000")}); err != nil {
		t.Errorf("an address: %v", err)
	}
}
