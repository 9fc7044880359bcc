package serving

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// backendAt returns the events of the objects that endpoints are compiled from, as an edge replica reads them.
func backendAt(t *testing.T, address string) (out []event.Event) {
	t.Helper()
	objects, problems := directory.Decode(map[string][]byte{"in.yaml": []byte(strings.ReplaceAll(replicatest.OneBackend,
		"10.0.0.1",
		address))})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	for _, o := range objects {
		if e := event.Of(o); e.Kind != "HTTPRoute" {
			out = append(out, e)
		}
	}
	return out
}

// TestEdgeReplicaKnowsItsPodsBest: an edge replica serves the current endpoints of its own cluster, whatever the group
// sends. Until it has read the cluster, and for Services that it does not know, it serves the group's endpoints.
// So it does while its watches are silent.
func TestEdgeReplicaKnowsItsPodsBest(t *testing.T) {
	c := replicatest.NewCommitted(t)
	p := newPipeline(t, c)
	o := NewEdgeEndpoints(replicatest.Cluster, p)
	group := func(address string) { // what the group commits, and the edge replica gets
		t.Helper()
		c.Put(replicatest.GatewayWith("8080") + strings.ReplaceAll(replicatest.OneBackend, "10.0.0.1", address))
		take(t, p)
		var all []store.Change
		if _, err := c.DB.Snapshot(func(c store.Change) error { all = append(all, c); return nil }); err != nil {
			t.Fatal(err)
		}
		o.compareChanges(all)
	}
	serves := func(what, address string) {
		t.Helper()
		records, err := c.DB.List(record.KindEndpoints, replicatest.Cluster)
		if err != nil || len(records) != 1 {
			t.Fatal(len(records), err)
		}
		r := replicatest.Asks(t, p.server, resource.Endpoints, record.ClusterName(records[0].Key))()
		if len(r.Resources) != 1 || !strings.Contains(string(r.Resources[0].Resource.Value), address) {
			t.Errorf("%s: served %v, want %s", what, r.Resources, address)
		}
	}
	group("10.0.0.1")
	o.Observe(backendAt(t, "10.0.0.2")[:1], false) // the Service without its slices
	serves("before the cluster was read", "10.0.0.1")
	o.Observe(backendAt(t, "10.0.0.2"), true)
	serves("a pod has moved", "10.0.0.2")
	group("10.0.0.3")
	serves("the group sends old endpoints", "10.0.0.2")
	o.Observe(backendAt(t, "10.0.0.4"), true)
	serves("a pod has moved again", "10.0.0.4")

	if err := p.rebuild(); err != nil {
		t.Fatal(err)
	}
	serves("the store was replaced, and not compared yet", "10.0.0.4")
	<-p.rebuilt
	if err := o.compareAllStoredEndpoints(); err != nil {
		t.Fatal(err)
	}
	serves("the store was replaced", "10.0.0.4")

	hears := true
	o.IsConnected = func() bool { return hears }
	o.Observe(backendAt(t, "10.0.0.5"), true)
	hears = false
	o.updateFallbackToStore()
	serves("its watches are silent, and the group has nothing new", "10.0.0.5")
	hears = true
	group("10.0.0.6")
	hears = false
	o.updateFallbackToStore()
	serves("the group had a change before the silence was noticed", "10.0.0.6")
	group("10.0.0.7")
	serves("the group has a change during the silence", "10.0.0.7")
	hears = true
	o.updateFallbackToStore()
	serves("it has reconnected, but its watches may not have resumed", "10.0.0.7")
	group("10.0.0.9")
	serves("the group has a change meanwhile", "10.0.0.9")
	o.disconnectedAt = o.disconnectedAt.Add(-handBackAfter)
	o.updateFallbackToStore()
	serves("its watches work again, and have missed nothing", "10.0.0.5")
	o.Observe(backendAt(t, "10.0.0.8"), true)
	serves("its watches deliver a change", "10.0.0.8")
	if err := o.compareAllStoredEndpoints(); err != nil {
		t.Fatal(err)
	}
	hears = false
	o.updateFallbackToStore()
	serves("the same old copy was read again", "10.0.0.8")
}
