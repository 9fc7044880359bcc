// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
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
	cpu       []float64 // for a request, in each round
	latencies []time.Duration
}

const measuredConnections = 16

// round sends requests over connections that are kept.
func (s *series) round(requests int) {
	var sending sync.WaitGroup
	took, before := make([]time.Duration, requests), s.r.envoyUsage().CPU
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
	s.sent, s.latencies = s.sent+requests, append(s.latencies, took...)
}

// against describes the CPU time as the median ratio to the same rounds of another series, and the 99th percentile.
func (s *series) against(plain *series) string {
	var ratios []float64
	for i, cpu := range s.cpu {
		ratios = append(ratios, cpu/plain.cpu[i])
	}
	slices.Sort(ratios)
	slices.Sort(s.latencies)
	return fmt.Sprintf("%.2f | %.1f ms", ratios[len(ratios)/2], s.latencies[len(s.latencies)*99/100].Seconds()*1000)
}

// requestKinds returns the kinds of requests, each from several clients, and the manifests that they need.
func requestKinds(t *testing.T, clients int) (kinds []requestKind, manifests string) {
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
	}
	manifests = textMap("keys", keySet(key)) + opaqueSecret("users", "auth", file.String()) +
		opaqueSecret("clients", keys...)
	for _, k := range kinds {
		manifests += protected(k.name, k.policy)
	}
	return kinds, manifests
}

// beforeShortcuts makes a rig compile the records of a group without shortcuts.
func beforeShortcuts(o options) options {
	first := o.compiler
	o.compiler = func(c *translate.Config) {
		if c.Level = format.GlobalPolicies - 1; first != nil {
			first(c)
		}
	}
	return o
}

// TestMeasureRequests compares requests over TLS with plain ones, in an Envoy with the shortcut and in one without.
// Short rounds in a random order cancel the changes of the machine's speed.
func TestMeasureRequests(t *testing.T) {
	clients := size(1000, 2)
	kinds, manifests := requestKinds(t, clients)
	_, secret := selfSigned(t, "a")
	manifests += secret + fleetWith("") + edgeWith(httpsListener, "")
	o := andAgent(usingLimits(t, "", "", fmt.Sprint("grpc://127.0.0.1:", startLimitService(t).port)))
	o.flags = []string{"--concurrency", "2"} // They contend for the bucket of a limit.
	var all []*series
	for _, r := range []*rig{start(t, manifests, o), start(t, manifests, beforeShortcuts(o))} {
		client := &http.Transport{TLSClientConfig: clientOf("a"), MaxIdleConnsPerHost: measuredConnections}
		for _, k := range kinds {
			s := &series{requestKind: k, r: r, client: client}
			s.round(size(8*clients, 2)) // The workers have seen the clients, and each password is hashed.
			s.cpu, s.latencies, all = nil, nil, append(all, s)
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
