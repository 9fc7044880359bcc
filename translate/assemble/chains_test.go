package assemble

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestOthersKeepTheirChains grows and shrinks a Gateway across its thresholds, with routes, policies and tenants. An
// Envoy drains a filter chain that changes, and all chains if the rest of their listener does. So each proxy, whenever
// it started, must keep the bytes of everything that belongs to the Gateway and to the remaining tenants. The only
// exception is when a grown proxy switches to scoped listeners, which drains only the chains with scoped routes.
func TestOthersKeepTheirChains(t *testing.T) {
	outlived := map[resource.Type]int{} // steps in which only the proxies of a form kept it alive
	seeds := uint64(12)
	if testing.Short() {
		seeds = 4
	}
	for seed := range seeds {
		runSizes(t, seed, outlived)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	if outlived[resource.ScopedListener] == 0 || outlived[resource.GrownListener] == 0 {
		t.Errorf("the Gateways did not shrink below their proxies: %v", outlived)
	}
}

func runSizes(t *testing.T, seed uint64, outlived map[resource.Type]int) {
	r, w := rand.New(rand.NewPCG(seed, 4)), newWorld(t)
	var proxies []*runningProxy
	s := withLowThresholds(nil)
	s.config.KeepsScopes = func(string) bool {
		return slices.ContainsFunc(proxies, func(p *runningProxy) bool { return p.form != resource.Listener })
	}
	s.Apply(steadyTenants(w, seed%2 == 0))
	for step := range 48 {
		var batch []Change
		for range 1 + r.IntN(6) {
			batch = append(batch, resize(r, w, step%24 < 10))
		}
		s.Apply(batch)
		if step%4 == 0 { // a new proxy starts, and sometimes an old one ends
			proxies = append(proxies[r.IntN(min(len(proxies)/3, 1)+1):], &runningProxy{})
		}
		for _, p := range proxies {
			p.follow(t, s)
		}
		s.Reform("c/infra/gw")
		fresh := withLowThresholds(w.all())
		if got, want := managersOf(s), managersOf(fresh); !slices.Equal(got, want) {
			t.Fatalf("seed %d, step %d: the connection managers are %q, want %q", seed, step, got, want)
		}
		if fresh.fleet("c/infra/gw").gateway.forms == onlyPlain {
			for _, p := range proxies {
				outlived[p.form]++
			}
		}
	}
	proxies = nil
	s.Reform("c/infra/gw")
	sameState(t, s, withLowThresholds(w.all()))
}

func managersOf(s *State) (names []string) {
	for _, r := range s.Resources("c/infra/gw") {
		if r.Type == resource.Extension {
			names = append(names, r.Name)
		}
	}
	return slices.Sorted(slices.Values(names))
}

func withLowThresholds(records []Change) *State {
	s := New(testConfig)
	s.scopedFrom, s.listedUpTo, s.http3UpTo = 16, 4, 5
	s.Apply(records)
	return s
}

// steadyTenants writes a Gateway, and tenants of each protocol that never change.
func steadyTenants(w *world, behindProxies bool) []Change {
	gw, secret := gatewayKey("infra", "gw"), tenantSecret(0)
	g := gatewayRecord(gw, "one", httpListener("steady-http", "", 80),
		httpsListener("steady-all", "*.org", 443, secret))
	g.AllowedListeners, g.Level = &record.Allowed{From: "All"}, format.Newest
	g.Infrastructure = (&record.Infrastructure{Edge: &record.Edge{HTTP3: &record.HTTP3{}}})
	if behindProxies {
		g.Infrastructure.Edge.TrustedRanges = halfOfAll
	}
	k, backend := routeKey("a", "steady"), serviceKey("a", "s1")
	route := routeRecord(k, []string{"passing0.org"}, []record.Parent{parentOf(gw)},
		rule(w.t, k, 0, backend, "prefix /"))
	route.Policies = []record.Attached{upgrading(k)} // a tenant may take its hostname
	return append(w.service(backend), w.put(classKey("one"), class("one", ours)), w.put(k, route, refsOf(backend)...),
		w.put(secret, secretOK(secret)), w.put(gw, g, secret),
		putTenant(w, "steady", 0, httpsListener("steady-https", "steady.org", 443, secret),
			httpsListener("steady-wild", "*.steady.org", 443, secret), passthrough("steady-tls", "tls.org")))
}

var halfOfAll = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/1")}

func passthrough(name, hostname string) record.Listener {
	l := httpListener(name, hostname, 443)
	l.Protocol, l.Passthrough, l.Kinds = "TLS", true, []string{"TLSRoute"}
	return l
}

func putTenant(w *world, name string, age time.Duration, listeners ...record.Listener) Change {
	return w.put(setKey("a", name), record.ListenerSet{Object: record.Object{Kind: "ListenerSet", Namespace: "a",
		Name: name}, Created: epoch.Add(age), Parent: parentOf(gatewayKey("infra", "gw")), Listeners: listeners},
		tenantSecret(0))
}

// resize adds or removes a route or a tenant.
func resize(r *rand.Rand, w *world, grow bool) Change {
	if !grow {
		for _, c := range shuffled(r, w.all()) {
			if strings.Contains(c.Key.Name, "passing") {
				return w.remove(c.Key)
			}
		}
	}
	name := fmt.Sprint("passing", r.IntN(40))
	if r.IntN(3) == 0 {
		host := pick(r, name+".org", "*."+name+".org", name+".steady.org", "steady.org", "passing0.org")
		return putTenant(w, name, time.Hour, pick(r, httpsListener("l", host, 443, tenantSecret(0)),
			httpsListener("l", host, 443, tenantSecret(0)), httpListener("l", host, 80), passthrough("l", host)))
	}
	k, backend := routeKey("a", name), serviceKey("a", "s1")
	hostnames := pick(r, []string{name + ".org"}, []string{name + ".org"}, []string{"*." + name + ".org"}, nil)
	route := routeRecord(k, hostnames,
		[]record.Parent{parentOf(gatewayKey("infra", "gw"))}, rule(w.t, k, 0, backend, "prefix /"+name))
	if len(route.Hostnames) == 0 && r.IntN(4) == 0 { // more than scoped routes are worthwhile for
		route.Rules = []record.Rule{rule(w.t, k, 0, backend,
			slices.Repeat([]string{"exact /" + name}, 3*maxCopied/2)...)}
	}
	if r.IntN(5) == 0 {
		route.Policies = []record.Attached{{Policy: record.Object{Kind: record.TrafficPolicy, Name: name}}}
	}
	if r.IntN(4) == 0 { // on the listeners that it may drain, and on the plaintext port, which it shares with others
		route.Policies = []record.Attached{upgrading(k)}
		route.Parents[0].SectionName = "steady-http"
		for range 16 {
			set := parentOf(setKey("a", fmt.Sprint("passing", r.IntN(40))))
			set.Kind = "ListenerSet"
			route.Parents = append(route.Parents, set)
		}
	}
	return w.put(k, route, refsOf(backend)...)
}

func upgrading(target record.Key) record.Attached {
	return record.Attached{Rules: []int{0}, Settings: []record.Setting{{Field: "upgrades", Value: "DERP"}},
		Policy: record.Object{Kind: record.TrafficPolicy, Namespace: target.Namespace, Name: "p", Generation: 1}}
}

// runningProxy has the listeners that package xds would serve an Envoy.
type runningProxy struct {
	form resource.Type
	has  map[string]bool // the bytes of the steady chains, and of the rest of their listeners

	grownFor int // steps
}

func (p *runningProxy) follow(t *testing.T, s *State) {
	all := s.Resources("c/infra/gw")
	large := slices.ContainsFunc(all, func(r resource.Resource) bool { return r.Initial })
	switch {
	case p.has == nil && large:
		p.form = resource.ScopedListener
	case p.has == nil:
		p.form = resource.Listener
	case p.form == resource.Listener && large:
		p.form = resource.GrownListener
	case p.form == resource.GrownListener && p.grownFor < 16:
		p.grownFor++
	case p.form == resource.GrownListener:
		p.form = resource.ScopedListener
		maps.DeleteFunc(p.has, func(part string, _ bool) bool {
			name, _, _ := strings.Cut(part, "\n")
			return strings.HasPrefix(name, "the chain http") || strings.Contains(name, "steady-all")
		})
	}
	now := map[string]bool{}
	for _, r := range all {
		if r.Type == p.form && !resource.IsDirectory(r.Name) {
			maps.Copy(now, steadyParts(t, r))
		}
	}
	for part := range p.has {
		if !now[part] {
			name, _, _ := strings.Cut(part, "\n")
			t.Errorf("a proxy with listeners of type %d drains %s", p.form, name)
		}
	}
	p.has = now
	if len(now) < 11 {
		t.Errorf("only %d parts are compared", len(now))
	}
}

func steadyParts(t *testing.T, r resource.Resource) map[string]bool {
	var l listenerv3.Listener
	if err := proto.Unmarshal(slices.Concat(r.Bytes...), &l); err != nil {
		t.Fatal(err)
	}
	out := map[string]bool{}
	add := func(name string, m proto.Message) {
		b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		out[name+"\n"+string(b)] = true
	}
	for _, chain := range l.FilterChains {
		if strings.HasPrefix(chain.Name, "http") || strings.Contains(chain.Name, "steady-") {
			add("the chain "+chain.Name, chain)
		}
	}
	l.FilterChains = nil
	add("all of "+l.Name, &l)
	return out
}
