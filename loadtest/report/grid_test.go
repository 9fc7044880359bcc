// SPDX-License-Identifier: Apache-2.0

package report

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// TestGridEstimatesWhatWasNotMeasured: the costs are the sum of a constant, a part proportional to the proxies, and a
// part proportional to routes times replicas. The grid estimates them correctly at sizes that were not measured, and at
// a larger size that a target names.
func TestGridEstimatesWhatWasNotMeasured(t *testing.T) {
	cost := func(s size) float64 {
		return 0.004 + 0.0001*float64(s["proxies"]) + 0.000001*float64(s["routes"]*s["replicas"])
	}
	run := newSampler(1, "scaling", "").run
	for _, s := range []size{
		{"routes": 1000, "replicas": 1, "proxies": 1}, {"routes": 1000, "replicas": 1, "proxies": 100},
		{"routes": 1000, "replicas": 1, "proxies": 1000}, {"routes": 1000, "replicas": 3, "proxies": 1},
		{"routes": 1000, "replicas": 3, "proxies": 100}, {"routes": 10000, "replicas": 1, "proxies": 1},
		{"routes": 10000, "replicas": 3, "proxies": 1}, {"routes": 10000, "replicas": 1, "proxies": 100},
	} {
		run.Series = append(run.Series, result.Series{
			Subject: result.Fleetgate, Metric: "cpu-per-change", Size: s, Values: []float64{cost(s)},
		})
	}
	s := study{runs: []*result.Run{run}, rows: groupRows([]*result.Run{run})}
	tables := s.grids([]target{{At: size{"routes": 100000}}})
	if len(tables) != 1 {
		t.Fatalf("%d tables, want one for the only metric", len(tables))
	}
	var text strings.Builder
	if err := tables[0].text(&text); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"1 replica, 1,000 routes 5.1 ms 15 ms 105 ms",           // measured
		"3 replicas, 10,000 routes 34.1 ms ~ 44 ms ~ 134 ms",    // only the first is measured
		"3 replicas, 100,000 routes ~ 304 ms ~ 314 ms ~ 404 ms", // beyond the measured sizes
		"the median error is 0 %, and the largest 0 %",
	} {
		if !strings.Contains(strings.Join(strings.Fields(text.String()), " "), want) {
			t.Errorf("%q is missing in\n%s", want, text.String())
		}
	}
}
