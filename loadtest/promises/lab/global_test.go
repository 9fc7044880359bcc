// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// blocksEverywhere applies the first policy of the manual's page in the home cluster, with the commands of that page.
func (y yard) blocksEverywhere() {
	y.Helper()
	const page = "global-policies.md"
	text, err := os.ReadFile(deploy + "docs/" + page)
	if err != nil {
		y.Fatal(err)
	}
	_, manifest, _ := strings.Cut(string(text), "```yaml\n")
	manifest, _, _ = strings.Cut(manifest, "```")
	file := filepath.Join(y.TempDir(), "block.yaml")
	if err := os.WriteFile(file, []byte(manifest), 0o600); err != nil {
		y.Fatal(err)
	}
	y.followsSection(section{page: page, heading: "## Block something now",
		replace: []string{"--context home", "--context " + y.c.Name, "block.yaml", file},
		shows:   map[string]string{"plan": "applies to 2 of 2 Gateways"}})
	y.until("the status counts both clusters", func() bool {
		return strings.Contains(y.kubectl("get", "-f", file, "-o", "json"), "enforced in 2 of 2 clusters")
	})
}

// isBlocked checks that the first answer of an Envoy for the blocked path is a refusal.
func (y yard) isBlocked(after string) {
	y.Helper()
	y.eventually(after, y.address, "by-edge.example/actuator", func(r *http.Response, _ string, err error) bool {
		if err == nil && r.StatusCode != http.StatusForbidden {
			y.Errorf("%s: the blocked path gets %s", after, r.Status)
		}
		return err == nil
	})
}

// TestMeasureBrakeBehindEdgeReplicas: a global policy that refuses the clients of a TCPRoute is rolled back, even where
// edge replicas serve the Envoys.
func TestMeasureBrakeBehindEdgeReplicas(t *testing.T) {
	if !measuring {
		t.Skip("takes two minutes: make measure runs it")
	}
	c := campaign{startClusters(t, 2), map[string]*requests{}}
	defer c.end()
	c.starts(1)
	member := c.addsAsTheManualSays("", "")
	c.prints("2 connected to the group", true, "cluster", "show", member.c.Name)
	programs(member)
	member.kubectl("patch", "gtw/nginx-gateway", "--type=json", "-p",
		`[{"op": "add", "path": "/spec/listeners/-", "value": {"name": "tcp", "protocol": "TCP", "port": 9000}}]`)
	member.applies("{apiVersion: gateway.networking.k8s.io/v1, kind: TCPRoute, metadata: {name: db}, spec: {parentRefs: " +
		"[{name: nginx-gateway, sectionName: tcp}], rules: [{backendRefs: [{name: nginx-service, port: 8080}]}]}}")
	address := member.address("nginx-gateway") + ":9000"
	deny := func(addresses, global string) {
		c.applies("{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: block, namespace: " +
			"fleetgate-system}, spec: {global: {" + global + "}, addresses: {deny: [" + addresses + "]}}}")
	}
	deny("203.0.113.0/24", "emergency: true")
	c.prints("rollout Finished", true, "policy", "show", "block", "-n", "fleetgate-system")
	member.eventually("the TCPRoute", address, "db", isWelcome)

	deny("10.0.0.0/8, 127.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16", "")
	isRefused := func(_ *http.Response, _ string, err error) bool { return err != nil }
	member.eventually("the new version", address, "db", isRefused)
	member.eventually("the brake", address, "db", isWelcome)
	c.prints("connections, and the limit for new refusals is 10%", false, "status")
}
