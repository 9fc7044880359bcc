// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/crypto/bcrypt"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
)

// requestKind is a route with a policy, and the header of each request to it.
type requestKind struct {
	name, policy string
	header       func(request int) string
}

// series is what one Envoy has spent on one kind of request.
type series struct {
	requestKind
	r         *rig
	client    *http.Transport
	sent      int
	cpu, own  []float64 // for a request, in each round: Envoy's, and that of this process
	latencies []time.Duration
}

const measuredConnections = 16

// round sends requests over connections that are kept.
func (s *series) round(requests int) {
	var sending sync.WaitGroup
	took, before, own := make([]time.Duration, requests), s.r.envoyUsage().CPU, processCPU()
	for c := range measuredConnections {
		sending.Go(func() {
			for i := c; i < requests; i += measuredConnections {
				began := time.Now()
				if got := s.r.sendBy(s.client, "GET "+s.name+".example/", s.header(s.sent+i)); !matches(got, "200") {
					s.r.t.Errorf("%s: %s", s.name, got)
				}
				took[i] = time.Since(began)
			}
		})
	}
	sending.Wait()
	s.cpu = append(s.cpu, float64(max(s.r.envoyUsage().CPU-before, 1))/float64(requests))
	s.own = append(s.own, float64(processCPU()-own)/float64(requests))
	s.sent, s.latencies = s.sent+requests, append(s.latencies, took...)
}

// processCPU returns the CPU time of this process, which has the clients, the backend, the agent and other servers.
func processCPU() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// against describes Envoy's CPU time, and what this process needs more, as median ratios to Envoy's time in the same
// rounds of another series. The 99th percentile follows.
func (s *series) against(plain *series) string {
	var ratios, more []float64
	for i, cpu := range s.cpu {
		ratios, more = append(ratios, cpu/plain.cpu[i]), append(more, (s.own[i]-plain.own[i])/plain.cpu[i])
	}
	slices.Sort(ratios)
	slices.Sort(more)
	slices.Sort(s.latencies)
	return fmt.Sprintf("%.2f | %+.2f | %.1f ms", ratios[len(ratios)/2], more[len(more)/2],
		s.latencies[len(s.latencies)*99/100].Seconds()*1000)
}

// requestKinds returns the kinds of requests, each from several clients, and the manifests that they need.
func requestKinds(t *testing.T, clients int, p *identityProvider) (kinds []requestKind, manifests string) {
	key := newTokenKey(t, "k", jose.ES256)
	var file strings.Builder
	var keys, tokens []string
	for i := range clients {
		hash, err := bcrypt.GenerateFromPassword(fmt.Append(nil, "password", i), bcrypt.MinCost)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&file, "user%d:%s\n", i, hash)
		keys = append(keys, fmt.Sprint("user", i), fmt.Sprintf("%064d", i))
		tokens = append(tokens, key.bearer(tokenClaims{"sub": fmt.Sprint("user", i)}))
	}
	user := func(i int) string { return fmt.Sprint("X-User: user", i%clients) }
	limit := func(fields string) string { return "rateLimits: [{requests: 1000000, per: Second, " + fields + "}]" }
	kinds = []requestKind{
		{"plain", "public: true", user},
		{"addresses", "addresses: {allow: [127.0.0.0/8]}", user},
		{"token", localJWT(""), func(i int) string { return tokens[i%min(clients, 50)] }},
		{"password", "authentication: {basic: {secretRef: {name: users}, userHeader: X-User}}",
			func(i int) string { return basicLogin(fmt.Sprintf("user%d:password%[1]d", i%clients)) }},
		{"api-key", "authentication: {apiKey: {secretRef: {name: clients}}}",
			func(i int) string { return fmt.Sprintf("X-API-Key: %064d", i%clients) }},
		{"limit-for-all", limit("scope: Proxy"), user},
		{"limit-by-address", limit("by: {type: Address}"), user},
		{"limit-by-header", limit(byUser), user},
		{"limit-of-new-clients", limit(byUser), func(i int) string { return fmt.Sprint("X-User: new", i) }},
		{"global-limit", limit("scope: Global, " + byUser), user},
		{"forward", "authentication: {forward: {backendRef: {name: auth, port: 80}}}", user},
		{"session", p.login(""), nil},
	}
	auth := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(auth.Close)
	manifests = textMap("keys", keySet(key)) + opaqueSecret("users", "auth", file.String()) +
		opaqueSecret("clients", keys...) + p.objects() + serviceAt("auth", auth.Listener.Addr().(*net.TCPAddr).Port)
	for _, k := range kinds {
		manifests += protected(k.name, k.policy)
	}
	return append(kinds, requestKind{name: "tenant", header: user}), manifests + measuredTenant +
		strings.Replace(route("tenant"), "name: edge", "kind: ListenerSet, name: tenant", 1)
}

