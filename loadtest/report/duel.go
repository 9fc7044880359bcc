// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"gonum.org/v1/gonum/floats"
	"gonum.org/v1/gonum/stat"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// tieBelow is the smallest factor that counts as a win.
const tieBelow = 1.1

// pair contains what one run measured for Fleetgate and for another subject, at the same size.
type pair struct{ ours, theirs []float64 }

// outcome is the result of a duel for Fleetgate.
type outcome string

const (
	win  outcome = "win"
	tie  outcome = "tie"
	loss outcome = "loss"
)

// duel compares one metric of Fleetgate and of a peer.
type duel struct {
	peer         string
	metric       result.Metric
	ours, theirs float64 // the medians
	lead         float64 // how many times better Fleetgate is: below 1 if it is worse, 0 or +Inf if one side has 0
	outcome      outcome
}

// newDuel compares the pairs of one or more runs. A side wins if it wins in most of them.
func newDuel(peer string, metric result.Metric, pairs []pair) duel {
	var ours, theirs, leads []float64
	outcomes := map[outcome]int{}
	for _, p := range pairs {
		ours, theirs = append(ours, median(p.ours)), append(theirs, median(p.theirs))
		leads = append(leads, p.lead(metric))
		outcomes[p.outcome(metric)]++
	}
	d := duel{peer, metric, median(ours), median(theirs), median(leads), tie}
	for o, count := range outcomes {
		if 2*count > len(pairs) {
			d.outcome = o
		}
	}
	return d
}

func (p pair) lead(metric result.Metric) float64 {
	ours, theirs := median(p.ours), median(p.theirs)
	switch {
	case ours == theirs:
		return 1
	case metric.More:
		return ours / theirs
	default:
		return theirs / ours
	}
}

// outcome is a tie if the medians are close, or if the middle halves of the values overlap. A test of significance
// would find too many winners, because the values within a run are not independent.
func (p pair) outcome(metric result.Metric) outcome {
	ourLow, ourHigh := quartiles(p.ours)
	theirLow, theirHigh := quartiles(p.theirs)
	switch lead := p.lead(metric); {
	case max(lead, 1/lead) < tieBelow, ourLow <= theirHigh && theirLow <= ourHigh:
		return tie
	case lead > 1:
		return win
	default:
		return loss
	}
}

func quartiles(values []float64) (low, high float64) {
	sorted := slices.Sorted(slices.Values(values))
	return stat.Quantile(0.25, stat.Empirical, sorted, nil), stat.Quantile(0.75, stat.Empirical, sorted, nil)
}

// total returns the sums of the values of the pairs, as one pair.
func total(pairs []pair) pair {
	var ours, theirs float64
	for _, p := range pairs {
		ours, theirs = ours+floats.Sum(p.ours), theirs+floats.Sum(p.theirs)
	}
	return pair{[]float64{ours}, []float64{theirs}}
}

// factor returns how many times better the better side is.
func (d duel) factor() float64 { return max(d.lead, 1/d.lead) }

// String says who won, and by what factor.
func (d duel) String() string { return words(d, d) }

// words describes duels with the same peer, metric and outcome, given those with the smallest and the largest factor.
func words(least, most duel) string {
	winner, own, other := title(result.Fleetgate), least.ours, least.theirs
	if least.outcome == loss {
		winner, own, other = title(least.peer), other, own
	}
	factor := times(least.factor())
	switch {
	case least.outcome == tie:
		return "tie"
	case math.IsInf(least.factor(), 1) && least != most:
		return winner + " wins: it has none"
	case math.IsInf(least.factor(), 1):
		unit := least.metric.Unit
		return fmt.Sprintf("%s wins: %s against %s", winner, format(own, unit), format(other, unit))
	case math.IsInf(most.factor(), 1):
		factor = "at least " + factor
	case times(most.factor()) != factor:
		factor += " to " + times(most.factor())
	}
	return fmt.Sprintf("%s wins: %s %s", winner, factor, comparatives[least.metric.Unit])
}

var comparatives = map[result.Unit]string{
	result.Seconds: "faster", result.Rate: "faster", result.CPUSeconds: "less CPU", result.Cores: "less CPU",
	result.Bytes: "smaller", result.Count: "fewer",
}

var titles = map[string]string{result.Fleetgate: "Fleetgate", "envoy-gateway": "Envoy Gateway",
	"contour": "Contour"}

// title returns the name of a subject in sentences.
func title(subject string) string { return cmp.Or(titles[subject], subject) }

// isFleetgate reports whether a subject is Fleetgate, with any settings: "fleetgate with scoped routes".
func isFleetgate(subject string) bool { return strings.HasPrefix(subject, result.Fleetgate) }
