// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// An object has up to two wider policies, numbered 0 and 1. For each kind of check, wider policy N refuses one test
// client (an entrant) that the other policy admits. A section's own policy refuses both entrants of its kind. So if an
// entrant gets into the section, but not into a control section without policies of its own, a check was removed and
// nothing replaced it.

// entrant is a client with at most one flaw.
type entrant struct {
	from   string
	lacks  string // a claim
	header string // the value of X-Bad
}

const goodAddress = "127.0.0.2"

func entrantsRefusedBy(wider int) []entrant {
	return []entrant{{from: fmt.Sprint("127.0.1.", wider+1)}, {from: fmt.Sprint("127.0.2.", wider+1)},
		{from: goodAddress, lacks: fmt.Sprint("k", wider)}, {from: goodAddress, header: fmt.Sprint("h", wider)}}
}

// drawChecks returns fields of a spec that refuse the entrants of the given wider policies.
func drawChecks(r *rand.Rand, stream bool, against ...int) string {
	allow, claims, denied, headers := goodAddress, "", "", ""
	if len(against) == 1 {
		allow += fmt.Sprintf(", 127.0.2.0/24, 127.0.1.%d", 2-against[0])
	}
	for _, n := range against {
		claims += fmt.Sprintf("{name: k%d, anyOf: [v]}, ", n)
		denied, headers = denied+fmt.Sprintf("127.0.2.%d, ", n+1), headers+fmt.Sprintf("h%d, ", n)
	}
	const limit = "rateLimits: [{requests: 1000, per: Second}]"
	login := localJWT("") + ", claims: [" + claims + "]"
	all := []string{limit, "addresses: {allow: [" + allow + "]}", "addresses: {deny: [" + denied + "]}", login,
		login + ", addresses: {allow: [" + allow + "]}",
		"rules: [{action: Deny, match: {headers: [{name: x-bad, anyOf: [" + headers + "]}]}}, {action: Allow}]"}
	if stream {
		all = all[:3]
	}
	return all[r.IntN(len(all))]
}

// drawnPolicy is an AccessPolicy of the generator.
type drawnPolicy struct {
	name, fields string
	targets      []string // as KIND/NAME or KIND/NAME/SECTION
	reports      bool
}

func drawPolicy(r *rand.Rand, name, fields string, targets ...string) *drawnPolicy {
	return &drawnPolicy{name, fields, targets, r.IntN(7) == 0 && fields != isPublic}
}

const isPublic = "public: true"

func (p *drawnPolicy) String() string {
	fields, refs := p.fields, ""
	for _, t := range p.targets {
		parts := strings.Split(t, "/")
		refs += fmt.Sprintf("{group: gateway.networking.k8s.io, kind: %s, name: %s}, ", parts[0],
			strings.Join(parts[1:], ", sectionName: "))
	}
	if refs != "" {
		fields += ", targetRefs: [" + refs + "]"
	}
	if p.reports {
		fields += ", mode: Report"
	}
	return policy("AccessPolicy", p.name, "", fields)
}

// drawnSection is a listener or rule that serves the host NAME.example.
type drawnSection struct {
	kind, name, control string
	wider, own          []*drawnPolicy
	targeting           []*drawnPolicy // those of wider and own that target the section
	filters             string
	public              bool
}

func drawWider(r *rand.Rand, name string, stream bool, targets ...string) (out []*drawnPolicy) {
	for n := range 1 + r.IntN(2) {
		out = append(out, drawPolicy(r, fmt.Sprint(name, "-wider", n), drawChecks(r, stream, n), targets...))
	}
	return out
}

func (s *drawnSection) stream() bool { return s.kind == "TCPRoute" || s.kind == "TLSRoute" }

// draw gives the section policies of its own, and may name wider policies again.
func (s *drawnSection) draw(r *rand.Rand, target string) {
	for n := range r.IntN(3) {
		fields := drawChecks(r, s.stream(), 0, 1)
		if r.IntN(8) == 0 {
			fields, s.public = isPublic, true
		}
		s.own = append(s.own, drawPolicy(r, fmt.Sprint(s.name, "-own", n), fields))
	}
	for _, p := range slices.Concat(s.wider, s.own) {
		switch {
		case slices.Contains(s.wider, p) && r.IntN(4) > 0:
		case (s.kind == "HTTPRoute" || s.kind == "GRPCRoute") && r.IntN(3) == 0:
			s.filters += "{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: " +
				p.name + "}}, "
		default:
			p.targets, s.targeting = append(p.targets, target), append(s.targeting, p)
		}
	}
}

