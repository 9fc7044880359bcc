package distribution

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/loadtest/local"
)

// planner starts a replica with one Gateway and ten routes in each namespace. It returns a function that times the
// command which plans a change of one route.
func planner(t *testing.T, routes int) func() time.Duration {
	program, err := findProgram()
	if err != nil {
		t.Fatal(err)
	}
	manifests, file := filepath.Join(t.TempDir(), local.ClusterName(0)), filepath.Join(t.TempDir(), "new.yaml")
	if err := (scale{clusters: 1, routes: routes, namespaces: routes / 10}).writeRoutes(manifests); err != nil {
		t.Fatal(err)
	}
	changed := routeTo("shared", "tenant-0", "route-0", ", matches: [{path: {value: /new}}]")
	if err := os.WriteFile(file, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	g, err := local.Start(ctx, local.Config{Program: program, State: t.TempDir(), Manifests: []string{manifests}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Stop() })
	for c := (&client.Client{Servers: []string{g.Replicas[0].Admin}}); ; time.Sleep(100 * time.Millisecond) {
		v, err := c.View(ctx, api.Query{Only: api.NoObjects, OmitLive: true})
		if err == nil && slices.ContainsFunc(v.Clusters, func(c api.MemberCluster) bool { return c.State() == "Synced" }) {
			break
		} else if ctx.Err() != nil {
			t.Fatalf("the routes are not compiled: %v", err)
		}
	}
	return func() time.Duration {
		began := time.Now()
		out, err := exec.CommandContext(t.Context(), program, "plan", "-f", file, "--server",
			g.Replicas[0].Admin).CombinedOutput()
		if err != nil || !strings.Contains(string(out), "answers 404") {
			t.Fatalf("%v: %s", err, out)
		}
		return time.Since(began)
	}
}

// TestMeasurePlanOfOneRoute asks two replicas in turn, of which one has a hundred times as many routes, and is still
// writing their first statuses.
func TestMeasurePlanOfOneRoute(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	few, rounds := 10, 1
	if measuring() {
		few, rounds = 1000, 21
	}
	small, large := planner(t, few), planner(t, 100*few)
	var a, b []time.Duration
	for range rounds {
		a, b = append(a, small()), append(b, large())
	}
	t.Logf("among %d routes %v, among %d %v: %.2f times as long; the first ones took %v and %v", few, median(a), 100*few,
		median(b), float64(median(b))/float64(median(a)), a[0], b[0])
}
