// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gonum.org/v1/gonum/floats"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

// TestDocsOfFigures generates the tables of the manual from the committed runs.
func TestDocsOfFigures(t *testing.T) {
	parts := map[string]string{"tenants": tenantsTable(t), "most-tenants": mostTenantsTable(t), "peer": peerTable(t),
		"sizing": sizingTable(t), "size": sizeTable(t), "kills": killsTable(t), "fanout": fanoutTable(t),
		"reconnect": reconnectTable(t), "runs": runsTable(t), "request-cost": requestCostTable(t),
		"others": contourTable(t), "lost-pod": lostPodTable(t), "lost-node": lostNodeTable(t),
		"inference": inferenceTable(committedRun(t, inferenceRun)), "long-run": longRunTables(committedRun(t, longRun))}
	readme.Generated(t, "../../README.md", "headline", headline(t))
	for part, text := range parts {
		readme.Generated(t, "../../deploy/docs/performance.md", part, text)
	}
	const benchmarks = "../../deploy/docs/benchmarks.md"
	readme.Generated(t, benchmarks, "targets", targetsPart(t))
	readme.Generated(t, benchmarks, "earlier-tenants", earlierTenantsTable(t))
	readme.Generated(t, benchmarks, "earlier-requests", earlierRequestsTable(t))
	readme.Generated(t, benchmarks, "after-burst", afterBurstTable(t))
}

func afterBurstTable(t *testing.T) string {
	run := committedRun(t, saasRun)
	row := func(title, tenant string) []string {
		return []string{title, run.cell(tenant+"-ready", many), run.cell("cpu-per-"+tenant, many),
			run.cell("writes-per-"+tenant, many)}
	}
	return readme.Table([][]string{
		{"one more tenant", "until it answers", "CPU of the control plane", "statuses that are written"},
		{"in the burst", "", "", run.cell("writes-per-burst-tenant", many)},
		row("20 s after the burst", "early-tenant"), row("at rest", "rested-tenant")})
}

var (
	few, many, most = size{"tenants": 200}, size{"tenants": 2000}, size{"tenants": 10000}
	at1000          = size{"routes": 1000}
)

// comparison is a figure of Fleetgate and of Envoy Gateway from the same run.
type comparison struct {
	title, run, metric string
	at                 size
	pick               func([]float64) []float64 // the values whose median is the figure
}

func every(values []float64) []float64 { return values }
func mean(values []float64) []float64  { return []float64{summarize(values).mean} }
func sum(values []float64) []float64   { return []float64{floats.Sum(values)} }

// full/thousand-routes records a rest and then a churn of the same length at one size, so only the order tells them
// apart.
func atRest(values []float64) []float64  { return mean(values[:len(values)/2]) }
func inChurn(values []float64) []float64 { return mean(values[len(values)/2:]) }

// cells returns the figures of both, and who won.
func (c comparison) cells(t *testing.T) (ours, theirs, winner string) {
	run, metric := committedRun(t, c.run), result.Find(c.metric)
	own := c.pick(run.of(result.Fleetgate, c.metric, c.at))
	if run.gaveUp(c.metric, c.at) {
		return format(median(own), metric.Unit), unfinished, ""
	}
	d := newDuel(peer, metric, []pair{{own, c.pick(run.of(peer, c.metric, c.at))}})
	return format(d.ours, metric.Unit), format(d.theirs, metric.Unit), d.String()
}

// quantity is a metric with its title in the manual.
type quantity struct {
	title, metric string
	headline      bool
}

var tenantFigures = []quantity{
	{"one more tenant: until it answers", "tenant-ready", true},
	{"one more tenant: CPU of the control plane", "cpu-per-tenant", true},
	{"one more tenant: CPU of one Envoy", "proxy-cpu-per-tenant", false},
	{"renewed certificate: until it is live", "renewal-visible", false},
	{"renewed certificate: CPU of the control plane", "cpu-per-renewal", false},
	{"renewed certificate: CPU of one Envoy", "proxy-cpu-per-renewal", false},
	{"changed route: until it is live", "change-visible", true},
	{"changed route: CPU of the control plane", "cpu-per-change", false},
	{"changed route: CPU of one Envoy", "proxy-cpu-per-change", false},
	{"changed endpoint: until it is live", "endpoint-visible", false},
	{"changed endpoint: CPU of the control plane", "cpu-per-endpoint", false},
	{"changed endpoint: CPU of one Envoy", "proxy-cpu-per-endpoint", false},
	{"changed policy: until it is enforced", "policy-enforced", false},
	{"changed policy: CPU of the control plane", "cpu-per-policy", false},
	{"growing to that size at once: until all answer", "burst", false},
	{"closed connections of other tenants", "closed-connections", false},
	{"CPU of the control plane at rest", "cpu", true},
	{"memory of the control plane", "memory", true},
	{"anonymous memory of the control plane", "anonymous-memory", false},
	{"peak memory of one replica", "replica-peak-memory", false},
	{"memory of one Envoy", "proxy-memory", false},
	{"anonymous memory of one Envoy", "proxy-anonymous-memory", false},
}

