// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/deploy"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/xds"
)

// upgrade is a group of an earlier release, with a real Envoy in its first cluster.
type upgrade struct {
	*watched
	group    *local.Group
	link     string // the replicas run the program that it points to
	released string
	port     int
	most     int // shards of one replica, after any restart
}

// answers holds what the Envoy must answer for each host, at all times. Neither route needs a backend.
var answers = map[string]int{"open.example": http.StatusFound, "closed.example": http.StatusForbidden}

func (u *upgrade) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

// createRoutes creates an open and a protected route.
func (u *upgrade) createRoutes() {
	definition, err := deploy.CRDs.ReadFile("crds/fleetgate.io_accesspolicies.yaml")
	u.must(err)
	u.Apply("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/accesspolicies.fleetgate.io", string(definition))
	u.Apply("/apis/fleetgate.io/v1alpha1/namespaces/default/accesspolicies/closed", `{apiVersion: fleetgate.io/v1alpha1,
  kind: AccessPolicy, metadata: {name: closed}, spec: {addresses: {allow: [192.0.2.0/24]},
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: closed}]}}`)
	u.must(u.Do("PATCH", apiserver.GatewayPath("default", "gateways", "gw"), "application/json-patch+json",
		fmt.Sprintf(`[{"op": "replace", "path": "/spec/listeners/0/port", "value": %d}]`, u.port), nil))
	for _, name := range []string{"open", "closed"} {
		u.Apply(apiserver.GatewayPath("default", "httproutes", name), `{apiVersion: gateway.networking.k8s.io/v1,
  kind: HTTPRoute, metadata: {name: `+name+`}, spec: {parentRefs: [{name: gw}], hostnames: [`+name+`.example],
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {hostname: elsewhere.example}}]}]}}`)
	}
}

func (u *upgrade) startEnvoy() {
	who := xds.Identity{Cluster: local.Cluster, Namespace: "default", Gateway: "gw", Proxy: "envoy"}
	cert, key, err := u.group.Proxies.Issue(u.t.TempDir(), "proxy", nil, []string{who.URI().String()}, true, false)
	u.must(err)
	bootstrap, err := xds.Bootstrap(xds.BootstrapConfig{ProxyID: who.Proxy, FleetCluster: who.Fleet(),
		XDSAddresses: u.group.XDS(), CertFile: cert, KeyFile: key, CAFile: u.group.Proxies.CertFile(),
		ServerName: local.ServerName})
	u.must(err)
	realenvoy.Start(u.t, string(bootstrap), "starting workers")
	u.WaitFor("the answers of Envoy", func() bool { return u.request() == nil })
}

