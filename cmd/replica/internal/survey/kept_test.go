// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// service returns a Service with the ports 80 and 81, and an endpoint on port 80.
func service(name string, ready bool) string {
	return object("v1", "Service", name, "ports: [{name: a, port: 80}, {name: b, port: 81}]") +
		fmt.Sprintf("\n---\n{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: %s, namespace: "+
			"default, labels: {kubernetes.io/service-name: %[1]s}}, addressType: IPv4, ports: [{name: a, port: 80}], "+
			"endpoints: [{addresses: [10.0.0.1], conditions: {ready: %t}}]}\n", name, ready)
}

// tracedBy returns the policy that makes a Service the tracing collector of the Gateway gw.
func tracedBy(service string) string {
	return object("gateway.networking.x-k8s.io/v1alpha1", "XTelemetryPolicy", "traces",
		"targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: gw}], "+
			"tracing: {mode: Enabled, provider: {backendRef: {name: "+service+", port: 80}}}")
}

// randomObject returns the name of an object, and a random version of its manifests, "" = it is deleted.
func randomObject(t *testing.T, r *rand.Rand) (name, manifests string) {
	pick := func(of ...string) string { return of[r.IntN(len(of))] }
	backend := func() string {
		return fmt.Sprintf("{name: %s, port: %s%s}", pick("shop", "auth"), pick("80", "80", "81"),
			pick("", "", "", ", weight: 0", ", group: multicluster.x-k8s.io, kind: ServiceImport"))
	}
	name = pick("r1", "r2", "r3", "r1", "r2", "r3", "shop", "auth", "export", "secure", "tenant", "tls", "p1", "p2",
		"traces", "grpc")
	switch name {
	case "shop", "auth":
		manifests = service(name, r.IntN(3) == 0)
	case "export":
		manifests = object("multicluster.x-k8s.io/v1beta1", "ServiceExport", "shop", "")
	case "secure":
		manifests = gateway(pick("envoy", "envoy", "envoy", "envyo"), pick("*.example", "*.example", "a.example"))
	case "traces":
		manifests = tracedBy(pick("shop", "auth"))
	case "grpc":
		manifests = object(v1, "GRPCRoute", name, fmt.Sprintf("parentRefs: [{name: %s}], hostnames: [g.example], "+
			"rules: [{backendRefs: [%s]}]", pick("gw", "wg", "wg"), backend()))
	case "tenant":
		manifests = set(pick("*.example", "b.example"))
	case "tls":
		manifests = certificate(t, pick("a.example", "*.example"), r.IntN(4)-2, 2+r.IntN(8))
	case "p1", "p2":
		manifests = policy("AccessPolicy", name,
			pick("Gateway/gw", "ListenerSet/tenant", "HTTPRoute/r1", "HTTPRoute/r2"), pick(askAuth, askAuth, password))
	default:
		manifests = object(v1, "HTTPRoute", name, fmt.Sprintf(
			"parentRefs: [{%s}], hostnames: [%s.example], rules: [{%sbackendRefs: [%s]}]",
			pick("name: gw", "name: gw", "name: secure", "name: secure", "kind: ListenerSet, name: tenant", "name: wg"),
			pick("a", "b", "c"), pick("", "", "", "filters: "+extAuth+", "), pick(backend(), backend()+", "+backend())))
	}
	if r.IntN(6) == 0 {
		return name, ""
	}
	return name, manifests
}

// readAll returns what the readers of a survey get, as JSON.
func (w *world) readAll(s *Survey) string {
	status, edge := api.View{}, api.View{Edge: &api.EdgeReplica{}}
	s.AddFailures(&status, api.Query{OmitLive: true})
	s.AddFailures(&edge, api.Query{OmitLive: true})
	lists, _ := w.leaderView(w.t.Context(), api.Query{})
	s.Annotate(&lists, api.Query{})
	policies := map[string]*api.Finding{}
	for _, p := range lists.Policies {
		policies[p.Cluster+"/"+p.Name] = p.Failure
	}
	overview, _ := s.Overview(w.t.Context(), api.OverviewQuery{})
	graph, _ := s.Graph(w.t.Context(), api.GraphQuery{Cluster: "a", Kind: "Gateway", Namespace: "default", Name: "gw"})
	hits, _ := s.Search(w.t.Context(), api.SearchQuery{Text: "example"})
	notices, _ := s.currentEvents()
	events := map[string]string{}
	for id, n := range notices {
		events[fmt.Sprint(id)] = n.Text
	}
	counts := map[string]int{}
	s.Count(func(cluster, severity, reason string) { counts[cluster+" "+severity+" "+reason]++ })
	text, err := json.MarshalIndent(map[string]any{"status": status.Failures, "edge": edge.Failures, "counts": counts,
		"policies": policies, "overview": overview, "graph": graph, "search": hits, "events": events}, "", " ")
	if err != nil {
		w.t.Fatal(err)
	}
	return string(text)
}

