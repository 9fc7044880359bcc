// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/baseline"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// TestMain builds fleetgate for the tests. The test program also runs as the process of a baseline.
func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == baseline.Command {
		if err := baseline.Serve(os.Stdin, os.Stdout); err != nil {
			panic(err)
		}
		return
	}
	dir, err := os.MkdirTemp("", "fleetgate-")
	if err != nil {
		panic(err)
	}
	if _, err := build.Command(context.Background(), "fleetgate", dir); err != nil {
		panic(err)
	}
	if err := os.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH")); err != nil {
		panic(err)
	}
	code := m.Run()
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// TestSteps runs each step with a handful of proxies. All must receive all changes, and no route may refer to a cluster
// that the proxy does not have.
func TestSteps(t *testing.T) {
	all := []string{result.Fleetgate}
	for _, kind := range baseline.Kinds {
		all = append(all, string(kind))
	}
	for _, c := range []struct {
		step     string
		metric   string
		subjects []string
		values   int // of each subject
	}{
		{"fanout: {proxies: [4], routes: 2, changes: 2}", "all-proxies", all, 2},
		{"scaling: {proxies: [4], routes: 4, replicas: 3, clusters: 2, changes: 2}", "all-proxies", all[:1], 2},
		{"reconnect-storm: {proxies: [6], routes: 2, replicas: 3, rounds: 1}", "recovery", all[:1], 1},
		{"nack: {proxies: 4, routes: 2, rejecting: [50], changes: 2}", "rejecting-proxies", all[:1], 2},
	} {
		t.Run(c.step, func(t *testing.T) {
			if testing.Short() && !strings.HasPrefix(c.step, "fanout") {
				t.Skip("short: make lab runs it")
			}
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			s, err := study.Parse("test.yaml", []byte("steps:\n- "+c.step), Kinds)
			if err != nil {
				t.Fatal(err)
			}
			run, err := study.Run(ctx, s, study.Options{})
			if err != nil {
				t.Fatal(err)
			}
			for _, subject := range c.subjects {
				if got := values(run, subject, c.metric); len(got) != c.values {
					t.Errorf("%s of %s: got %v, want %d values", c.metric, subject, got, c.values)
				}
				if got := values(run, subject, "dangling-routes"); len(got) == 0 || slices.Max(got) != 0 {
					t.Errorf("dangling-routes of %s: got %v, want 0", subject, got)
				}
			}
		})
	}
}

func values(run *result.Run, subject, metric string) []float64 {
	for _, s := range run.Series {
		if s.Subject == subject && s.Metric == metric {
			return s.Values
		}
	}
	return nil
}
