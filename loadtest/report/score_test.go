// SPDX-License-Identifier: Apache-2.0

package report

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// versus returns the series of Fleetgate and of Envoy Gateway, with one value each.
func versus(metric string, at size, ours, theirs float64) []result.Series {
	return []result.Series{
		{Subject: result.Fleetgate, Metric: metric, Size: at, Values: []float64{ours}},
		{Subject: "envoy-gateway", Metric: metric, Size: at, Values: []float64{theirs}},
	}
}

func runOf(study string, series ...[]result.Series) *result.Run {
	run := &result.Run{Study: study}
	for _, s := range series {
		run.Series = append(run.Series, s...)
	}
	return run
}

// wantLines checks that the report for a terminal has these lines in this order. "|" stands for the gap between cells.
func wantLines(t *testing.T, r *Report, lines ...string) {
	t.Helper()
	all := text(t, func(b *bytes.Buffer) error { return r.Text(b) })
	rest := "\n" + regexp.MustCompile(`  +`).ReplaceAllString(all, "|")
	for _, line := range lines {
		_, after, found := strings.Cut(rest, "\n"+line+"\n")
		if !found {
			t.Fatalf("%q is missing or out of order in\n%s", line, all)
		}
		rest = "\n" + after
	}
}

func TestDuelSaysWhoWon(t *testing.T) {
	one := func(ours, theirs float64) pair { return pair{[]float64{ours}, []float64{theirs}} }
	for _, c := range []struct {
		name, metric string
		pairs        []pair
		want         string
	}{
		{"sooner", "recovery", []pair{one(1, 4)}, "Fleetgate wins: 4x faster"},
		{"later", "recovery", []pair{one(4.4, 2.68)}, "Envoy Gateway wins: 1.6x faster"},
		{"more is better", "create-rate", []pair{one(50, 100)}, "Envoy Gateway wins: 2x faster"},
		{"three digits", "cpu", []pair{one(0.01, 1.2)}, "Fleetgate wins: 120x less CPU"},
		{"close", "memory", []pair{one(100, 109)}, "tie"},
		{"noisy", "recovery", []pair{{[]float64{1, 2, 2, 5, 6}, []float64{2, 3, 4, 5, 6}}}, "tie"},
		{"one outlier", "recovery", []pair{{[]float64{1, 1, 1, 1, 9}, []float64{2, 2, 2, 2, 2}}},
			"Fleetgate wins: 2x faster"},
		{"runs disagree", "recovery", []pair{one(1, 4), one(2, 1)}, "tie"},
		{"machines differ", "recovery", []pair{one(1, 2), one(10, 20), one(100, 200)}, "Fleetgate wins: 2x faster"},
		{"we have none", "wrong-answers", []pair{one(0, 48)}, "Fleetgate wins: 0 against 48"},
		{"they have none", "wrong-answers", []pair{one(3, 0)}, "Envoy Gateway wins: 0 against 3"},
		{"both have none", "wrong-answers", []pair{one(0, 0)}, "tie"},
	} {
		if got := newDuel("envoy-gateway", result.Find(c.metric), c.pairs).String(); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestWinsDoNotHideALoss(t *testing.T) {
	small, large := size{"routes": 100}, size{"routes": 1000}
	r := newReport(t,
		runOf("churn", versus("cpu", small, 1, 1), versus("cpu", large, 1, 3),
			versus("wrong-answers", small, 2, 0), versus("wrong-answers", large, 0, 0)),
		runOf("idle", versus("cpu", large, 0.03, 0.001), versus("memory", large, 100, 101)),
		runOf("scale", versus("cpu", large, 1, 5), versus("recovery", large, 1, 0)[:1]),
	)
	wantLines(t, r,
		"Against Envoy Gateway: Fleetgate wins 2, ties 1 and loses 2 of the comparisons",
		"Fleetgate wins: 3x to 5x less CPU|CPU of the control plane|churn, scale",
		"tie|Resident memory of the control plane|idle, 1,000 routes",
		"Envoy Gateway wins: 30x less CPU|CPU of the control plane|idle, 1,000 routes",
		"Envoy Gateway wins: 0 against 2|Wrong responses|churn",
		"Figures that only one side has are left out, in scale.",
		"idle|CPU of the control plane|1,000 routes|fleetgate|0.03 cores",
		"|envoy-gateway|0.001 cores|Envoy Gateway wins: 30x less CPU",
	)
}

func TestWinsAndLossesHaveTheSameScale(t *testing.T) {
	c := newReport(t, runOf("a", versus("cpu", nil, 1, 10), versus("memory", nil, 10, 1),
		versus("recovery", nil, 100, 1), versus("wrong-answers", nil, 0, 1))).scoreChart()
	var got []string
	for _, b := range c.Scores[0].Bars {
		got = append(got, string(b.Outcome())+" "+c.Least(b))
	}
	const want = "win 50.0, win 25.0, loss 25.0, loss 50.0 on 100x 10x 1x 10x 100x"
	if got := strings.Join(got, ", ") + " on " + strings.Join(c.Ticks(), " "); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