// TestKeptFindingsAreCurrent takes random steps. After every few steps, a survey that has followed all changes must
// answer like a new survey of the same state.
func TestKeptFindingsAreCurrent(t *testing.T) {
	reasons := map[string]bool{}
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Second / 2) // Certificates begin and end at whole seconds.
			w, r := newWorld(t), rand.New(rand.NewPCG(seed, 3))
			clusters := map[string]map[string]string{"a": {}, "b": {}}
			for step := range 200 {
				did := w.randomStep(t, r, clusters)
				for range r.IntN(4) {
					if r.IntN(2) == 0 {
						w.examineBatch()
					}
					did += "; " + w.randomStep(t, r, clusters)
				}
				fresh := &Survey{Source: w.Source}
				fresh.markUnexamined(slices.Collect(maps.Keys(w.contents)))
				if diff := cmp.Diff(w.readAll(fresh), w.readAll(&w.Survey)); diff != "" {
					t.Fatalf("seed %d, step %d (%.1200s): -new +kept\n%s", seed, step, did, diff)
				}
				for _, f := range w.overview().Findings {
					reasons[f.Reason] = true
				}
			}
		})
	}
	for _, reason := range []string{"NoEndpoints", "NoBackend", "HostnameNotCovered", "CertificateExpired",
		"CertificateNotYetValid", "ClassNotFound", "BackendNotFound"} {
		if !reasons[reason] {
			t.Errorf("no step led to %s", reason)
		}
	}
}

// randomStep changes the world, and says how. clusters has the manifests of each cluster by name.
func (w *world) randomStep(t *testing.T, r *rand.Rand, clusters map[string]map[string]string) string {
	cluster := []string{"a", "a", "a", "b"}[r.IntN(4)]
	switch n := r.IntN(100); {
	case n < 10:
		time.Sleep(time.Duration(1+r.IntN(72)) * time.Hour)
		return "time passes"
	case n < 15:
		w.index++
		w.Observe(w.served.SetDrains([]record.Drain{{Cluster: cluster, Percent: 50 * r.IntN(3), Index: w.index}}))
		return "a drain of " + cluster
	case n < 16:
		clear(clusters[cluster])
		var changes []assemble.Change
		for _, k := range slices.SortedFunc(maps.Keys(w.contents), record.Key.Compare) {
			if k.Cluster == cluster {
				changes = append(changes, assemble.Change{Key: k})
				delete(w.contents, k)
			}
		}
		w.Observe(w.served.Apply(changes))
		return "the removal of " + cluster
	case n < 19:
		return w.rebuild(r)
	case n < 21:
		for i := range examineBatchSize + examineBatchSize/2 { // Each batch then takes only some of the real changes.
			w.markUnexamined([]record.Key{{Kind: record.KindNamespace, Name: fmt.Sprint("gone-", i)}})
		}
		return "a backlog"
	case n < 33:
		return w.keepEarlier(r)
	}
	name, manifests := randomObject(t, r)
	clusters[cluster][name] = manifests
	w.put(cluster, append(slices.Sorted(maps.Values(clusters[cluster])), users)...)
	return fmt.Sprint(cluster, "/", name, ": ", manifests)
}

// rebuild replaces the state by one that lacks a route, as a restored snapshot may.
func (w *world) rebuild(r *rand.Rand) string {
	lost := w.randomRoute(r)
	delete(w.contents, lost)
	var all []assemble.Change
	for _, k := range slices.SortedFunc(maps.Keys(w.contents), record.Key.Compare) {
		all = append(all, assemble.Change{Key: k, Cur: &assemble.Content{Content: w.contents[k], Index: w.index}})
	}
	w.served = assemble.New(assemble.Config{ControllerNames: []string{replicatest.Controller}})
	w.Observe(w.served.Apply(all))
	return fmt.Sprint("a rebuild without ", lost)
}

// randomRoute returns one of the routes, or the zero key.
func (w *world) randomRoute(r *rand.Rand) record.Key {
	routes := slices.SortedFunc(slices.Values(w.served.Routes()), record.Key.Compare)
	if len(routes) == 0 {
		return record.Key{}
	}
	return routes[r.IntN(len(routes))]
}

// keepEarlier gives a route its earlier content too: as the previous one, after a rejection, or as a rollback.
func (w *world) keepEarlier(r *rand.Rand) string {
	k := w.randomRoute(r)
	var route record.Route
	if w.earlier[k].Hash == "" || record.Unmarshal(w.contents[k].Payload, &route) != nil {
		return "nothing"
	}
	w.index++
	earlier := &assemble.Content{Content: w.earlier[k], Index: w.index - 1}
	c := assemble.Change{Key: k, Cur: &assemble.Content{Content: w.contents[k], Index: w.index}, Prev: earlier}
	how := []string{"a previous content", "a rejection", "a rollback"}[r.IntN(3)]
	switch how {
	case "a rejection":
		c.Pins = []assemble.Pin{{Form: c.Cur.Hash, Reason: "rejected"}}
	case "a rollback":
		c.Prev, c.Rollback = nil, &assemble.Rollback{Content: earlier, Replaces: route.Object.Version()}
	}
	w.Observe(w.served.Apply([]assemble.Change{c}))
	return fmt.Sprint(how, " of ", k)
}

