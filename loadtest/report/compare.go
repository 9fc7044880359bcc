// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"gonum.org/v1/gonum/stat"
	"gonum.org/v1/gonum/stat/distuv"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

const (
	// level is the probability that a comparison of runs of the same code reports any difference.
	level = 0.01
	// margin is the smallest ratio that counts as a difference. Two builds of the same code can differ by less than
	// this.
	margin = 1.05
	// resolution is the ratio that a comparison must be able to detect before it reports "no difference".
	resolution = 1.20
)

// deviation is the standard deviation of the logarithm between runs of the same code on a quiet machine, beyond what
// the spread within each run explains. It has the weight of priorFreedom degrees of freedom. Metrics in other units
// depend on the load of the machine, so their deviation is estimated from repeated runs only.
var deviation = map[result.Unit]float64{result.CPUSeconds: 0.02, result.Cores: 0.02, result.Bytes: 0.05}

const (
	priorFreedom = 20
	enoughParts  = 5 // parts of a run that are needed to estimate the spread within it
)

type verdict string

const (
	worse   verdict = "worse"
	better  verdict = "better"
	same    verdict = "no difference"
	unclear verdict = "inconclusive"
)

// subjectMetric identifies what a comparison compares.
type subjectMetric struct {
	study, subject string
	metric         result.Metric
}

// change is the difference of one metric between two versions, averaged over the sizes that all runs measured.
type change struct {
	subjectMetric
	difference float64 // of the logarithms; NaN if a value is 0
	half       float64 // half the width of its confidence interval; NaN if there are too few runs
	verdict    verdict
}

// Comparison compares the runs of two versions.
type Comparison struct {
	changes     []change
	alternating bool // the runs of the two versions alternated
	warnings    []string
}

// ErrIncomparable means that two sets of runs have no metric in common, or come from different machines.
var ErrIncomparable = errors.New("these runs cannot be compared")

// Compare compares the runs of one version with those of another. Each slice is sorted by time.
//
// The values within a run are not independent, because a busy neighbour slows down many in a row. Each run therefore
// counts as one value, the mean of the logarithms of its parts, and the interval is that of Student's t-test. The
// significance level is divided by the number of metrics (Bonferroni).
func Compare(before, after []*result.Run) (*Comparison, error) {
	for _, run := range slices.Concat(before, after) {
		if m, first := run.Machine, before[0].Machine; m.CPU != first.CPU || m.Cores != first.Cores {
			return nil, fmt.Errorf("%w: they ran on different machines, %s and %s",
				ErrIncomparable, machine(first), machine(m))
		}
	}
	a, b := collect(before), collect(after)
	keys := slices.DeleteFunc(slices.SortedFunc(maps.Keys(a), compareSubjectMetrics), func(k subjectMetric) bool {
		return k.metric.Context || len(align(a[k], b[k])) == 0
	})
	if ours := slices.DeleteFunc(slices.Clone(keys), func(k subjectMetric) bool {
		return k.subject != result.Fleetgate
	}); len(ours) > 0 {
		keys = ours // peers are measured only for the ratios
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%w: they have no study in common", ErrIncomparable)
	}
	c := &Comparison{alternating: before[len(before)-1].Started.After(after[0].Started) &&
		after[len(after)-1].Started.After(before[0].Started)}
	c.warnings = slices.Concat(warnings(before), warnings(after), unlike(before, after))
	for _, k := range keys {
		harness := subjectMetric{k.study, k.subject, result.Find("harness-cpu")}
		disturbed := disturbance(a[harness], b[harness])
		c.changes = append(c.changes, compareMetric(k, a[k], b[k], disturbed, level/float64(len(keys))))
	}
	return c, nil
}

func compareSubjectMetrics(a, b subjectMetric) int {
	return cmp.Or(
		cmp.Compare(a.study, b.study), compareMetrics(a.metric, b.metric), compareSubjects(a.subject, b.subject),
	)
}

// collect returns the series by metric, with one element per run that measured the metric.
func collect(runs []*result.Run) map[subjectMetric][][]result.Series {
	all := map[subjectMetric][][]result.Series{}
	for _, run := range runs {
		own := map[subjectMetric][]result.Series{}
		for _, s := range run.Series {
			if len(s.Values) > 0 {
				key := subjectMetric{run.Study, s.Subject, result.Find(s.Metric)}
				own[key] = append(own[key], s)
			}
		}
		for key, series := range own {
			all[key] = append(all[key], series)
		}
	}
	return all
}

// align returns the medians of the parts of each run, by part and run. A part is what a run measured at one size, or a
// tenth of that if there are few sizes. It omits sizes that not all runs measured.
func align(before, after [][]result.Series) [][]float64 {
	runs := slices.Concat(before, after)
	if len(before) == 0 || len(after) == 0 {
		return nil
	}
	var parts [][]float64
	for _, s := range runs[0] {
		values := valuesAt(runs, s.Size)
		if len(values) < len(runs) {
			continue
		}
		count := 1
		if len(runs[0]) < enoughParts {
			count = len(slices.MinFunc(values, func(a, b []float64) int { return cmp.Compare(len(a), len(b)) }))
			count = min(10, count)
		}
		for i := range count {
			part := make([]float64, len(runs))
			for j, v := range values {
				part[j] = median(v[i*len(v)/count : (i+1)*len(v)/count])
			}
			parts = append(parts, part)
		}
	}
	if len(parts) > enoughParts {
		return parts[1:] // caches and connections warm up during the first part
	}
	return parts
}

