package upgradecheck

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestChangesOfTokensAreNamed(t *testing.T) {
	manifests := replicatest.GatewayWith("80") + replicatest.OneBackend
	for name, fields := range map[string]string{"plain": "", "audience": "audiences: [a]",
		"header": "claimHeaders: [{claim: sub, header: X-User}]", "cookie": "from: [{cookie: token}]",
		"scheme": "from: [{header: Authorization, prefix: 'Token '}]"} {
		manifests += route(name, "backendRefs: [{name: web, port: 80}]") + fmt.Sprintf(`
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: %[1]s}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %[1]s}]
  authentication: {jwt: {issuer: i, keys: {url: "https://login.example"}, %[2]s}}
`, name, fields)
	}
	g := compiled(t, format.AccessRules-1, true, manifests, "a")
	for word, want := range map[string]string{"claim aud": "a/audience", "2^53": "a/header",
		"as in bearer": "a/audience a/header a/plain a/scheme"} {
		if got := names(g.find(t, word)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("the change %q names %q, want %s", word, got, want)
		}
	}
}
