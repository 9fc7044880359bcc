// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// consentRig has a name server that resolves every name to the neighbour, which is a server that records its requests.
type consentRig struct {
	*rig
	neighbour, tcp int // ports: of the neighbour, and of the Gateway's TCP listener
	asked          *sync.Map
}

func startConsent(t *testing.T, level int) consentRig {
	names, asked := startSlowNameServer(t, 0, "127.0.0.1"), new(sync.Map)
	neighbour := listenFor(t, func(l net.Listener) {
		http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			asked.Store(req.URL.Path, true)
			fmt.Fprint(w, "neighbour")
		}))
	})
	r := start(t, "", options{linger: patience,
		bootstrap: func(_ *rig, c *xds.BootstrapConfig) { c.NameServer = names },
		compiler: func(c *translate.Config) {
			c.Level, c.Committed = level, func(record.Key) []byte { return nil }
		}})
	return consentRig{r, neighbour, freeport.Take(t), asked}
}

func within(namespace, manifests string) string {
	return strings.ReplaceAll(inRogue(manifests), "namespace: rogue", "namespace: "+namespace)
}

// classWith returns a GatewayClass, and its EnvoyFleet of the same name in the namespace infra.
func classWith(name string, fields ...string) string {
	fields = slices.DeleteFunc(fields, func(f string) bool { return f == "" })
	return within("infra", policy("EnvoyFleet", name, "", strings.Join(fields, ", "))) + fmt.Sprintf("---\n"+
		"{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: %s}, spec: {controllerName: %s, "+
		"parametersRef: {group: fleetgate.io, kind: EnvoyFleet, namespace: infra, name: %[1]s}}}\n", name, controller)
}

// edge returns the Gateway, which is open to all namespaces.
func (r consentRig) edge(class, fields string) string {
	const all = "{namespaces: {from: All}}"
	return fmt.Sprintf("---\n{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge}, spec: "+
		"{gatewayClassName: %s, allowedListeners: %s, listeners: [{name: http, port: $PORT, protocol: HTTP, "+
		"allowedRoutes: %[2]s}, {name: tcp, port: %d, protocol: TCP, allowedRoutes: %[2]s}], %[4]s}}\n",
		class, all, r.tcp, fields)
}

const (
	byDefault     = "defaultScope: All"
	ownParameters = "infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: own}}"
	invalidFormat = "accessLog: {type: Text, format: '%NOTHING%'}"
	toHostname    = "{group: gateway.networking.x-k8s.io, kind: XBackend, name: host}"
)

// asksForDefaults returns a route of the namespace bank for bank.example, which names no Gateway.
func (r consentRig) asksForDefaults() string {
	return within("bank", strings.Replace(route("bank"), "parentRefs: [{name: edge}]", "useDefaultGateways: All", 1)+
		serviceAt("web", r.neighbour))
}

// isDefault checks whether the Gateway serves that route, and that its status agrees.
func (r consentRig) isDefault(want bool) {
	r.t.Helper()
	r.becomes(map[bool]string{true: "200|neighbour", false: "404"}[want], "GET bank.example/")
	r.has(r.edgeConditions(), "DefaultGateway=True", want)
	r.has(r.edgeConditions(), "DefaultGateway=False NamespaceNotListed: it gets only the routes that name it: remove "+
		"defaultScope, or have shop added to spec.allowed.namespaces", !want)
}

// rejectEdge makes the Gateway fall back to an earlier content, as updated by the owner of its shard.
func (r consentRig) rejectEdge(earlier assemble.Content) {
	r.t.Helper()
	for _, p := range r.compiler.SetEarlier(r.edgeKey(), nil, &earlier.Content).Puts {
		earlier.Content = p.Content()
	}
	r.compiler.SetEarlier(r.edgeKey(), nil, nil)
	r.edit("Gateway", "edge", func(c *assemble.Change) {
		c.Prev = &earlier
		rejected(c)
	})
}