func tenantsTable(t *testing.T) string {
	rows := [][]string{{"", "Fleetgate, " + few.String(), "Envoy Gateway, " + few.String(),
		"Fleetgate, " + many.String(), "Envoy Gateway, " + many.String(), "result with " + many.String()}}
	for _, q := range tenantFigures {
		ours, theirs, _ := comparison{q.title, saasRun, q.metric, few, every}.cells(t)
		oursMany, theirsMany, winner := comparison{q.title, saasRun, q.metric, many, every}.cells(t)
		rows = append(rows, []string{q.title, ours, theirs, oursMany, theirsMany, winner})
	}
	return readme.Table(rows)
}

// contourTable compares Fleetgate with the second peer.
func contourTable(t *testing.T) string {
	run := committedRun(t, saasRun)
	rows := [][]string{{"", "Contour, " + few.String(), "Contour, " + many.String(), "result with " + many.String()}}
	for _, q := range tenantFigures {
		both := pair{run.of(result.Fleetgate, q.metric, many), run.of(second, q.metric, many)}
		winner := newDuel(second, result.Find(q.metric), []pair{both}).String()
		rows = append(rows, append(tenantRow(run, second, q), winner))
	}
	return readme.Table(rows)
}

// earlierTenantsTable has the figures of the earlier release in saasRun.
func earlierTenantsTable(t *testing.T) string {
	run := committedRun(t, saasRun)
	rows := [][]string{{"", "v0.3.0, " + few.String(), "v0.3.0, " + many.String()}}
	for _, q := range tenantFigures {
		rows = append(rows, tenantRow(run, release, q))
	}
	return readme.Table(rows)
}

// tenantRow returns the title of a quantity, and a subject's figures with few and with many tenants.
func tenantRow(run committed, subject string, q quantity) []string {
	row := []string{q.title}
	for _, at := range []size{few, many} {
		row = append(row, format(median(run.of(subject, q.metric, at)), result.Find(q.metric).Unit))
	}
	return row
}

// headline compares Fleetgate with the peer at both sizes, for the README.
func headline(t *testing.T) string {
	run := committedRun(t, saasRun)
	rows := [][]string{{"with 200 / 2,000 tenants", "Fleetgate", "Envoy Gateway", "result"}}
	for _, q := range tenantFigures {
		if q.headline {
			rows = append(rows, headlineRow(run, q))
		}
	}
	rows = append(rows, requestRow(committedRun(t, costRun)))
	if len(rows)-1 > 6 {
		t.Errorf("the README's table has %d rows, of at most 6", len(rows)-1)
	}
	return fmt.Sprintf("One run compared three replicas of Fleetgate (commit %s) with one of Envoy Gateway %s.\n"+
		"Each shared %s with the API server and an Envoy.\n"+
		"Times that differ less than twofold may be noise.\n"+
		"The last row is from a run with one tenant (commit %s).\n\n%s",
		run.commit(), run.Versions[peer], run.machine(), committedRun(t, costRun).commit(), readme.Table(rows))
}

func headlineRow(run committed, q quantity) []string {
	a, b := run.duel(q.metric, few), run.duel(q.metric, many)
	both := func(x, y float64) string { return format(x, a.metric.Unit) + " / " + format(y, a.metric.Unit) }
	winner := a.String() + " / " + b.String()
	if a.outcome == b.outcome {
		winner = strings.Replace(describeComparisons(a, b), " to ", " / ", 1)
	}
	return []string{q.title, both(a.ours, b.ours), both(a.theirs, b.theirs), winner}
}

