package registry

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestDrainsThatAreRefused(t *testing.T) {
	r := &Registry{Parts: Parts{Store: replicatest.NewCommitted(t).DB}, clusterSet: newClusterSet()}
	r.add(r.newCluster(ClusterConfig{Name: "home"}))
	for _, c := range []struct {
		cluster string
		percent int
		want    string
	}{
		{"home", 100, "run fleetgate upgrade finish first"},
		{"home", 101, "from 0 to 100"},
		{"home", -1, "from 0 to 100"},
		{"north", 0, "there is no member cluster"},
	} {
		if err := r.Drain(t.Context(), c.cluster, c.percent, false); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestAnotherRegistrationKeepsTheDrain(t *testing.T) {
	r := &Registry{Parts: Parts{Store: replicatest.NewCommitted(t).DB,
		Reports: func() map[string]shard.Report { return nil }}, clusterSet: newClusterSet()}
	known := store.Cluster{Name: "east", UID: "1", Access: []byte("sealed"), Drained: 30, DrainedSince: 7}
	next, err := r.buildRegistration(api.RegisterRequest{Cluster: "east"}, known, "")
	if err != nil || next.Drained != 30 || next.DrainedSince != 7 {
		t.Errorf("%+v: %v", next, err)
	}
}

func TestDrainedClusterThatWasNeverReadIsNotPaused(t *testing.T) {
	c := replicatest.NewCommitted(t)
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Draining}})
	c.Apply(store.Command{Cluster: &store.ClusterCommand{Cluster: store.Cluster{Name: "home", Drained: 100}}})
	r := &Registry{Parts: Parts{Store: c.DB}, clusterSet: newClusterSet()}
	r.add(r.newCluster(ClusterConfig{Name: "home"}))
	if err := r.Pause(t.Context(), "home", true); err == nil || !strings.Contains(err.Error(), "never been read") {
		t.Errorf("got %v, want a refusal", err)
	}
}
