// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

var hostnameSeeds = flag.Uint64("hostnames.seeds", 40, "number of histories of TestNoTenantAffectsAnothersHostname")

var sharedGateway = record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindGateway, Name: "gw"}

// tenancy is a Gateway that the namespaces a, b and c share. It keeps previous contents, as the store does.
type tenancy struct {
	*testing.T
	compiler *Compiler
	state    *assemble.State
	records  map[record.Key]assemble.Change
	steps    []string
}

func newTenancy(t *testing.T, level int, fleet event.Event) *tenancy {
	w := &tenancy{T: t, state: assembled(), records: map[record.Key]assemble.Change{}}
	config := testConfig()
	config.Level, config.Committed = level, func(k record.Key) []byte { return value(w.records[k].Cur).Payload }
	w.compiler = New(config)
	const all = "allowedRoutes: {namespaces: {from: All}}"
	text := envoyClass + secretOf("cert", certificates()["ecdsa"]) + `kind: Gateway
metadata: {namespace: shop, name: gw, annotations: {fleetgate.io/dns: "true"}}
spec:
  gatewayClassName: envoy
  allowedListeners: {namespaces: {from: All}}
  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: f}}
  listeners:
  - {name: http, port: 80, protocol: HTTP, ` + all + `}
  - {name: https, port: 443, protocol: HTTPS, hostname: "*.example",
    tls: {certificateRefs: [{name: cert}]}, ` + all + `}
  - {name: tls, port: 8443, protocol: TLS, tls: {mode: Passthrough}, ` + all + `}
  - {name: tcp, port: 5432, protocol: TCP, ` + all + `}`
	for _, namespace := range []string{"a", "b", "c"} {
		secret := strings.Replace(secretOf("cert", certificates()["ecdsa"]), "namespace: shop", "namespace: "+namespace, 1)
		text += "\n---\n" + secret + labelled(namespace, "x")
	}
	w.commit(append(parseObjects(t, text), fleet)...)
	return w
}

func labelled(namespace, team string) string {
	return fmt.Sprintf("kind: Namespace\nmetadata: {name: %s, labels: {team: %s}}", namespace, team)
}

func sharedFleet(t *testing.T, spec string) event.Event {
	return parseObjects(t, "kind: EnvoyFleet\nmetadata: {namespace: shop, name: f}\nspec: {"+spec+"}")[0]
}

func unreadableFleet(t *testing.T) event.Event {
	e := sharedFleet(t, "")
	e.Object.(*v1alpha1.EnvoyFleet).Spec.Unreadable = new("a field")
	return e
}

// apply writes an object of a namespace.
func (w *tenancy) apply(kind, namespace, name, spec string) {
	text := fmt.Sprintf("kind: %s\nmetadata: {namespace: %s, name: %s, generation: %d}\nspec: {%s}", kind, namespace,
		name, len(w.steps), spec)
	w.steps = append(w.steps, text)
	w.commit(parseObjects(w.T, text)...)
}

func (w *tenancy) commit(events ...event.Event) {
	out := w.compiler.Apply(events)
	for _, p := range out.Puts {
		w.store(assemble.Change{Key: p.Key, Prev: w.records[p.Key].Cur,
			Cur: &assemble.Content{Content: p.Content(), Index: uint64(1 + len(w.steps))}})
	}
	for _, k := range out.Deletes {
		w.store(assemble.Change{Key: k})
	}
}

func (w *tenancy) store(c assemble.Change) {
	w.records[c.Key] = c
	if d := w.state.Apply([]assemble.Change{c}); len(d.Unusable) > 0 {
		w.Fatal(d.Unusable)
	}
}

func (w *tenancy) trace(s *assemble.State, url string) explain.Answer {
	a, err := explain.Gateway(s, sharedGateway, probeOf(w.T, "GET "+url))
	if err != nil {
		w.Fatal(err)
	}
	return a
}

// servers returns the namespace whose route gets each request, or "-".
func (w *tenancy) servers(urls ...string) (out string) {
	for _, url := range urls {
		namespace := w.trace(w.state, url).Object.Namespace
		if namespace == "" {
			namespace = "-"
		}
		out += " " + namespace
	}
	return out[1:]
}

const (
	toShared    = "parentRefs: [{namespace: shop, name: gw}], "
	redirecting = "rules: [{filters: [{type: RequestRedirect, requestRedirect: {hostname: elsewhere.test}}]}]"
	ownNames    = `allowedHostnames: {bySelector: [{selector: {matchLabels: {team: x}},
  hostnames: ["{namespace}.example", "*.{namespace}.example"]}]}`
)

