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

// minWinFactor is the smallest factor that counts as a win.
const minWinFactor = 1.1

// pair holds the values that one run measured for Fleetgate and for another subject, at the same size.
type pair struct{ ours, theirs []float64 }

// outcome is the result of a comparison, from Fleetgate's point of view.
type outcome string

const (
	win  outcome = "win"
	tie  outcome = "tie"
	loss outcome = "loss"
)

// peerComparison compares Fleetgate with another control plane on one metric.
type peerComparison struct {
	peer         string
	metric       result.Metric
	ours, theirs float64 // the medians
	advantage    float64 // how many times better Fleetgate is: below 1 if it is worse, 0 or +Inf if one side has 0
	outcome      outcome
}

// newDuel compares Fleetgate with a peer, given one pair for each run. A side wins if it wins in more than half of the
// runs.
func newDuel(peer string, metric result.Metric, pairs []pair) peerComparison {
	var ours, theirs, leads []float64
	outcomes := map[outcome]int{}
	for _, p := range pairs {
		ours, theirs = append(ours, median(p.ours)), append(theirs, median(p.theirs))
		leads = append(leads, p.lead(metric))
		outcomes[p.outcome(metric)]++
	}
	d := peerComparison{peer, metric, median(ours), median(theirs), median(leads), tie}
	for o, count := range outcomes {
		if 2*count > len(pairs) {
			d.outcome = o
		}
	}
	return d
}

// lead returns how many times better our values are. Values that were taken in turns are compared turn by turn, so that
// a change in the machine's speed affects both sides of each ratio.
func (p pair) lead(metric result.Metric) float64 {
	if leads := p.leadsByTurn(metric); leads != nil {
		return median(leads)
	}
	return leadOf(metric, median(p.ours), median(p.theirs))
}

// leadsByTurn returns our lead in each turn, or nil unless both sides have a value for each turn.
func (p pair) leadsByTurn(metric result.Metric) (leads []float64) {
	if !metric.InTurns || len(p.ours) != len(p.theirs) {
		return nil
	}
	for i := range p.ours {
		leads = append(leads, leadOf(metric, p.ours[i], p.theirs[i]))
	}
	return leads
}

func leadOf(metric result.Metric, ours, theirs float64) float64 {
	switch {
	case ours == theirs:
		return 1
	case metric.More:
		return ours / theirs
	default:
		return theirs / ours
	}
}

// outcome returns the result of one run. It is a tie if the lead is small, or within the spread of the values.
// A significance test would find too many winners, because the values within a run are not independent.
func (p pair) outcome(metric result.Metric) outcome {
	switch lead := p.lead(metric); {
	case max(lead, 1/lead) < minWinFactor, p.overlaps(metric):
		return tie
	case lead > 1:
		return win
	default:
		return loss
	}
}

// overlaps reports whether the interquartile ranges of both sides overlap. For values that were taken in turns, it
// reports whether each side has won at least a quarter of the turns.
func (p pair) overlaps(metric result.Metric) bool {
	if leads := p.leadsByTurn(metric); leads != nil {
		low, high := quartiles(leads)
		return low <= 1 && 1 <= high
	}
	ourLow, ourHigh := quartiles(p.ours)
	theirLow, theirHigh := quartiles(p.theirs)
	return ourLow <= theirHigh && theirLow <= ourHigh
}

func quartiles(values []float64) (low, high float64) {
	sorted := slices.Sorted(slices.Values(values))
	return stat.Quantile(0.25, stat.Empirical, sorted, nil), stat.Quantile(0.75, stat.Empirical, sorted, nil)
}

// sumPairs adds up all values of each side, and returns the two sums as one pair.
func sumPairs(pairs []pair) pair {
	var ours, theirs float64
	for _, p := range pairs {
		ours, theirs = ours+floats.Sum(p.ours), theirs+floats.Sum(p.theirs)
	}
	return pair{[]float64{ours}, []float64{theirs}}
}

// factor returns how many times better the better side is.
func (d peerComparison) factor() float64 { return max(d.advantage, 1/d.advantage) }

// String says who won, and by what factor.
func (d peerComparison) String() string { return describeComparisons(d, d) }

// describeComparisons describes a set of comparisons with the same peer, metric and outcome. least and most are the
// comparisons with the smallest and the largest factor.
func describeComparisons(least, most peerComparison) string {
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

var subjectTitles = map[string]string{result.Fleetgate: "Fleetgate", "envoy-gateway": "Envoy Gateway",
	"contour": "Contour"}

// title returns the display name of a subject.
func title(subject string) string { return cmp.Or(subjectTitles[subject], subject) }

// isFleetgate reports whether a subject is Fleetgate or a variant of it, such as "fleetgate with scoped routes".
func isFleetgate(subject string) bool { return strings.HasPrefix(subject, result.Fleetgate) }
