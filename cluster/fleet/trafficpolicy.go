// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Policies on addresses need externalTrafficPolicy Local, so a new fleet gets it. A change of that field reconfigures a
// load balancer that is in use, so no default ever changes it: only an EnvoyFleet does.

const localTraffic = corev1.ServiceExternalTrafficPolicyLocal

// withTrafficPolicy returns g with the externalTrafficPolicy that its fleet has or gets if the parameters name none.
// The live Services decide, because they outlast the group's data. Without them, the published state does. The value
// Cluster is left unset, as in earlier releases.
func (p *Provisioner) withTrafficPolicy(id [2]string, g Gateway, have []Object) Gateway {
	local := p.LocalByDefault != nil && p.LocalByDefault() && !g.needsEveryNode()
	if published := p.PublishedState(id[0], id[1]); published != nil {
		local = published.LocalTraffic
	}
	if s := g.service(); s.ExternalTrafficPolicy == nil && hasLocalTraffic(have, local) {
		s.ExternalTrafficPolicy = new(localTraffic)
		g.Parameters.Service = &s
	}
	return g
}

// needsEveryNode reports whether clients may reach a node that has no Envoy, and would lose their connections with
// Local. Only a load balancer health-checks the nodes; whatever leads to a node port or an external IP does not.
func (g Gateway) needsEveryNode() bool {
	return g.kind() != v1alpha1.KindDaemonSet &&
		(value(g.service().Type, "") == corev1.ServiceTypeNodePort || len(g.static()) > 1)
}

// hasLocalTraffic reports whether all exposed Services of a fleet have externalTrafficPolicy Local. If the fleet has
// none, it returns the argument otherwise.
func hasLocalTraffic(have []Object, otherwise bool) bool {
	local := otherwise
	for _, o := range have {
		if spec := at(o, "spec"); o.isMainService() && text(spec["type"]) != string(corev1.ServiceTypeClusterIP) {
			if text(spec["externalTrafficPolicy"]) != string(localTraffic) {
				return false
			}
			local = true
		}
	}
	return local
}
