package distribution

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// unusedService returns a Service with an EndpointSlice of three pods, as Helm and Kubernetes write them.
func unusedService(i int) string {
	name := fmt.Sprint("service-", i)
	labels := "app.kubernetes.io/name: " + name + ", app.kubernetes.io/managed-by: Helm, helm.sh/chart: app-1.2.3"
	var pods []string
	for p := range 3 {
		pods = append(pods, fmt.Sprintf("{addresses: [10.%d.%d.%d], nodeName: node-%[2]d, zone: zone-%[1]d, conditions: "+
			"{ready: true, serving: true, terminating: false}, targetRef: {kind: Pod, name: %[4]s-%[1]d}}", p+1, i/250,
			1+i%250, name))
	}
	return fmt.Sprintf(`apiVersion: v1
kind: Service
metadata: {name: %[1]s, labels: {%[2]s}, annotations: {meta.helm.sh/release-name: %[1]s}}
spec: {selector: {app.kubernetes.io/name: %[1]s}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %[1]s-x7k2p, labels: {%[2]s, kubernetes.io/service-name: %[1]s}}
addressType: IPv4
ports: [{name: http, port: 8080}]
endpoints: [%[3]s]
`, name, labels, strings.Join(pods, ", "))
}

// heaps returns the live heap of each replica.
func (w *watched) heaps(g *local.Group) (out []float64) {
	for _, r := range g.Replicas {
		w.page(r, "/debug/pprof/heap?gc=1") // The second collection empties pools.
		out = append(out, numbers(w.page(r, "/debug/pprof/heap?gc=1&debug=1"), "# HeapAlloc =")[0])
	}
	return out
}

// churn changes the endpoints of unused Services 50 times a second, until the returned function is called. With
// the query dryRun, the API server has most of that work, and the replicas have none.
func (w *watched) churn(services, namespaces int, query string) (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running errgroup.Group
	running.Go(func() error {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			n := int(w.churned.Add(1))
			i := n * 7 % services
			running.Go(func() error {
				path := fmt.Sprintf("%s/service-%d-x7k2p", slicesIn(fmt.Sprint("tenant-", i%namespaces)), i)
				return w.Do("PATCH", path+query, "application/json-patch+json", fmt.Sprintf(`[{"op": "replace", `+
					`"path": "/endpoints/0/addresses/0", "value": "10.9.%d.%d"}]`, n/250%250, 1+n%250), nil)
			})
		}
		return nil
	})
	return func() {
		cancel()
		if err := running.Wait(); err != nil {
			w.t.Error(err)
		}
	}
}

// timeChanges returns the times from the writes of a route until a proxy has acknowledged them.
func (w *watched) timeChanges(f *fleet.Fleet, n int) (out []time.Duration) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), apiserver.Patience)
	defer cancel()
	for range n {
		if measuring() {
			time.Sleep(100 * time.Millisecond) // Each change is timed on its own.
		}
		change := f.Expect(resource.Route, fmt.Sprintf("change-%d.example", w.changes+1))
		w.write()
		written := time.Now()
		times, err := change.Wait(ctx)
		if err != nil {
			w.t.Fatal(err)
		}
		out = append(out, times[0].Sub(written))
	}
	return out
}

func median(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)/2] }

// TestMeasureUnusedServices: Services that no route uses get no record, whatever their endpoints do. Its heaps and
// times are only logged.
func TestMeasureUnusedServices(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	services, tenants, events, changes := 50, 2, 40.0, 1
	if measuring() {
		services, tenants, events, changes = 20_000, 100, 1000, 30
	}
	w := newWatched(t, 1, tenants)
	g := w.start("", 3)
	proxy, err := (&installation{Group: g}).fleet(t.Context(), "proxy-", 1, 0, g.XDS()...)
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	read := func(r *local.Replica, name string) float64 { return sum(numbers(w.page(r, "/metrics"), name)) }
	w.settle(g)
	without := w.timeChanges(proxy, 6*changes)
	before, had := w.heaps(g), read(g.Replicas[0], objectsMetric)
	w.each(services, func(i int) error { return w.create(fmt.Sprint("tenant-", i%tenants), unusedService(i)) })
	for _, r := range g.Replicas {
		w.WaitFor("all Services", func() bool { return read(r, objectsMetric) >= had+2*float64(services) })
	}
	seen, index := read(g.Replicas[0], eventsMetric), read(g.Replicas[0], "fleetgate_store_applied_index")
	stop := w.churn(services, tenants, "")
	w.WaitFor("changes of endpoints", func() bool { return read(g.Replicas[0], eventsMetric) >= seen+events })
	entries := read(g.Replicas[0], "fleetgate_store_applied_index") - index
	stop()
	if entries > events/4 { // A late ACK or an election may write a few.
		t.Errorf("%v changes of unused Services have written %v log entries", events, entries)
	}
	each := w.heaps(g)
	for i := range each {
		each[i] = math.Round((each[i] - before[i]) / float64(services))
	}
	during := func(query string) []time.Duration {
		defer w.churn(services, tenants, query)()
		return w.timeChanges(proxy, changes)
	}
	var quiet, dry, busy []time.Duration
	for range 6 {
		quiet = append(quiet, w.timeChanges(proxy, changes)...)
		dry, busy = append(dry, during("?dryRun=All")...), append(busy, during("")...)
	}
	t.Logf("%d unused Services: %v bytes of heap for each; %v log entries for %v changes; a route's change takes %v "+
		"without them, %v with them, %v while their changes are dry runs, and %v while they change", services, each,
		entries, events, median(without), median(quiet), median(dry), median(busy))
}
