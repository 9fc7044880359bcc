package promises

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestScopedRoutesComeAndGo: an EnvoyFleet switches scoped routes on and off while requests flow, and a listener is
// added in between. Every request is answered by its route.
func TestScopedRoutesComeAndGo(t *testing.T) {
	long(t)
	drainSoon(t)
	port := answerWeb(t, "server")
	manifests := map[string]string{"backend.yaml": service("web", "", port)}
	for i := range 20 {
		name := fmt.Sprint("host-", i)
		manifests[name+".yaml"] = object("HTTPRoute", name, "parentRefs: [{name: gw}]\nhostnames: ["+name+
			".example]\nrules: [{backendRefs: [{name: web, port: 8080}]}]")
	}
	gateway := func(scoped string, ports ...int) string {
		text := `apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: edge, namespace: default}
spec: {scopedRoutes: "` + scoped + `"}
---
kind: GatewayClass
apiVersion: gateway.networking.k8s.io/v1
metadata: {name: envoy}
spec:
  controllerName: fleetgate.io/gatewayclass-controller
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: edge, namespace: default}
` + object("Gateway", "gw", `gatewayClassName: envoy
listeners:`)
		for i, p := range ports {
			text += fmt.Sprintf("\n  - {name: http-%d, protocol: HTTP, port: %d}", i, p)
		}
		return text + "\n"
	}
	one, two, three := freeport.Take(t), freeport.Take(t), freeport.Take(t)
	manifests["gateway.yaml"] = gateway("Off", one, two)
	r := start(t, manifests)
	probes := []*probes{probe(one, "host-7.example"), probe(two, "host-8.example"), probe(three, "host-9.example")}
	listeners := int64(2 + resource.BootstrapListeners) // that were added or changed
	for _, step := range []struct {
		listeners int64
		text      string
	}{{2, gateway("On", one, two)}, {1, gateway("On", one, two, three)}, {3, gateway("Off", one, two, three)},
		{3, gateway("On", one, two, three)}} {
		r.save("gateway.yaml", step.text)
		listeners += step.listeners
		for _, proxy := range []string{"gw-1", "gw-2"} {
			r.until(fmt.Sprintf("%s has changed %d listeners and drained what they replace", proxy, listeners), soon,
				func() bool {
					s := r.envoyStats(proxy, "^listener_manager\\.")
					changed := s["listener_manager.listener_added"] + s["listener_manager.listener_in_place_updated"]
					return changed == listeners && s["listener_manager.total_listeners_warming"] == 0 &&
						s["listener_manager.total_filter_chains_draining"] == 0
				})
		}
		before := probes[0].asked()
		r.until("requests are answered after that", soon, func() bool { return probes[0].asked() > before+50 })
	}
	for i, p := range probes {
		p.end()
		if i == 2 {
			delete(p.codes, 0) // from before the listener existed
		}
		if len(p.codes) != 1 || p.codes[http.StatusOK] == 0 {
			t.Errorf("listener %d answered %v, want only 200", i+1, p.codes)
		}
	}
}

