package translate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestExplanationsAreLinearInTenants: explain reads the listener of a port, which has all tenants, only once.
func TestExplanationsAreLinearInTenants(t *testing.T) {
	head := envoyClass + secretOf("cert", certificates()["ecdsa"]) + `kind: Gateway
metadata: {namespace: shop, name: gw}
spec: {gatewayClassName: envoy, allowedListeners: {namespaces: {from: Same}}, listeners: [{name: http, port: 80, protocol: HTTP}]}
`
	allocations := func(tenants int) float64 {
		manifests, r := head, newRig(t)
		for i := range tenants {
			manifests += fmt.Sprintf(`---
kind: ListenerSet
metadata: {namespace: shop, name: t%[1]d}
spec: {parentRef: {name: gw}, listeners: [{name: web, port: 443, protocol: HTTPS, hostname: t%[1]d.example, tls: {certificateRefs: [{name: cert}]}}]}
`, i)
		}
		r.assemble(manifests)
		gateway := record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindGateway, Name: "gw"}
		return testing.AllocsPerRun(3, func() {
			for request, want := range map[string]string{"GET https://t1.example": "answers 404",
				"GET https://t1.example|Host: t2.example": "answers 421", "GET https://nobody.example": "no connection"} {
				if a, err := explain.Gateway(r.state, gateway, probeOf(t, request)); !strings.HasPrefix(a.String(), want) {
					t.Fatalf("%s among %d tenants: %s (%v), want %s", request, tenants, a, err, want)
				}
			}
		})
	}
	few, many := allocations(30), allocations(300)
	t.Logf("%.0f allocations among 30 tenants, and %.0f among 300", few, many)
	if many > 11*few {
		t.Error("they grow faster than the tenants")
	}
}