func TestADefaultGatewayNeedsConsent(t *testing.T) {
	t.Parallel()
	const notice, others = "SettingsLimited=True AnyDefaultGateway", "allowed: {namespaces: [infra]}"
	r := startConsent(t, format.Newest)
	r.apply(classWith("listing") + r.edge("listing", byDefault) + r.asksForDefaults() + route("own"))
	r.isDefault(true)
	r.has(r.edgeConditions(), notice, true)
	r.apply(classWith("listing", "allowed: {namespaces: [infra, shop]}"))
	r.isDefault(true)
	r.has(r.edgeConditions(), "SettingsLimited", false)
	granted := *r.records[r.edgeKey()].Cur

	deleteList := func() {
		r.commit(r.compiler.Apply([]event.Event{{Kind: "EnvoyFleet", Namespace: "infra", Name: "listing"}}))
		r.acknowledged()
	}
	deleteList() // A missing list changes nothing, in either direction.
	r.isDefault(true)
	for _, attempt := range []string{
		classWith("listing", others),
		classWith("listing", others, invalidFormat),
		classWith("listing", others) + policy("EnvoyFleet", "own", "", "allowed: {namespaces: [shop]}") +
			r.edge("listing", byDefault+", "+ownParameters),
		r.edge("envoy", byDefault), // This class has no EnvoyFleet.
	} {
		r.apply(attempt)
		r.isDefault(false)
		r.answers("200", "GET own.example/")
	}
	deleteList()
	r.isDefault(false)
	r.apply(r.edge("envoy", ""))
	r.apply(r.edge("envoy", byDefault)) // Asking for the scope again does not help either.
	r.isDefault(false)

	r.apply(classWith("listing", others) + r.edge("listing", ""))
	r.rejectEdge(granted)
	r.isDefault(false)
}

// hostname returns the XBackend host, whose name resolves to the neighbour.
func (r consentRig) hostname() string {
	return fmt.Sprintf("---\n{apiVersion: gateway.networking.x-k8s.io/v1alpha1, kind: XBackend, metadata: {name: host}, "+
		"spec: {type: ExternalHostname, externalHostname: {hostname: tenant.example}, port: {number: %d}}}\n", r.neighbour)
}

func (r consentRig) hostnameConditions(namespace string) (out string) {
	status, _ := r.state.PolicyStatus(record.Key{Cluster: r.cluster, Namespace: namespace, Kind: record.KindPolicy,
		Name: "XBackend/host"})
	for _, a := range status.Ancestors {
		for _, c := range a.Conditions {
			out += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
		}
	}
	return out
}

const asksHostname = "{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: " + toHostname + ", http: {}}}"

// hostnameUses returns the route NAME for each use of the XBackend host.
var hostnameUses = map[string]func(name string) string{
	"backend": func(name string) string { return routeWithRules(name, "{backendRefs: ["+toHostname+"]}") },
	"filter":  func(name string) string { return routeWithRules(name, "{filters: ["+asksHostname+"], "+toWeb+"}") },
	"forward": func(name string) string {
		return protected(name, "authentication: {forward: {backendRef: "+toHostname+"}}")
	},
}

// reaches waits until the requests for a host succeed, or fail with an error of the server.
func (r consentRig) reaches(host string, want bool) {
	r.t.Helper()
	r.until(fmt.Sprintf("%s reaches the neighbour = %t", host, want), func() bool {
		got := send(r.request("GET "+host+".example/", ""))
		return want && matches(got, "200") || !want && (strings.HasPrefix(got, "50") || matches(got, "403"))
	})
}

