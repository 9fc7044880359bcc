// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// TestLongRunInShort is too short to judge growth. It fails for a wrong response, or a change that is not served.
func TestLongRunInShort(t *testing.T) {
	if testing.Short() {
		t.Skip("starts two clusters")
	}
	step := &longRun{Clusters: 2, Tenants: 8, For: 20 * time.Second, Rate: 4, Restart: 12 * time.Second}
	run, err := study.Run(t.Context(), study.Study{Steps: []study.Planned{{Step: step}}}, study.Options{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	read := map[string]bool{}
	for _, s := range run.Series {
		read[s.Metric] = read[s.Metric] || s.Values[0] > 0
	}
	for _, metric := range []string{"requests", "long-changes", "long-store", "long-raft-log", "long-envoy-memory",
		"long-agent-files", "long-replica-goroutines", "long-agent-goroutines"} {
		if !read[metric] {
			t.Errorf("the run has no %s", metric)
		}
	}
}

func TestOnlyWhatLevelsOffPasses(t *testing.T) {
	for name, c := range map[string]struct {
		at     func(minute int) int
		passes bool
	}{
		"steady":          {func(int) int { return 100 }, true},
		"a warm-up":       {func(m int) int { return 100 + 5*min(m, 40) }, true},
		"a sawtooth":      {func(m int) int { return 100 + 10*(m%25) }, true},
		"a late spike":    {func(m int) int { return 100 + 900*(m/118) }, true},
		"a leak":          {func(m int) int { return 200 + m }, false},
		"a rising saw":    {func(m int) int { return 100 + 2*m + 5*(m%10) }, false},
		"a late leak":     {func(m int) int { return 100 + max(0, m-70) }, false},
		"nothing is read": {func(int) int { return 0 }, false},
	} {
		g := gauges{values: map[string][]float64{}}
		for minute := range 120 {
			g.values["memory"] = append(g.values["memory"], float64(c.at(minute)))
		}
		if err := g.judge(0.1); (err == nil) != c.passes {
			t.Errorf("%s: the verdict is %v", name, err)
		}
	}
}