func TestTenantsGetWhatTheyMayUse(t *testing.T) {
	urls := []string{"http://a.example", "https://www.a.example", "http://b.example", "http://other.test"}
	for name, c := range map[string]struct{ namespace, hostnames, servers, condition string }{
		"no hostname":         {"a", "", "a a - -", ""},
		"a wide wildcard":     {"a", `"*.example"`, "a a - -", ""},
		"another's hostname":  {"a", "b.example", "- - - -", "Accepted"},
		"one of two":          {"a", "a.example, b.example", "a - - -", "PartiallyInvalid"},
		"an unknown tenant":   {"d", "", "- - - -", "Accepted"},
		"the Gateway's owner": {"shop", "", "shop shop shop shop", ""},
	} {
		w := newTenancy(t, 0, sharedFleet(t, ownNames))
		w.apply("HTTPRoute", c.namespace, "r", toShared+"hostnames: ["+c.hostnames+"], "+redirecting)
		s, _ := w.state.RouteStatus(w.state.Routes()[0])
		if got, says := w.servers(urls...), refusalIn(s.Parents[0].Conditions); got != c.servers || says != c.condition {
			t.Errorf("%s: served by %q with the condition %q, want %q and %q", name, got, says, c.servers, c.condition)
		}
	}
}

// refusalIn returns the type of the condition that refuses a hostname, "" = none.
func refusalIn(conditions []metav1.Condition) string {
	for _, c := range conditions {
		if c.Reason == "HostnameNotAllowed" {
			return c.Type
		}
	}
	return ""
}

func TestListenersNeedAllTheirHostnames(t *testing.T) {
	for listener, want := range map[string]string{
		"protocol: HTTP, hostname: a.example": "", `protocol: HTTP, hostname: "*.x.a.example"`: "",
		"protocol: HTTP, hostname: b.example": "Accepted", `protocol: HTTP, hostname: "*.example"`: "Accepted",
		"protocol: HTTP": "Accepted", "protocol: TCP": "Accepted",
	} {
		w := newTenancy(t, 0, sharedFleet(t, ownNames))
		w.apply("ListenerSet", "a", "s", "parentRef: {namespace: shop, name: gw}, listeners: [{name: l, port: 81, "+
			listener+"}]")
		s, _ := w.state.ListenerSetStatus(w.state.ListenerSets()[0])
		if got := refusalIn(s.Listeners[0].Conditions); got != want || s.Valid != (want == "") {
			t.Errorf("%s: valid is %t, with the condition %q, want %q", listener, s.Valid, got, want)
		}
	}
}

func TestAllowedHostnamesFailClosed(t *testing.T) {
	many := func(n int) string {
		var text strings.Builder
		for i := range n {
			fmt.Fprintf(&text, "tenant-%05d: [tenant-%05[1]d.example.com], ", i)
		}
		return "allowedHostnames: {byNamespace: {" + text.String() + "a: [b.example]}}"
	}
	const typo = `allowedHostnames: {byNamespace: {a: [b.example]},
  bySelector: [{selector: {matchLabels: {"a b": x}}, hostnames: ["*"]}]}`
	open, own, missing := sharedFleet(t, ""), sharedFleet(t, ownNames), event.Event{Kind: "EnvoyFleet", Namespace: "shop",
		Name: "f"}
	for name, c := range map[string]struct {
		level      int
		was, now   event.Event
		servers    string
		invalidNow bool
	}{
		"removed":                          {0, own, open, "a a", false},
		"10,000 namespaces":                {0, own, sharedFleet(t, many(10_000)), "- a", false},
		"added beside an invalid field":    {0, open, sharedFleet(t, "replicas: -1, "+ownNames), "a -", true},
		"removed beside an invalid field":  {0, own, sharedFleet(t, "replicas: -1"), "a -", true},
		"its EnvoyFleet is deleted":        {0, own, missing, "a -", true},
		"its EnvoyFleet cannot be read":    {0, own, unreadableFleet(t), "a -", true},
		"it could never be read":           {0, unreadableFleet(t), unreadableFleet(t), "- -", true},
		"added with an invalid selector":   {0, open, sharedFleet(t, typo), "- a", true},
		"changed with an invalid selector": {0, own, sharedFleet(t, typo), "a -", true},
		"added, and too large":             {0, open, sharedFleet(t, many(12_000)), "- -", true},
		"grown too large":                  {0, own, sharedFleet(t, many(12_000)), "a -", true},
		"before the upgrade is finished":   {format.AllowedHostnames - 1, open, own, "- -", true},
	} {
		w := newTenancy(t, c.level, c.was)
		w.apply("HTTPRoute", "a", "r", toShared+redirecting)
		w.commit(c.now)
		s, _ := w.state.GatewayStatus(sharedGateway)
		if got := w.servers("http://a.example", "http://b.example"); got != c.servers ||
			(s.Conditions[0].Reason == "InvalidParameters") != c.invalidNow {
			t.Errorf("%s: served by %q, want %q; the Gateway says %+v", name, got, c.servers, s.Conditions[0])
		}
		if needs := record.Needs(record.KindGateway, w.records[sharedGateway].Cur.Payload); c.level > 0 && needs > c.level {
			t.Errorf("%s: the record needs level %d", name, needs)
		}
	}
}

