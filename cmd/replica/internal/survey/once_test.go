// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/record"
)

// leaderView returns the view of a leader whose proxies have everything.
func (w *world) leaderView(context.Context, api.Query) (api.View, error) {
	v := api.View{Leader: "one"}
	for _, k := range w.served.Keys(record.KindGateway, record.KindListenerSet, record.KindRoute, record.KindPolicy) {
		switch r := refOf(k); k.Kind {
		case record.KindGateway:
			s, ok := w.served.GatewayStatus(k)
			if !ok {
				continue
			}
			v.Gateways = append(v.Gateways, api.Gateway{Cluster: r.Cluster, Namespace: r.Namespace, Name: r.Name,
				Programmed: "True", Conditions: statusview.Conditions(s.Conditions, s.Problems[""]),
				Listeners: statusview.WithCauses(api.Listeners(s.Listeners, s.Facts, s.Listeners), s.Problems)})
		case record.KindListenerSet:
			s, ok := w.served.ListenerSetStatus(k)
			if !ok {
				continue
			}
			listeners, own := listenerSetListeners(k, s)
			v.ListenerSets = append(v.ListenerSets, api.ListenerSet{Cluster: r.Cluster, Namespace: r.Namespace,
				Name: r.Name, Conditions: own, Listeners: listeners})
		case record.KindRoute:
			s, _ := w.served.RouteStatus(k)
			v.Routes = append(v.Routes, api.Route{Cluster: r.Cluster, Kind: r.Kind, Namespace: r.Namespace, Name: r.Name,
				Parents: statusview.ParentsFromComputedStatus(s, assumeConverged)})
		default:
			s, _ := w.served.PolicyStatus(k)
			v.Policies = append(v.Policies, api.Policy{Cluster: r.Cluster, Kind: r.Kind, Namespace: r.Namespace,
				Name: r.Name, Ancestors: []api.Parent{{Conditions: statusview.PolicyConditions(s)}}})
		}
	}
	return v, nil
}

// lists returns the findings of status, of the status of an edge replica, and of the overview.
func (w *world) lists() map[string][]string {
	v, _ := w.leaderView(w.t.Context(), api.Query{})
	edge := api.View{Edge: &api.EdgeReplica{Ready: true, Connected: true}}
	w.AddFailures(&v, api.Query{OmitLive: true})
	w.AddFailures(&edge, api.Query{OmitLive: true})
	var overview []string
	for _, f := range w.overview().Findings {
		overview = append(overview, f.String())
	}
	return map[string][]string{"status": api.Summarize(v).Findings, "edge": api.Summarize(edge).Findings,
		"overview": overview}
}

