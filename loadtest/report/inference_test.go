// SPDX-License-Identifier: Apache-2.0

package report

import (
	"slices"
	"strings"
	"testing"

	"gonum.org/v1/gonum/stat"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

// inferenceTable has the notes of a run of the study inference, and a row for each way to balance.
func inferenceTable(run committed) string {
	rows := [][]string{{"until a simulated server's first event", "requests", "mean", "median", "90th percentile",
		"99th percentile"}}
	for _, balancer := range []string{"llm-d's picker", "least requests", "round robin"} {
		times := slices.Sorted(slices.Values(run.of(result.Fleetgate+" with "+balancer, "first-event", nil)))
		row := []string{balancer, thousands(float64(len(times))), format(stat.Mean(times, nil), result.Seconds)}
		for _, share := range []float64{0.5, 0.9, 0.99} {
			row = append(row, format(stat.Quantile(share, stat.Empirical, times, nil), result.Seconds))
		}
		rows = append(rows, row)
	}
	return strings.Join(run.Notes, "\n") + "\n\n" + readme.Table(rows)
}

func TestInferenceTable(t *testing.T) {
	run := &result.Run{Notes: []string{"A note."}, Series: []result.Series{
		{Subject: "fleetgate with round robin", Metric: "first-event", Values: []float64{0.9, 0.1, 0.2}},
		{Subject: "fleetgate with least requests", Metric: "first-event", Values: []float64{0.5}},
		{Subject: "fleetgate with llm-d's picker", Metric: "first-event", Values: []float64{0.3}},
	}}
	got := inferenceTable(committed{run, t, "sample"})
	for _, want := range []string{"A note.", "| llm-d's picker | 1 | 300 ms |",
		"| round robin | 3 | 400 ms | 200 ms | 900 ms | 900 ms |"} {
		if !strings.Contains(got, want) {
			t.Errorf("the table lacks %q:\n%s", want, got)
		}
	}
}
