package planner

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"flag"
	"fmt"
	"maps"
	"math/big"
	mathrand "math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate"
)

var seeds = flag.Int("seeds", 25, "random fleets in TestReachChangesNoFinding, each with 12 changes")

// manifests makes random objects whose few names, hosts and paths make them meet.
type manifests struct {
	*mathrand.Rand
	certificate string // the data of a Secret
}

func (m manifests) one(options ...string) string { return options[m.IntN(len(options))] }

func (m manifests) namespace() string { return m.one("a", "b", "c", "d") }

func (m manifests) host() string {
	return m.one("1.shop", "2.shop", "3.shop", "4.shop", "5.shop", "x.1.shop", "1.test", "2.test",
		`"*.shop"`, `"*.1.shop"`)
}

func object(kind, namespace, name, rest string) (id, text string) {
	version := "gateway.networking.k8s.io/v1"
	switch kind {
	case "Service", "Secret", "Namespace":
		version = "v1"
	case "EndpointSlice":
		version = "discovery.k8s.io/v1"
	case "AccessPolicy", "TrafficPolicy":
		version = "fleetgate.io/v1alpha1"
	}
	id = kind + " " + namespace + "/" + name
	name, labels, _ := strings.Cut(name, ",")
	id, _, _ = strings.Cut(id, ",")
	return id, fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s, namespace: %q,%s}\n%s\n", version, kind,
		name, namespace, labels, rest)
}

func (m manifests) route() (id, text string) {
	var rules []string
	for range 1 + m.IntN(2) {
		rules = append(rules, fmt.Sprintf("{matches: [{path: {value: %s}}], %s}", m.one("/", "/", "/a", "/a/b"), m.one(
			"backendRefs: [{name: s1, port: 80}]", "backendRefs: [{name: s1, port: 80}]",
			"backendRefs: [{name: s2, port: 80}]", "backendRefs: [{name: s1, port: 80, namespace: "+m.namespace()+"}]",
			"filters: [{type: RequestRedirect, requestRedirect: {hostname: other.shop}}]")))
	}
	parent := m.one("{name: edge, namespace: infra}", "{name: edge, namespace: infra}",
		"{name: edge, namespace: infra, sectionName: "+m.one("http", "https", "chosen", "gone")+"}",
		"{kind: ListenerSet, name: own}", "{kind: ListenerSet, name: own, namespace: "+m.namespace()+"}",
		"{name: inner, namespace: infra}")
	attach := m.one("parentRefs: ["+parent+"]", "parentRefs: ["+parent+"]", "parentRefs: ["+parent+"]",
		"useDefaultGateways: All")
	hosts := m.one(m.host(), m.host(), m.host(), m.host()+", 6.shop", "")
	return object("HTTPRoute", m.namespace(), m.one("r1", "r2", "r3", "r4"),
		fmt.Sprintf("spec: {%s, hostnames: [%s], rules: [%s]}", attach, hosts, strings.Join(rules, ", ")))
}

func (m manifests) policy() (id, text string) {
	target := func() string {
		return "{group: gateway.networking.k8s.io, kind: HTTPRoute, name: " + m.one("r1", "r2", "r3") + "}"
	}
	targets := m.one(target(), target(), target()+", {group: gateway.networking.k8s.io, kind: HTTPRoute, name: r4}")
	service := `{group: "", kind: Service, name: ` + m.one("s1", "s2") + "}"
	kind, spec := "AccessPolicy", m.one("addresses: {allow: [10.0.0.0/8]}", "addresses: {deny: [10.0.0.0/8]}",
		"authentication: {basic: {secretRef: {name: users}}}")
	switch m.IntN(5) {
	case 0:
		kind, spec = "TrafficPolicy", m.one("upgrades: [DERP]", "connectTimeout: 2s", "connectTimeout: 3s")
	case 1:
		kind, spec, targets = "TrafficPolicy", "connectTimeout: "+m.one("2s", "3s"), service
	case 2:
		kind, targets = "BackendTLSPolicy", service
		spec = "validation: {wellKnownCACertificates: System, hostname: " + m.one("a.test", "b.test") + "}"
	}
	return object(kind, m.namespace(), m.one("p1", "p2"), "spec: {targetRefs: ["+targets+"], "+spec+"}")
}

