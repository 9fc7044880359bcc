// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"errors"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// firewallTLS is the appProtocol of a port whose pods all accept TLS. They accept plaintext there too, which is what
// earlier releases and format levels send.
const firewallTLS = "fleetgate.io/firewall-tls"

// encryptsFirewall reports whether a backend is a firewall whose port asks for TLS.
func (v *view) encryptsFirewall(k record.Key, port servicePort) bool {
	return port.app == firewallTLS && k.Role() == record.RoleForward && v.c.cfg.Allows(format.FirewallTLS)
}

// globalFirewallCluster returns the marshalled Envoy cluster of a valid global policy's firewall, or nil if the policy
// has none. One compiled version serves all member clusters, so it cannot refer to the backend record of one of them.
// It has the Service's DNS name instead, which leads each proxy to the firewall in its own cluster.
func globalFirewallCluster(v *view, g *feature.AccessPolicyCompiler) ([]byte, error) {
	if g.Spec.Firewall == nil {
		return nil, nil
	}
	k := g.Refs[0] // A global policy has no authentication, and so no other reference.
	if backendObject(k).kind != "Service" {
		return nil, errors.New("firewall: backendRef of a global policy is not a Service: name one")
	}
	port, _, _ := findPort(v, k)
	at := []envoy.Endpoint{{Address: authority(v, k) + ".svc", Port: uint32(port.port)}}
	if !v.c.cfg.SlicesFollow { // A directory of manifests has no cluster DNS.
		at = nil
		found := v.slices(k.Namespace, serviceOfKey(k))
		port := fact[serviceFact](v, "Service", k.Namespace, serviceOfKey(k)).asNamedInSlices(port, found)
		for _, s := range found {
			at = append(at, s.endpoints(port)...)
		}
	}
	name := record.GlobalFirewallCluster(g.Policy)
	return mustBuild(upstream.Cluster{Name: name, Role: upstream.GlobalFirewall, Protocol: upstream.HTTP2,
		Hostnames: envoy.LoadAssignment(name, at), SelfSigned: v.encryptsFirewall(k, port)}), nil
}