// TestABrokenPolicyStandsOnce holds status, an edge replica, the overview and the metric to one list. It uses the real
// compiler, because each problem must get its code and its cause there.
func TestABrokenPolicyStandsOnce(t *testing.T) {
	const noSecret = "authentication: {basic: {secretRef: {name: users}}}"
	broken := func(target, spec string) string { return policy("AccessPolicy", "door", target, spec) }
	shared := object(v1, "Gateway", "shared", "gatewayClassName: envoy, allowedListeners: {namespaces: {from: All}}, "+
		"listeners: [{name: http, protocol: HTTP, port: 81}]") +
		strings.Replace(route("own", "", toWeb), "name: gw", "name: shared", 1) +
		strings.ReplaceAll(object(v1, "ListenerSet", "tenant", "parentRef: {name: shared, namespace: OWNER}, "+
			"listeners: [{name: http, protocol: HTTP, port: 81, hostname: t.example}]")+
			policy("AccessPolicy", "valid", "ListenerSet/tenant", "addresses: {allow: [10.0.0.0/8]}"), "default", "team")
	shared = strings.Replace(shared, "OWNER", "default", 1)
	const named = "filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: door}}], "
	var many []string // their problems are longer than a finding may be
	for i := range 12 {
		many = append(many, fmt.Sprintf("matches: [{path: {value: /%d}}], %s", i, toWeb))
	}
	long := strings.Join(many, "}, {")
	w := newWorld(t)
	w.View = w.leaderView
	for _, c := range []struct {
		name, manifests, ending string
		others                  []string
	}{
		{"of a route", broken("HTTPRoute/web", noSecret), "it closes HTTPRoute default/web", nil},
		{"of many rules", route("a", "a.example", long) + broken("HTTPRoute/a", noSecret),
			"it closes HTTPRoute default/a", nil},
		{"in a filter", route("a", "a.example", named+toWeb) + broken("HTTPRoute/web", noSecret),
			"it closes HTTPRoute default/a, and affects 1 more", nil},
		{"of a Gateway with a tenant", shared + broken("Gateway/shared", noSecret),
			"it closes Gateway default/shared, and affects 2 more", nil},
		{"of a rule that does not exist", broken("HTTPRoute/web, sectionName: admin", "addresses: {allow: [10.0.0.0/8]}"),
			"it closes HTTPRoute default/web", nil},
		{"beside a mistake in a late rule", route("a", "a.example", long+"}, {"+toNothing) + broken("HTTPRoute/a", noSecret),
			"", []string{"HTTPRoute default/a"}},
		{"beside a missing parent", broken("HTTPRoute/a", noSecret) +
			strings.Replace(route("a", "a.example", toWeb), "{name: gw}", "{name: gw}, {name: wg}", 1),
			"", []string{"NoMatchingParent"}},
	} {
		w.put("a", web, c.manifests)
		lists := w.lists()
		for where, got := range lists {
			if len(got) != 1+len(c.others) || !strings.HasPrefix(got[0], "AccessPolicy default/door") ||
				!strings.HasSuffix(got[0], c.ending) ||
				slices.ContainsFunc(c.others, func(o string) bool { return !strings.Contains(got[1], o) }) {
				t.Errorf("%s: %s finds %q", c.name, where, got)
			}
		}
		counted := 0
		w.Count(func(_, _, _ string) { counted++ })
		if counted != 1+len(c.others) {
			t.Errorf("%s: the metric counts %d, and the lists are %q", c.name, counted, lists)
		}
	}
}

func TestHostsOfAListenerWithoutAHostname(t *testing.T) {
	site := web + certificate(t, "a.example", -1, 30) + object(v1, "Gateway", "secure", "gatewayClassName: envoy, "+
		"listeners: [{name: http, protocol: HTTP, port: 81}, "+
		"{name: tls, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: tls}]}}]")
	at := func(name, parents string) string {
		return strings.Replace(route(name, name+".example", toWeb), "{name: gw}", parents, 1)
	}
	const both, plain, secure = "{name: secure}", "{name: secure, sectionName: http}", "{name: secure, sectionName: tls}"
	w := newWorld(t)
	for _, c := range []struct{ routes, severity, host string }{
		{at("a", secure) + at("b", plain), "", ""},
		{at("b", secure), api.SeverityError, "b.example"},
		{at("b", both), api.SeverityWarning, "b.example"},
		{at("b", plain+", "+secure), api.SeverityError, "b.example"},
		{at("b", both) + at("c", "{name: secure, port: 443}"), api.SeverityError, "c.example"},
		{at("b", "{name: gw}, {name: only-tls}") + object(v1, "Gateway", "only-tls", "gatewayClassName: envoy, "+
			"listeners: [{name: tls, protocol: HTTPS, port: 444, tls: {certificateRefs: [{name: tls}]}}]"),
			api.SeverityError, "b.example"},
		{"", "", ""},
	} {
		w.put("a", site, c.routes)
		got := w.overview().Findings
		if c.host == "" && len(got) > 0 || c.host != "" && (len(got) != 1 || got[0].Severity != c.severity ||
			got[0].Reason != "HostnameNotCovered" || !strings.Contains(got[0].Message, c.host)) {
			t.Errorf("%s: want %s for %q, got %+v", c.routes, c.severity, c.host, got)
		}
		for _, v := range []api.View{{Leader: "one"}, {Edge: &api.EdgeReplica{Ready: true, Connected: true}}} {
			w.AddFailures(&v, api.Query{OmitLive: true})
			if s := api.Summarize(v); s.Healthy == (c.severity == api.SeverityError) ||
				len(s.Findings)+len(s.Notices) != len(got) {
				t.Errorf("%s: status has the findings %q and the notices %q", c.routes, s.Findings, s.Notices)
			}
		}
	}
}

