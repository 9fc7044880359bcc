// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

const (
	performancePage = "../../deploy/docs/performance.md"
	results         = "../results"
	peer            = "envoy-gateway"
	divided         = "fleetgate with scoped routes"
)

// TestDocsOfFigures generates the tables of the manual from the committed runs.
func TestDocsOfFigures(t *testing.T) {
	readme.Generated(t, "../../README.md", "headline", headline(t))
	for part, table := range map[string]func(*testing.T) string{"peer": peerTable, "size": sizeTable,
		"divided": dividedTable, "kills": killsTable, "fanout": fanoutTable, "reconnect": reconnectTable,
		"runs": runsTable} {
		readme.Generated(t, performancePage, part, table(t))
	}
}

// committed is a run in loadtest/results.
type committed struct {
	*result.Run
	t    *testing.T
	name string
}

func committedRun(t *testing.T, name string) committed {
	t.Helper()
	run, err := result.Read(filepath.Join(results, name))
	if err != nil {
		t.Fatal(err)
	}
	return committed{run, t, name}
}

func (c committed) values(subject, metric string, at size) []float64 {
	return values(c.Run, is(subject), metric, at)
}

// cell returns a statistic of the values as text.
func (c committed) cell(subject, metric string, at size, statistic func([]float64) float64) string {
	values := c.values(subject, metric, at)
	if len(values) == 0 {
		c.t.Fatalf("%s has no %s of %s with %s", c.name, metric, subject, at)
	}
	return format(statistic(values), result.Find(metric).Unit)
}

func (c committed) commit() string {
	if commit := c.Versions[result.Fleetgate]; commit != "" {
		return "`" + commit + "`"
	}
	return "not recorded"
}

func (c committed) machine() string {
	return fmt.Sprintf("%d cores of an %s, %.0f GiB", c.Machine.Cores, c.Machine.CPU, float64(c.Machine.Memory)/(1<<30))
}

func mean(values []float64) float64 { return summarize(values).mean }
func sum(values []float64) float64  { return mean(values) * float64(len(values)) }

// The steps of full/thousand-routes record some metrics at the same size, so only the order tells them apart. New
// routes come before the bulk of routes, and a rest before a churn of the same length.
func ofNewRoutes(values []float64) float64 { return values[0] }
func atRest(values []float64) float64      { return mean(values[:len(values)/2]) }
func inChurn(values []float64) float64     { return mean(values[len(values)/2:]) }

// comparison is a figure of Fleetgate and of Envoy Gateway from the same run.
type comparison struct {
	title, run, metric string
	at                 size
	statistic          func([]float64) float64
	headline           bool
}

const thousand = "full/thousand-routes"

var at1000 = size{"routes": 1000}

var comparisons = []comparison{
	{"new route to first 200, mean of routes 1 to 100", thousand, "route-ready", size{"routes": 100}, mean, false},
	{"new route to first 200, mean of routes 901 to 1,000", thousand, "route-ready", at1000, mean, true},
	{"new route to first 200, mean of all 1,000", thousand, "route-ready", nil, mean, false},
	{"wrong answers, such as 503, while 1,000 routes were created", thousand, "wrong-answers", nil, sum, true},
	{"CPU of the control plane for one new route among 1,000", thousand, "cpu-per-change", at1000, ofNewRoutes, true},
	{"CPU of an Envoy for it", thousand, "proxy-cpu-per-change", at1000, ofNewRoutes, false},
	{"1,000 routes at once: until `attachedRoutes` is right", thousand, "attached", at1000, median, true},
	{"writes to the Gateway for them", thousand, "status-writes", at1000, median, false},
	{"CPU at rest with 1,000 routes, mean", thousand, "cpu", at1000, atRest, true},
	{"CPU at 1.5 changes a second, mean", thousand, "cpu", at1000, inChurn, false},
	{"memory with 1,000 routes", thousand, "memory", at1000, median, true},
	{"CPU of an Envoy for each request", "full/requests", "proxy-cpu-per-request", nil, median, false},
	{"the API server is back after an outage: until a change is live", "quick/cluster-outage", "recovery", nil, median, false},
	{"all processes restart while the API server is down: until requests are answered", "quick/cold-restart",
		"recovery", nil, median, false},
}

// cells returns the title and the figures of both. The peer has none if the run stopped waiting for it.
func (c comparison) cells(t *testing.T) []string {
	run := committedRun(t, c.run)
	gaveUp := slices.ContainsFunc(run.Notes, func(note string) bool {
		return strings.HasPrefix(note, peer) && strings.Contains(note, "waited 1m0s")
	})
	theirs := "not within a minute"
	if !gaveUp {
		theirs = run.cell(peer, c.metric, c.at, c.statistic)
	}
	return []string{c.title, run.cell(result.Fleetgate, c.metric, c.at, c.statistic), theirs}
}

func headline(t *testing.T) string {
	run := committedRun(t, thousand)
	rows := [][]string{{"", "Fleetgate, three replicas", "Envoy Gateway " + run.Versions[peer] + ", one replica"}}
	for _, c := range comparisons {
		if c.headline {
			rows = append(rows, c.cells(t))
		}
	}
	return fmt.Sprintf("One run of commit %s, on %s, shared with the API server and the Envoys:\n\n%s", run.commit(),
		run.machine(), readme.Table(rows))
}

func peerTable(t *testing.T) string {
	rows := [][]string{{"", "Fleetgate", "Envoy Gateway " + committedRun(t, thousand).Versions[peer], "run"}}
	for _, c := range comparisons {
		rows = append(rows, append(c.cells(t), "`"+c.run+"`"))
	}
	return readme.Table(rows)
}

// column selects the series of a column of a table.
type column struct {
	title, run, subject string
	at                  size
}

