package survey

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// world is a Survey of compiled manifests. In its view, all Gateways are programmed.
type world struct {
	Survey
	t        testing.TB
	served   *assemble.State
	index    uint64
	contents map[record.Key]record.Content
	earlier  map[record.Key]record.Content // the content of each record before its last change
	proxies  []xds.Report
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, contents: map[record.Key]record.Content{}, earlier: map[record.Key]record.Content{},
		served: assemble.New(assemble.Config{ControllerNames: []string{replicatest.Controller}})}
	w.Source = Source{State: func() *assemble.State { return w.served }, View: w.view,
		Leads:            func() bool { return true },
		WritesAnyCluster: func() bool { return false },
		Decrypt:          func(sealed, _ []byte) ([]byte, error) { return sealed, nil },
		Record: func(k record.Key) (*store.Record, error) {
			return &store.Record{Cur: w.contents[k], Prev: new(w.earlier[k])}, nil
		},
		RequiredIndex: func(_ string, index uint64) uint64 { return min(index, w.index) }}
	return w
}

func (w *world) view(_ context.Context, q api.Query) (api.View, error) {
	v := api.View{Leader: "one", Proxies: w.proxies}
	for _, k := range w.served.Gateways() {
		if q.Selects(api.Gateways, k.Cluster, k.Namespace, k.Name) {
			s, _ := w.served.GatewayStatus(k)
			v.Gateways = append(v.Gateways, api.Gateway{Cluster: k.Cluster, Namespace: k.Namespace, Name: k.Name,
				Programmed: "True", Listeners: api.Listeners(s.Listeners, s.Facts, nil)})
		}
	}
	if q.Only == api.Gateways {
		return v, nil
	}
	for _, k := range w.served.Routes() {
		if r := refOf(k); q.Selects(api.Routes, r.Cluster, r.Namespace, r.Name) {
			v.Routes = append(v.Routes, api.Route{Cluster: r.Cluster, Kind: r.Kind, Namespace: r.Namespace,
				Name: r.Name})
		}
	}
	return v, nil
}

// put makes a cluster consist of a Gateway and some manifests. Only the records that differ change.
func (w *world) put(cluster string, manifests ...string) {
	w.t.Helper()
	text := replicatest.GatewayWith("80") + strings.Join(manifests, "")
	records := replicatest.Compile(w.t, translate.Config{Cluster: cluster, KeepSpecs: true, Version: record.Hash,
		Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }}, text)
	w.index++
	var changes []assemble.Change
	gone := maps.Clone(w.contents)
	for k, p := range records {
		delete(gone, k)
		if w.contents[k].Hash != p.Content().Hash || !slices.Equal(w.contents[k].Refs, p.Refs) {
			w.earlier[k], w.contents[k] = w.contents[k], p.Content()
			changes = append(changes, assemble.Change{Key: k,
				Cur: &assemble.Content{Content: p.Content(), Index: w.index}})
		}
	}
	for k := range gone {
		if k.Cluster == cluster {
			changes = append(changes, assemble.Change{Key: k})
			delete(w.contents, k)
		}
	}
	w.Observe(w.served.Apply(changes))
}

func (w *world) overview() (o api.Overview) {
	for o.Unchecked = 1; o.Unchecked > 0; {
		o, _ = w.Overview(w.t.Context(), api.OverviewQuery{})
	}
	return o
}

func (w *world) expect(when string, want ...string) {
	w.t.Helper()
	var got []string
	for _, f := range w.overview().Findings {
		got = append(got, fmt.Sprint(f.Severity, " ", f.Subject.Kind, " ", f.Subject.Name, " ", f.Reason))
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("%s: findings %q, want %q", when, got, want)
	}
}

func object(version, kind, name, spec string) string {
	return fmt.Sprintf("\n---\n{apiVersion: %s, kind: %s, metadata: {name: %s, namespace: default}, spec: {%s}}\n",
		version, kind, name, spec)
}

func route(name, hostnames, rule string) string {
	return object("gateway.networking.k8s.io/v1", "HTTPRoute", name,
		"parentRefs: [{name: gw}], hostnames: ["+hostnames+"], rules: [{"+rule+"}]")
}