func TestAClockThatIsSetBackEndsAnExpiry(t *testing.T) {
	w := newWorld(t)
	w.put("a", gateway("envoy", "a.example"), certificate(t, "a.example", -1, 89))
	w.expect("when it is new")
	if len(w.findingsNotInConditions(time.Now().AddDate(1, 0, 0))) != 1 {
		t.Error("the certificate has not expired after a year")
	}
	w.expect("when the clock is right again")
}

// podless is a world of routes whose Services have no pods, and of the route web, which the test changes.
type podless struct {
	*world
	manifests string
	events    eventSender
}

func newPodless(t testing.TB, n int) *podless {
	var all strings.Builder
	for i := range n {
		name := fmt.Sprint("s", i)
		all.WriteString(route(name, name+".example", "backendRefs: [{name: "+name+", port: 80}]"))
		all.WriteString(object("v1", "Service", name, "ports: [{port: 80}]"))
	}
	p := &podless{world: newWorld(t), manifests: all.String()}
	box := &mailbox{}
	p.WritesAnyCluster, p.WrittenCluster = func() bool { return true }, func(string) member.Source { return box }
	p.change("a.example", true)
	if errors := p.overview().Errors; errors != n {
		t.Fatalf("%d errors, want %d", errors, n)
	}
	return p
}

func (p *podless) change(hostname string, ready bool) {
	p.put("a", p.manifests, route("web", hostname, toWeb), service("web", ready))
}

// refresh reads what fleetgate dev, fleetgate status and the first page of the console read.
func (p *podless) refresh() {
	p.AddFailures(&api.View{}, api.Query{OmitLive: true})
	p.overview()
}

// refreshAll also does the work of the other pages of the console, of a scrape and of a round of events.
func (p *podless) refreshAll() {
	p.refresh()
	p.graphOutlineOf(gatewayKeyOf("a/default/gw"))
	_, _ = p.Search(p.t.Context(), api.SearchQuery{Text: "s1.example"})
	p.sendEvents(&p.events)
	p.Count(func(_, _, _ string) {})
}

func allocated(f func()) (objects, bytes uint64) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs, after.TotalAlloc - before.TotalAlloc
}

// TestCostOfReadersFollowsTheChange compares n with 10 n findings. If a finding changes, all findings are ranked again,
// which takes a few large lists. So those steps count objects, of which each computed finding takes dozens.
func TestCostOfReadersFollowsTheChange(t *testing.T) {
	costs := func(n int) map[string]uint64 {
		p, out := newPodless(t, n), map[string]uint64{}
		for range n/maxEventsPerRound + 2 { // Send all events.
			p.refreshAll()
		}
		_, out["bytes at rest"] = allocated(p.refreshAll)
		version := p.graphOutlines.version
		p.put("a", p.manifests, route("web", "a.example", toWeb),
			strings.Replace(service("web", true), "10.0.0.1", "10.0.0.2", 1))
		_, out["bytes for a healthy endpoint"] = allocated(p.refreshAll)
		if p.graphOutlines.version != version {
			t.Error("a healthy endpoint has dropped the outlines of Gateways")
		}
		p.change("b.example", true)
		_, out["bytes for a healthy route"] = allocated(p.refresh)
		p.change("b.example", false)
		out["objects for an endpoint"], _ = allocated(p.refresh)
		p.change("c.example", false)
		out["objects for a failing route"], _ = allocated(p.refresh)
		return out
	}
	few, many := costs(200), costs(2000)
	t.Log(few, many)
	for step, cost := range few {
		if many[step] > cost*3/2 {
			t.Errorf("%s: %d with 200 findings, but %d with 2,000", step, cost, many[step])
		}
	}
}

// BenchmarkReaders measures a refresh of status and of the overview with 10,000 routes whose Services have no pods, or
// with 1,000 if the run is short.
func BenchmarkReaders(b *testing.B) {
	n := 10000
	if testing.Short() {
		n = 1000
	}
	p := newPodless(b, n)
	p.refresh()
	b.Run("at rest", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			p.refresh()
		}
	})
	b.Run("an endpoint changes", func(b *testing.B) {
		b.ReportAllocs()
		ready := maps.Clone(p.contents)
		p.change("a.example", false)
		versions := []map[record.Key]record.Content{ready, p.contents}
		keys := slices.DeleteFunc(slices.Collect(maps.Keys(ready)), func(k record.Key) bool {
			return ready[k].Hash == p.contents[k].Hash
		})
		for i := 0; b.Loop(); i++ {
			p.index++
			for _, k := range keys {
				p.Observe(p.served.Apply([]assemble.Change{{Key: k,
					Cur: &assemble.Content{Content: versions[i%2][k], Index: p.index}}}))
			}
			p.refresh()
		}
	})
}