// tenantHistory makes random edits, and knows the plain meaning of the last allowedHostnames.
type tenantHistory struct {
	*tenancy
	r           *rand.Rand
	teams       map[string]string
	byNamespace map[string][]string // nil = no restriction
	ofTeamX     []string
}

var (
	drawnHostnames = []string{"a.example", "b.example", "*.example", "*.a.example", "www.a.example", "other.test"}
	requestedHosts = []string{"a.example", "b.example", "c.example", "www.a.example", "x.a.example", "other.test"}
)

func (h *tenantHistory) mayUse(namespace, host string) bool {
	patterns := h.byNamespace[namespace]
	if h.teams[namespace] == "x" {
		patterns = slices.Concat(patterns, h.ofTeamX)
	}
	return h.byNamespace == nil || namespace == "shop" || slices.ContainsFunc(patterns, func(p string) bool {
		return explain.MatchesDomain(strings.ReplaceAll(p, "{namespace}", namespace), host)
	})
}

func (h *tenantHistory) hostnames(most int) []string {
	return some(h.r, most, func() string { return pick(h.r, drawnHostnames...) })
}

func (h *tenantHistory) editFleet() {
	beside := pick(h.r, "", "", "replicas: -1, ")
	h.steps = append(h.steps, "the EnvoyFleet changes: "+beside)
	switch h.r.IntN(8) {
	case 0:
		h.commit(pick(h.r, unreadableFleet(h.T), event.Event{Kind: "EnvoyFleet", Namespace: "shop", Name: "f"}))
	case 1:
		if beside == "" {
			h.byNamespace = nil
		}
		h.commit(sharedFleet(h.T, beside))
	default:
		h.byNamespace = map[string][]string{"a": h.hostnames(2), "b": h.hostnames(2)}
		h.ofTeamX = []string{pick(h.r, "{namespace}.example", "{namespace}.example", "*.{namespace}.example", "*")}
		spec := fmt.Sprintf("allowedHostnames: {byNamespace: %s, bySelector: [{selector: {matchLabels: {team: x}}, "+
			"hostnames: %s}]}", mustJSON(h.byNamespace), mustJSON(h.ofTeamX))
		h.steps = append(h.steps, spec)
		h.commit(sharedFleet(h.T, beside+spec))
	}
}

func (h *tenantHistory) editRoute(namespace string) {
	kind, rules := "HTTPRoute", redirecting
	switch h.r.IntN(6) {
	case 0:
		kind, rules = "TLSRoute", "rules: [{backendRefs: [{name: web, port: 80}]}]"
	case 1:
		kind, rules = "GRPCRoute", "rules: [{}]"
	case 2, 3: // It restricts access, so it reserves its matches even if its parent is wrong.
		rules = "rules: [{filters: [{type: ExtensionRef, " +
			"extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: p}}]}]"
	}
	parent := pick(h.r, toShared, toShared, "parentRefs: [{namespace: shop, name: gw, sectionName: typo}], ",
		"parentRefs: [{kind: ListenerSet, name: s}], ")
	h.apply(kind, namespace, pick(h.r, "r1", "r2"),
		fmt.Sprintf("%shostnames: %s, %s", parent, mustJSON(h.hostnames(2)), rules))
}