// TestGatewayGrowsIntoScopedRoutes: a Gateway with two listeners grows to a thousand hostnames. Its running Envoys get
// scoped routes, and until their turn to drain, neither close a connection nor lose a request. Their old connections
// still get changes. An Envoy that starts afterwards has only scoped routes.
func TestGatewayGrowsIntoScopedRoutes(t *testing.T) {
	long(t)
	drainSoon(t)
	const first = "host-0.first.example"
	ca, port, securePort := newSigner(t), freeport.Take(t), freeport.Take(t)
	r := start(t, map[string]string{
		"backend.yaml": service("web", "", answerWeb(t, "server")) + ca.secret("all", 1, first),
		"gateway.yaml": envoyClass + object("Gateway", "gw", fmt.Sprintf(`gatewayClassName: envoy
listeners:
- {name: http, protocol: HTTP, port: %d}
- {name: https, protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: all}]}}`, port, securePort)),
		"first.yaml": hosts("first", 1),
	})
	r.waitLive("default", "first-0", 1, soon)
	p := probe(port, first)
	r.until("the first host is served", soon, func() bool { return p.settled() > 50 })
	talks, plain := newTalks(20*time.Millisecond), place{address: fmt.Sprint("127.0.0.1:", port), host: first}
	holdAll(t, talks, plain)
	holdAll(t, talks, place{address: fmt.Sprint("127.0.0.1:", securePort), host: first, tls: ca.trust()})
	old, err := talkHTTP1(plain)
	if err != nil {
		t.Fatal(err)
	}
	defer old.close()
	if err := exchange(old); err != nil {
		t.Fatal(err)
	}

	r.save("more.yaml", hosts("more", 1000))
	more := probe(port, "host-999.more.example")
	for _, proxy := range []string{"gw-1", "gw-2"} {
		r.until(proxy+" has grown both listeners", soon, func() bool {
			return r.envoyStats(proxy, "in_place")["listener_manager.listener_in_place_updated"] == 2
		})
	}
	r.nothingDrains()
	r.save("last.yaml", hosts("last", 1))
	r.waitLive("default", "last-0", 1, soon)
	old.(*requestTalk).at.host = "host-0.last.example"
	if err := exchange(old); err != nil {
		t.Errorf("a new route, on an old connection: %v", err)
	}
	if talks.end(); len(talks.why) > 0 {
		t.Errorf("%d connections or exchanges failed, the first: %s", len(talks.why), talks.why[0])
	}

	if err := syscall.Kill(r.pidsOf("gw-1")[0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	r.until("the new Envoy has scopes, and has not grown", soon, func() bool {
		s := r.envoyStats("gw-1", "in_place|scoped_rds.*all_scopes$")
		return len(s) > 1 && s["listener_manager.listener_in_place_updated"] == 0
	})
	asked := more.asked()
	r.until("both Envoys answer", soon, func() bool {
		return p.settled() > 50 && more.settled() > 50 && more.asked() > asked+50
	})
	p.end()
	more.end()
}

// hosts returns HTTPRoutes for hostnames host-N.DOMAIN.example, sixteen in each.
func hosts(domain string, n int) string {
	var text strings.Builder
	for first := 0; first < n; first += 16 {
		var names []string
		for i := first; i < min(n, first+16); i++ {
			names = append(names, fmt.Sprintf("host-%d.%s.example", i, domain))
		}
		text.WriteString(object("HTTPRoute", fmt.Sprintf("%s-%d", domain, first), "parentRefs: [{name: gw}]\nhostnames: ["+
			strings.Join(names, ", ")+"]\nrules: [{backendRefs: [{name: web, port: 8080}]}]"))
	}
	return text.String()
}

// TestGatewayShrinks: policies make a Gateway large, and are deleted again. Connections from before and from in between
// stay open, on an Envoy that has grown and on one that started with scoped routes, also when they change replicas.
func TestGatewayShrinks(t *testing.T) {
	long(t)
	drainSoon(t)
	const first = "host-0.first.example"
	port := freeport.Take(t)
	var routes, policies strings.Builder
	for i := range 110 {
		routes.WriteString(hosts(fmt.Sprint("t", i), 1))
		policies.WriteString(accessPolicy(fmt.Sprintf("t%d-0", i), "", "addresses: {deny: [192.0.2.0/24]}"))
	}
	r := start(t, map[string]string{"backend.yaml": service("web", "", answerWeb(t, "server")),
		"gateway.yaml": envoyClass + object("Gateway", "gw",
			fmt.Sprintf("gatewayClassName: envoy\nlisteners: [{name: http, protocol: HTTP, port: %d}]", port)),
		"routes.yaml": hosts("first", 1) + routes.String()})
	r.waitLive("default", "first-0", 1, soon)
	stat := func(proxy, name string) int64 { return r.envoyStats(proxy, name)["listener_manager."+name] }
	r.save("policies.yaml", policies.String())
	for _, proxy := range []string{"gw-1", "gw-2"} {
		r.until(proxy+" has grown", soon, func() bool { return stat(proxy, "listener_in_place_updated") == 1 })
	}
	if err := syscall.Kill(r.pidsOf("gw-1")[0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	r.until("the new Envoy has started with scopes", soon, func() bool {
		s := r.envoyStats("gw-1", "in_place|workers_started")
		return s["listener_manager.workers_started"] == 1 && s["listener_manager.listener_in_place_updated"] == 0
	})
	talks := newTalks(20 * time.Millisecond)
	for range 3 { // the kernel spreads them over both Envoys
		holdAll(t, talks, place{address: fmt.Sprint("127.0.0.1:", port), host: first})
	}
	isServed := func(name string) {
		r.save(name+".yaml", hosts(name, 1))
		r.waitLive("default", name+"-0", 1, soon)
		r.nothingDrains()
		a, b := stat("gw-1", "listener_in_place_updated"), stat("gw-2", "listener_in_place_updated")
		if a != 0 || b != 1 {
			t.Errorf("%s: the Envoys have updated their listeners %d and %d times, want 0 and 1", name, a, b)
		}
	}
	r.save("policies.yaml", accessPolicy("t0-0", "", "addresses: {deny: [192.0.2.0/24]}"))
	r.says("deleted", "history", "accesspolicy/t109-0", "--limit", "1")
	isServed("shrunk")
	for i := range 3 {
		name := fmt.Sprint("replica-", i+1)
		old := r.pids()[name]
		if old == 0 || syscall.Kill(old, syscall.SIGKILL) != nil {
			t.Fatalf("%s was not killed: %v", name, r.pids())
		}
		r.until(name+" is back", soon, func() bool { now := r.pids()[name]; return now != 0 && now != old })
		isServed(fmt.Sprint("moved", i))
	}
	if talks.end(); len(talks.why) > 0 {
		t.Errorf("%d connections or exchanges failed, the first: %s", len(talks.why), talks.why[0])
	}
}
