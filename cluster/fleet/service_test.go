// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"testing"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// TestMetalLBIsAskedOnceForAnAddress: the annotation may be the Gateway's or its class's.
func TestMetalLBIsAskedOnceForAnAddress(t *testing.T) {
	const current, former = "metallb.io/loadBalancerIPs", "metallb.universe.tf/loadBalancerIPs"
	for _, c := range []struct{ address, key, value, want string }{
		{"192.0.2.1", current, "192.0.2.1", ""},
		{"192.0.2.1", former, "192.0.2.1", ""},
		{"2001:db8::1", current, "192.0.2.1, 2001:DB8:0::1", ""},
		{"192.0.2.1", current, "192.0.2.10", "192.0.2.1"},
		{"192.0.2.1", current, "", "192.0.2.1"},
		{"192.0.2.1", "example.com/ips", "192.0.2.1", "192.0.2.1"},
	} {
		annotations := map[string]string{c.key: c.value}
		for _, g := range []Gateway{{Annotations: annotations},
			{Parameters: v1alpha1.EnvoyFleetSpec{Service: &v1alpha1.Service{Annotations: annotations}}}} {
			g.Addresses = []Address{{Value: c.address}}
			s := service(g, "g")
			got := s.Spec.LoadBalancerIP //nolint:staticcheck // deprecated, and in use
			if got != c.want || len(s.Spec.ExternalIPs) > 0 || s.Annotations[c.key] != c.value {
				t.Errorf("%+v: loadBalancerIP %q, externalIPs %q, annotations %v", c, got, s.Spec.ExternalIPs,
					s.Annotations)
			}
		}
	}
}
