package serving

import (
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const importing = `
---
apiVersion: v1
kind: Service
metadata: {name: cart}
spec: {ports: [{port: 80}]}
---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceExport
metadata: {name: cart}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart}
spec:
  parentRefs: [{name: gw}]
  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: cart, port: 80}]}]
`

// TestDrainsAreServedFromEventsAndFromTheStore: the endpoints of an import have the index of the drain that they obey.
func TestDrainsAreServedFromEventsAndFromTheStore(t *testing.T) {
	const fleet = "dev/default/gw"
	c := replicatest.NewCommitted(t)
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Draining}})
	p := newPipeline(t, c)
	c.Put(replicatest.GatewayWith("8080") + importing)
	take(t, p)
	drain := func(percent int) {
		entry, _ := c.DB.Cluster(replicatest.Cluster)
		entry.Name, entry.Drained = replicatest.Cluster, percent
		c.Apply(store.Command{Cluster: &store.ClusterCommand{Cluster: entry, Expect: entry.Modified}})
	}
	obeysLast := func(when string, p *Pipeline) {
		t.Helper()
		var index uint64
		for _, r := range p.Assembled().Resources(fleet) {
			if r.Type == resource.Endpoints {
				index = r.Index
			}
		}
		if last := c.DB.Applied(); index != last || p.Due(fleet, last) != last {
			t.Errorf("%s: the endpoints have index %d, and %d is due, want %d", when, index, p.Due(fleet, last), last)
		}
	}
	drain(50)
	take(t, p)
	obeysLast("after an event", p)

	drain(80)
	drain(100)
	if err := p.rebuild(); err != nil {
		t.Fatal(err)
	}
	take(t, p)
	obeysLast("after a rebuild and an older event", p)

	started := &Pipeline{db: c.DB, log: p.log, assemblyConfig: p.assemblyConfig, server: p.server}
	if err := started.initialize(c.Records()); err != nil {
		t.Fatal(err)
	}
	defer started.unsubscribe()
	started.Load()
	obeysLast("after a start", started)
}

// TestEdgeReplicaOverflowsOnlyAtItsLevel: the endpoints that an edge replica compiles itself wait for the upgrade too.
func TestEdgeReplicaOverflowsOnlyAtItsLevel(t *testing.T) {
	c := replicatest.NewCommitted(t)
	p := newPipeline(t, c)
	c.Put(replicatest.GatewayWith("8080") + replicatest.OneBackend)
	take(t, p)
	o := NewEdgeEndpoints(replicatest.Cluster, p)
	if err := o.compareAllStoredEndpoints(); err != nil {
		t.Fatal(err)
	}
	const down = "{addresses: [10.1.0.1, 10.1.0.2, 10.1.0.3], conditions: {ready: false}}"
	o.Observe(backendAt(t, "10.0.0.2]}, "+down+", {addresses: [10.0.0.3"), true)
	for _, want := range []int{0, 3} {
		got := record.Endpoints{NotReady: -1}
		for _, a := range p.copyUncommitted() {
			got = record.Endpoints{}
			if err := record.Unmarshal(a.Payload, &got); err != nil {
				t.Fatal(err)
			}
		}
		if got.NotReady != want {
			t.Errorf("at level %d, %d pods count as not ready, want %d", c.DB.Level(), got.NotReady, want)
		}
		c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Overflowing}})
		o.recompileAtStoreLevel()
	}
}