// medians returns a table with a row for each title and metric, and a last one that names the runs.
func medians(t *testing.T, columns []column, metrics ...[2]string) string {
	rows := [][]string{{""}}
	for _, m := range metrics {
		rows = append(rows, []string{m[0]})
	}
	rows = append(rows, []string{"run"})
	for _, c := range columns {
		run := committedRun(t, c.run)
		rows[0] = append(rows[0], c.title)
		for i, m := range metrics {
			rows[i+1] = append(rows[i+1], run.cell(c.subject, m[1], c.at, median))
		}
		rows[len(rows)-1] = append(rows[len(rows)-1], "`"+c.run+"`")
	}
	return readme.Table(rows)
}

var (
	firstProxy = [2]string{"until the first Envoy has the change", "first-proxy"}
	allProxies = [2]string{"until all Envoys have the change", "all-proxies"}
	cpu        = [2]string{"CPU for it", "cpu-per-change"}
	sent       = [2]string{"sent to each Envoy", "bytes-per-change"}
	memory     = [2]string{"memory", "memory"}
)

func sizeTable(t *testing.T) string {
	return medians(t, []column{
		{"1,000 routes", "full/changed-route", divided, size{"routes": 1000, "replicas": 3}},
		{"10,000 routes", "full/changed-route", divided, size{"routes": 10000, "replicas": 3}},
		{"100,000 routes", "full/large", divided, size{"routes": 100000}},
	}, firstProxy, cpu, memory)
}

func dividedTable(t *testing.T) string {
	const run = "full/large-10k"
	return medians(t, []column{
		{"1,000 routes, all in one", run, result.Fleetgate, at1000},
		{"divided", run, divided, at1000},
		{"10,000 routes, all in one", run, result.Fleetgate, size{"routes": 10000}},
		{"divided", run, divided, size{"routes": 10000}},
	}, allProxies, cpu, sent)
}

func killsTable(t *testing.T) string {
	rows := [][]string{{"routes", "until the next change is live", "from its start until it has configured an Envoy",
		"run"}}
	for _, c := range []column{{run: "full/large-10k", at: at1000}, {run: "full/large-10k", at: size{"routes": 10000}},
		{run: "full/large", at: size{"routes": 100000}}} {
		run := committedRun(t, c.run)
		each := func(metric string) string {
			var texts []string
			for _, v := range slices.Sorted(slices.Values(run.values(divided, metric, c.at))) {
				texts = append(texts, format(v, result.Seconds))
			}
			if len(texts) != 3 {
				t.Errorf("%s has %d values of %s with %s, want 3", c.run, len(texts), metric, c.at)
			}
			return strings.Join(texts, ", ")
		}
		rows = append(rows, []string{thousands(float64(c.at["routes"])), each("recovery"), each("restart"),
			"`" + c.run + "`"})
	}
	return readme.Table(rows)
}

func fanoutTable(t *testing.T) string {
	rows := [][]string{{"Envoys", "server", allProxies[0], cpu[0], "relative to the floor", memory[0], "run"}}
	for _, c := range []column{{run: "full/fanout-1000", at: size{"proxies": 1000}},
		{run: "full/fanout", at: size{"proxies": 5000}}} {
		run := committedRun(t, c.run)
		floor := median(run.values("floor", cpu[1], c.at))
		for _, subject := range []string{result.Fleetgate, "linear-cache", "snapshot-cache", "floor"} {
			cell := func(metric [2]string) string { return run.cell(subject, metric[1], c.at, median) }
			rows = append(rows, []string{thousands(float64(c.at["proxies"])), subject, cell(allProxies), cell(cpu),
				times(median(run.values(subject, cpu[1], c.at)) / floor), cell(memory), "`" + c.run + "`"})
		}
	}
	return readme.Table(rows)
}

func reconnectTable(t *testing.T) string {
	return medians(t, []column{{"1,000 Envoys, 100 routes", "full/reconnect-1000", result.Fleetgate, nil}},
		[2]string{"until all have a change made meanwhile", "recovery"}, [2]string{cpu[0], "recovery-cpu"},
		[2]string{"sent again to Envoys that had it", "resent-bytes"})
}

// runsTable lists all full runs, and the quick ones that the tables use.
func runsTable(t *testing.T) string {
	names, _ := filepath.Glob(results + "/full/*")
	for i := range names {
		names[i] = strings.TrimPrefix(names[i], results+"/")
	}
	for _, c := range comparisons {
		names = append(names, c.run)
	}
	rows, machine := [][]string{{"run", "commit", "date", "load", "repeat it with `bin/loadtest run`"}}, ""
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		run := committedRun(t, name)
		if machine = cmp.Or(machine, run.machine()); run.machine() != machine {
			t.Errorf("%s is from another machine than the runs before it: add a column for that", name)
		}
		rows = append(rows, []string{fmt.Sprintf("[`%s`](../../loadtest/results/%[1]s)", name), run.commit(),
			run.Started.Format("2006-01-02"), fmt.Sprintf("%.1f", run.Machine.Load), run.arguments()})
	}
	return "All ran on " + machine + ".\n\n" + readme.Table(rows)
}

// arguments returns the study and the flags of a run. The recorded command has paths of the machine that ran it.
func (c committed) arguments() string {
	study := c.Study
	if own, _ := filepath.Glob(filepath.Join(results, c.name, "study.yaml")); own != nil {
		study = "loadtest/results/" + c.name + "/study.yaml"
	} else if shared, _ := filepath.Glob("../studies/" + study + ".yaml"); shared == nil {
		return "its study was not kept"
	}
	for _, flag := range []string{" --quick", " --local", " --peers"} {
		if strings.Contains(c.Command, flag) {
			study += flag
		}
	}
	return "`" + study + "`"
}