func (m manifests) other() (id, text string) {
	namespace, service := m.namespace(), m.one("s1", "s1", "s2")
	switch m.IntN(9) {
	case 0, 1:
		return object("Service", namespace, service, "spec: {ports: [{name: http, port: "+m.one("80", "80", "81")+"}]}")
	case 2, 3:
		return object("EndpointSlice", namespace, m.one("e1", "e2")+",labels: {kubernetes.io/service-name: "+service+"}",
			"addressType: IPv4\nports: [{name: http, port: 80}]\nendpoints: ["+m.one("", "{addresses: [10.0.0.1]}")+"]")
	case 4:
		return object("ReferenceGrant", namespace, "g", "spec: {to: [{group: '', kind: Service}], from: "+
			"[{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: "+m.namespace()+"}]}")
	case 5:
		return object("Namespace", "", namespace+",labels: {chosen: "+m.one("'yes'", "'no'")+"}", "")
	case 6:
		return object("Secret", namespace, "users", "stringData: {auth: '"+m.one("bad", "a:{SHA}"+
			"W6ph5Mm5Pz8GgiULbPgzG37mj9g=")+"'}")
	case 7:
		return object("Secret", namespace, "tls", m.certificate)
	}
	listener := m.one("protocol: HTTP, port: 80", "protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: tls}]}",
		"protocol: HTTPS, port: 8443, tls: {certificateRefs: [{name: tls}]}", "protocol: HTTP, port: 8443")
	return object("ListenerSet", namespace, "own", "spec: {parentRef: {name: edge, namespace: infra}, listeners: "+
		"[{name: l, hostname: "+m.host()+", allowedRoutes: {namespaces: {from: All}}, "+listener+"}]}")
}

func (m manifests) any() (id, text string) {
	return []func() (string, string){m.route, m.route, m.policy, m.other, m.other}[m.IntN(5)]()
}

func (m manifests) gateways() string {
	_, secret := object("Secret", "infra", "tls", m.certificate)
	_, class := object("GatewayClass", "", "fleetgate", "spec: {controllerName: fleetgate.io/test}")
	const all = "allowedRoutes: {namespaces: {from: All}}"
	_, edge := object("Gateway", "infra", "edge", `spec:
  gatewayClassName: fleetgate
  allowedListeners: {namespaces: {from: All}}
  listeners:
  - {name: http, protocol: HTTP, port: 80, `+all+`}
  - {name: https, protocol: HTTPS, port: 443, hostname: "*.shop", tls: {certificateRefs: [{name: tls}]}, `+all+`}
  - {name: chosen, protocol: HTTP, port: 80, hostname: "*.test",
    allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {chosen: "yes"}}}}}`)
	_, inner := object("Gateway", "infra", "inner", "spec: {gatewayClassName: fleetgate, defaultScope: All, "+
		"listeners: [{name: http, protocol: HTTP, port: 8080, "+all+"}]}")
	return secret + class + edge + inner
}

func certificate(t *testing.T) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"*.shop"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
	public, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("type: kubernetes.io/tls\nstringData: {tls.crt: %q, tls.key: %q}",
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
}

func joined(objects map[string]string) (text string) {
	for _, id := range slices.Sorted(maps.Keys(objects)) {
		text += objects[id]
	}
	return text
}

// TestReachChangesNoFinding plans random changes of random fleets twice: with what they reach, and with everything.
func TestReachChangesNoFinding(t *testing.T) {
	seen, data := map[string]int{}, certificate(t)
	for seed := range uint64(*seeds) {
		m, live := manifests{mathrand.New(mathrand.NewPCG(seed, 0)), data}, map[string]string{}
		for range 70 {
			id, text := m.any()
			live[id] = text
		}
		s := newLimitedSite(t, map[string]string{"east": m.gateways() + joined(live)},
			translate.Limits{Routes: int(seed % 5)})
		for range 12 {
			change, base := map[string]string{}, map[string]string{}
			for range 1 + m.IntN(3)/2*m.IntN(3) {
				id, text := m.any()
				base[id], change[id] = live[id], text
				if m.IntN(4) == 0 && live[id] != "" {
					delete(change, id)
				}
			}
			got, want := bothPlans(t, s, joined(change), joined(base), seen)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Fatalf("seed %d (-everything +reach):\n%s\nchange:\n%s\nbase:\n%s\nlive:\n%s", seed, diff,
					joined(change), joined(base), joined(live))
			}
		}
	}
	t.Log(seen)
	for _, want := range []string{"refused", "protection", "routes", "requests"} {
		if seen[want] == 0 {
			t.Errorf("no plan of an excerpt had a finding of the kind %s", want)
		}
	}
}

// bothPlans returns the results of a plan within its reach and of one with everything, without the number of samples
// that they have compared. It counts the findings of those that were made from an excerpt.
func bothPlans(t *testing.T, s *site, change, base string, seen map[string]int) (narrow, whole plan.Result) {
	s.whole = true
	whole = s.plan(t, change, base, "").Clusters[0]
	s.whole = false
	report := s.plan(t, change, base, "")
	p, _, _ := plan.Propose(load(change), load(base))
	p.Cluster = "east"
	live, _ := s.live(t.Context(), p.Cluster)
	c, err := newComparison(t.Context(), live, p)
	if err != nil {
		t.Fatal(err)
	}
	seen["plans"]++
	if len(c.before.Objects()) < len(s.state.Objects()) {
		seen["excerpts"]++
		for _, kind := range plan.FindingKinds {
			if report.Has(kind) {
				seen[kind]++
			}
		}
	}
	narrow = report.Clusters[0]
	narrow.Counts.Compared, whole.Counts.Compared = 0, 0
	return narrow, whole
}