const toAuth = "backendRefs: [{name: auth, port: 80}]"

var idleAuth = object("v1", "Service", "auth", "ports: [{port: 80}]")

// parameters names an EnvoyFleet that does not exist.
const parameters = "infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: x}}, "

// TestEachGatewayCountsAServiceWithoutPods uses it as a backend, and as an authorization server.
func TestEachGatewayCountsAServiceWithoutPods(t *testing.T) {
	both := web + idleAuth +
		object(v1, "Gateway", "second", "gatewayClassName: envoy, listeners: [{name: a, protocol: HTTP, port: 81}]")
	other := strings.Replace(route("b", "b.example", toAuth), "{name: gw}", "{name: second}", 1)
	w := newWorld(t)
	for _, uses := range []string{
		route("a", "a.example", toAuth) + other,
		policy("AccessPolicy", "x", "Gateway/gw", askAuth) + other,
		policy("AccessPolicy", "x", "HTTPRoute/web", askAuth) + policy("AccessPolicy", "z", "Gateway/second", askAuth),
	} {
		w.put("a", both, uses)
		w.expect(uses, "Error Service auth NoEndpoints")
		for _, g := range w.overview().Clusters[0].Gateways {
			if g.Errors != 1 {
				t.Errorf("%s: Gateway %s has %d errors", uses, g.Name, g.Errors)
			}
		}
	}
	w.put("a", both, route("a", "a.example", toAuth),
		strings.Replace(other, "port: 80}", "port: 80, weight: 0}, {name: web, port: 80}", 1))
	for _, g := range w.overview().Clusters[0].Gateways {
		if (g.Errors == 0) != (g.Name == "second") {
			t.Errorf("only a route of gw needs the Service, and Gateway %s has %d errors", g.Name, g.Errors)
		}
	}
}

// TestManyTenantsWithoutTheirGatewayStandOnce has more of them than a view lists failures.
func TestManyTenantsWithoutTheirGatewayStandOnce(t *testing.T) {
	var sets []string
	for i := range 2 * maxFindings {
		sets = append(sets, object(v1, "ListenerSet", fmt.Sprint("t", i),
			"parentRef: {name: gone}, listeners: [{name: a, protocol: HTTP, port: 81}]"))
	}
	w := newWorld(t)
	w.View = w.leaderView
	w.put("a", sets...)
	for where, got := range w.lists() {
		if len(got) != 1 || !strings.HasSuffix(got[0], fmt.Sprintf(" and %d more", len(sets)-2)) {
			t.Errorf("%s finds %q", where, got)
		}
	}
}

