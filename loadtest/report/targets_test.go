// SPDX-License-Identifier: Apache-2.0

package report

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

func TestTargetsAreMetOrMissed(t *testing.T) {
	few, many := size{"tenants": 200}, size{"tenants": 2000}
	wantLines(t, newReport(t, runOf("saas",
		versus("tenant-ready", few, 1, 8), versus("tenant-ready", many, 1.3, 8),
		versus("proxy-cpu-per-tenant", few, 1, 7.96), versus("proxy-cpu-per-tenant", many, 1, 8),
		versus("cpu-per-tenant", few, 2, 1), versus("cpu-per-tenant", many, 5, 100),
		versus("cpu-per-renewal", few, 1, 1), versus("cpu-per-renewal", many, 2, 1),
		versus("cpu-per-change", few, 0, 1), versus("cpu-per-change", many, 1, 1),
		versus("proxy-memory", many, 1, 1),
		versus("request-cpu-plain", nil, 1.04, 1), versus("request-cpu-limit", nil, 1.5, 1),
		[]result.Series{{Subject: result.Fleetgate, Metric: "proxy-peak-memory", Size: size{"tenants": 10000},
			Values: []float64{1 << 30, 2 << 30, 1 << 30}}},
	)),
		"One more tenant: until it answers|200 tenants|8x better than Envoy Gateway|8x better|met",
		"|200 tenants|at most 1.25x Envoy's CPU time for it|1x that|met",
		"|2,000 tenants|at most 1.25x Envoy's CPU time for it|1.3x that|missed",
		"One more tenant: CPU of one Envoy|200 tenants|8x better than Envoy Gateway|7.96x better|missed",
		"One more tenant: CPU of all replicas|200 tenants|10x better than Envoy Gateway|2x worse|missed",
		"|2,000 tenants|at most 3x that with 200 tenants|2.5x that|met",
		"Renewed certificate: CPU of all replicas|2,000 tenants|at most 1.5x that with 200 tenants|2x that|missed",
		"Changed route: CPU of all replicas|2,000 tenants|at most 1.5x that with 200 tenants|"+
			"no ratio: one figure is 0|missed",
		"Memory of one Envoy|2,000 tenants|better than Envoy Gateway|1x better|missed",
		"Peak memory of one Envoy|10,000 tenants|at most 1.5 GiB|2 GiB|missed",
		"Request with no policy: CPU of the proxy|at most 1.12x that of Envoy Gateway|1.04x that|met",
		"Request with a limit by address: CPU of the proxy|at most 1.4x that of Envoy Gateway|1.5x that|missed",
	)
}

func TestTargetsNeedBothFiguresInOneRun(t *testing.T) {
	few, many := size{"tenants": 200}, size{"tenants": 2000}
	r := newReport(t,
		runOf("saas", versus("cpu-per-tenant", few, 1, 1)[:1], versus("cpu-per-tenant", many, 1, 1)[1:]),
		runOf("saas", versus("cpu-per-tenant", many, 1, 1)[:1]),
		runOf("churn", versus("change-visible", size{"routes": 1000}, 1, 20)),
	)
	if lines := r.targetsTable.Lines; len(lines) > 0 {
		t.Errorf("these runs measured no target, but the table has %v", lines)
	}
}

func TestTargetsAreWellFormed(t *testing.T) {
	all, err := readTargets()
	if err != nil {
		t.Fatal(err)
	}
	for _, target := range all {
		metric := result.Find(target.Metric)
		switch {
		case metric.Title == target.Metric:
			t.Errorf("%s: there is no metric %q", target.Name, target.Metric)
		case target.Against != "" && ((target.Better >= 1) == (target.Most > 0) || target.From != nil):
			t.Errorf("%s: against needs either better or most, and no from", target.Name)
		case target.Floor != "":
			if floor := result.Find(target.Floor); floor.Title == target.Floor || target.Most <= 0 {
				t.Errorf("%s: floor needs a metric, and most", target.Name)
			}
		case target.Against == "" && target.From == nil && metric.Unit != result.Bytes && metric.Unit != result.Count:
			t.Errorf("%s depends on the speed of the machine: set against or from", target.Name)
		}
	}
}