func TestAHostnameNeedsConsent(t *testing.T) {
	t.Parallel()
	r := startConsent(t, format.Newest)
	const object = "---\n{apiVersion: gateway.networking.k8s.io/v1, kind: %s, metadata: {name: %s}, spec: {%s}}\n"
	tenant := r.hostname() + r.service("web", http.HandlerFunc(echo)) +
		routeWithRules("mirror", "{filters: [{type: RequestMirror, requestMirror: {backendRef: "+toHostname+"}}], "+
			toWeb+"}") +
		fmt.Sprintf(object, "TCPRoute", "tcp", "parentRefs: [{name: edge}], rules: [{backendRefs: ["+toHostname+"]}]") +
		fmt.Sprintf(object, "ListenerSet", "set", "parentRef: {name: edge}, listeners: [{name: http, port: $PORT, "+
			"protocol: HTTP, hostname: listener.example}]") +
		policy("AccessPolicy", "listener", "ListenerSet/set", "authentication: {forward: {backendRef: "+toHostname+"}}") +
		strings.Replace(route("listener"), "{name: edge}", "{kind: ListenerSet, name: set}", 1)
	for name, use := range hostnameUses {
		tenant += use(name)
	}
	r.apply(classWith("shared") + r.edge("shared", "") + inRogue(tenant) + r.hostname() + hostnameUses["backend"]("own"))
	open := *r.records[r.edgeKey()].Cur
	var unmirrored []string
	check := func(step int, connects bool) {
		t.Helper()
		for _, host := range []string{"backend", "filter", "forward", "listener"} {
			r.reaches(host, connects)
		}
		r.until("TCP", func() bool { return connects == (r.rawClient(r.tcp).get("tcp.example") == "neighbour") })
		r.answers("200|neighbour", "GET own.example/")
		r.has(r.hostnameConditions("shop"), "processorNamespaces", false)
		r.has(r.hostnameConditions("rogue"), "Accepted=False NamespaceNotListed", !connects)
		for _, name := range []string{"backend", "filter", "forward", "mirror"} {
			r.has(r.routeConditions("rogue", name), "ResolvedRefs=False RefNotPermitted", !connects)
			r.has(r.routeConditions("rogue", name), "add rogue to processorNamespaces", !connects)
		}
		r.until("the clusters", func() bool {
			return connects == strings.Contains(r.adminPage("/clusters"), "rogue/XBackend")
		})
		path := fmt.Sprint("/", step)
		r.answers("200", "GET mirror.example/") // The worker has caught up afterwards.
		r.until("the mirror", func() bool {
			r.answers("200", "GET mirror.example"+path)
			_, mirrored := r.asked.Load(path)
			return mirrored || !connects
		})
		if !connects {
			unmirrored = append(unmirrored, path)
			r.has(r.explained("127.0.0.1", "GET backend.example/").String(), "add rogue to processorNamespaces", true)
			status, _ := r.state.PolicyStatus(record.Key{Cluster: r.cluster, Namespace: "rogue", Kind: record.KindPolicy,
				Name: "AccessPolicy/listener"})
			r.has(fmt.Sprint(status.Ancestors[0].Conditions), "add rogue to processorNamespaces", true)
		}
	}
	for step, c := range []struct {
		fields             string
		connects, notifies bool
	}{
		{"", true, true}, {"processorNamespaces: [ml]", false, false}, {"processorNamespaces: [ml, rogue]", true, false},
		{"processorNamespaces: [ml], " + invalidFormat, false, false}, {`processorNamespaces: ["*"]`, true, false},
	} {
		r.apply(classWith("shared", c.fields))
		check(step, c.connects)
		r.has(r.hostnameConditions("rogue"), "SettingsLimited=True TenantHostname", c.notifies)
	}
	r.apply(classWith("shared", "processorNamespaces: [ml]"))
	r.rejectEdge(open)
	check(-1, false)
	for _, path := range unmirrored {
		if _, mirrored := r.asked.Load(path); mirrored {
			t.Errorf("the neighbour has received a copy of %s", path)
		}
	}
}

