// SPDX-License-Identifier: Apache-2.0

package record

import (
	"slices"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// FieldFirewall is the Setting.Field of an enforced AccessPolicy's firewall.
const FieldFirewall = "firewall"

// GlobalFirewallCluster returns the name of the Envoy cluster in GlobalPolicy.Firewall.
func GlobalFirewallCluster(policy Object) string {
	return resource.GlobalServerPrefix + Hash([]byte(policy.Name))
}

func (a *Attached) hasFirewall() bool {
	return slices.ContainsFunc(a.Settings, func(s Setting) bool { return s.Field == FieldFirewall })
}
