// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

const (
	enoughAxes  = 3 // axes that vary; fewer fit into a chart
	enoughSizes = 8 // measured sizes that are needed to estimate the others
	maxTerms    = 4 // terms of an estimate; more would fit the noise
	maxError    = 1 // median relative error from which on no estimates are shown
)

// grids returns a table of each cost at all combinations of the sizes that a study varies. Because one machine cannot
// hold all of these combinations, those that were not measured are estimated.
func (s study) grids(targets []target) []table {
	var tables []table
	own := slices.DeleteFunc(slices.Clone(s.rows), func(r row) bool {
		return r.subject != result.Fleetgate || r.metric.Context || r.metric.Unit == result.Rate ||
			r.metric.Unit == result.Count
	})
	for _, group := range byMetric(own) {
		axes := varying(group, targets)
		if len(axes) >= enoughAxes && len(group) >= enoughSizes {
			tables = append(tables, grid(group, axes))
		}
	}
	return tables
}

// varying returns the sizes that vary among rows, with all their values and with the larger values that targets name.
func varying(rows []row, targets []target) map[string][]int {
	values := map[string][]int{}
	for _, r := range rows {
		for axis, value := range r.size {
			values[axis] = append(values[axis], value)
		}
	}
	maps.DeleteFunc(values, func(_ string, all []int) bool { return slices.Min(all) == slices.Max(all) })
	for axis, measured := range values {
		for _, t := range targets {
			if t.At[axis] > slices.Max(measured) {
				values[axis] = append(values[axis], t.At[axis])
			}
		}
		slices.Sort(values[axis])
		values[axis] = slices.Compact(values[axis])
	}
	return values
}

// grid returns the table of one metric. The size with the most values determines the columns.
func grid(rows []row, axes map[string][]int) table {
	names := slices.Sorted(maps.Keys(axes))
	across := slices.MaxFunc(names, func(a, b string) int { return len(axes[a]) - len(axes[b]) })
	down := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == across })
	e := estimateSizes(rows, names)
	t := table{Title: rows[0].metric.Title + ": all sizes, ~ estimated", Head: []string{"Size"}, Note: e.note()}
	for _, x := range axes[across] {
		t.Head = append(t.Head, size{across: x}.String())
	}
	for _, at := range combinations(axes, down) {
		line := tableLine{Cells: []string{at.String()}}
		for _, x := range axes[across] {
			at[across] = x
			line.Cells = append(line.Cells, e.show(at))
		}
		t.Lines = append(t.Lines, line)
	}
	return t
}

// combinations returns every combination of the values of some axes. The first axis varies slowest.
func combinations(values map[string][]int, axes []string) []size {
	all := []size{{}}
	for _, axis := range axes {
		var next []size
		for _, at := range all {
			for _, x := range values[axis] {
				longer := maps.Clone(at)
				longer[axis] = x
				next = append(next, longer)
			}
		}
		all = next
	}
	return all
}

// estimate models a cost as a sum of terms. Each term is a constant, or proportional to one size or to the product of
// two.
type estimate struct {
	rows    []row
	axes    []string
	factors []float64
	errors  []float64 // relative errors of each measured size when estimated from all others, sorted
}

func estimateSizes(rows []row, axes []string) estimate {
	e := estimate{rows: rows, axes: axes, factors: fitSizes(rows, axes)}
	for i, r := range rows {
		others := estimate{axes: axes, factors: fitSizes(slices.Delete(slices.Clone(rows), i, i+1), axes)}
		e.errors = append(e.errors, math.Abs(others.at(r.size)/r.summary().median-1))
	}
	slices.Sort(e.errors)
	return e
}

func fitSizes(rows []row, axes []string) []float64 {
	var terms [][]float64
	var costs []float64
	for _, r := range rows {
		if cost := r.summary().median; cost > 0 {
			terms, costs = append(terms, sizeTerms(axes, r.size)), append(costs, cost)
		}
	}
	if len(costs) == 0 {
		return sizeTerms(axes, nil) // no cost was measured
	}
	return fitSum(terms, costs, maxTerms)
}

func sizeTerms(axes []string, at size) []float64 {
	terms := []float64{1}
	for i, a := range axes {
		terms = append(terms, float64(at[a]))
		for _, b := range axes[i+1:] {
			terms = append(terms, float64(at[a]*at[b]))
		}
	}
	return terms
}

func (e estimate) at(s size) float64 { return dot(e.factors, sizeTerms(e.axes, s)) }

func (e estimate) usable() bool { return median(e.errors) < maxError }

// show returns the measured value at a size, or the estimate if that size was not measured.
func (e estimate) show(at size) string {
	unit := e.rows[0].metric.Unit
	if i := slices.IndexFunc(e.rows, func(r row) bool { return r.size.has(at) }); i >= 0 {
		return format(e.rows[i].summary().median, unit)
	}
	if !e.usable() {
		return "?"
	}
	return "~ " + format(e.at(at), unit)
}

func (e estimate) note() string {
	if !e.usable() {
		return "Sizes that were not measured cannot be estimated from the others."
	}
	return fmt.Sprintf("Estimates are a sum of at most %d terms in these sizes. If each measured size is "+
		"estimated from the others, the median error is %.0f %%, and the largest %.0f %%.", maxTerms, 100*median(e.errors),
		100*slices.Max(e.errors))
}