// request sends a request to each route.
func (u *upgrade) request() error {
	for host, want := range answers {
		req, _ := http.NewRequest(http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/", u.port), nil) // The URL is valid.
		req.Host = host
		resp, err := http.DefaultTransport.RoundTrip(req)
		if err != nil {
			return err
		}
		_ = resp.Body.Close()
		if resp.StatusCode != want {
			return fmt.Errorf("%s answers %d, want %d", host, resp.StatusCode, want)
		}
	}
	return nil
}

// keepRequesting sends requests until the test ends.
func (u *upgrade) keepRequesting() {
	var running sync.WaitGroup
	running.Go(func() {
		sent := 0
		for tick := time.Tick(20 * time.Millisecond); u.t.Context().Err() == nil; <-tick {
			if err := u.request(); err != nil {
				u.t.Error(err)
				break
			}
			sent += len(answers)
		}
		u.t.Logf("%d requests were sent", sent)
	})
	u.t.Cleanup(running.Wait)
}

func (u *upgrade) install(program string) {
	_ = os.Remove(u.link) // It is missing at first.
	u.must(os.Symlink(program, u.link))
}

// roll restarts replicas with a program, the last first, as a StatefulSet does.
func (u *upgrade) roll(program string, replicas []*local.Replica) {
	u.install(program)
	for _, r := range slices.Backward(replicas) {
		u.must(r.Stop())
		u.must(r.Start())
		ctx, cancel := context.WithTimeout(u.t.Context(), apiserver.Patience)
		u.must(r.Ready(ctx))
		cancel()
		u.change(u.group)
		u.askReleased(r)
		owned := map[string]int{}
		for _, s := range u.view(u.group, "the shards", api.Query{Only: api.NoObjects}, hasLeader).Shards {
			owned[s.Owner]++
			u.most = max(u.most, owned[s.Owner])
		}
	}
}

func hasLeader(v api.View) bool { return v.Leader != "" }

// askReleased checks that the released command line finds the last change live, and each route in each cluster.
func (u *upgrade) askReleased(r *local.Replica) {
	run := func(args ...string) (string, error) {
		out, err := exec.CommandContext(u.t.Context(), u.released, append(args, "--server", r.Admin)...).CombinedOutput()
		return string(out), err
	}
	if out, err := run("wait", "httproute/tenant-0", "-n", "tenant-0", "--cluster", local.Cluster, "--generation",
		fmt.Sprint(1+u.changes), "--timeout", apiserver.Patience.String()); err != nil {
		u.t.Fatalf("the released wait, at %s: %v: %s", r.Name, err, out)
	}
	u.WaitFor("the released route list", func() bool {
		out, err := run("route", "list", "-n", "tenant-0")
		return err == nil && strings.Count(out, fmt.Sprintf("change-%d.example", u.changes)) == len(u.clusters) &&
			!strings.Contains(out, "not being read")
	})
}

// TestMeasureUpgradeOfALargeGroup upgrades the last release, goes back, upgrades it again, and finishes.
func TestMeasureUpgradeOfALargeGroup(t *testing.T) { upgradesLargeGroup(t, "942debe7") }

// TestMeasureUpgradeOfALargeGroupWithOneWriter is the same for v0.4.0, whose leader writes to all clusters.
func TestMeasureUpgradeOfALargeGroupWithOneWriter(t *testing.T) {
	if !measuring() {
		t.Skip("takes minutes: make measure runs it")
	}
	upgradesLargeGroup(t, "d03a56da")
}

func upgradesLargeGroup(t *testing.T, commit string) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	clusters, tenants, replicas, back := 2, 1, 4, 1
	if measuring() {
		clusters, tenants, replicas, back = 30, 20, 9, 9
	}
	u := &upgrade{watched: newWatched(t, clusters, tenants), link: filepath.Join(t.TempDir(), "fleetgate"),
		port: freeport.Take(t)}
	program, err := findProgram()
	u.must(err)
	u.released, err = build.EarlierProgram(t.Context(), commit, t.Output())
	u.must(err)
	u.createRoutes()
	u.install(u.released)
	u.group = u.start(u.link, replicas)
	u.startEnvoy()
	u.keepRequesting()

	u.roll(program, u.group.Replicas[replicas-back:])
	u.roll(u.released, u.group.Replicas[replicas-back:])
	u.roll(program, u.group.Replicas)
	u.WaitFor("the end of the upgrade", func() bool {
		return exec.CommandContext(t.Context(), program, "upgrade", "finish", "--yes", "--server",
			u.group.Replicas[0].Admin).Run() == nil
	})
	u.view(u.group, "other writers", api.Query{Only: api.NoObjects}, func(v api.View) bool {
		byAnother := func(c api.MemberCluster) bool { return c.Writer != "" && c.Writer != v.Leader }
		return slices.ContainsFunc(v.Clusters, byAnother) ||
			!slices.ContainsFunc(v.Shards, func(s api.Shard) bool { return s.Owner != v.Leader })
	})
	u.change(u.group)
	u.askReleased(u.group.Replicas[replicas-1])
	t.Logf("one replica had at most %d of %d shards", u.most, 16*clusters)
	if measuring() && u.most > 16*clusters/2 {
		t.Error("the upgrade has moved most shards to one replica")
	}
}
