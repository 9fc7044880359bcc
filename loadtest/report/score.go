// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// floorSubject names the baseline xDS server that only writes prebuilt frames. It is a lower bound rather than a peer,
// so it has no score.
const floorSubject = "floor"

const scoreNote = "Each study counts at the largest size that both sides reached in the same run; counts are totals " +
	"of all sizes. Studies with the same winner share a row. A tie is a difference below 10 %, or one at which the " +
	"middle halves of the values overlap. Requests are compared turn by turn, and tie if each side wins a quarter."

var longTitles = map[string]string{
	"linear-cache": "go-control-plane's linear cache", "snapshot-cache": "go-control-plane's snapshot cache",
}

// score contains the wins and losses against one peer.
type score struct {
	Peer  string
	Title string
	Tally string // a sentence with the number of wins, ties and losses
	Bars  []bar  // from the largest win to the largest loss
}

// bar is one bar of the score chart. It holds the comparisons of one metric that have the same outcome, so that a loss
// in one study is never averaged with wins in other studies.
type bar struct {
	comparisons []peerComparison // sorted by their factors
	Studies     []studyRef
}

// studyRef names the study and the size at which a comparison was measured.
type studyRef struct{ Study, Size string }

func (b bar) smallest() peerComparison { return b.comparisons[0] }
func (b bar) largest() peerComparison  { return b.comparisons[len(b.comparisons)-1] }

// Metric, Outcome and Words are called by the HTML template.
func (b bar) Metric() string   { return b.smallest().metric.Title }
func (b bar) Outcome() outcome { return b.smallest().outcome }
func (b bar) Words() string    { return describeComparisons(b.smallest(), b.largest()) }

// Endless reports whether the factor is infinite, because one side's value is 0.
func (b bar) Endless() bool { return math.IsInf(b.smallest().factor(), 1) }

// describeStudies lists the studies of the bar. If there is only one study, it adds the size.
func (b bar) describeStudies() string {
	var names []string
	for _, p := range b.Studies {
		names = append(names, p.Study)
	}
	if len(names) == 1 && b.Studies[0].Size != "" {
		names = append(names, b.Studies[0].Size)
	}
	return strings.Join(names, ", ")
}

// sortKey returns a key that sorts wins before ties, and ties before losses.
func (b bar) sortKey() float64 {
	return map[outcome]float64{win: -b.smallest().factor(), loss: b.smallest().factor()}[b.Outcome()]
}

func isPeer(subject string) bool { return subject != floorSubject && !isFleetgate(subject) }

// scores returns the score against each peer, in the order of rank.
func (r *Report) scores() []score {
	bars := map[string][]bar{}
	for _, s := range r.studies() {
		for _, group := range byMetric(s.rows) {
			if group[0].metric.Context || allZero(group) {
				continue
			}
			for peer, rows := range pairedRows(group) {
				d, at := decidingComparison(rows)
				bars[peer] = addComparison(bars[peer], d, studyRef{s.name, at})
			}
		}
	}
	var all []score
	byRank := func(a, b string) int { return cmp.Or(cmp.Compare(r.rank(a), r.rank(b)), cmp.Compare(a, b)) }
	for _, peer := range slices.SortedFunc(maps.Keys(bars), byRank) {
		slices.SortStableFunc(bars[peer], func(a, b bar) int { return cmp.Compare(a.sortKey(), b.sortKey()) })
		long := cmp.Or(longTitles[peer], title(peer))
		if r.isRelease(peer) {
			long = "Fleetgate's earlier commit " + peer
		}
		all = append(all, score{title(peer), "Against " + long, describeOutcomes(bars[peer]), bars[peer]})
	}
	return all
}

// rank orders the scores: first Envoy Gateway, which most studies measure, then other products, then xDS servers, and
// last earlier commits of Fleetgate.
func (r *Report) rank(peer string) int {
	switch {
	case peer == "envoy-gateway":
		return 0
	case subjectTitles[peer] != "":
		return 1
	case !r.isRelease(peer):
		return 2
	default:
		return 3
	}
}

// isRelease reports whether a subject is an earlier commit of Fleetgate, which is named after its version.
func (r *Report) isRelease(subject string) bool {
	return slices.ContainsFunc(r.runs, func(run *result.Run) bool { return run.Versions[subject] == subject })
}

// pairedRows groups rows by peer. It omits rows for which Fleetgate has no measurement.
func pairedRows(rows []row) map[string][]row {
	byPeer := map[string][]row{}
	for _, r := range rows {
		if isPeer(r.subject) && len(r.pairs) > 0 {
			byPeer[r.subject] = append(byPeer[r.subject], r)
		}
	}
	return byPeer
}

