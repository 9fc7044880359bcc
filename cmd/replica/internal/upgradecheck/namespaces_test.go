// SPDX-License-Identifier: Apache-2.0

package upgradecheck

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestWhatTheListsWillRefuseIsNamed(t *testing.T) {
	manifests := object("GatewayClass", "envoy", "controllerName: "+replicatest.Controller+
		", parametersRef: {group: fleetgate.io, kind: EnvoyFleet, namespace: infra, name: class}")
	for _, namespace := range []string{"infra", "listed", "other"} {
		name := namespace + ", namespace: " + namespace
		manifests += object("Gateway", name, "gatewayClassName: envoy, defaultScope: All, listeners: [{name: http, "+
			"protocol: HTTP, port: 80, allowedRoutes: {namespaces: {from: All}}}]") +
			object("HTTPRoute", name, "parentRefs: [{namespace: infra, name: infra}], hostnames: ["+namespace+".example], "+
				"rules: [{backendRefs: [{group: gateway.networking.x-k8s.io, kind: XBackend, name: "+namespace+"}]}]") +
			"---\n{apiVersion: gateway.networking.x-k8s.io/v1alpha1, kind: XBackend, metadata: {name: " + name + "}, " +
			"spec: {type: ExternalHostname, externalHostname: {hostname: a.example}, port: {number: 80}}}\n"
	}
	const fleet = "---\n{apiVersion: fleetgate.io/v1alpha1, kind: EnvoyFleet, metadata: {namespace: infra, name: class}, " +
		"spec: {%s}}"
	for lists, want := range map[string][]string{
		"": nil, "allowed: {namespaces: [infra, listed]}, processorNamespaces: [listed]": {"a/other"},
	} {
		g := compiled(t, format.ListedNamespaces-1, true, manifests+fmt.Sprintf(fleet, lists), "a")
		for _, word := range []string{"default Gateways", "hostnames of XBackends"} {
			if got := names(g.find(t, word)); !slices.Equal(got, want) {
				t.Errorf("%s with %q: named %v, want %v", word, lists, got, want)
			}
		}
	}
}
