// SPDX-License-Identifier: Apache-2.0

package upgradecheck

import (
	"fmt"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestMatchesWithRefusedSpellingsAreNamed(t *testing.T) {
	const web = "backendRefs: [{name: web, port: 80}]"
	login := web + ", filters: " + auth("protocol: HTTP, http: {}")
	at := func(name, host, rule string, paths ...string) string {
		matches := ""
		for _, path := range paths {
			matches += "{path: {value: " + path + "}}, "
		}
		return object("HTTPRoute", name, fmt.Sprintf("parentRefs: [{name: gw}], hostnames: [%s.example], "+
			"rules: [{matches: [%s], %s}]", host, matches, rule))
	}
	manifests := replicatest.GatewayWith("80") + replicatest.OneBackend +
		at("exposed", "a", login, "/admin", "/metrics") + at("open", "a", web, "/") +
		at("alone", "b", login, "/admin") + at("apart", "b", web, "/shop") + at("whole", "c", login, "/admin", "/")
	got := compiled(t, format.ProtectedPaths-1, true, manifests, "x").find(t, "Other spellings")
	if len(got.Objects) != 1 || got.Objects[0].Name != "exposed" || got.Objects[0].Matches != "/admin, /metrics" {
		t.Errorf("the change names %v", got.Objects)
	}
}