// sectionSite is a Gateway with drawn sections.
type sectionSite struct {
	*rig
	key                  tokenKey
	sections             []*drawnSection
	listeners, manifests string
	ports                map[string]int // of TCPRoutes and TLSRoutes, by name
}

// add adds an object of a kind, whose only rule or listener has the name main.
func (w *sectionSite) add(t *testing.T, kind, name, filters string) {
	backend := "backendRefs: [{name: web, port: 80}]"
	spec := "parentRefs: [{name: edge, sectionName: %[1]s}], hostnames: [%[2]s.example], rules: [{name: main, %[3]s}]"
	switch kind {
	case "Gateway":
		w.listeners += fmt.Sprintf(", {name: %[1]s, port: $PORT, protocol: HTTP, hostname: %[1]s.example}", name)
		kind, spec = "HTTPRoute", fmt.Sprintf(spec, name, name, backend)
	case "ListenerSet":
		w.manifests += gatewayObject("HTTPRoute", name, "parentRefs: [{kind: ListenerSet, name: "+name+"}], rules: [{"+
			backend+"}]")
		spec = "parentRef: {name: edge}, listeners: [{name: main, port: $PORT, protocol: HTTP, hostname: " + name +
			".example}]"
	case "TCPRoute":
		w.ports[name] = freeport.Take(t)
		w.listeners += fmt.Sprintf(", {name: %s, port: %d, protocol: TCP}", name, w.ports[name])
		spec = "parentRefs: [{name: edge, sectionName: " + name + "}], rules: [{name: main, " +
			"backendRefs: [{name: greeter, port: 80}]}]"
	case "TLSRoute":
		spec = fmt.Sprintf(spec, "tls", name, "backendRefs: [{name: secure, port: 80}]")
	default:
		spec = fmt.Sprintf(spec, "http", name, "filters: ["+filters+"], backendRefs: [{name: both, port: 80}]")
	}
	w.manifests += gatewayObject(kind, name, spec)
}

func gatewayObject(kind, name, spec string) string {
	return fmt.Sprintf("---\napiVersion: gateway.networking.k8s.io/v1\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n",
		kind, name, spec)
}

// startSections serves a number of drawn sections for each kind. Sections of a Gateway share their wider policies,
// which would also cover all other kinds.
func startSections(t *testing.T, r *rand.Rand, counts map[string]int) *sectionSite {
	w := &sectionSite{key: newTokenKey(t, "k", jose.EdDSA), ports: map[string]int{"tls": freeport.Take(t)}}
	var policies, shared []*drawnPolicy
	if counts["Gateway"] > 0 {
		shared = drawWider(r, "edge", false, "Gateway/edge")
		policies = slices.Clone(shared)
		w.add(t, "Gateway", "control", "")
	}
	for _, kind := range []string{"Gateway", "ListenerSet", "HTTPRoute", "GRPCRoute", "TCPRoute", "TLSRoute"} {
		for n := range counts[kind] {
			s := &drawnSection{kind: kind, name: fmt.Sprint(strings.ToLower(kind), n), control: "control",
				wider: shared}
			target := "Gateway/edge/" + s.name
			if kind != "Gateway" {
				s.control, target = s.name+"-control", kind+"/"+s.name+"/main"
				s.wider = drawWider(r, s.name, s.stream(), kind+"/"+s.name, kind+"/"+s.control)
				policies = append(policies, s.wider...)
				w.add(t, kind, s.control, "")
			}
			s.draw(r, target)
			w.add(t, kind, s.name, s.filters)
			w.sections, policies = append(w.sections, s), append(policies, s.own...)
		}
	}
	for _, p := range policies {
		w.manifests += p.String()
	}
	both, secure := httptest.NewUnstartedServer(http.HandlerFunc(echo)), httptest.NewTLSServer(http.NotFoundHandler())
	both.Config.Protocols = &http.Protocols{}
	both.Config.Protocols.SetHTTP1(true)
	both.Config.Protocols.SetUnencryptedHTTP2(true)
	both.Start()
	t.Cleanup(func() { both.Close(); secure.Close() })
	w.rig = start(t, w.manifests+textMap("keys", keySet(w.key))+serviceAt("greeter", greeter(t))+
		serviceAt("both", both.Listener.Addr().(*net.TCPAddr).Port)+
		serviceAt("secure", secure.Listener.Addr().(*net.TCPAddr).Port)+fleetWith("")+
		edgeWith(fmt.Sprintf("%s%s, {name: tls, port: %d, protocol: TLS, tls: {mode: Passthrough}}", httpListener,
			w.listeners, w.ports["tls"]), ""))
	return w
}