// requestRow returns the table row that compares the CPU time of a request over TLS and HTTP/2. It always reports the
// ratio, because the usual comparison would call a small difference a tie, although every request pays it.
func requestRow(run committed) []string {
	cpu, _ := result.RequestMetrics("http2")
	d := run.duel(cpu, nil)
	return []string{"CPU of a request with TLS and HTTP/2", format(d.ours, d.metric.Unit),
		format(d.theirs, d.metric.Unit), "Fleetgate needs " + digits(1/d.advantage) + "x the CPU"}
}

// targetLines returns the result of each target, from the first run that has it.
func targetLines(t *testing.T) (lines []tableLine) {
	targets, err := readTargets()
	if err != nil {
		t.Fatal(err)
	}
	var runs []committed
	for _, name := range usedRuns {
		runs = append(runs, committedRun(t, name))
	}
	for _, target := range targets {
		lines = append(lines, targetLine(t, target, runs))
	}
	return lines
}

func targetLine(t *testing.T, target target, runs []committed) tableLine {
	for _, run := range runs {
		line, measured := target.line([]*result.Run{run.Run})
		if !measured && target.Against == peer && run.name == saasRun && target.At["tenants"] > 0 &&
			run.gaveUp(target.Metric, target.At) {
			line.Class, line.Cells[3], line.Cells[4], measured = "", title(peer)+" "+unfinished, "no ratio", true
		}
		if measured {
			return line
		}
	}
	t.Fatalf("no committed run has the target %q: it needs %+v", target.Name, target)
	return tableLine{}
}

func targetsPart(t *testing.T) string {
	rows := [][]string{{"", "size", "wanted", "measured", "result"}}
	for _, line := range (table{Lines: targetLines(t)}).folded(1).Lines {
		if line.Class == "missed" {
			line.Cells[4] = "**missed**"
		}
		rows = append(rows, line.Cells)
	}
	return strings.ReplaceAll(readme.Table(rows), release, "v0.3.0")
}

func mostTenantsTable(t *testing.T) string {
	run := committedRun(t, saasLargeRun)
	rows := [][]string{{"", most.String()}}
	for _, q := range [][2]string{
		{"all at once: from the first write until all answer", "burst"},
		{"of that, the API server's time to take the writes", "burst-writes"},
		{"updates of Envoy's listeners for them", "listener-updates"},
		{"one more tenant: until it answers", "tenant-ready"},
		{"renewed certificate: until it is live", "renewal-visible"},
		{"changed route: until it is live", "change-visible"},
		{"changed endpoint: until it is live", "endpoint-visible"},
		{"a new Envoy: until it is ready", "proxy-start"},
		{"closed connections of other tenants", "closed-connections"},
	} {
		rows = append(rows, []string{q[0], run.cell(q[1], most)})
	}
	return readme.Table(rows)
}

var comparisons = []comparison{
	{"changed route among 1,000: until it is live", changeRun, "change-visible", at1000, every},
	{"CPU of the control plane for it", changeRun, "cpu-per-change", at1000, last},
	{"CPU of an Envoy for it", changeRun, "proxy-cpu-per-change", at1000, last},
	{"memory of the control plane with 1,000 routes", changeRun, "memory", at1000, last},
	{"changed policy among 1,000: until it is enforced", policyRun, "policy-enforced", at1000, every},
	{"CPU of the control plane for that", policyRun, "cpu-per-policy", at1000, every},
	{"CPU of an Envoy for that, if it started after the routes", policyRun, "proxy-cpu-per-policy", at1000, every},
	{"changed policy: until it is enforced on an old connection", policyRun, "policy-enforced-old", at1000, every},
	{"new route to first 200, mean of routes 1 to 1,000", thousandRun, "route-ready", nil, mean},
	{"wrong answers, such as 503, while they were created", thousandRun, "wrong-answers", nil, sum},
	{"1,000 routes at once: until `attachedRoutes` is right", thousandRun, "attached", at1000, every},
	{"writes to the Gateway for them", thousandRun, "status-writes", at1000, every},
	{"CPU at rest with 1,000 routes, mean", thousandRun, "cpu", at1000, atRest},
	{"CPU at 1.5 changes a second, mean", thousandRun, "cpu", at1000, inChurn},
	{"the API server is back after an outage: until a change is live", outageRun, "recovery", nil, every},
	{"all processes restart while the API server is down: until requests are answered", restartRun,
		"recovery", nil, every},
}

// last selects the step change-route. The step before it records the cost of creating the routes at the same size.
func last(values []float64) []float64 { return values[len(values)-1:] }

