// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/translate"
)

// TestTheWrittenStatusOfAnEastWestGatewayIsDelivered: the response to a status write may overtake the watch's event.
// The compiler needs the status only for east-west Gateways.
func TestTheWrittenStatusOfAnEastWestGatewayIsDelivered(t *testing.T) {
	k := kindOf("Gateway")
	for namespace, want := range map[string]bool{translate.SystemNamespace: true, "shop": false} {
		raw := func(version int) []byte {
			return fmt.Appendf(nil, `{"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway", "metadata": `+
				`{"namespace": %q, "name": "a", "uid": "1", "resourceVersion": "%d"}}`, namespace, version)
		}
		gateways := newKept(kubeclient.NewBudget(0, 0))
		isDelivered := func(version int) bool {
			o, err := k.decode(raw(version))
			if err != nil {
				t.Fatal(err)
			}
			changed, err := gateways.upsert(o)
			return changed && err == nil
		}
		if !isDelivered(7) {
			t.Fatal("a new Gateway is not delivered")
		}
		(&Source{kept: map[*kind]*kept{k: gateways}}).keepWritten(k, "7", object{raw: raw(8)})
		if first, again := isDelivered(8), isDelivered(8); first != want || again {
			t.Errorf("in %s, the written version is delivered: %t, and once more: %t", namespace, first, again)
		}
	}
}
