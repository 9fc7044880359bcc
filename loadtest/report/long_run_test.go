// SPDX-License-Identifier: Apache-2.0

package report

import (
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

var longRunResources = []quantity{
	{title: "a replica: memory", metric: "long-replica-memory"},
	{title: "a replica: goroutines", metric: "long-replica-goroutines"},
	{title: "a replica: open files", metric: "long-replica-files"},
	{title: "a replica: store", metric: "long-store"},
	{title: "a replica: Raft log and snapshots", metric: "long-raft-log"},
	{title: "an agent: memory", metric: "long-agent-memory"},
	{title: "an agent: goroutines", metric: "long-agent-goroutines"},
	{title: "an agent: open files", metric: "long-agent-files"},
	{title: "an Envoy: memory", metric: "long-envoy-memory"},
	{title: "an Envoy: open files", metric: "long-envoy-files"},
}

// longRunTables returns tables of the resource use in each quarter of the study long-run, and of its clients' results.
func longRunTables(run committed) string {
	rows := [][]string{{"", "first quarter", "second", "third", "last", "highest sample"}}
	for _, q := range longRunResources {
		rows = append(rows, append([]string{q.title}, byQuarter(run, q.metric)...))
	}
	restarts := 0
	for _, e := range run.Events {
		if strings.HasSuffix(e.Label, " killed") || strings.HasSuffix(e.Label, " deleted") {
			restarts++
		}
	}
	total := func(metric string) string { return thousands(sum(run.of(result.Fleetgate, metric, nil))[0]) }
	return readme.Table(rows) + "\n" + readme.Table([][]string{
		{"restarts", "requests", "wrong responses", "changes", "the slowest change"},
		{thousands(float64(restarts)), total("requests"), total("wrong-answers"), total("long-changes"),
			format(slices.Max(run.of(result.Fleetgate, "long-slowest-change", nil)), result.Seconds)}})
}

// byQuarter returns the median of each quarter of a run, and the highest sample. With several clusters, it uses the
// highest value.
func byQuarter(run committed, metric string) (cells []string) {
	var highest [5]float64
	for _, at := range run.sizes(metric) {
		samples := run.of(result.Fleetgate, metric, at)
		for i := range 4 {
			highest[i] = max(highest[i], median(samples[i*len(samples)/4:(i+1)*len(samples)/4]))
		}
		highest[4] = max(highest[4], slices.Max(samples))
	}
	for _, v := range highest {
		cells = append(cells, format(v, result.Find(metric).Unit))
	}
	return cells
}

func TestAQuarterShowsItsHighestCluster(t *testing.T) {
	const metric = "long-envoy-files"
	run := &result.Run{Series: []result.Series{
		{Subject: result.Fleetgate, Metric: metric, Size: size{"cluster": 1}, Values: []float64{1, 3, 4, 4, 5, 5, 2, 10}},
		{Subject: result.Fleetgate, Metric: metric, Size: size{"cluster": 2}, Values: []float64{1, 1, 8, 8, 1, 1, 7, 7}},
	}}
	got, want := byQuarter(committed{run, t, "sample"}, metric), []string{"2", "8", "5", "7", "10"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
