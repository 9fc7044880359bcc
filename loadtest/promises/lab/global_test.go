// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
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
