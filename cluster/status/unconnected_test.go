// SPDX-License-Identifier: Apache-2.0

package status

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/assemble"
)

func TestUnconnectedPodsExplainOnlyAGatewayThatIsNotProgrammed(t *testing.T) {
	address := []string{"192.0.2.1"}
	for name, c := range map[string]struct {
		addresses []string
		proxies   Convergence
		reason    string
		explains  bool
	}{
		"no pod is ready":        {address, Convergence{}, "Pending", true},
		"node ports need a pod":  {nil, Convergence{}, "AddressNotAssigned", true},
		"ready pods are cut off": {address, Convergence{Counted: 2}, "Pending", true},
		"older pods serve":       {address, Convergence{Counted: 2, Acked: 2}, "Programmed", false},
	} {
		reach := FleetAddresses{Provisioned: true, Addresses: c.addresses, Unconnected: "a hint"}
		s := Gateway(assemble.GatewayStatus{Valid: true}, reach, c.proxies, metav1.Time{}, gatewayv1.GatewayStatus{})
		got := meta.FindStatusCondition(s.Conditions, "Programmed")
		if got.Reason != c.reason || strings.HasSuffix(got.Message, "; a hint") != c.explains {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
