package upgradecheck

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestTenantsOfTLSPortsAreNamed(t *testing.T) {
	var addresses []string
	for i := range 200 {
		addresses = append(addresses, fmt.Sprintf("10.%d.0.1", i))
	}
	const standard = "apiVersion: gateway.networking.k8s.io/v1"
	manifests := []string{standard + ", kind: GatewayClass, metadata: {name: envoy}, spec: {controllerName: " +
		replicatest.Controller + "}",
		"apiVersion: fleetgate.io/v1alpha1, kind: EnvoyFleet, metadata: {name: quic}, spec: {http3: {}}",
		standard + `, kind: Gateway, metadata: {name: gw}, spec: {gatewayClassName: envoy,
  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: quic}},
  allowedListeners: {namespaces: {from: All}}, listeners: [{name: http, protocol: HTTP, port: 80}]}`,
		standard + `, kind: ListenerSet, metadata: {name: db, namespace: shop}, spec: {
  parentRef: {name: gw, namespace: default},
  listeners: [{name: tls, protocol: TLS, port: 443, tls: {mode: Passthrough}}]}`}
	for _, name := range []string{"first", "second"} {
		manifests = append(manifests, fmt.Sprintf(`%s, kind: TLSRoute, metadata: {name: %s, namespace: shop}, spec: {
  parentRefs: [{kind: ListenerSet, name: db}], hostnames: [%[2]s.example],
  rules: [{backendRefs: [{name: db, port: 1}]}]}`,
			standard, name), fmt.Sprintf(`apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy,
  metadata: {name: %s, namespace: shop}, spec: {addresses: {allow: [%s]},
  targetRefs: [{group: gateway.networking.k8s.io, kind: TLSRoute, name: %[1]s}]}`, name, strings.Join(addresses, ", ")))
	}
	g := compiled(t, format.SharedPorts-1, true, "---\n{"+strings.Join(manifests, "}\n---\n{")+"}", "a")
	for word, want := range map[string]string{"10,000 ranges": "second", "HTTP/3": "db", "Alt-Svc": "gw"} {
		if got := g.find(t, word).Objects; len(got) != 1 || got[0].Name != want {
			t.Errorf("%s: named %v, want %s", word, got, want)
		}
	}
}