// tenants returns a cluster in which each tenant has a namespace, a ListenerSet, a Service and a protected route.
func tenants(t *testing.T, n int) *site {
	m := manifests{certificate: certificate(t)}
	texts := []string{m.gateways()}
	for i := range n {
		texts = append(texts, tenant(m, i, "/"))
	}
	return newSite(t, map[string]string{"east": strings.Join(texts, "")})
}

func tenant(m manifests, i int, path string) (text string) {
	for _, o := range [][2]string{{"Secret", m.certificate}, {"Service", "spec: {ports: [{port: 80}]}"},
		{"ListenerSet", fmt.Sprintf("spec: {parentRef: {name: edge, namespace: infra}, listeners: [{name: l, "+
			"hostname: t%d.shop, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: web}]}}]}", i)},
		{"AccessPolicy", "spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: web}], " +
			"addresses: {allow: [10.0.0.0/8]}}"},
		{"HTTPRoute", "spec: {parentRefs: [{kind: ListenerSet, name: web}], rules: [{matches: [{path: {value: " + path +
			"}}], backendRefs: [{name: web, port: 80}]}]}"}} {
		if path == "/" || o[0] == "HTTPRoute" {
			_, more := object(o[0], fmt.Sprint("t", i), "web", o[1])
			text += more
		}
	}
	return text
}

func TestCostFollowsTheChange(t *testing.T) {
	allocated := func(s *site) (bytes uint64) {
		var before, after runtime.MemStats
		change := tenant(manifests{}, 3, "/new")
		s.plan(t, change, "", "") // The first plan fills caches.
		runtime.ReadMemStats(&before)
		report := s.plan(t, change, "", "")
		runtime.ReadMemStats(&after)
		if got := report.Clusters[0].Counts.Different; got == 0 {
			t.Errorf("the plan finds no difference:\n%s", report.Text())
		}
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(tenants(t, 10)), allocated(tenants(t, 300)); many > few*3/2 {
		t.Errorf("a plan for one route allocates %d bytes among 10 tenants, and %d among 300", few, many)
	}
}

// TestPlanWithoutRoom: a plan must not get its replica killed, and one for a route needs next to no memory.
func TestPlanWithoutRoom(t *testing.T) {
	s := tenants(t, 40)
	s.room = func() int64 { return 1 << 20 }
	s.plan(t, tenant(manifests{}, 3, "/new"), "", "")
	w := s.post([]byte(`{"cluster": "east", "deleted": [{"Kind": "Gateway", "Namespace": "infra", "Name": "edge"}]}`))
	if w.Code != http.StatusUnprocessableEntity || !strings.Contains(w.Body.String(), "has 1 MiB to spare") {
		t.Errorf("%d: %.200s", w.Code, w.Body)
	}
}

func TestASecretThatIsReadLateBringsItsOtherReaders(t *testing.T) {
	protected := func(name, path string) string {
		_, route := object("HTTPRoute", "shop", name, "spec: {parentRefs: [{name: edge, namespace: infra}], "+
			"hostnames: ["+name+".example], rules: [{matches: [{path: {value: "+path+"}}], "+
			"backendRefs: [{name: api, port: 80}]}]}")
		_, policy := object("AccessPolicy", "shop", name, "spec: {targetRefs: [{group: gateway.networking.k8s.io, "+
			"kind: HTTPRoute, name: "+name+"}], authentication: {basic: {secretRef: {name: users}}}}")
		return route + policy
	}
	_, users := object("Secret", "shop", "users", `stringData: {auth: "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="}`)
	s := newSite(t, map[string]string{"east": fleet(t) + users + protected("one", "/") + protected("two", "/")})
	if report := s.plan(t, protected("one", "/new"), "", ""); report.Has("refused") || len(s.reads) != 1 {
		t.Errorf("after reading %v:\n%s", s.reads, report.Text())
	}
}

// TestWildcardsThatEndDividedRoutes: no route of the change has too many matches by itself.
func TestWildcardsThatEndDividedRoutes(t *testing.T) {
	routes := func(n int, host, matches string) (text string) {
		for i := range n {
			_, more := object("HTTPRoute", "shop", fmt.Sprint("r", len(host), "-", i),
				"spec: {parentRefs: [{name: edge, namespace: infra}], hostnames: ['"+fmt.Sprintf(host, i)+
					"'], rules: [{matches: ["+matches+"]}]}")
			text += more
		}
		return text
	}
	var matches []string
	for i := range 60 {
		matches = append(matches, fmt.Sprintf("{path: {value: /%d}}", i))
	}
	s := newSite(t, map[string]string{"east": fleet(t) + routes(1000, "h%d.example", matches[0])})
	s.divided = true
	report := s.plan(t, routes(20, "*.w%d.example", strings.Join(matches, ", ")), "", "")
	if !report.Has("connections") {
		t.Errorf("the plan does not say that connections close:\n%.500s", report.Text())
	}
}