// TestASharedReferentStandsOnce takes away what several objects refer to.
func TestASharedReferentStandsOnce(t *testing.T) {
	const toForeign, toSet = "backendRefs: [{name: web, namespace: pay, port: 80}]", "{kind: ListenerSet, name: tenant}"
	at := func(parent string, names ...string) (out string) {
		for _, name := range names {
			out += strings.Replace(route(name, name+".example", toWeb), "{name: gw}", parent, 1)
		}
		return out
	}
	second := object(v1, "Gateway", "second", "gatewayClassName: envoy, listeners: [{name: a, protocol: HTTP, port: 81}]")
	open := object(v1, "Gateway", "open", "gatewayClassName: envoy, "+
		"listeners: [{name: a, protocol: HTTP, port: 82, allowedRoutes: {namespaces: {from: All}}}]")
	inBoth := func(manifests string) (out string) {
		for _, namespace := range []string{"shop", "blog"} {
			out += strings.NewReplacer("default", namespace, "HERE", namespace, "OWNER", "default").Replace(manifests)
		}
		return out
	}
	tenantOf := func(gateway string) string {
		return object(v1, "ListenerSet", "tenant", "parentRef: {name: "+gateway+", namespace: OWNER}, "+
			"listeners: [{name: a, protocol: HTTP, port: 81, hostname: HERE.example}]")
	}
	filtered := func(kind string) string {
		return toWeb + ", filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: " + kind + ", name: x}}]"
	}
	twice := "matches: [{path: {value: /a}}], " + toNothing + "}, {" + toNothing
	w := newWorld(t)
	w.View = w.leaderView
	for _, c := range []struct {
		name, manifests string
		want            []string // the subject of each finding, and the end of its message
	}{
		{"a Service", route("c", "c.example", toNothing) + route("a", "a.example", twice) + second +
			strings.Replace(route("b", "b.example", toNothing), "{name: gw}", "{name: second}", 1),
			[]string{"HTTPRoute default/a|it also affects HTTPRoute default/b and 1 more"}},
		{"two Services", route("a", "a.example", toNothing) + route("b", "b.example", "backendRefs: [{name: x, port: 80}]"),
			[]string{"HTTPRoute default/a|", "HTTPRoute default/b|"}},
		{"a Service beside another mistake", route("a", "a.example", toNothing) +
			route("b", "b.example", "matches: [{path: {value: /a}}], "+toNothing+"}, {"+toForeign),
			[]string{"HTTPRoute default/a|", "HTTPRoute default/b|"}},
		{"a grant", route("a", "a.example", toForeign) + route("b", "b.example", toForeign),
			[]string{"HTTPRoute default/a|it also affects HTTPRoute default/b"}},
		{"a Gateway", at("{name: gone}", "b", "a"), []string{"HTTPRoute default/a|it also affects HTTPRoute default/b"}},
		{"a Secret", gateway("envoy", "a.example") + set("b.example"),
			[]string{"Gateway default/secure|it also affects ListenerSet default/tenant"}},
		{"the parameters of a Gateway", at(toSet, "a") + at("{name: secure}", "secure") + set("a.example") +
			certificate(t, "*.example", -1, 30) + strings.Replace(gateway("envoy", "secure.example"), "listeners:",
			parameters+"listeners:", 1),
			[]string{"Gateway default/secure|it also affects ListenerSet default/tenant"}},
		{"the admission of a ListenerSet", at(toSet, "a", "b") +
			object(v1, "ListenerSet", "tenant", "parentRef: {name: gw}, listeners: [{name: a, protocol: HTTP, port: 81}]"),
			[]string{"ListenerSet default/tenant|it also affects HTTPRoute default/a and 1 more"}},
		{"the admission of two tenants", inBoth(at(toSet, "a") + tenantOf("gw")),
			[]string{"ListenerSet blog/tenant|it also affects ListenerSet shop/tenant and 2 more"}},
		{"the Gateway of tenants and routes", inBoth(tenantOf("gone")) + at("{name: gone, sectionName: http}", "a"),
			[]string{"ListenerSet blog/tenant|it also affects ListenerSet shop/tenant and 1 more"}},
		{"a grant for two tenants", open + inBoth(strings.Replace(route("a", "HERE.example", toForeign), "{name: gw}",
			"{name: open, namespace: OWNER}", 1)), []string{"HTTPRoute blog/a|it also affects HTTPRoute shop/a"}},
		{"the Secret of two policies", at("{name: gw}", "a", "b") + policy("AccessPolicy", "x", "HTTPRoute/b", password) +
			policy("AccessPolicy", "z", "HTTPRoute/a", password),
			[]string{"AccessPolicy default/x|it closes HTTPRoute default/b, and affects 2 more"}},
		{"a Secret of one name in two namespaces", open + inBoth(at("{name: open, namespace: OWNER}", "HERE")+
			web[strings.Index(web, "\n---\napiVersion: v1"):]+
			policy("AccessPolicy", "x", "HTTPRoute/HERE", password)),
			[]string{"AccessPolicy blog/x|it closes HTTPRoute blog/blog", "AccessPolicy shop/x|it closes HTTPRoute shop/shop"}},
		{"the server of two policies", at("{name: gw}", "a", "b") + policy("AccessPolicy", "x", "HTTPRoute/a", askAuth) +
			policy("AccessPolicy", "z", "HTTPRoute/b", askAuth),
			[]string{"AccessPolicy default/x|it closes HTTPRoute default/a, and affects 2 more"}},
		{"the server of a Gateway's login, which is a backend too", route("a", "a.example", toAuth) + second +
			policy("AccessPolicy", "x", "Gateway/second", askAuth),
			[]string{"AccessPolicy default/x|it closes Gateway default/second, and affects 1 more"}},
		{"the pods of that server", route("a", "a.example", toAuth) + policy("AccessPolicy", "x", "Gateway/gw", askAuth) +
			idleAuth, []string{"Service default/auth|AccessPolicy default/x, and is needed by 1 more: " +
			"check that its pods run, are ready, and have its targetPort"}},
		{"the server of two listeners", strings.ReplaceAll(second+open, "protocol: HTTP,",
			"protocol: HTTP, filters: {requests: "+extAuth+"},"),
			[]string{"Gateway default/open|it also affects Gateway default/second"}},
		{"the admission of a tenant with a filter", idleAuth + object(v1, "ListenerSet", "tenant", "parentRef: {name: gw}, "+
			"listeners: [{name: a, protocol: HTTP, port: 81, filters: {requests: "+extAuth+"}}]"),
			[]string{"ListenerSet default/tenant|allowedListeners"}},
		{"a policy in filters", route("a", "a.example", filtered("AccessPolicy")) +
			route("b", "b.example", filtered("AccessPolicy")), []string{"HTTPRoute default/a|affects HTTPRoute default/b"}},
		{"a RouteFilter", route("a", "a.example", filtered("RouteFilter")) + route("b", "b.example", filtered("RouteFilter")),
			[]string{"HTTPRoute default/a|it also affects HTTPRoute default/b"}},
		{"the parameters of two Gateways", strings.ReplaceAll(second+open, "listeners:", parameters+"listeners:"),
			[]string{"Gateway default/open|it also affects Gateway default/second"}},
		{"a class", strings.ReplaceAll(second+open, "envoy", "envyo"),
			[]string{"Gateway default/open|it also affects Gateway default/second"}},
		{"the pods of a Service with two ports", object("v1", "Service", "idle", "ports: [{name: a, port: 80}, "+
			"{name: b, port: 81}]") + route("a", "a.example", "backendRefs: [{name: idle, port: 80}, {name: idle, port: 81}]"),
			[]string{"Service default/idle|targetPort"}},
	} {
		w.put("a", web, c.manifests)
		lists := w.lists()
		for where, got := range lists {
			slices.Sort(got)
			if !slices.EqualFunc(got, c.want, func(line, want string) bool {
				subject, ending, _ := strings.Cut(want, "|")
				return strings.HasPrefix(line, subject) && strings.HasSuffix(line, ending) &&
					(ending != "" || !strings.Contains(line, "it also affects"))
			}) {
				t.Errorf("without %s, %s finds %q", c.name, where, got)
			}
		}
		for _, g := range w.overview().Clusters[0].Gateways {
			if c.name == "a Service" && g.Errors != 1 {
				t.Errorf("Gateway %s has %d errors, although one of its routes fails", g.Name, g.Errors)
			}
		}
	}
}