func policy(kind, name, target, spec string) string {
	of, named, _ := strings.Cut(target, "/")
	return object("fleetgate.io/v1alpha1", kind, name,
		"targetRefs: [{group: gateway.networking.k8s.io, kind: "+of+", name: "+named+"}], "+spec)
}

const (
	web       = replicatest.OneBackend // the route web, and its Service
	toWeb     = "backendRefs: [{name: web, port: 80}]"
	toNothing = "backendRefs: [{name: nothing, port: 80}]"
)

func TestFindingsFollowChanges(t *testing.T) {
	w := newWorld(t)
	w.put("a", web)
	w.expect("at first")
	w.put("a", web, route("cart", "cart.example", toNothing))
	w.expect("with a missing Service", "Error HTTPRoute cart BackendNotFound")
	w.put("a", web, strings.Replace(route("cart", "", toWeb), "name: gw", "name: wg", 1))
	w.expect("with a missing Gateway", "Error HTTPRoute cart NoMatchingParent")
	w.put("a", strings.Replace(web, "[10.0.0.1]", "[10.0.0.1], conditions: {ready: false}", 1))
	w.expect("when only an endpoint has changed", "Error Service web NoEndpoints")
	w.put("a", web, policy("AccessPolicy", "users", "HTTPRoute/bew", "addresses: {allow: [10.0.0.0/8]}"))
	w.expect("with a mistyped target", "Error AccessPolicy users TargetNotFound")
	w.served = assemble.New(assemble.Config{})
	w.expect("after a rebuild without the objects")
}

func TestOneClusterDoesNotHideAnother(t *testing.T) {
	w := newWorld(t)
	w.put("quiet", route("only", "", toNothing))
	w.put("fine", web)
	var many []string
	for i := range 2 * examineBatchSize {
		many = append(many, route(fmt.Sprint("route-", i), fmt.Sprintf("h%d.example", i),
			fmt.Sprintf("backendRefs: [{name: nothing-%d, port: 80}]", i)))
	}
	w.put("loud", many...)
	o := w.overview()
	if o.Errors != len(many)+1 || len(o.Findings) != maxFindings || o.MoreFindings != o.Errors-maxFindings ||
		o.Findings[1].Subject.Name != "only" || o.Routes != (api.Count{Good: 1, Total: len(many) + 2}) {
		t.Errorf("%d errors, %d listed, routes %v, second %v", o.Errors, len(o.Findings), o.Routes, o.Findings[1])
	}
	if last := o.Clusters[2]; last.Name != "fine" || o.Clusters[0].Gateways[0].Errors != len(many) {
		t.Errorf("clusters: %+v", o.Clusters)
	}
	g, _ := w.Graph(t.Context(), api.GraphQuery{Cluster: "loud", Kind: "Gateway", Namespace: "default", Name: "gw"})
	found, _ := w.Search(t.Context(), api.SearchQuery{Text: "*.example"})
	if len(g.Routes) != maxGraphRoutes || g.MoreRoutes != len(many)-maxGraphRoutes || len(found.Hits) != maxSearchHits {
		t.Errorf("graph: %d routes and %d more; search: %d hits", len(g.Routes), g.MoreRoutes, len(found.Hits))
	}
}

func TestSearch(t *testing.T) {
	w := newWorld(t)
	w.put("a", web, route("shop", "www.example.org, shop.example.com", toWeb))
	w.put("b", route("all", "'*.example.com'", toNothing), route("workshop", "tools.example.net", toNothing))
	for typed, want := range map[string]string{
		"https://Shop.example.com.:8443/cart": "a/shop Exact, b/all Wildcard, a/web AnyHost",
		"*.example.com":                       "b/all Exact, a/shop Partial, a/web AnyHost",
		"shop":                                "a/shop Partial, b/workshop Name",
		"t*s.*.net":                           "b/workshop Partial, a/web AnyHost",
		"(\xff*":                              "",
	} {
		q, err := api.ParseSearchQuery("q=" + typed)
		found, _ := w.Search(t.Context(), q)
		var got []string
		for _, h := range found.Hits {
			got = append(got, h.Cluster+"/"+h.Name+" "+h.Match)
			if (h.Finding != nil) != (h.Cluster == "b") {
				t.Errorf("%s has the finding %v", h.Name, h.Finding)
			}
		}
		if err != nil || strings.Join(got, ", ") != want {
			t.Errorf("%s: %q, %v; want %s", typed, got, err, want)
		}
	}
}