func peerTable(t *testing.T) string {
	rows := [][]string{{"", "Fleetgate", "Envoy Gateway", "result", "run"}}
	for _, c := range comparisons {
		ours, theirs, winner := c.cells(t)
		rows = append(rows, []string{c.title, ours, theirs, winner, "`" + c.run + "`"})
	}
	return readme.Table(rows)
}

// requestCostTable compares Fleetgate with the peer in both ways of measuring.
func requestCostTable(t *testing.T) string {
	run := committedRun(t, costRun)
	return costTable(run, peer, title(peer), result.Policies, false) +
		"\nEach product alone:\n\n" + costTable(run, peer, title(peer), result.Policies, true)
}

// earlierRequestsTable compares Fleetgate with the last release in both ways of measuring.
func earlierRequestsTable(t *testing.T) string {
	run, forms := committedRun(t, costRun), append(slices.Clone(result.Policies), result.BehindProxies)
	return "At the same time:\n\n" + costTable(run, lastRelease, "v0.6.0", forms, false) +
		"\nEach release alone:\n\n" + costTable(run, lastRelease, "v0.6.0", forms, true)
}

func costTable(run committed, other, name string, policies []result.Policy, alone bool) string {
	of := func(metric string) (ours, theirs float64) {
		return median(run.of(result.Fleetgate, metric, nil)), median(run.of(other, metric, nil))
	}
	rows := [][]string{{"a request with", "CPU: Fleetgate", "CPU: " + name, "CPU ratio", "99th percentile: Fleetgate",
		"99th percentile: " + name}}
	for _, policy := range policies {
		cpu, p99 := result.RequestMetrics(policy.Name)
		if alone {
			cpu, p99 = result.RequestMetrics(policy.Alone().Name)
		}
		ourCPU, theirCPU := of(cpu)
		ourTime, theirTime := of(p99)
		lead := pair{run.of(result.Fleetgate, cpu, nil), run.of(other, cpu, nil)}.lead(result.Find(cpu))
		rows = append(rows, []string{policy.Title, format(ourCPU, result.CPUSeconds),
			format(theirCPU, result.CPUSeconds), digits(1 / lead),
			format(ourTime, result.Seconds), format(theirTime, result.Seconds)})
	}
	return readme.Table(rows)
}

// sizingTable has a table for tenants, with a real Envoy, and one for routes and clusters, with simulated ones.
func sizingTable(t *testing.T) string {
	tenants := [][]string{{"tenants", "a replica: memory", "a replica: peak memory", "all replicas: CPU at rest",
		"all replicas: CPU for a new tenant", "an Envoy: memory", "an Envoy: peak memory", "an Envoy: CPU at rest",
		"an Envoy: CPU for a new tenant"}}
	for _, name := range []string{saasRun, saasLargeRun} {
		run := committedRun(t, name)
		for _, at := range run.sizes("replica-memory") {
			row := []string{thousands(float64(at["tenants"]))}
			for _, metric := range []string{"replica-memory", "replica-peak-memory", "cpu", "cpu-per-tenant",
				"proxy-memory", "proxy-peak-memory", "proxy-cpu", "proxy-cpu-per-tenant"} {
				row = append(row, run.cell(metric, at))
			}
			tenants = append(tenants, row)
		}
	}
	routes := [][]string{{"routes", "clusters", "replicas", "a replica: memory, mean", "all replicas: CPU for a change",
		"sent to each Envoy for it"}}
	run := committedRun(t, largeRun)
	for _, at := range run.sizes("memory") {
		each := median(run.of(result.Fleetgate, "memory", at)) / float64(at["replicas"])
		routes = append(routes, []string{thousands(float64(at["routes"])), fmt.Sprint(at["clusters"]),
			fmt.Sprint(at["replicas"]), format(each, result.Bytes), run.cell("cpu-per-change", at),
			run.cell("bytes-per-change", at)})
	}
	return readme.Table(tenants) + "\n" + readme.Table(routes)
}

func sizeTable(t *testing.T) string {
	run := committedRun(t, largeRun)
	rows := [][]string{{"routes", "clusters", "until the first Envoy has the change", "until all have it"}}
	for _, at := range run.sizes("first-proxy") {
		rows = append(rows, []string{thousands(float64(at["routes"])), fmt.Sprint(at["clusters"]),
			run.cell("first-proxy", at), run.cell("all-proxies", at)})
	}
	return readme.Table(rows)
}

