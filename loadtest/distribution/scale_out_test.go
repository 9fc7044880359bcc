package distribution

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/local"
)

// burden is what a settled group costs.
type burden struct {
	watches         int64     // the most on any API server
	objects, events []float64 // of each replica, the leader's first
	owner, leader   time.Duration
}

func replicaOf(g *local.Group, id string) *local.Replica {
	return g.Replicas[slices.IndexFunc(g.Replicas, func(r *local.Replica) bool {
		return strings.HasPrefix(id, r.Name+"-")
	})]
}

// burdenOf measures a group that is settled before and after. Extra replicas read a cluster for a while after its API
// server stalls, and also after a start, when replicas that are still listing it already count as idle.
func (w *watched) burdenOf(g *local.Group) burden {
	for range 5 {
		b := w.measureBurden(g)
		if isSettled(g)(w.view(g, "a view", api.Query{Only: api.Gateways}, func(api.View) bool { return true })) {
			return b
		}
	}
	w.t.Fatal("the readers do not stay settled for ten changes")
	return burden{}
}

func (w *watched) measureBurden(g *local.Group) (b burden) {
	v := w.settle(g)
	leader := replicaOf(g, v.Leader)
	all := append([]*local.Replica{leader}, slices.DeleteFunc(running(g), func(r *local.Replica) bool {
		return r == leader
	})...)
	events := func(r *local.Replica) float64 {
		return sum(numbers(w.page(r, "/metrics"), eventsMetric))
	}
	for _, r := range all {
		b.events = append(b.events, -events(r))
	}
	least := slices.Repeat([]int64{1 << 30}, len(w.watches)) // Probes open a watch for a moment.
	for range 10 {
		w.change(g)
		for i, open := range w.watches {
			least[i] = min(least[i], open.Load())
		}
	}
	b.watches = slices.Max(least)
	for i, r := range all {
		b.events[i] += events(r)
		b.objects = append(b.objects, sum(numbers(w.page(r, "/metrics"), objectsMetric)))
	}
	return b
}

// failOver kills the owner of a shard and then the leader, and times a change right after each.
func (w *watched) failOver(g *local.Group, b *burden) {
	v := w.settle(g)
	owner := v.Shards[slices.IndexFunc(v.Shards, func(s api.Shard) bool { return s.Owner != v.Leader })].Owner
	replicaOf(g, owner).Kill()
	b.owner = w.change(g)
	if err := replicaOf(g, owner).Start(); err != nil {
		w.t.Fatal(err)
	}
	replicaOf(g, w.settle(g).Leader).Kill()
	b.leader = w.change(g)
}

// askIdleReplica asks a replica about a cluster that it does not read.
func (w *watched) askIdleReplica(g *local.Group) {
	// Only a replica that has read the cluster knows that the version before the newest still has its grant.
	w.Apply(apiserver.GatewayPath("tenant-1", "referencegrants", "all"), `{apiVersion: gateway.networking.k8s.io/v1,
  kind: ReferenceGrant, metadata: {name: all}, spec: {to: [{group: "", kind: Service}],
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: tenant-0}]}}`)
	for _, backend := range []string{"tenant-1", "tenant-0"} {
		w.rule = fmt.Sprintf(`, "rules": [{"backendRefs": [{"name": %q, "namespace": %[1]q, "port": 8080}]}]`, backend)
		w.change(g)
	}
	c := w.view(g, "an idle replica", api.Query{Only: api.Gateways}, func(v api.View) bool {
		return len(v.Clusters[0].Readers()) < len(v.Clusters[0].Replicas)
	}).Clusters[0]
	idle := c.Replicas[slices.IndexFunc(c.Replicas, func(r api.ClusterReplica) bool { return r.Idle })].Replica
	for _, q := range []struct{ path, body, want string }{
		{"rollback", `"kind": "HTTPRoute", "namespace": "tenant-0", "name": "tenant-0"`, `"index"`},
		{"plan", `"deleted": [{"Kind": "HTTPRoute", "Namespace": "tenant-1", "Name": "tenant-1"}]`, "answers 404"},
	} {
		resp, err := http.Post("http://"+replicaOf(g, idle).Admin+"/v1/"+q.path, "application/json",
			strings.NewReader(`{"cluster": "`+c.Name+`", `+q.body+`}`))
		if err != nil {
			w.t.Fatal(err)
		}
		text, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK || !strings.Contains(string(text), q.want) {
			w.t.Errorf("%s of %s: %s", q.path, idle, text)
		}
	}
}

// awaitAcknowledgements connects a proxy in each cluster, and waits until the leader finds all routes live.
func (w *watched) awaitAcknowledgements(g *local.Group) {
	var servers []string
	for _, r := range running(g) {
		servers = append(servers, r.XDS)
	}
	for i := range w.clusters {
		f, err := (&installation{Group: g}).fleetOf(w.t.Context(), local.ClusterName(i), "proxy", 1, 0, servers...)
		if err != nil {
			w.t.Fatal(err)
		}
		defer f.Close()
	}
	began := time.Now()
	w.change(g)
	w.view(g, "live routes", api.Query{OmitLive: true}, func(v api.View) bool {
		return v.LiveRoutes == len(w.clusters)*w.tenants && len(v.Routes) == 0
	})
	w.t.Logf("the routes of all clusters are live after %v", time.Since(began))
}

// TestMeasureScaleOut compares three replicas with more. Its times are only logged.
func TestMeasureScaleOut(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	clusters, tenants, replicas := 3, 2, 5
	if measuring() {
		clusters, tenants, replicas = 30, 20, 9
	}
	w := newWatched(t, clusters, tenants)
	var all []burden
	for _, n := range []int{3, replicas} {
		g := w.start("", n)
		b := w.burdenOf(g)
		if n > 3 || measuring() {
			w.failOver(g, &b)
		}
		if n > 3 {
			w.askIdleReplica(g)
			w.awaitAcknowledgements(g)
		}
		if err := g.Stop(); err != nil {
			t.Log(err) // One was killed.
		}
		t.Logf("%d replicas, %d clusters: at most %d watches on an API server; objects %v; events for ten changes %v; "+
			"a change after the loss of an owner %v, of the leader %v", n, clusters, b.watches, b.objects, b.events,
			b.owner, b.leader)
		all = append(all, b)
	}
	few, many := all[0], all[1]
	if many.watches > few.watches || sum(many.objects) >= sum(few.objects) {
		t.Errorf("more replicas have more watches, or do not keep fewer objects in all: %+v against %+v", many, few)
	}
	share := slices.Max(many.objects) / slices.Min(few.objects)
	t.Logf("a replica keeps at most %.0f %% of the objects that it keeps in a group of three", 100*share)
	if share >= 1 || measuring() && share > 0.4 {
		t.Error("some replica gains too little from the others")
	}
}
