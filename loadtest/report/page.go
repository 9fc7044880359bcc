// SPDX-License-Identifier: Apache-2.0

package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

//go:embed page.html
var pageFile string

//go:embed page.css
var pageStyle template.CSS

var page = template.Must(template.New("page").Funcs(template.FuncMap{"unbroken": unbroken}).Parse(pageFile))

var numberAndUnit = regexp.MustCompile(`([0-9]) `)

// unbroken keeps numbers and their units on one line.
func unbroken(cell string) string { return numberAndUnit.ReplaceAllString(cell, "$1\u00a0") }

// section is what the page shows of one study.
type section struct {
	ID, Name, About, Partial string
	Notes                    []string
	Sizes, Times             []figure
	Tables                   []table
	Facts                    []fact
}

// HTML writes the report as a single self-contained page: wins and losses, then plots, then tables.
func (r *Report) HTML(out io.Writer) error {
	colors := palette(r.rows)
	data := struct {
		Style                 template.CSS
		Summary               string
		Warnings              []string
		Chart                 scoreChart
		Targets, Medians      table
		Studies, Sizes, Times []section // all, and those with plots of each kind
	}{Style: pageStyle, Summary: r.summary(), Warnings: r.Warnings, Chart: r.scoreChart(),
		Targets: r.targetsTable, Medians: r.overview()}
	for _, s := range r.studies() {
		part := section{
			ID: s.name, Name: s.title(), About: s.last().About, Partial: s.partial(), Notes: s.last().Notes,
			Sizes: sizeFigures(s.rows, colors), Times: s.timeFigures(colors),
			Tables: nonEmpty(slices.Concat(
				s.grids(r.targets), []table{s.measured(false), s.extrapolated(), s.measured(true)})...),
			Facts: facts(s.last()),
		}
		data.Studies = append(data.Studies, part)
		if len(part.Sizes) > 0 {
			data.Sizes = append(data.Sizes, part)
		}
		if len(part.Times) > 0 {
			data.Times = append(data.Times, part)
		}
	}
	return page.Execute(out, data)
}

// summary returns the line below the title.
func (r *Report) summary() string {
	last := r.runs[len(r.runs)-1]
	date := last.Started.UTC().Format("2 January 2006")
	parts := []string{date, machine(last.Machine), versions(last)}
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), " · ")
}

func machine(m result.Machine) string {
	return fmt.Sprintf("%d cores (%s), %s", m.Cores, m.CPU, format(float64(m.Memory), result.Bytes))
}

func versions(run *result.Run) string {
	var parts []string
	for _, name := range slices.SortedFunc(maps.Keys(run.Versions), compareSubjects) {
		parts = append(parts, name+" "+run.Versions[name])
	}
	return strings.Join(parts, ", ")
}

// fact describes the circumstances of a run.
type fact struct{ Name, Value string }

func facts(run *result.Run) []fact {
	took := time.Duration(run.Seconds * float64(time.Second)).Round(time.Second)
	all := []fact{
		{"Command", run.Command},
		{"Steps", strings.Join(run.Steps, ", ")},
		{"Began", run.Started.UTC().Format(time.RFC3339) + ", took " + took.String()},
		{"Machine", machine(run.Machine) + ", Linux " + run.Machine.Kernel},
		{"Other load", fmt.Sprintf("%.2f when it began", run.Machine.Load)},
		{"Versions", versions(run)},
		{"Seed", fmt.Sprint(run.Seed)},
	}
	return slices.DeleteFunc(all, func(f fact) bool { return f.Value == "" })
}
