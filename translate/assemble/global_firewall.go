// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// replaceFirewallClusters serves the Envoy clusters that the firewalls of the Gateway's global policies need, in place
// of the clusters with the given names. It returns the new names.
func (g *gateway) replaceFirewallClusters(old []string) (names []string) {
	if g.globals.incomplete { // Proxies keep the policies that they have.
		return old
	}
	for _, name := range old {
		g.withdraw(resource.Cluster, name)
	}
	for _, p := range g.globals.policies {
		if p.Firewall != nil {
			name := record.GlobalFirewallCluster(p.Attached.Policy)
			g.offer(resource.Resource{Type: resource.Cluster, Name: name, Version: record.Hash(p.Firewall),
				Bytes: [][]byte{p.Firewall}, Index: g.live.Index})
			names = append(names, name)
		}
	}
	return names
}
