// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// TestRejectedGateway: Envoy cannot open the port of a new listener. The previous version keeps serving, and the status
// says so until the Gateway is corrected.
func TestRejectedGateway(t *testing.T) {
	r := start(t, map[string]string{"gateway.yaml": base, "web.yaml": backend("default", "a") + "---\n" +
		route("default", "web", "/", "a")}, "--replicas", "1")
	good, taken := strings.ReplaceAll(base, "PORT", strconv.Itoa(r.port)), freeport.Take(t)
	occupy(t, fmt.Sprint("127.0.0.1:", taken))
	r.save("gateway.yaml", good+fmt.Sprintf("  - {name: two, protocol: HTTP, port: %d}\n", taken))
	r.says("the previous version is still served", "status")
	r.serves("/", "a-")
	r.save("gateway.yaml", good)
	r.programmed()
}
