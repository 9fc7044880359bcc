package statuses

import (
	"reflect"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/propagation"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Before the cluster was read completely, a status would claim that there are no routes.
func TestHalfReadClusterHasNoStatuses(t *testing.T) {
	c := replicatest.NewCommitted(t)
	var touched []record.Key
	r := &Reader{Store: c.DB,
		Pipeline: servingtest.Pipeline(t, c, func(keys []record.Key) { touched = append(touched, keys...) })}
	gateway := record.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindGateway, Name: "gw"}
	class := record.Key{Cluster: replicatest.Cluster, Kind: record.KindClass, Name: "envoy"}
	known := func() []bool {
		if err := r.Pipeline.Await(t.Context(), c.DB.Applied()); err != nil {
			t.Fatal(err)
		}
		_, a := r.Gateway(gateway)
		_, b := r.Class(class)
		return []bool{a, b}
	}
	c.Put(replicatest.GatewayWith("8080"))
	if got := known(); slices.Contains(got, true) {
		t.Errorf("before the sweep ended: Gateway, class = %v", got)
	}
	touched = nil
	c.Swept()
	if got := known(); slices.Contains(got, false) {
		t.Errorf("afterwards: Gateway, class = %v", got)
	}
	if !slices.Contains(touched, gateway) || !slices.Contains(touched, class) {
		t.Errorf("the objects that had to wait are not reconciled; only these are: %v", touched)
	}
}

func TestLivenessIsUnknownWithoutALeader(t *testing.T) {
	got := Liveness(session.NewMembership())(t.Context(), make([]propagation.Change, 2))
	want := propagation.Unknown("the leader did not tell: " + group.ErrNoLeader.Error())
	if !reflect.DeepEqual(got, []api.Liveness{want, want}) {
		t.Errorf("got %+v, want %+v for each change", got, want)
	}
}
