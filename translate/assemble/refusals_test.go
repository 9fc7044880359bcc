// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// protectedHost returns the changes for a host with an unprotected "/" and n routes that answer 403. match is a format
// string that takes the number of the route.
func protectedHost(t *testing.T, level, n int, match string) []Change {
	t.Helper()
	w, g, backend := newWorld(t), gatewayKey("infra", "gw"), serviceKey("infra", "web")
	gw := gatewayRecord(g, "one", httpListener("http", "", 80))
	gw.Level = level
	changes := append(w.service(backend), w.put(classKey("one"), class("one", ours)), w.put(g, gw))
	for i := range n + 1 {
		k := routeKey("infra", fmt.Sprint("r", i))
		r := rule(t, k, 0, backend, "prefix /")
		if i > 0 {
			r = rule(t, k, 0, backend, fmt.Sprintf(match, i))
			m := &r.Matches[0]
			m.Bytes, _ = envoy.Marshal(&routev3.Route{Name: m.Name, Match: compiled.Decode(m.Bytes).Match,
				Action: envoy.DirectResponse(403)})
		}
		changes = append(changes, w.put(k, routeRecord(k, []string{"a.example"}, []record.Parent{parentOf(g)}, r),
			refsOf(backend)...))
	}
	return changes
}

// TestRefusalsGrowWithTheRoutes guards against a copy of all refusals in each leaf of a tree.
func TestRefusalsGrowWithTheRoutes(t *testing.T) {
	size := func(level, n int, match string) (bytes int) {
		for _, r := range New(testConfig).Apply(protectedHost(t, level, n, match)).Fleets[0].Resources {
			for i := 0; r.Type == resource.Route && i < len(r.Bytes); i++ {
				bytes += len(r.Bytes[i])
			}
		}
		return bytes
	}
	// The last paths all have the same folded key.
	for _, match := range []string{"prefix /p%d", "exact /a/b%d", "method /%%C3%%A9%d", "prefix /a;%d"} {
		small, large := size(format.ProtectedPaths, 100, match), size(format.ProtectedPaths, 1000, match)
		if without := size(format.ProtectedPaths-1, 100, match); small <= without || large > 15*small {
			t.Errorf("%s: 100 routes take %d bytes, and %d without refusals. 1,000 take %d", match, small, without, large)
		}
	}
}