// TestStatusAndOverviewHaveOneOrder makes mistakes of each rank at once.
func TestStatusAndOverviewHaveOneOrder(t *testing.T) {
	w := newWorld(t)
	w.View = w.leaderView
	w.put("a", web, gateway("envoy", "a.example"), certificate(t, "a.example", -9, -1), route("a", "a.example", toNothing),
		policy("AccessPolicy", "door", "HTTPRoute/web", password), object(v1, "Gateway", "other",
			"gatewayClassName: envoy, listeners: [{name: a, protocol: HTTPS, port: 444, tls: {certificateRefs: [{name: x}]}}]"),
		object(v1, "Gateway", "as-before", "gatewayClassName: envoy, "+parameters+
			"listeners: [{name: a, protocol: HTTP, port: 81}]"),
		object("fleetgate.io/v1alpha1", "AccessPolicy", "unused", "addresses: {allow: [10.0.0.0/8]}"))
	want := []string{"Gateway default/other", "Secret default/tls", "AccessPolicy default/door", "HTTPRoute default/a",
		"AccessPolicy default/unused", "Gateway default/as-before"}
	for where, got := range w.lists() {
		slices.Sort(got[min(4, len(got)):])
		if !slices.EqualFunc(got, want, strings.HasPrefix) { // the last two tie
			t.Errorf("%s finds %q", where, got)
		}
	}
}
