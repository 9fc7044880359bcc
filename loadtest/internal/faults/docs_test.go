// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

// TestDocsOfFaults generates the tables of the manual from all runs in loadtest/results/faults.
func TestDocsOfFaults(t *testing.T) {
	const page = "../../../deploy/docs/faults.md"
	runs, err := result.ReadAll("../../results/faults")
	if err != nil {
		t.Fatal(err)
	}
	var trials []result.Trial
	for _, run := range runs {
		trials = append(trials, run.Trials...)
	}
	readme.Generated(t, page, "runs",
		summary(trials)+containment(trials)+unanswered(trials)+"\n"+runsTable(runs)+failures(runs))
	readme.Generated(t, page, "faults", faultsTable(trials))
}

func summary(trials []result.Trial) string {
	kinds := map[string]bool{}
	var faults, paired, passed, leaders, five, long, requests int
	count := func(n *int, is bool) {
		if is {
			*n++
		}
	}
	for _, t := range trials {
		requests += t.Requests
		for _, f := range t.Faults {
			kinds[f.Kind] = true
			faults++
			count(&paired, len(t.Faults) == 2)
			count(&passed, len(t.Failures) == 0)
			count(&leaders, f.Leader)
			count(&five, t.Replicas == 5)
			count(&long, t.Lasted >= longFault.Seconds())
		}
	}
	return fmt.Sprintf("**%d of %d faults have passed**, of %d kinds, with %d checked requests. Of all faults, "+
		"%d came in pairs,\n%d hit the leader, %d hit a group of five replicas, and %d lasted a minute or more.\n",
		passed, faults, len(kinds), requests, paired, leaders, five, long)
}

// containment sums up the trials that have hit only one member cluster.
func containment(trials []result.Trial) string {
	var count, leaders, moves, lists int
	for _, t := range trials {
		if t.Moves != nil && planOf(t).hitsOneCluster() {
			count, leaders = count+1, leaders+t.Leaders
			moves, lists = moves+t.Moves[quietClusterName], lists+t.Lists[quietClusterName]
		}
	}
	return fmt.Sprintf("In the %d trials that hit only one member cluster, the leader changed %d times, "+
		"and the other cluster had\n%d moves of shards and %d full lists.\n", count, leaders, moves, lists)
}

// unanswered sums up the requests that were not served, whether they were excused or not.
func unanswered(trials []result.Trial) string {
	var lost, affected int
	byCause := map[string]int{}
	for _, t := range trials {
		lost, affected = lost+t.Lost, affected+min(1, t.Lost)
		for cause, n := range t.LostBy {
			byCause[cause] += n
		}
	}
	text := fmt.Sprintf("In %d trials, %d requests went unanswered", affected, lost)
	for _, cause := range slices.Sorted(maps.Keys(byCause)) {
		text += fmt.Sprintf("; %s: %d", cause, byCause[cause])
	}
	return text + ".\n"
}

func planOf(t result.Trial) (p trialPlan) {
	for _, k := range allKinds() {
		if slices.ContainsFunc(t.Faults, func(f result.Fault) bool { return f.Kind == k.name }) {
			p.kinds = append(p.kinds, k)
		}
	}
	return p
}

// loadOf describes how busy the machine was.
func loadOf(run *result.Run) string {
	for _, s := range run.Series {
		if s.Metric == loadMetric {
			return fmt.Sprintf("%.0f %% busy", 100*s.Values[0]/float64(run.Machine.Cores))
		}
	}
	return fmt.Sprintf("load %.1f before", run.Machine.Load)
}

func runsTable(runs []*result.Run) string {
	rows := [][]string{{"seed", "program", "date", "machine", "trials", "minutes"}}
	for _, run := range runs {
		program := ""
		for _, note := range run.Notes {
			if rest, ok := strings.CutPrefix(note, programNote); ok {
				program, _, _ = strings.Cut(strings.TrimPrefix(rest, "fleetgate "), " (")
			}
		}
		trials := fmt.Sprint(len(run.Trials))
		if run.Partial == "interrupted" || run.Partial == "unfinished" {
			trials += ", then interrupted"
		}
		rows = append(rows, []string{fmt.Sprint(run.Seed), "`" + program + "`", run.Started.Format("2006-01-02"),
			fmt.Sprintf("%d cores of an %s, %s", run.Machine.Cores, run.Machine.CPU, loadOf(run)),
			trials, fmt.Sprintf("%.0f", run.Seconds/60)})
	}
	return readme.Table(rows)
}

