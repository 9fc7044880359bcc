// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"gonum.org/v1/gonum/stat"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// row contains what all runs of a study measured for one metric of one subject at one size.
type row struct {
	study   string
	metric  result.Metric
	subject string
	size    size
	runs    [][]float64 // the values of each run that has any, in the order of measurement
	pairs   []pair      // the values of each run that has Fleetgate's too; none in Fleetgate's own rows
}

// size describes the system during a measurement: {"routes": 1000}.
type size map[string]int

func (s size) String() string {
	var parts []string
	for _, key := range slices.Sorted(maps.Keys(s)) {
		name := key
		if s[key] == 1 {
			name = strings.TrimSuffix(strings.Replace(key, "ies", "ys", 1), "s")
		}
		parts = append(parts, thousands(float64(s[key]))+" "+name)
	}
	return strings.Join(parts, ", ")
}

func compareSizes(a, b size) int {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	for _, key := range slices.Sorted(slices.Values(keys)) {
		if c := cmp.Compare(a[key], b[key]); c != 0 {
			return c
		}
	}
	return 0
}

// summary describes the distribution of values.
type summary struct {
	min, median, mean, max float64
	count                  int
}

func summarize(values []float64) summary {
	return summary{slices.Min(values), median(values), stat.Mean(values, nil), slices.Max(values), len(values)}
}

func (r row) summary() summary { return summarize(slices.Concat(r.runs...)) }

// winner says who won the comparison with Fleetgate. It is empty if no run measured both.
func (r row) winner() string {
	if len(r.pairs) == 0 || r.metric.Context {
		return ""
	}
	return newDuel(r.subject, r.metric, r.pairs).String()
}

// median returns the middle value, or the mean of the two middle values. It returns NaN if there are no values.
func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(values))
	half := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[half]
	}
	return (sorted[half-1] + sorted[half]) / 2
}

// groupRows converts the series of runs to rows, sorted by study (in the order in which they ran), metric, size and
// subject.
func groupRows(runs []*result.Run) []row {
	var all []row
	index := map[string]int{}
	order := map[string]int{}
	for _, run := range runs {
		if _, known := order[run.Study]; !known {
			order[run.Study] = len(order)
		}
		reference := map[string][]float64{}
		for _, s := range run.Series {
			if s.Subject == result.Fleetgate {
				reference[s.Metric+size(s.Size).String()] = s.Values
			}
		}
		for _, s := range run.Series {
			if len(s.Values) == 0 {
				continue
			}
			key := strings.Join([]string{run.Study, s.Metric, s.Subject, size(s.Size).String()}, "\x00")
			i, known := index[key]
			if !known {
				i = len(all)
				index[key] = i
				all = append(all, row{study: run.Study, metric: result.Find(s.Metric), subject: s.Subject,
					size: s.Size})
			}
			all[i].runs = append(all[i].runs, s.Values)
			if ours := reference[s.Metric+size(s.Size).String()]; len(ours) > 0 && s.Subject != result.Fleetgate {
				all[i].pairs = append(all[i].pairs, pair{ours, s.Values})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b row) int {
		return cmp.Or(
			cmp.Compare(order[a.study], order[b.study]),
			compareMetrics(a.metric, b.metric),
			compareSizes(a.size, b.size),
			compareSubjects(a.subject, b.subject),
		)
	})
	return all
}

// compareMetrics orders metrics as result.Metrics does. Unknown metrics come last, by name.
func compareMetrics(a, b result.Metric) int {
	rank := func(m result.Metric) uint { return uint(slices.Index(result.Metrics, m)) } // -1 becomes the largest
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name))
}

// compareSubjects orders subjects by name, with Fleetgate first.
func compareSubjects(a, b string) int {
	if a == result.Fleetgate || b == result.Fleetgate {
		return cmp.Compare(strings.TrimPrefix(a, result.Fleetgate), strings.TrimPrefix(b, result.Fleetgate))
	}
	return cmp.Compare(a, b)
}
