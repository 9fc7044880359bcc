package assemble

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestTenantsComeAndGo edits the ListenerSets of one Gateway at random. It compares the State with one that was given
// all records at once, and what its listeners answer with the Gateway API's rules.
func TestTenantsComeAndGo(t *testing.T) {
	sequences := uint64(300)
	if testing.Short() {
		sequences = 40
	}
	var directories int
	for seed := range sequences {
		directories += runTenants(t, seed)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	if directories < int(sequences) {
		t.Errorf("only %d answers came from a directory", directories)
	}
}

func runTenants(t *testing.T, seed uint64) (directories int) {
	r := rand.New(rand.NewPCG(seed, 2))
	w := newWorld(t)
	w.tenants, w.scoped = true, seed%15 == 0
	s, client := w.state(), map[string]map[resourceKey]resource.Resource{}
	gateway := gatewayRecord(gatewayKey("infra", "gw"), "one")
	gateway.AllowedListeners = &record.Allowed{From: "All"}
	var refs []record.Key
	gateway.Listeners, refs = tenantListeners(r)
	if seed%4 > 0 {
		gateway.Level = format.Claims
	}
	batch := slices.Concat(w.service(serviceKey("a", "s1")), []Change{w.put(classKey("one"), class("one", ours)),
		w.put(gatewayKey("infra", "gw"), gateway, refs...)})
	for i := range 6 {
		batch = append(batch, w.put(tenantSecret(i), secretOK(tenantSecret(i))))
	}
	before := allStatuses(s)
	for step := range 40 {
		for range 1 + r.IntN(3) {
			batch = append(batch, tenantEdit(r, w))
		}
		d := s.Apply(batch)
		batch = nil
		follow(client, d)
		after := allStatuses(s)
		told(t, before, after, d.Status)
		before = after
		if step%4 == 3 {
			full := w.state()
			full.Apply(shuffled(r, w.all()))
			sameState(t, s, full)
			sameClient(t, s, client)
			sound(t, s)
			directories += checkStrays(t, s)
		}
		if len(d.Unusable) > 0 || t.Failed() {
			t.Errorf("step %d: %v", step, d.Unusable)
			break
		}
	}
	return directories
}

var tenantHosts = append([]string{"a.org", "b.org", "c.org", "d.org", "e.example.com"}, randomHosts...)

func tenantSecret(i int) record.Key { return secretKey("a", fmt.Sprint("cert", i)) }

func tenantEdit(r *rand.Rand, w *world) Change {
	name := func() string { return fmt.Sprint("set", r.IntN(8)) }
	set := func() record.Key { // in four namespaces, which elect the protocols of ports
		n := r.IntN(8)
		return setKey(string("aaaaabcd"[n]), fmt.Sprint("set", n))
	}
	k := pick(r, set(), set(), routeKey("a", name()), tenantSecret(r.IntN(7)))
	if k.Kind == record.KindRoute && r.IntN(4) == 0 {
		k.Name = "TLSRoute/" + name()
	}
	if _, there := w.last[k]; there && r.IntN(4) == 0 {
		return w.remove(k)
	}
	switch k.Kind {
	case record.KindSecret:
		secret := secretOK(k)
		secret.Version, secret.Hosts = fmt.Sprint(r.IntN(9)), []string{pick(r, tenantHosts[:5]...), "foo.example.com"}
		return w.put(k, secret)
	case record.KindListenerSet:
		listeners, refs := tenantListeners(r)
		return w.put(k, record.ListenerSet{Object: record.Object{Kind: "ListenerSet", Namespace: k.Namespace,
			Name: k.Name},
			Created: epoch.Add(time.Duration(r.IntN(4)) * time.Second), Parent: parentOf(gatewayKey("infra", "gw")),
			Listeners: listeners}, refs...)
	}
	parent, backend := parentOf(gatewayKey("infra", "gw")), serviceKey("a", "s1")
	if r.IntN(3) > 0 {
		owner := set()
		parent.Kind, parent.Namespace, parent.Name = "ListenerSet", owner.Namespace, owner.Name
	}
	hosts := filter([]string{pick(r, tenantHosts...), pick(r, tenantHosts...)}[r.IntN(3):],
		func(h string) bool { return h != "" })
	route := routeRecord(k, hosts, []record.Parent{parent}, rule(w.t, k, 0, backend, "prefix /a"))
	if k.Name[0] == 'T' {
		route.Object.Kind, route.Rules = "TLSRoute", []record.Rule{{Stream: []record.Share{{Weight: 1, Backend: &backend}}}}
	}
	return w.put(k, route, refsOf(backend)...)
}

func tenantListeners(r *rand.Rand) (out []record.Listener, refs []record.Key) {
	for i := range 1 + r.IntN(2) {
		secret := tenantSecret(r.IntN(7))
		l := httpsListener(fmt.Sprint("l", i), pick(r, tenantHosts...), 443, secret)
		switch r.IntN(12) {
		case 0, 1, 2:
			l = httpListener(l.Name, l.Hostname, pick[int32](r, 80, 80, 80, 80, 443))
		case 3:
			l.Protocol, l.Passthrough, l.Kinds, l.SecretKeys, l.Secrets = "TLS", true, []string{"TLSRoute"}, nil, nil
		case 4:
			second := tenantSecret(r.IntN(7))
			l.SecretKeys, l.Secrets = append(l.SecretKeys, second), append(l.Secrets, secretName(second))
		}
		if r.IntN(4) == 0 {
			l.Port = 7000 // it has no customary protocol
		}
		if l.Protocol != "TLS" && r.IntN(10) == 0 {
			l.Filters, refs = filtersTo(serviceKey("a", "s1")), append(refs, refsOf(serviceKey("a", "s1"))...)
		}
		l.Allowed = record.Allowed{From: "All"}
		out, refs = append(out, l), append(refs, l.SecretKeys...)
	}
	return out, refs
}

// checkStrays asks each HTTPS listener for a path without a route at many hosts. The answer must be 421 if the most
// specific listener for the host is another one, and else 404. It returns how many answers came from a directory.
func checkStrays(t *testing.T, s *State) (directories int) {
	t.Helper()
	f := s.fleet("c/infra/gw")
	all := filter(slices.Collect(f.gateway.all()), func(l *listener) bool {
		return l.Port == 443 && (l.valid() || l.claims && l.hostname != "")
	})
	for _, l := range all {
		if l.Protocol != protocolHTTPS || !l.forwards() {
			continue
		}
		config := routeConfig(t, s, configName(f.name, l))
		for _, host := range []string{"a.org", "b.org", "z.org", "z.com", "z.example.com", "foo.example.com",
			"e.example.com", "x.foo.example.com", "y.foo.example.com"} {
			var owner *listener
			for _, m := range all {
				if covers(m.hostname, host) && (owner == nil || moreSpecific(m.hostname, owner.hostname) ||
					m.hostname == owner.hostname && m.valid()) {
					owner = m
				}
			}
			want, route := uint32(404), strayRoute(config, host)
			if owner != nil && owner != l {
				want = 421
			}
			if cluster := route.GetRoute().GetCluster(); cluster != "" {
				route = strayRoute(routeConfig(t, s, cluster), host)
				directories++
			}
			if got := route.GetDirectResponse().GetStatus(); got != want && (route != nil || want != 404) {
				t.Errorf("listener %s for %q answers %d for %s, want %d", l.id, l.hostname, got, host, want)
			}
		}
	}
	return directories
}

// strayRoute returns the route that Envoy takes for the path / of a host, nil = none.
func strayRoute(c *routev3.RouteConfiguration, host string) *routev3.Route {
	var best *routev3.VirtualHost
	var bestDomain string
	for _, v := range c.VirtualHosts {
		for _, d := range v.Domains {
			if covers(anyHost(d), host) && (best == nil || moreSpecific(anyHost(d), bestDomain)) {
				best, bestDomain = v, anyHost(d)
			}
		}
	}
	for _, route := range best.GetRoutes() {
		if route.Match.GetPrefix() == "/" {
			return route
		}
	}
	return nil
}

// firstFilter returns nil for a chain that closes its connections.
func firstFilter(c *listenerv3.FilterChain) *listenerv3.Filter {
	if len(c.Filters) == 0 {
		return nil
	}
	return c.Filters[0]
}

// soundChains checks that no two filter chains of a listener match alike, and that what they name is served.
func soundChains(t *testing.T, l *listenerv3.Listener, r resource.Resource, names map[resourceKey]bool) {
	t.Helper()
	matches := map[string]bool{}
	for _, chain := range l.FilterChains {
		match := chain.FilterChainMatch.String()
		if matches[match] {
			t.Errorf("%s has two chains for %s", l.Name, match)
		}
		matches[match] = true
		if f := firstFilter(chain); f.GetConfigDiscovery() != nil && !names[resourceKey{resource.Extension, f.Name}] {
			t.Errorf("%s names the connection manager %s, which is not served", l.Name, f.Name)
		}
	}
	contains := func(c *listenerv3.FilterChain) bool {
		return firstFilter(c).GetTypedConfig().MessageIs(&hcmv3.HttpConnectionManager{})
	}
	fetches := func(c *listenerv3.FilterChain) bool { return firstFilter(c).GetConfigDiscovery() != nil }
	if slices.ContainsFunc(l.FilterChains, fetches) && !slices.ContainsFunc(l.FilterChains, contains) {
		t.Errorf("Envoy would accept %s even if it rejects its connection managers", l.Name)
	}
	if r.Chains != len(l.FilterChains) && !resource.IsDirectory(r.Name) {
		t.Errorf("%s has %d chains, and says %d", l.Name, len(l.FilterChains), r.Chains)
	}
}

// TestExtensionIsTheInlineManager: a tenant's connection manager is byte for byte the one that its chain would contain,
// so proxies that are sent it inline keep their connections.
func TestExtensionIsTheInlineManager(t *testing.T) {
	manager, err := envoy.HTTPConnectionManager("HTTPS_443", "routes", envoy.AccessLog{Path: "/log"}, nil, envoy.Edge{})
	if err != nil {
		t.Fatal(err)
	}
	want, err := envoy.Any(manager)
	if err != nil {
		t.Fatal(err)
	}
	settings, err := envoy.ManagerSettings(manager)
	if err != nil {
		t.Fatal(err)
	}
	pieces, err := envoy.ManagerExtension("name", settings, "routes")
	got := &corev3.TypedExtensionConfig{}
	if err != nil || proto.Unmarshal(slices.Concat(pieces...), got) != nil {
		t.Fatal(err)
	}
	if got.Name != "name" || got.TypedConfig.TypeUrl != want.TypeUrl || !slices.Equal(got.TypedConfig.Value, want.Value) {
		t.Errorf("got %v\nwant %v", got, want)
	}
	if err := got.TypedConfig.UnmarshalTo(&hcmv3.HttpConnectionManager{}); err != nil {
		t.Error(err)
	}
}

// tenant returns the records of one tenant: a certificate, a ListenerSet, a Service and a route.
func (w *world) tenant(i int) []Change {
	name := fmt.Sprint("t", i)
	secret, set := secretKey(name, "tls"), setKey(name, "web")
	route, backend := routeKey(name, "web"), serviceKey(name, "s")
	parent := parentOf(set)
	parent.Kind = "ListenerSet"
	return append(w.service(backend), w.put(secret, secretOK(secret)),
		w.put(set, record.ListenerSet{Created: epoch.Add(time.Duration(i) * time.Second),
			Parent:    parentOf(gatewayKey("infra", "gw")),
			Listeners: []record.Listener{httpsListener("https", name+".example.com", 443, secret)}}, secret),
		w.put(route, routeRecord(route, nil, []record.Parent{parent}, rule(w.t, route, 0, backend, "prefix /")),
			refsOf(backend)...))
}

// BenchmarkTenant adds a tenant to a Gateway that has many, and removes it again.
func BenchmarkTenant(b *testing.B) {
	for _, n := range []int{200, 2000, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			w := newWorld(b)
			gateway := gatewayRecord(gatewayKey("infra", "gw"), "one", httpListener("http", "", 80))
			gateway.AllowedListeners = &record.Allowed{From: "All"}
			w.put(classKey("one"), class("one", ours))
			w.put(gatewayKey("infra", "gw"), gateway)
			for i := range n {
				w.tenant(i)
			}
			s, start := w.state(), time.Now()
			s.Apply(w.all())
			built := time.Since(start)
			add := w.tenant(n)
			var remove []Change
			for _, c := range add {
				remove = append(remove, Change{Key: c.Key})
			}
			b.ReportAllocs()
			for b.Loop() {
				s.Apply(add)
				s.Apply(remove)
			}
			b.ReportMetric(built.Seconds(), "s/start")
		})
	}
}
