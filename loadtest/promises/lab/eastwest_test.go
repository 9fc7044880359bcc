// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// TestMeasureReplacingEastWestGateways follows the manual several times, while one cluster sends all its requests to
// the other. Each Gateway is deleted as soon as `kubectl wait` has seen its successor Programmed.
func TestMeasureReplacingEastWestGateways(t *testing.T) {
	if !measuring {
		t.Skip("takes two minutes: make measure runs it")
	}
	c := campaign{startClusters(t, 2), map[string]*requests{}}
	defer c.end()
	c.starts(1)
	for i := range 2 {
		bench{t, c.r, c.r.Cluster(i)}.kubectl("apply", "--server-side", "-f", exportsCRD)
	}
	member := c.addsAsTheManualSays(" --edge=false", "")
	acceptsClass(c.bench)
	programs(c.bench)
	programs(member)
	home, away := yardOf(c.bench), yardOf(member)
	home.makeLoaded(1)
	c.importsFrom(home, away)
	home.allLive("load-")
	c.flows[home.c.Name] = fire([]yard{home}, 1, rate)

	gateway, _, _ := strings.Cut(farService, "---\n")
	old := "east-west"
	for round := range 5 {
		next := fmt.Sprint("east-west-", round)
		away.applies(strings.Replace(gateway, "east-west", next, 1))
		away.kubectl("-n", install.Namespace, "wait", "gtw/"+next, "--for=condition=Programmed", patience)
		away.kubectl("-n", install.Namespace, "delete", "gtw/"+old)
		c.flow(3 * rate)
		old = next
	}

	home.kubectl("patch", "httproute/load-0", "--type=json", "-p",
		`[{"op":"replace","path":"/spec/rules/0/backendRefs","value":[{"name":"nginx-service","port":8080}]}]`)
	home.allLive("load-")
	home.exports("far")
	away.kubectl("cordon", away.c.NodeName)
	away.kubectl("-n", install.Namespace, "delete", "pod", "--all", "--wait=false")
	dead := "no Envoy of its east-west Gateway " + old + " is ready"
	c.prints(dead, false, "cluster", "check", "home")
	c.prints(dead, true, "cluster", "drain", "home", "--dry-run")
}
