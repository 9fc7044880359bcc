// SPDX-License-Identifier: Apache-2.0

// Package report renders the results of runs as tables and as an HTML page, and compares two versions.
//
// It never compares figures from different machines: it computes ratios to a peer within each run, and summarizes only
// the ratios.
package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// Report is a report on one or more runs.
type Report struct {
	// Warnings has the reasons to distrust the figures, such as an overloaded machine. The report begins with them.
	Warnings []string

	runs         []*result.Run // the oldest first
	rows         []row
	targets      []target
	targetsTable table
}

// New returns a report on runs, which are sorted by time. There must be at least one.
func New(runs []*result.Run) (*Report, error) {
	all, err := readTargets()
	if err != nil {
		return nil, err
	}
	named := separateNamesakes(runs)
	return &Report{warnings(named), named, groupRows(named), all, targetTable(runs, all)}, nil
}

// Text writes the report's main tables for a terminal.
func (r *Report) Text(out io.Writer) error { return r.tables(out, table.text) }

// Markdown writes the same tables as Text for a README.
func (r *Report) Markdown(out io.Writer) error { return r.tables(out, table.markdown) }

func (r *Report) tables(out io.Writer, write func(table, io.Writer) error) error {
	if err := writeWarnings(out, r.Warnings); err != nil {
		return err
	}
	for i, t := range nonEmpty(append(r.scoreTables(), r.targetsTable, r.overview())...) {
		if i > 0 {
			if _, err := io.WriteString(out, "\n"); err != nil {
				return err
			}
		}
		if err := write(t, out); err != nil {
			return err
		}
	}
	return nil
}

// study is the part of a report that covers one study.
type study struct {
	name string
	runs []*result.Run // the oldest first
	rows []row
}

func (r *Report) studies() []study {
	var all []study
	for _, run := range r.runs {
		i := slices.IndexFunc(all, func(s study) bool { return s.name == run.Study })
		if i < 0 {
			i = len(all)
			all = append(all, study{name: run.Study})
		}
		all[i].runs = append(all[i].runs, run)
	}
	for i := range all {
		all[i].rows = slices.DeleteFunc(slices.Clone(r.rows), func(row row) bool { return row.study != all[i].name })
	}
	return all
}

// last returns the newest run of the study. Time lines and facts are those of this run.
func (s study) last() *result.Run { return s.runs[len(s.runs)-1] }

func (s study) title() string {
	title := s.name
	if len(s.runs) > 1 {
		title = fmt.Sprintf("%s, %d runs", title, len(s.runs))
	}
	if s.last().Quick {
		title += ", quick form"
	}
	return title
}

// partial describes which runs ended early, and why.
func (s study) partial() string {
	count, reason := 0, ""
	for _, run := range s.runs {
		if run.Partial != "" {
			count, reason = count+1, run.Partial
		}
	}
	switch {
	case count == 0:
		return ""
	case len(s.runs) == 1:
		return "Partial: the run ended early: " + reason
	default:
		return fmt.Sprintf("Partial: %d of %d runs ended early, the last of them: %s", count, len(s.runs), reason)
	}
}

// overview returns the medians of each study at one size: the largest at which a peer was measured too, or else the
// largest. It omits counts that are always 0.
func (r *Report) overview() table {
	t := table{
		Title: "Medians at the largest size",
		Head:  []string{"Study", "Metric", "Size", "Subject", "Median", "Result"},
		Note:  "A result compares a subject with Fleetgate in the same run.",
	}
	for _, s := range r.studies() {
		for _, group := range byMetric(s.rows) {
			if group[0].metric.Context || allZero(group) {
				continue
			}
			shown := slices.MaxFunc(group, func(a, b row) int {
				return cmp.Or(cmp.Compare(min(1, len(a.pairs)), min(1, len(b.pairs))), compareSizes(a.size, b.size))
			})
			for _, row := range group {
				if compareSizes(row.size, shown.size) == 0 {
					t.Lines = append(t.Lines, tableLine{row.class(), []string{
						s.name, row.metric.Title, row.size.String(), row.subject,
						format(row.summary().median, row.metric.Unit), row.winner(),
					}})
				}
			}
		}
		if partial := s.partial(); partial != "" {
			t.Note += "\n" + s.name + ": " + partial
		}
	}
	return t.folded(3)
}

// allZero reports whether all values of the rows are 0.
func allZero(rows []row) bool {
	return !slices.ContainsFunc(rows, func(r row) bool { return r.summary().max > 0 })
}

var measuredHead = []string{"Metric", "Size", "Subject", "Min", "Median", "Max", "Values", "Result"}

// measured returns the table of all measured values of the subjects, or of the harness if context is set.
func (s study) measured(context bool) table {
	t := table{Title: "All sizes", Head: measuredHead}
	if context {
		t.Title = "The harness itself"
	}
	for _, r := range s.rows {
		if r.metric.Context == context {
			t.Lines = append(t.Lines, r.line())
		}
	}
	return t.folded(2)
}

func (r row) line() tableLine {
	sum, unit := r.summary(), r.metric.Unit
	return tableLine{r.class(), []string{
		r.metric.Title, r.size.String(), r.subject, format(sum.min, unit), format(sum.median, unit),
		format(sum.max, unit), thousands(float64(sum.count)), r.winner(),
	}}
}

// class returns the CSS class of the row in tables.
func (r row) class() string {
	if isFleetgate(r.subject) {
		return "ours"
	}
	return ""
}

// extrapolated returns the table of the expected costs at larger sizes.
func (s study) extrapolated() table {
	t := table{
		Title: "Extrapolated, not measured",
		Head:  []string{"Metric", "Size", "Subject", "Expected", "Largest error on measured sizes"},
	}
	for _, group := range byMetric(s.rows) {
		for _, axis := range axes(group) {
			for _, c := range curves(group, axis) {
				fit, ok := fitTrend(c.medians(axis))
				if !ok || group[0].metric.Unit == result.Rate || !fit.covers(fit.beyond) {
					continue
				}
				t.Lines = append(t.Lines, tableLine{"extrapolated", []string{
					group[0].metric.Title, c.sizeAt(axis, int(fit.beyond)).String(), c.subject,
					"~ " + format(fit.at(fit.beyond), group[0].metric.Unit), fmt.Sprintf("%.0f %%", 100*fit.miss),
				}})
			}
		}
	}
	return t.folded(2)
}
