// SPDX-License-Identifier: Apache-2.0

package prometheus

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
)

const deploy = "../../../deploy/"

func read(t *testing.T, file string) []byte {
	t.Helper()
	text, err := os.ReadFile(deploy + file)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// annotations returns the queries of a dashboard's annotations. Unlike those of panels, they often have no result.
func annotations(t *testing.T, file string) []DashboardQuery {
	t.Helper()
	var d struct {
		Annotations struct{ List []DashboardQuery }
	}
	if err := json.Unmarshal(read(t, "chart/dashboards/"+file), &d); err != nil || len(d.Annotations.List) == 0 {
		t.Fatalf("%s has no annotations: %v", file, err)
	}
	return d.Annotations.List
}

// TestDashboardsUseKnownMetrics is the quick counterpart of the lab TestMeasureMonitoring. Other tests hold the tables
// of the manual to the metrics that exist.
func TestDashboardsUseKnownMetrics(t *testing.T) {
	s, metric := Start(t, ""), regexp.MustCompile(`fleetgate_\w+`)
	manual := string(read(t, "docs/metrics.md")) + string(read(t, "docs/monitoring.md"))
	for _, file := range []string{"fleet.json", "traffic.json"} {
		queries, err := DashboardQueries(read(t, "chart/dashboards/"+file), nil)
		if err != nil || len(queries) == 0 {
			t.Fatalf("%s has %d queries: %v", file, len(queries), err)
		}
		for _, q := range append(queries, annotations(t, file)...) {
			if _, err := s.Query(q.Expr); err != nil {
				t.Errorf("%s: %v", q.Source, err)
			}
			for _, name := range metric.FindAllString(q.Expr, -1) {
				histogram := strings.TrimSuffix(strings.TrimSuffix(name, "_bucket"), "_count")
				if !strings.Contains(manual, "| `"+name+"` |") && !strings.Contains(manual, "| `"+histogram+"` |") {
					t.Errorf("%s: the manual has no metric %s", q.Source, name)
				}
			}
		}
	}
}

func TestShowsNeedsANumberWithItsLabels(t *testing.T) {
	s := Start(t, "")
	const labelled = `label_replace(vector(0), "pod", "a", "", "")`
	for expr, want := range map[string]bool{labelled: true, labelled + " / 0": false, "vector(1)": false, "up": false} {
		if err := s.CheckHasData(DashboardQuery{Expr: expr, Labels: []string{"pod"}}); (err == nil) != want {
			t.Errorf("%s: %v", expr, err)
		}
	}
}
