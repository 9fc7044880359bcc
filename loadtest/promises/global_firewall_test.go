// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

const globalFirewall = `apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: inspect, namespace: fleetgate-system}
spec:
  global: {soakSeconds: 3600}
  firewall: {backendRef: {name: waf, port: 9001}}
---
apiVersion: v1
kind: Service
metadata: {name: waf, namespace: fleetgate-system}
spec: {ports: [{port: 9001}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: waf, namespace: fleetgate-system, labels: {kubernetes.io/service-name: waf}}
addressType: IPv4
ports: [{port: %d}]
endpoints: [{addresses: [127.0.0.1]}]
`

// TestMissingGlobalFirewallIsReportedUntilItRuns sends no request, so only Envoy's health check can notice the fault.
func TestMissingGlobalFirewallIsReportedUntilItRuns(t *testing.T) {
	long(t)
	s := startTwoSites(t)
	home, pod := filepath.Base(s.dir), &fragile{t: t, name: "waf", port: freeport.Take(t)}
	s.save("inspect.yaml", fmt.Sprintf(globalFirewall, pod.port))
	s.says("AccessPolicy fleetgate-system/inspect: FirewallUnreachable: Envoys in cluster "+home, "status")
	s.says("once Envoys can reach the firewall in cluster "+home+". Waiting: west", "policy", "list", "-o", "json")
	pod.begin()
	t.Cleanup(func() { _ = pod.Close() })
	s.until("the finding ends", soon, func() bool {
		text, _ := s.command("status")
		return strings.Contains(text, "leader") && !strings.Contains(text, "FirewallUnreachable")
	})
}
