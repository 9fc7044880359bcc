package upgradecheck

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestGatewaysThatMayMissAddressesAreNamed(t *testing.T) {
	gateway := func(name, fleet string) string {
		return object("Gateway", name, "gatewayClassName: envoy, listeners: [{name: http, protocol: HTTP, port: 80}], "+
			"infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: "+fleet+"}}")
	}
	const fleet = "\n---\n{apiVersion: fleetgate.io/v1alpha1, kind: EnvoyFleet, metadata: "
	g := compiled(t, format.ClientAddresses-1, true,
		object("GatewayClass", "envoy", "controllerName: "+replicatest.Controller)+
			fleet+"{name: plain}, spec: {}}"+fleet+"{name: proxied}, spec: {proxyProtocol: {}}}"+
			gateway("run-plain", "plain")+gateway("run-proxied", "proxied")+gateway("own", "plain")+
			gateway("invalid", "missing"), "a")
	for word, want := range map[string]string{"hide the addresses": "a/run-plain", "kept no valid": "a/invalid"} {
		if got := names(g.find(t, word)); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: named %v, want %s", word, got, want)
		}
	}
}
