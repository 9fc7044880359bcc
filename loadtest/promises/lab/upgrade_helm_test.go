// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

const keptValues = `
commonLabels: {team: platform}
podAnnotations: {owner: ops}
extraEnv: [{name: FLEETGATE_LOG_LEVEL, value: info}]
resources: {requests: {cpu: 150m}}
storage: {size: 2Gi}
xdsService: {enabled: true}`

// TestMeasureHelmUpgrade installs the chart of the last release with values, and upgrades it as the manual says, while
// requests flow and routes change. It goes back, and forward again with --reuse-values.
func TestMeasureHelmUpgrade(t *testing.T) {
	commands, err := readme.Section(deploy+"docs/upgrade.md", "## With Helm")
	if err != nil || len(commands) != 1 || !strings.Contains(commands[0].Line, "--reset-then-reuse-values") {
		t.Fatalf("the manual upgrades with %v: %v", commands, err)
	}
	if !measuring {
		t.Skip("takes some minutes: make measure runs it")
	}
	u := startsForEarlier(t, lastRelease, "standard", 1)
	file := filepath.Join(u.dir, "values.yaml")
	u.must(os.WriteFile(file, []byte(keptValues), 0o600))
	u.enters(0, fmt.Sprintf("helm install fleetgate %s/deploy/chart -n %s --create-namespace --values %s --set image=%s",
		u.release.Source, install.Namespace, file, u.earlier))
	u.allWell(3)
	u.hasGateway(u.c)
	values := func() string {
		return u.enters(0, "helm get values fleetgate -n "+install.Namespace+" | grep -v ^image:") +
			u.kubectl("-n", install.Namespace, "get", "pod/fleetgate-0", "service/fleetgate-elsewhere", "-o",
				`jsonpath={..labels.team} {..annotations.owner} {..env[-1:]} {..requests} {..loadBalancer.ingress}`)
	}
	before := values()
	u.loads()
	defer u.end()
	upgrade := strings.NewReplacer(helmInstall.replace...).Replace(commands[0].Line)
	for _, step := range []struct{ line, image string }{{upgrade, "fleetgate"},
		{"helm rollback fleetgate -n " + install.Namespace, u.earlier},
		{strings.Replace(upgrade, "--reset-then-reuse-values", "--reuse-values", 1), "fleetgate"}} {
		u.changesRoutesDuring(func() error {
			if out, err := u.bench.shell(readmePrelude + operatorPrelude + step.line + " && kubectl -n " +
				install.Namespace + " rollout status statefulset/fleetgate " + patience); err != nil {
				return fmt.Errorf("%s: %w\n%s", step.line, err, out)
			}
			return nil
		})
		u.everythingRuns(step.image)
		if after := values(); after != before {
			t.Errorf("after %s, the values are\n%s\nwant\n%s", step.line, after, before)
		}
	}
	u.whileRoutesChange("## Finish")
	u.says(upgradeFinished, "upgrade", "status")
	u.followsSection(section{page: "scaling.md", heading: "## Spread the voters"})
	u.allWell(3)
	const shared = "share the zone local" // The cluster has one node.
	u.enters(0, "fleetgate --context "+u.c.Name+" status --timeout 2m", "notice: the voters fleetgate-0, ", shared)
	u.enters(0, "fleetgate --context "+u.c.Name+" check", "warn ", shared, "ready for the upgrade")
}
