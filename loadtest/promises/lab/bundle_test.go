// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// enters runs a command line as an operator does, checks its exit code and what it prints, and returns that.
func (b bench) enters(code int, line string, shows ...string) string {
	b.Helper()
	out, err := b.shell(fmt.Sprintf("%s%s%s\nexits %d\n", readmePrelude, operatorPrelude, line, code))
	for _, text := range shows {
		if !strings.Contains(out, text) {
			err = fmt.Errorf("it does not print %q", text)
		}
	}
	if err != nil {
		b.Fatalf("%s: %v\n%.5000s", line, err, out)
	}
	return strings.TrimSuffix(out, "\x1e")
}

func checksBeforeInstalling(b bench) {
	b.followsSection(section{page: "install.md", heading: "## Check the cluster", replace: []string{"home", b.c.Name},
		shows: map[string]string{"check": "ready for the installation"}})
	b.enters(2, "fleetgate --context "+b.c.Name+" check --storage-class fast", "there is no StorageClass fast")
}

// isCollected needs the Gateway of the step before it.
func isCollected(b bench) {
	fleetgate, home := "fleetgate --context "+b.c.Name, []string{"home", b.c.Name}
	b.until("an upgrade could begin", func() bool { _, err := b.replica("fleetgate-0", "check"); return err == nil })
	b.kubectl("-n", install.Namespace, "rollout", "status", "statefulset/fleetgate", patience)
	b.followsSection(section{page: "upgrade.md", heading: "## Check first", replace: home,
		shows: map[string]string{"check": "ready for the upgrade"}})

	var pod, node string
	b.until("the Gateway has one pod, whose Envoy is connected", func() bool {
		pod, node, _ = strings.Cut(b.kubectl("get", "pods", "-l",
			"gateway.networking.k8s.io/gateway-name=nginx-gateway",
			"-o", "jsonpath={.items[*].metadata.name} {.items[*].spec.nodeName}"), " ")
		out, _ := b.replica("fleetgate-0", "proxy", "show", pod)
		return !strings.Contains(node, " ") && strings.Contains(out, "Current")
	})
	b.Log(b.enters(0, fleetgate+" proxy show "+pod, "default/nginx-gateway"))
	b.enters(0, fleetgate+" proxy show "+pod+" -o 'jsonpath=[{.items[0].node}]'", "["+node+"]")
	b.kubectl("label", "httproute", "nginx-route", "team=web")
	b.until("the label selects the route", func() bool {
		out, _ := b.replica("fleetgate-0", "route", "list", "-l", "team=web", "-o", "name")
		return strings.Contains(out, "httproute/nginx-route")
	})

	b.kubectl("-n", install.Namespace, "annotate", "pod", "fleetgate-0", "token=planted-annotation")
	dir := b.TempDir()
	b.followsSection(section{page: "troubleshooting.md", heading: "## Report a bug",
		replace: append(home, " bundle", " bundle "+dir)})
	archive := filepath.Join(dir, "*.tar.gz")
	b.Log(b.enters(0, "tar tzf "+archive, "logs/fleetgate-2.log", "replicas/fleetgate-2/metrics.txt",
		"kubernetes/events.json", "nginx-gateway.json"))
	all := b.enters(0, "tar xzOf "+archive, "replica is up", pod, `"replica": "fleetgate-`)
	for _, secret := range []string{"planted-", "PRIVATE KEY", "FLEETGATE_PEERS"} {
		if strings.Contains(all, secret) {
			b.Errorf("the bundle has %q", secret)
		}
	}
}