// failures lists the trials that have failed, each with the rules that it has broken.
func failures(runs []*result.Run) string {
	rows := [][]string{{"failed: seed", "trial", "faults", "what was broken"}}
	for _, run := range runs {
		for _, t := range run.Trials {
			if len(t.Failures) > 0 {
				rows = append(rows, []string{fmt.Sprint(run.Seed), fmt.Sprint(t.Number), faultNames(t), broken(t)})
			}
		}
	}
	if len(rows) == 1 {
		return ""
	}
	return "\n" + readme.Table(rows)
}

// broken names the rules that a trial has broken.
func broken(t result.Trial) string {
	var rules []string
	for _, failure := range t.Failures {
		if rule, _, _ := strings.Cut(failure, ":"); !slices.Contains(rules, rule) {
			rules = append(rules, rule)
		}
	}
	return strings.Join(rules, ", ")
}

// churn returns the most moves of shards, changes of leader and full lists in one of some trials.
func churn(trials []result.Trial) string {
	text := "not counted"
	var moves, leaders, lists int
	for _, t := range trials {
		if t.Moves != nil {
			moves, leaders, lists = max(moves, sumCounts(t.Moves)), max(leaders, t.Leaders), max(lists, sumCounts(t.Lists))
			text = fmt.Sprintf("%d / %d / %d", moves, leaders, lists)
		}
	}
	return text
}

func faultsTable(trials []result.Trial) string {
	rows := [][]string{{"kind", "fault", "passed", "requests see", "changes wait", "moves / leaders / lists",
		"an operator must"}}
	for _, k := range allKinds() {
		var with, alone []result.Trial
		passed := 0
		for _, t := range trials {
			if !slices.ContainsFunc(t.Faults, func(f result.Fault) bool { return f.Kind == k.name }) {
				continue
			}
			with = append(with, t)
			if len(t.Faults) == 1 {
				alone = append(alone, t)
			}
			if len(t.Failures) == 0 {
				passed++
			}
		}
		rows = append(rows, []string{"`" + k.name + "`", k.description, fmt.Sprintf("%d of %d", passed, len(with)),
			cmp.Or(effects(k, judge.RequestLost, judge.RequestTimedOut, judge.ValidUserDenied, judge.VersionRegressed),
				"nothing"),
			waits(k, with, alone),
			churn(alone), cmp.Or(k.manualFix, "do nothing")})
	}
	return readme.Table(rows)
}

func effects(k *kind, rules ...judge.Rule) string {
	var texts []string
	for _, x := range k.exemptions {
		if slices.Contains(rules, x.rule) {
			texts = append(texts, x.effect)
		}
	}
	return strings.Join(texts, "; ")
}

// waits returns the slowest change when a kind came alone, and the slowest of all if that is another.
func waits(k *kind, with, alone []result.Trial) string {
	slowest := func(trials []result.Trial) float64 {
		return slices.MaxFunc(trials, func(a, b result.Trial) int { return cmp.Compare(a.Wait, b.Wait) }).Wait
	}
	var text string
	switch {
	case len(with) == 0:
		return "not measured"
	case len(alone) == 0:
		text = fmt.Sprintf("%.1f s in a pair", slowest(with))
	case slowest(with) > slowest(alone):
		text = fmt.Sprintf("%.1f s (%.1f s in a pair)", slowest(alone), slowest(with))
	default:
		text = fmt.Sprintf("%.1f s", slowest(alone))
	}
	if excused := effects(k, judge.LateChange); excused != "" {
		return excused + "; then " + text
	}
	return text
}
