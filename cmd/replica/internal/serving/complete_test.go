package serving

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// bootstrapped returns the pipeline of a group that was just bootstrapped. Its store is empty, while proxies of an
// earlier group may be running.
func bootstrapped(t *testing.T) (*replicatest.Store, *Pipeline) {
	t.Helper()
	c := replicatest.NewCommitted(t)
	p := newPipeline(t, c)
	p.server = xds.New(xds.Config{Gate: true, WaitCaughtUp: func(context.Context, string) error { return nil },
		Complete: p.fleetCompleted, Identify: replicatest.Identify})
	return c, p
}

// A newly bootstrapped group may know a Gateway whose routes are still being compiled. A proxy must not get the
// listener before them, or it would answer 404 to everything.
func TestProxiesGetNothingOfAHalfReadCluster(t *testing.T) {
	c, p := bootstrapped(t)
	next := replicatest.WatchListeners(t, p.server)
	c.Put(replicatest.GatewayWith("8080"))
	take(t, p)
	c.Put(replicatest.GatewayWith("8080", "9090"))
	take(t, p)
	c.FinishSweep()
	take(t, p)
	if got, want := next(), []string{"dev/default/gw/8080", "dev/default/gw/9090"}; !slices.Equal(got, want) {
		t.Errorf("first response: %v, want %v", got, want)
	}
}

// After a restart, nothing is served for a Gateway whose record cannot be read. Its proxies keep their configuration
// until the record is readable.
func TestProxiesKeepAGatewayThatCannotBeRead(t *testing.T) {
	c, _ := bootstrapped(t)
	c.Put(replicatest.GatewayWith("8080"))
	c.FinishSweep()
	gateway := gatewayKey(replicatest.Cluster, "default", "gw")
	for range 2 { // a single bad write would leave the previous version to serve
		c.Propose(store.Op{Key: gateway, Content: &store.Content{Hash: fmt.Sprint(c.Seq),
			Payload: []byte{0xff, byte(c.Seq)}}})
	}
	p := newPipeline(t, c)
	if err := p.rebuild(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-p.fleetCompleted("dev/default/gw"):
		t.Error("the fleet counts as complete, so its proxies would lose their listeners")
	default:
	}
	c.Put(replicatest.GatewayWith("8080"))
	take(t, p)
	<-p.fleetCompleted("dev/default/gw")
}

// A replica that starts with a complete store serves from it at once, without a leader.
func TestRestartOnACompleteStoreWaitsForNobody(t *testing.T) {
	c := replicatest.NewCommitted(t)
	c.Put(replicatest.GatewayWith("8080"))
	c.FinishSweep()
	if p := newPipeline(t, c); !p.completeness.isComplete(replicatest.Cluster) {
		t.Error("the replica waits for a sweep that is already complete")
	}
	if p := newPipeline(t, replicatest.NewCommitted(t)); p.completeness.isComplete(replicatest.Cluster) {
		t.Error("an empty store counts as complete")
	}
}

// A log entry that a scan already covered may be the one that completes a cluster.
func TestSnapshotCompletesACluster(t *testing.T) {
	behind, ahead := replicatest.NewCommitted(t), replicatest.NewCommitted(t)
	p := newPipeline(t, behind)
	ahead.Put(replicatest.GatewayWith("8080"))
	ahead.FinishSweep()
	var snapshot strings.Builder
	if _, err := ahead.DB.WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := behind.DB.Restore(strings.NewReader(snapshot.String())); err != nil {
		t.Fatal(err)
	}
	take(t, p)
	if !p.completeness.isComplete(replicatest.Cluster) {
		t.Error("proxies still wait after the snapshot was applied")
	}
}

// A caller that has waited for the entry that completes a cluster finds the cluster complete.
func TestCompleteComesBeforeServed(t *testing.T) {
	for name, step := range map[string]func(*Pipeline){
		"step":    func(p *Pipeline) { take(t, p) },
		"rebuild": func(p *Pipeline) { _ = p.rebuild() },
	} {
		c, p := bootstrapped(t)
		c.Put(replicatest.GatewayWith("8080"))
		take(t, p)
		c.FinishSweep()
		served := c.DB.Applied()
		p.markStatusStale = func([]record.Key) { served = p.ServedIndex() } // The last call follows the completion.
		step(p)
		if !p.IsComplete(replicatest.Cluster) || served >= c.DB.Applied() {
			t.Errorf("%s: index %d was served before the cluster was complete", name, served)
		}
	}
}