// decidingComparison returns the comparison at the largest size among a peer's rows. If the metric is a count, it sums
// all sizes instead, so that a wrong response counts at any size.
func decidingComparison(rows []row) (d peerComparison, at string) {
	last := rows[len(rows)-1]
	if last.metric.Unit != result.Count {
		return newDuel(last.subject, last.metric, last.pairs), last.size.String()
	}
	var pairs []pair
	for _, r := range rows {
		pairs = append(pairs, r.pairs...)
	}
	if len(rows) == 1 {
		at = last.size.String()
	}
	return newDuel(last.subject, last.metric, []pair{sumPairs(pairs)}), at
}

func addComparison(bars []bar, d peerComparison, at studyRef) []bar {
	i := slices.IndexFunc(bars, func(b bar) bool { return b.smallest().metric == d.metric && b.Outcome() == d.outcome })
	if i < 0 {
		i, bars = len(bars), append(bars, bar{})
	}
	bars[i].comparisons, bars[i].Studies = append(bars[i].comparisons, d), append(bars[i].Studies, at)
	slices.SortStableFunc(bars[i].comparisons, func(a, b peerComparison) int {
		return cmp.Compare(a.factor(), b.factor())
	})
	return bars
}

func describeOutcomes(bars []bar) string {
	count := map[outcome]int{}
	for _, b := range bars {
		count[b.Outcome()] += len(b.comparisons)
	}
	return fmt.Sprintf("Fleetgate wins %d, ties %d and loses %d of the comparisons",
		count[win], count[tie], count[loss])
}

// unpairedNote returns a note that lists the studies in which only one side has some measurement, for example because
// the other side did not finish.
func (r *Report) unpairedNote() string {
	var names []string
	for _, s := range r.studies() {
		if slices.ContainsFunc(s.runs, hasUnpaired) {
			names = append(names, s.name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "Figures that only one side has are left out, in " + strings.Join(names, ", ") + "."
}

func hasUnpaired(run *result.Run) bool {
	subjects := map[string]bool{}
	for subject := range subjectTitles { // A peer that failed immediately has a version but no series.
		if run.Versions[subject] != "" {
			subjects[subject] = true
		}
	}
	measured := map[string]int{}
	for _, s := range run.Series {
		if !result.Find(s.Metric).Context && (s.Subject == result.Fleetgate || isPeer(s.Subject)) {
			subjects[s.Subject] = true
			measured[s.Metric+size(s.Size).String()]++
		}
	}
	return slices.ContainsFunc(slices.Collect(maps.Values(measured)), func(n int) bool { return n < len(subjects) })
}

// scoreTables returns the scores as tables for the terminal.
func (r *Report) scoreTables() []table {
	var tables []table
	for _, s := range r.scores() {
		t := table{Title: s.Title + ": " + s.Tally, Head: []string{"Result", "Metric", "Studies"}}
		for _, b := range s.Bars {
			t.Lines = append(t.Lines, tableLine{Cells: []string{b.Words(), b.Metric(), b.describeStudies()}})
		}
		tables = append(tables, t)
	}
	if len(tables) > 0 {
		tables[len(tables)-1].Note = strings.TrimSpace(strings.ReplaceAll(scoreNote, ". ", ".\n") + "\n" + r.unpairedNote())
	}
	return tables
}

// scoreChart draws the scores on one logarithmic axis, which extends equally far for wins and for losses.
type scoreChart struct {
	Scores  []score
	Note    string
	Decades int // the powers of ten on each side of the axis
}

func (r *Report) scoreChart() scoreChart {
	c := scoreChart{Scores: r.scores(), Note: strings.TrimSpace(scoreNote + " " + r.unpairedNote()), Decades: 1}
	for _, s := range c.Scores {
		for _, b := range s.Bars {
			for _, d := range b.comparisons {
				if d.outcome != tie && !math.IsInf(d.factor(), 1) {
					c.Decades = max(c.Decades, int(math.Ceil(math.Log10(d.factor()))))
				}
			}
		}
	}
	return c
}

// Ticks returns the labels of the axis, from left to right.
func (c scoreChart) Ticks() []string {
	var ticks []string
	for i := -c.Decades; i <= c.Decades; i++ {
		ticks = append(ticks, times(math.Pow(10, math.Abs(float64(i)))))
	}
	return ticks
}

// Least and Most return the lengths of a bar's smallest and largest factor, in percent of the whole axis.
func (c scoreChart) Least(b bar) string { return c.barLength(b.smallest()) }
func (c scoreChart) Most(b bar) string  { return c.barLength(b.largest()) }

func (c scoreChart) barLength(d peerComparison) string {
	return fmt.Sprintf("%.1f", 50*min(1, math.Log10(d.factor())/float64(c.Decades)))
}