// admits reports whether an entrant reaches the backend of a host.
func (w *sectionSite) admits(kind, name string, v entrant) bool {
	switch kind {
	case "TCPRoute":
		return greets(v.from, w.ports[name])
	case "TLSRoute":
		return shakesHands(v.from, w.ports["tls"], name+".example")
	}
	claims := tokenClaims{"k0": "v", "k1": "v"}
	delete(claims, v.lacks)
	client := &http.Transport{DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return dialFrom(v.from, w.port) }}
	req := w.request("POST "+name+".example/shop.Orders/List", "", w.key.bearer(claims), "X-Bad: "+v.header)
	if kind == "GRPCRoute" {
		req.Header.Set("Content-Type", "application/grpc")
	}
	return matches(sendThrough(client, req), "200|0 bytes")
}

// compare checks that a policy has the error exactly if it is involved in a removed check that lets an entrant in. It
// returns the number of sections with such a check.
func (w *sectionSite) compare() (open int) {
	want := map[*drawnPolicy]bool{}
	for _, s := range w.sections {
		for _, name := range []string{s.name, s.control} {
			w.until(name+" admits a good client",
				func() bool { return w.admits(s.kind, name, entrant{from: goodAddress}) })
		}
		lost := false
		for n, p := range s.wider {
			passes := !s.public && slices.ContainsFunc(entrantsRefusedBy(n), func(v entrant) bool {
				return w.admits(s.kind, s.name, v) && !w.admits(s.kind, s.control, v)
			})
			want[p], lost = want[p] || passes, lost || passes
		}
		for _, p := range slices.Concat(s.own, s.targeting) {
			want[p] = want[p] || lost && !p.reports && slices.Contains(s.targeting, p)
		}
		if lost {
			open++
		}
	}
	for p, lost := range want {
		got := w.ancestorConditions("AccessPolicy", p.name)
		if strings.Contains(got, "PartiallyInvalid=True ChecksRemoved") != lost || strings.Contains(got, "Pending") {
			w.t.Errorf("an entrant gets in: %t, but the status of\n%sis\n%s", lost, p, got)
		}
	}
	return open
}

// TestARemovedCheckIsAnError compares the statuses of random policies with what Envoy admits.
func TestARemovedCheckIsAnError(t *testing.T) {
	t.Parallel()
	for seed, counts := range []map[string]int{{"HTTPRoute": 60, "GRPCRoute": 30}, {"ListenerSet": 40},
		{"TCPRoute": 20, "TLSRoute": 30}, {"Gateway": 20}, {"Gateway": 20}} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := startSections(t, rand.New(rand.NewPCG(uint64(seed), 1)), counts)
			open := w.compare()
			t.Logf("%d of %d sections have lost a check", open, len(w.sections))
			if open == 0 || open == len(w.sections) {
				t.Error("the seed yields only one outcome")
			}
		})
	}
}

// TestTheErrorOfARemovedCheckFollowsEdits: the statuses change although only another object does.
func TestTheErrorOfARemovedCheckFollowsEdits(t *testing.T) {
	t.Parallel()
	rule := func(filters string) string {
		return routeWithRules("a", "{name: api, filters: ["+filters+"], backendRefs: [{name: web, port: 80}]}")
	}
	r := start(t, rule("")+policy("AccessPolicy", "office", "HTTPRoute/a", nobody))
	expect := func(status, conditions string) {
		t.Helper()
		r.becomes(status, "GET a.example/")
		r.mentions(r.ancestorConditions("AccessPolicy", "office"), conditions)
		r.mentions(r.ancestorConditions("AccessPolicy", "limit"), conditions)
	}
	r.apply(policy("AccessPolicy", "limit", "HTTPRoute/a/api", "rateLimits: [{requests: 1000, per: Second}]"))
	expect("200", "ChecksRemoved")
	r.apply(policy("AccessPolicy", "open", "HTTPRoute/a/api", isPublic))
	expect("200", "!ChecksRemoved")
	r.remove("AccessPolicy", "open")
	expect("200", "ChecksRemoved")
	r.apply(rule("{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: office}}"))
	expect("403", "!ChecksRemoved|!Programmed=False")
}