// TestListsRefuseNothingNewBeforeTheUpgradeIsFinished: an operator may have set both lists for their original purposes.
func TestListsRefuseNothingNewBeforeTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	r := startConsent(t, format.ListedNamespaces-1)
	r.apply(classWith("shared", "allowed: {namespaces: [infra]}, processorNamespaces: [ml]") +
		r.edge("shared", byDefault) + r.asksForDefaults() + inRogue(r.hostname()+hostnameUses["backend"]("a")))
	r.isDefault(true)
	r.reaches("a", true)
	r.has(r.routeConditions("rogue", "a"), "=False", false)
	for _, conditions := range []string{r.edgeConditions(), r.hostnameConditions("rogue")} {
		r.has(conditions, "SettingsLimited=True NamespaceNotListed", true)
		r.has(conditions, "Accepted=False", false)
	}
	r.commit(r.compiler.SetLevel(format.ListedNamespaces))
	r.acknowledged()
	r.isDefault(false)
	r.reaches("a", false)
}

// TestRandomListsDecideWhoGetsAPrivilege edits the lists of two classes, the Gateway, and the tenants' uses of
// hostnames. After each edit, requests succeed exactly if the lists cover their namespace.
func TestRandomListsDecideWhoGetsAPrivilege(t *testing.T) {
	t.Parallel()
	r, d := startConsent(t, format.Newest), dice{rand.New(rand.NewPCG(1, 2))}
	tenants, classes := []string{"shop", "a", "b"}, []string{"one", "two"}
	draw := func(field string, from ...string) (list []string, text string) {
		list = slices.DeleteFunc(from, func(string) bool { return d.percent(65) })
		if len(list) == 0 {
			return nil, ""
		}
		return list, fmt.Sprintf(field, `"`+strings.Join(list, `", "`)+`"`)
	}
	allowed, processors, hosts := map[string][]string{}, map[string][]string{}, map[string]string{}
	class, invalid, inEffect, outcomes := "one", false, []string(nil), map[string]bool{}
	r.apply(classWith("one") + classWith("two") + r.edge(class, byDefault) + r.asksForDefaults() +
		policy("EnvoyFleet", "own", "", "allowed: {namespaces: [shop]}"))
	for step := range 50 {
		switch name := oneOf(d, classes...); d.below(4) {
		case 0:
			class, invalid = name, d.percent(30)
			r.apply(r.edge(class, byDefault+map[bool]string{true: ", " + ownParameters}[invalid]))
		case 1:
			tenant := oneOf(d, tenants...)
			hosts[tenant] = fmt.Sprint("h", step)
			r.apply(within(tenant, r.hostname()+serviceAt("web", r.neighbour)+
				hostnameUses[oneOf(d, "backend", "filter", "forward")](hosts[tenant])))
		default:
			var first, second string
			allowed[name], first = draw("allowed: {namespaces: [%s]}", "infra", "shop")
			processors[name], second = draw("processorNamespaces: [%s]", "a", "b", oneOf(d, "*", "ml", "ml"))
			r.apply(classWith(name, first, second))
		}
		if !invalid || processors[class] != nil { // Invalid parameters remove no list.
			inEffect = processors[class]
		}
		listed := slices.Concat(allowed["one"], allowed["two"])
		isDefault := len(listed) == 0 || slices.Contains(listed, "shop")
		r.isDefault(isDefault)
		outcomes[fmt.Sprint("default ", isDefault, len(listed) == 0)] = true
		for tenant, host := range hosts {
			want := inEffect == nil || tenant == "shop" || slices.Contains(inEffect, tenant) || slices.Contains(inEffect, "*")
			r.reaches(host, want)
			r.has(r.hostnameConditions(tenant), "Accepted=False", !want)
			r.has(r.hostnameConditions(tenant), "TenantHostname", inEffect == nil && tenant != "shop")
			outcomes[fmt.Sprint("hostname ", want, inEffect == nil)] = true
		}
		if t.Failed() {
			t.Fatalf("at step %d", step)
		}
	}
	if len(outcomes) != 6 {
		t.Errorf("the edits reach only %v", outcomes)
	}
}
