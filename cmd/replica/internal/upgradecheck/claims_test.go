package upgradecheck

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestChangesOfClaimsAndPortsAreNamed(t *testing.T) {
	policy := func(name, target, checks string) string {
		return fmt.Sprintf("\n---\napiVersion: fleetgate.io/v1alpha1\nkind: AccessPolicy\nmetadata: {name: %s}\n"+
			"spec: {targetRefs: [{group: gateway.networking.k8s.io, %s}], %s}\n", name, target, checks)
	}
	set := func(name, listener string) string {
		return object("ListenerSet", name, "parentRef: {name: shared}, listeners: [{name: l, "+listener+"}]")
	}
	const (
		login   = "authentication: {forward: {backendRef: {name: web, port: 80}}}"
		web     = "backendRefs: [{name: web, port: 80}]"
		toHTTPS = "filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]"
		invalid = ", allowedRoutes: {namespaces: {from: Selector, selector: {matchExpressions: [{key: a, operator: in}]}}}"
	)
	astray := func(name string) string {
		return object("HTTPRoute", name, "parentRefs: [{name: gw, sectionName: gone}], hostnames: [a.example], rules: [{"+
			web+"}]")
	}
	manifests := replicatest.GatewayWith("80") + replicatest.OneBackend +
		object("Gateway", "shared", "gatewayClassName: envoy, allowedListeners: {namespaces: {from: All}}, "+
			"listeners: [{name: l, protocol: HTTP, port: 81}]") +
		set("a-mistaken", "protocol: HTTP, port: 443") +
		set("b-right", "protocol: TLS, port: 443, hostname: b.example, tls: {mode: Passthrough}") +
		set("covered", "protocol: HTTP, port: 81, hostname: c.example"+invalid) +
		set("alone", "protocol: HTTP, port: 82, hostname: d.example"+invalid) +
		route("login", toHTTPS) + route("open", toHTTPS) + route("forwards", web) + astray("astray") + astray("harmless") +
		policy("login", "kind: HTTPRoute, name: login", login) + policy("also", "kind: HTTPRoute, name: forwards", login) +
		policy("astray", "kind: HTTPRoute, name: astray", login) +
		policy("stray", "kind: HTTPRoute, name: open, sectionName: gone", login) +
		policy("absent", "kind: HTTPRoute, name: gone, sectionName: gone", login)
	g := compiled(t, format.Claims-1, true, manifests, "a")
	for word, want := range map[string]string{"redirects to HTTPS": "a/login", "customary": "a/a-mistaken",
		"keeps its hostname": "a/covered", "parentRef": "a/astray", "sectionName": "a/stray"} {
		if got := names(g.find(t, word)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("the change %q names %q, want %s", word, got, want)
		}
	}
}