// goBack makes the proxies reject a record, or rolls a route back.
func (h *tenantHistory) goBack() {
	c := h.records[pick(h.r, slices.Concat(h.state.Routes(), h.state.ListenerSets(), []record.Key{sharedGateway})...)]
	if c.Prev == nil {
		return
	}
	if c.Key.Kind == record.KindRoute && h.r.IntN(2) == 0 {
		c.Rollback = &assemble.Rollback{Content: c.Prev, Replaces: record.ObjectIn(c.Cur.Payload).Version()}
	} else {
		c.Pins = []assemble.Pin{{Form: c.Cur.Hash, Reason: "a fault"}}
	}
	h.steps = append(h.steps, fmt.Sprint("back: ", c.Key, c.Pins))
	h.store(c)
}

func (h *tenantHistory) step() {
	switch namespace, n := pick(h.r, "a", "a", "b", "b", "c", "shop"), h.r.IntN(12); {
	case n < 2:
		h.editFleet()
	case n < 4:
		h.goBack()
	case n < 5:
		h.teams[namespace] = pick(h.r, "x", "z")
		h.steps = append(h.steps, labelled(namespace, h.teams[namespace]))
		h.commit(parseObjects(h.T, h.steps[len(h.steps)-1])...)
	case n < 7:
		h.apply("ListenerSet", namespace, "s", fmt.Sprintf("parentRef: {namespace: shop, name: gw}, listeners: "+
			"[{name: l, %s, %s}]", pick(h.r, "port: 80, protocol: HTTP",
			"port: 8443, protocol: TLS, tls: {mode: Passthrough}",
			"port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: "+pick(h.r, "cert", "none")+"}]}"),
			pick(h.r, "", fmt.Sprintf("hostname: %q", pick(h.r, drawnHostnames...)), "hostname: "+namespace+".example")))
	default:
		h.editRoute(namespace)
	}
}

// check compares the answers for a host with those of a Gateway without the namespaces that may not use the host. It
// returns the number of requests that a tenant gets.
func (h *tenantHistory) check(host string) (served int) {
	owners := assembled()
	owners.Apply(slices.DeleteFunc(slices.Collect(maps.Values(h.records)), func(c assemble.Change) bool {
		return (c.Key.Kind == record.KindRoute || c.Key.Kind == record.KindListenerSet) && !h.mayUse(c.Key.Namespace, host)
	}))
	same := func(a, b explain.Outcome) bool { return a.Action == b.Action && a.Status == b.Status }
	for _, url := range []string{"http://" + host, "http://" + host + "/a.B/C|content-type: application/grpc",
		"https://" + host, "tls://" + host + ":8443"} {
		got, want := h.trace(h.state, url), h.trace(owners, url)
		if got.Route != want.Route || got.Listener != want.Listener ||
			!slices.EqualFunc(got.Outcomes, want.Outcomes, same) {
			h.Fatalf("%s gets %s: %s, but without other tenants %s: %s, after\n%s", url, got.Route, got, want.Route, want,
				strings.Join(h.steps, "\n"))
		}
		if got.Route != "" && got.Object.Namespace != "shop" && h.byNamespace != nil {
			served++
		}
	}
	return served
}

func (h *tenantHistory) checkPublishedHostnames() {
	for _, k := range h.state.Routes() {
		var all []string
		for _, b := range h.state.Bindings(k) {
			all = append(all, b.Hostname)
		}
		for _, d := range h.state.DNSHosts(k) {
			all = append(all, d.Name)
		}
		if at := slices.IndexFunc(all, func(name string) bool { return !h.mayUse(k.Namespace, name) }); at >= 0 {
			h.Fatalf("%s shows the hostname %q, after\n%s", k, all[at], strings.Join(h.steps, "\n"))
		}
	}
}

// TestNoTenantAffectsAnothersHostname: through random routes, ListenerSets, labels, invalid parameters, rejections and
// rollbacks, a request is answered as if the namespaces that may not use its host had no objects.
func TestNoTenantAffectsAnothersHostname(t *testing.T) {
	served := 0
	for seed := range *hostnameSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &tenantHistory{tenancy: newTenancy(t, 0, sharedFleet(t, "")), r: rand.New(rand.NewPCG(seed, 4)),
				teams: map[string]string{"a": "x", "b": "x", "c": "x"}}
			for range 30 {
				h.step()
				h.checkPublishedHostnames()
				served += h.check(pick(h.r, requestedHosts...)) + h.check(pick(h.r, requestedHosts...))
			}
		})
	}
	if uint64(served) < 5**hostnameSeeds {
		t.Errorf("tenants got only %d requests: the histories prove too little", served)
	}
}
