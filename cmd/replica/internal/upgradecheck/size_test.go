// SPDX-License-Identifier: Apache-2.0

package upgradecheck

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestRoutesNearTheSizeLimitAreNamed(t *testing.T) {
	const web = "backendRefs: [{name: web, port: 80}]"
	var matches, ranges string
	for i := range 64 {
		matches += fmt.Sprintf("{path: {value: /%d}},", i)
	}
	for i := range 120 {
		ranges += fmt.Sprintf("10.100.%d.0/24,", 2*i)
	}
	rule := web + ", matches: [" + matches + "]"
	g := compiled(t, format.NamedRefusals-1, true, replicatest.GatewayWith("80")+route("small", web)+
		route("large", rule+"}, {"+rule)+`
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: office}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: small}
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: large}
  addresses: {allow: [`+ranges+`]}
`+replicatest.OneBackend, "eu")
	if got := names(g.find(t, "size limit")); !slices.Equal(got, []string{"eu/large"}) {
		t.Errorf("named %q", got)
	}
}