func TestGraphOfARoute(t *testing.T) {
	w := newWorld(t)
	manifests := []string{web, policy("TrafficPolicy", "all", "Gateway/gw", "maxRequestBody: 1Mi"),
		policy("TrafficPolicy", "own", "HTTPRoute/cart", "maxRequestBody: 2Mi")}
	w.put("a", manifests...)
	w.put("a", append(manifests, route("cart", "", `
		matches: [{method: GET, path: {value: /cart}, headers: [{name: x-beta, value: "1"}]}],
		filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-env, value: prod}]}}],
		backendRefs: [{name: web, port: 80, weight: 3}, {name: nothing, port: 80}]`))...)
	w.proxies = []xds.Report{{Fleet: "a/default/gw", Proxy: "new", Connected: true, Acked: 2},
		{Fleet: "a/default/gw", Proxy: "old", Acked: 1}, {Fleet: "b/default/gw", Proxy: "other"}}
	g, err := w.Graph(t.Context(), api.GraphQuery{Cluster: "a", Kind: "HTTPRoute", Namespace: "default", Name: "cart"})
	if text, _ := json.Marshal(g); err != nil || !g.Found || len(g.Routes[0].Rules[0].Effective) != 1 {
		t.Fatalf("%s, %v", text, err)
	}
	rule := g.Routes[0].Rules[0]
	got := []any{g.Routes[0].Listeners, rule.Matches, rule.Filters, rule.Backends[0], len(rule.Problems),
		rule.Effective[0].Policies[0].Settings[0].OverriddenBy, g.Backends[0].Addresses, g.Backends[1].Problem != "",
		g.Gateways[0].Versions}
	want := []any{[]api.ListenerRef{{Gateway: "default/gw", Listener: "at-80"}},
		[]string{"GET PathPrefix /cart, header x-beta = 1"}, []string{"RequestHeaderModifier: set x-env = prod"},
		api.GraphShare{Backend: "Service default/web:80", Percent: 75}, 1, "TrafficPolicy default/own",
		[]string{"10.0.0.1:80"}, true, []api.ProxyVersion{
			{Acked: 1, State: "Gone", Why: "not connected", Count: 1, Proxies: []string{"old"}},
			{Acked: 2, State: "Current", HasSubject: true, Count: 1, Proxies: []string{"new"}}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// TestPanicIsAFindingOfItsObject: every question to a state that is nil panics.
func TestPanicIsAFindingOfItsObject(t *testing.T) {
	w := newWorld(t)
	w.Log = slog.New(slog.DiscardHandler)
	w.put("eu", route("r", "a.example", ""))
	w.State = func() *assemble.State { return nil }
	all, _ := w.currentFindings()
	if !slices.ContainsFunc(all, func(t *finding) bool { return t.Subject.Name == "r" && t.Reason == "InternalError" }) {
		t.Errorf("no finding of %d names the route", len(all))
	}
	w.State = func() *assemble.State { return w.served }
	w.expect("without the panic")
}

func TestOnlyAChangedFindingIsRankedAnew(t *testing.T) {
	w := newWorld(t)
	broken := []string{strings.Replace(web, "[10.0.0.1]", "[10.0.0.1], conditions: {ready: false}", 1),
		route("cart", "cart.example", toNothing), route("till", "till.example", "backendRefs: [{name: none, port: 80}]")}
	w.put("a", broken...)
	w.put("b", broken...)
	before, ranked := w.overview(), w.ranking
	if len(before.Findings) != 6 {
		t.Fatalf("findings: %v", before.Findings)
	}
	for i := range 20 {
		moved := fmt.Sprintf("filters: [{type: RequestRedirect, requestRedirect: {hostname: n%d.example}}]", i)
		w.put("a", append(broken, route("moved", "old.example", moved))...)
		if after := w.overview(); w.ranking != ranked || !cmp.Equal(after.Findings, before.Findings) {
			t.Fatalf("a healthy route had the findings ranked anew: %v", after.Findings)
		}
	}
	w.put("a", broken[:2]...)
	if after := w.overview(); len(after.Findings) != 5 || after.Errors != 5 {
		t.Errorf("after a broken route has gone: %d errors, %v", after.Errors, after.Findings)
	}
}
