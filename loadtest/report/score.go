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

// floor is the subject that only writes prebuilt frames. It is a lower bound and not a peer, so it has no score.
const floor = "floor"

const scoreNote = "Each study counts at the largest size that both sides reached in the same run; counts are totals " +
	"of all sizes. Studies with the same winner share a row. A tie is a difference below 10 %, or one at which the " +
	"middle halves of the values overlap."

var longTitles = map[string]string{
	"linear-cache": "go-control-plane's linear cache", "snapshot-cache": "go-control-plane's snapshot cache",
}

// score contains the wins and losses against one peer.
type score struct {
	Peer  string
	Title string
	Tally string // the number of duels with each outcome
	Bars  []bar  // from the largest win to the largest loss
}

// bar contains the duels of one metric that have the same outcome. A loss in one study is thus never averaged with wins
// in others.
type bar struct {
	duels   []duel // sorted by their factors
	Studies []place
}

// place is where a duel was measured.
type place struct{ Study, Size string }

func (b bar) least() duel { return b.duels[0] }
func (b bar) most() duel  { return b.duels[len(b.duels)-1] }

// Metric, Outcome and Words are for the page.
func (b bar) Metric() string   { return b.least().metric.Title }
func (b bar) Outcome() outcome { return b.least().outcome }
func (b bar) Words() string    { return words(b.least(), b.most()) }

// Endless reports whether the winner has 0, so that there is no factor.
func (b bar) Endless() bool { return math.IsInf(b.least().factor(), 1) }

// where names the studies of the bar, with the size if there is only one.
func (b bar) where() string {
	var names []string
	for _, p := range b.Studies {
		names = append(names, p.Study)
	}
	if len(names) == 1 && b.Studies[0].Size != "" {
		names = append(names, b.Studies[0].Size)
	}
	return strings.Join(names, ", ")
}

// rank sorts wins before ties, and ties before losses.
func (b bar) rank() float64 {
	return map[outcome]float64{win: -b.least().factor(), loss: b.least().factor()}[b.Outcome()]
}

func isPeer(subject string) bool { return subject != floor && !isFleetgate(subject) }

// scores returns the score against each peer, by name.
func (r *Report) scores() []score {
	bars := map[string][]bar{}
	for _, s := range r.studies() {
		for _, group := range byMetric(s.rows) {
			if group[0].metric.Context || allZero(group) {
				continue
			}
			for peer, rows := range pairedRows(group) {
				d, at := decidingDuel(rows)
				bars[peer] = addDuel(bars[peer], d, place{s.name, at})
			}
		}
	}
	var all []score
	for _, peer := range slices.Sorted(maps.Keys(bars)) {
		slices.SortStableFunc(bars[peer], func(a, b bar) int { return cmp.Compare(a.rank(), b.rank()) })
		all = append(all, score{title(peer), "Against " + cmp.Or(longTitles[peer], title(peer)), tally(bars[peer]),
			bars[peer]})
	}
	return all
}

// pairedRows returns the rows of each peer that Fleetgate has too.
func pairedRows(rows []row) map[string][]row {
	byPeer := map[string][]row{}
	for _, r := range rows {
		if isPeer(r.subject) && len(r.pairs) > 0 {
			byPeer[r.subject] = append(byPeer[r.subject], r)
		}
	}
	return byPeer
}

// decidingDuel returns the duel at the largest size of a peer's rows. Counts are added up instead, so that a wrong
// response counts at any size.
func decidingDuel(rows []row) (d duel, at string) {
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
	return newDuel(last.subject, last.metric, []pair{total(pairs)}), at
}

func addDuel(bars []bar, d duel, at place) []bar {
	i := slices.IndexFunc(bars, func(b bar) bool { return b.least().metric == d.metric && b.Outcome() == d.outcome })
	if i < 0 {
		i, bars = len(bars), append(bars, bar{})
	}
	bars[i].duels, bars[i].Studies = append(bars[i].duels, d), append(bars[i].Studies, at)
	slices.SortStableFunc(bars[i].duels, func(a, b duel) int { return cmp.Compare(a.factor(), b.factor()) })
	return bars
}

func tally(bars []bar) string {
	count := map[outcome]int{}
	for _, b := range bars {
		count[b.Outcome()] += len(b.duels)
	}
	return fmt.Sprintf("Fleetgate wins %d, ties %d and loses %d of the comparisons",
		count[win], count[tie], count[loss])
}

// unpaired names the studies in which one side lacks a figure that the other has, as when it did not finish.
func (r *Report) unpaired() string {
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
	for subject := range titles { // a peer that failed at once has a version and no series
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

// scoreTables returns the scores for a terminal.
func (r *Report) scoreTables() []table {
	var tables []table
	for _, s := range r.scores() {
		t := table{Title: s.Title + ": " + s.Tally, Head: []string{"Result", "Metric", "Studies"}}
		for _, b := range s.Bars {
			t.Lines = append(t.Lines, tableLine{Cells: []string{b.Words(), b.Metric(), b.where()}})
		}
		tables = append(tables, t)
	}
	if len(tables) > 0 {
		tables[len(tables)-1].Note = strings.TrimSpace(strings.ReplaceAll(scoreNote, ". ", ".\n") + "\n" + r.unpaired())
	}
	return tables
}

// scoreChart draws the scores on one logarithmic axis, which reaches equally far for wins and for losses.
type scoreChart struct {
	Scores  []score
	Note    string
	Decades int // on each side
}

func (r *Report) scoreChart() scoreChart {
	c := scoreChart{Scores: r.scores(), Note: strings.TrimSpace(scoreNote + " " + r.unpaired()), Decades: 1}
	for _, s := range c.Scores {
		for _, b := range s.Bars {
			for _, d := range b.duels {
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
func (c scoreChart) Least(b bar) string { return c.length(b.least()) }
func (c scoreChart) Most(b bar) string  { return c.length(b.most()) }

func (c scoreChart) length(d duel) string {
	return fmt.Sprintf("%.1f", 50*min(1, math.Log10(d.factor())/float64(c.Decades)))
}