func killsTable(t *testing.T) string {
	rows := [][]string{{"", "size", "all values", "run"}}
	for _, row := range [][3]string{
		{"the leader is killed: until the next change is live", largeRun, "leader-recovery"},
		{"each replica is killed in turn: the same", largeRun, "recovery"},
		{"each replica is killed in turn: the same", saasLargeRun, "recovery"},
	} {
		run := committedRun(t, row[1])
		for _, at := range run.sizes(row[2]) {
			shown := maps.Clone(at)
			delete(shown, "proxies")
			delete(shown, "replicas")
			rows = append(rows, []string{row[0], shown.String(), run.each(row[2], at), run.code()})
		}
	}
	return readme.Table(rows)
}

func lostPodTable(t *testing.T) string {
	run := committedRun(t, lostPodRun)
	rows := [][]string{{fmt.Sprintf("in all %d kills", len(run.of(result.Fleetgate, "requests", nil))), "Fleetgate",
		"Envoy Gateway"}}
	for _, q := range []quantity{{title: "requests", metric: "requests"},
		{title: "failed, although sent after the pod was dead", metric: "lost-unreceived"},
		{title: "failed, and sent while the pod was being killed", metric: "lost-while-dying"},
		{title: "failed, and sent before that", metric: "lost-in-progress"}} {
		total := func(subject string) string { return fmt.Sprintf("%.0f", sum(run.of(subject, q.metric, nil))[0]) }
		rows = append(rows, []string{q.title, total(result.Fleetgate), total(peer)})
	}
	return readme.Table(rows)
}

func lostNodeTable(t *testing.T) string {
	run := committedRun(t, lostNodeRun)
	total := func(metric string) string { return fmt.Sprintf("%.0f", sum(run.of(result.Fleetgate, metric, nil))[0]) }
	waits := run.of(result.Fleetgate, "lost-node-wait", nil)
	return readme.Table([][]string{{"lost nodes", "requests", "failed", "took a second or more", "the slowest"},
		{fmt.Sprint(len(waits)), total("lost-node-requests"), total("lost-node-failed"), total("lost-node-slow"),
			format(slices.Max(waits), result.Seconds)}})
}

func fanoutTable(t *testing.T) string {
	run, at := committedRun(t, fanoutRun), size{"proxies": 1000}
	rows := [][]string{{"1,000 Envoys", "until all have the change", "CPU for it", "memory", "anonymous memory",
		"by CPU"}}
	for _, subject := range []string{result.Fleetgate, "linear-cache", "snapshot-cache", floorSubject} {
		row := []string{title(subject)}
		for _, metric := range []string{"all-proxies", "cpu-per-change", "memory", "anonymous-memory"} {
			row = append(row, format(median(run.of(subject, metric, at)), result.Find(metric).Unit))
		}
		winner := ""
		if subject != result.Fleetgate {
			const cpu = "cpu-per-change"
			both := pair{run.of(result.Fleetgate, cpu, at), run.of(subject, cpu, at)}
			winner = newDuel(subject, result.Find(cpu), []pair{both}).String()
		}
		rows = append(rows, append(row, winner))
	}
	return readme.Table(rows)
}

func reconnectTable(t *testing.T) string {
	run := committedRun(t, reconnectRun)
	return readme.Table([][]string{
		{"", "1,000 Envoys, 100 routes"},
		{"until all have a change made meanwhile", run.cell("recovery", nil)},
		{"CPU for it", run.cell("recovery-cpu", nil)},
		{"sent again to Envoys that had it", run.cell("resent-bytes", nil)},
	})
}

// runsTable lists the runs that the tables use. Any other full run would be a second source of the same figures.
func runsTable(t *testing.T) string {
	present, _ := filepath.Glob(results + "/full/*/" + result.File)
	for _, file := range present {
		if name := strings.TrimPrefix(filepath.Dir(file), results+"/"); !slices.Contains(usedRuns, name) {
			t.Errorf("no table uses loadtest/results/%s: delete it", name)
		}
	}
	rows := [][]string{{"run", "commit", "date", "machine", "load", "repeat it with `bin/loadtest run`"}}
	for _, name := range usedRuns {
		run := committedRun(t, name)
		rows = append(rows, []string{fmt.Sprintf("[%s](../../loadtest/results/%s)", run.code(), name), run.commit(),
			run.Started.Format("2006-01-02"), run.machine(), fmt.Sprintf("%.1f", run.Machine.Load), run.arguments()})
	}
	return readme.Table(rows)
}