// valuesAt returns the values of each run that measured the given size.
func valuesAt(runs [][]result.Series, at size) [][]float64 {
	var all [][]float64
	for _, run := range runs {
		if i := slices.IndexFunc(run, func(s result.Series) bool { return maps.Equal(s.Size, at) }); i >= 0 {
			all = append(all, run[i].Values)
		}
	}
	return all
}

// disturbance returns the difference in the harness's own CPU time for the same work, as far as it exceeds margin. A
// high value means that the machine was busy with something else. It is NaN if that CPU time was not measured.
func disturbance(before, after [][]result.Series) float64 {
	parts := align(before, after)
	if len(parts) == 0 {
		return math.NaN()
	}
	return max(0, math.Abs(stat.Mean(differences(parts, len(before)), nil))-math.Log(margin))
}

// differences returns, for each part, the mean logarithm of the runs after the change minus that of the runs before it,
// which are the first ones.
func differences(parts [][]float64, before int) []float64 {
	all := make([]float64, len(parts))
	for i, part := range parts {
		all[i] = meanLog(part[before:]) - meanLog(part[:before])
	}
	return all
}

func meanLog(values []float64) float64 { return math.Log(stat.GeometricMean(values, nil)) }

func compareMetric(key subjectMetric, before, after [][]result.Series, disturbed, level float64) change {
	c := change{subjectMetric: key, difference: math.NaN(), half: math.NaN(), verdict: unclear}
	parts := align(before, after)
	if slices.Min(slices.Concat(parts...)) > 0 {
		c.difference, c.half = compareParts(parts, len(before), key.metric.Unit, disturbed, level)
		c.verdict = judge(c.difference, c.half, key.metric.More)
	} else if key.metric.Unit == result.Count {
		c.verdict = compareOccurrences(before, after, level)
	}
	return c
}

// compareParts returns the difference of the logarithms, and half the width of its confidence interval.
func compareParts(
	parts [][]float64, before int, unit result.Unit, disturbed, level float64,
) (difference, half float64) {
	runs := make([]float64, len(parts[0]))
	for i := range runs {
		for _, part := range parts {
			runs[i] += math.Log(part[i]) / float64(len(parts))
		}
	}
	a, b := float64(before), float64(len(runs)-before)
	meanA, varianceA := stat.PopMeanVariance(runs[:before], nil)
	meanB, varianceB := stat.PopMeanVariance(runs[before:], nil)
	freedom, share := a+b-2, 1/a+1/b
	squares := (a*varianceA + b*varianceB) * share
	if usual, known := deviation[unit]; known && len(parts) >= enoughParts && !math.IsNaN(disturbed) {
		within := stat.Variance(differences(parts, before), nil) / float64(len(parts))
		squares += priorFreedom * (within + square(usual)*share + square(disturbed))
		freedom += priorFreedom
	}
	if freedom == 0 {
		return meanB - meanA, math.NaN()
	}
	return meanB - meanA, student(1-level/2, freedom) * math.Sqrt(squares/freedom)
}

func judge(difference, half float64, more bool) verdict {
	switch {
	case math.IsNaN(half):
		return unclear
	case math.Abs(difference) > max(half, math.Log(margin)):
		if (difference > 0) != more {
			return worse
		}
		return better
	case half > math.Log(resolution):
		return unclear
	default:
		return same
	}
}

// compareOccurrences compares how many values are not 0. It is for events that occur rarely or never, such as wrong
// responses.
func compareOccurrences(before, after [][]result.Series, level float64) verdict {
	occurredA, countA := occurrences(before)
	occurredB, countB := occurrences(after)
	if occurredA+occurredB == 0 {
		return same
	}
	expected := distuv.Binomial{N: occurredA + occurredB, P: countB / (countA + countB)}
	switch {
	case 1-expected.CDF(occurredB-1) < level/2:
		return worse
	case expected.CDF(occurredB) < level/2:
		return better
	default:
		return unclear
	}
}

func occurrences(runs [][]result.Series) (occurred, count float64) {
	for _, s := range slices.Concat(runs...) {
		for _, v := range s.Values {
			count++
			if v != 0 {
				occurred++
			}
		}
	}
	return occurred, count
}

// Regressions returns the number of metrics that became worse.
func (c *Comparison) Regressions() int {
	count := 0
	for _, change := range c.changes {
		if change.verdict == worse {
			count++
		}
	}
	return count
}

// Text writes the comparison for a terminal.
func (c *Comparison) Text(out io.Writer) error {
	if err := writeWarnings(out, c.warnings); err != nil {
		return err
	}
	t := table{Title: "After, compared with before", Head: []string{"Study", "Metric", "Ratio", "Interval", "Result"}}
	for _, change := range c.changes {
		t.Lines = append(t.Lines, tableLine{Cells: []string{
			change.study, change.metric.Title, ratio(change.difference), interval(change.difference, change.half),
			string(change.verdict),
		}})
	}
	if slices.ContainsFunc(c.changes, func(c change) bool { return c.verdict == unclear }) {
		t.Note = "Inconclusive: the noise could hide a change of 20 %. Run both versions more often, and alternate them."
	}
	if !c.alternating {
		t.Note += "\nThe versions did not alternate: if the machine changed in between, that looks like a change of the code."
	}
	return t.folded(1).text(out)
}

// ratio returns "-" for events, which may never occur and are not compared by their ratio.
func ratio(logarithm float64) string {
	if math.IsNaN(logarithm) {
		return "-"
	}
	return fmt.Sprintf("%.2f", math.Exp(logarithm))
}

func interval(difference, half float64) string {
	if math.IsNaN(difference) || math.IsNaN(half) {
		return "-"
	}
	return ratio(difference-half) + " to " + ratio(difference+half)
}