const measuredTenant = `---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: tenant}
spec:
  parentRef: {name: edge}
  listeners: [{name: https, port: $PORT, protocol: HTTPS, hostname: tenant.example,
    tls: {certificateRefs: [{name: a}]}}]
`

// newSeries returns a series whose client has logged in, if its kind has no header of its own.
func newSeries(k requestKind, r *rig, p *identityProvider) *series {
	s := &series{requestKind: k, r: r,
		client: &http.Transport{TLSClientConfig: clientOf(k.name), MaxIdleConnsPerHost: measuredConnections}}
	if k.header == nil {
		b := &browser{rig: r, provider: p, secure: s.client}
		b.visits("200", "https://"+k.name+".example/")
		cookie := b.cookie()
		s.header = func(int) string { return cookie }
	}
	return s
}

// beforeShortcuts makes a rig compile the records of a group without shortcuts.
func beforeShortcuts(o options) options {
	first := o.compiler
	o.compiler = func(c *translate.Config) {
		c.Level = format.GlobalPolicies - 1
		if first != nil {
			first(c)
		}
	}
	return o
}

// TestMeasureRequests compares requests over TLS with plain ones, in an Envoy with the shortcut and in one without.
// Short rounds in a random order cancel the changes of the machine's speed.
func TestMeasureRequests(t *testing.T) {
	clients := size(1000, 2)
	p := startIdentityProvider(t)
	kinds, manifests := requestKinds(t, clients, p)
	_, secret := selfSigned(t, "a")
	manifests += secret + fleetWith("") + edgeWith(httpsListener, "")
	o := usingLimits(t, "", "", fmt.Sprint("grpc://127.0.0.1:", startLimitService(t).port))
	o.bootstrap = providerAgent(&p.ahead, nil).bootstrap
	o.flags = []string{"--concurrency", "2"} // They contend for the bucket of a limit.
	var all []*series
	for _, r := range []*rig{start(t, manifests, o), start(t, manifests, beforeShortcuts(o))} {
		for _, k := range kinds {
			s := newSeries(k, r, p)
			s.round(size(8*clients, 2)) // The workers have seen the clients, and each password is hashed.
			s.cpu, s.own, s.latencies, all = nil, nil, nil, append(all, s)
		}
	}
	for range size(41, 1) {
		for _, i := range rand.Perm(len(all)) {
			all[i].round(size(320, 2))
		}
	}
	plain := slices.Sorted(slices.Values(all[0].cpu))
	t.Logf("a plain request takes %v of Envoy's CPU", time.Duration(plain[len(plain)/2]))
	for i, k := range kinds {
		t.Logf("| %s | %s | %s |", k.name, all[i].against(all[0]), all[len(kinds)+i].against(all[0]))
	}
}

// TestMeasureShortcutsOfManyRoutes measures what the shortcut adds to a change of a host whose routes all have a
// password and a limit.
func TestMeasureShortcutsOfManyRoutes(t *testing.T) {
	var manifests strings.Builder
	for i := range size(1000, 2) {
		name := fmt.Sprint("r", i)
		manifests.WriteString(onOneHost(name) + policy("AccessPolicy", name, "HTTPRoute/"+name,
			byPassword+", rateLimits: [{requests: 100, per: Second, by: {type: Address}}]"))
	}
	manifests.WriteString(opaqueSecret("users", "auth", staffFile))
	for name, o := range map[string]options{"with": withAgent, "without": beforeShortcuts(withAgent)} {
		r := start(t, manifests.String(), o)
		r.load("GET all.example/r1", asAlice)
		change := r.medianCPU(func(i int) {
			r.apply(onOneHost(fmt.Sprint("new", i)))
			r.becomes("200", fmt.Sprint("GET all.example/new", i))
		})
		t.Logf("%s the shortcut: %v of Envoy's CPU for a change, %d MiB", name, change, r.envoyUsage().Memory>>20)
	}
}
