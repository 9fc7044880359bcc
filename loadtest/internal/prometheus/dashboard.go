// SPDX-License-Identifier: Apache-2.0

package prometheus

import (
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
)

// DashboardQuery is a query of a Grafana dashboard, with its variables replaced.
type DashboardQuery struct {
	Source string // the titles of the dashboard and of the panel or variable
	Expr   string
	// Labels lists the labels that the results must have: the labels in a panel's legend, or the label whose values a
	// variable lists.
	Labels []string
}

type dashboard struct {
	Title      string
	Templating struct {
		List []struct{ Name, Type, Query, AllValue string }
	}
	Panels []panel
}

type panel struct {
	Title   string
	Targets []struct{ Expr, LegendFormat string }
	Panels  []panel // the panels inside a collapsed row
}

var (
	labelValuesPattern = regexp.MustCompile(`^label_values\((.*), (\w+)\)$`)
	legendLabelPattern = regexp.MustCompile(`\{\{(\w+)\}\}`)
	variablePattern    = regexp.MustCompile(`\$\w+`)
)

// DashboardQueries returns the queries of all panels and variables in the JSON of a dashboard. It replaces each
// variable with its value in chosen, or else with the variable's "All" value.
func DashboardQueries(text []byte, chosen map[string]string) ([]DashboardQuery, error) {
	var d dashboard
	if err := json.Unmarshal(text, &d); err != nil {
		return nil, err
	}
	queries, values := queriesOf(d.Title, d.Panels), map[string]string{"$__rate_interval": "1m"}
	for _, v := range d.Templating.List {
		if v.Type != "query" {
			continue
		}
		m := labelValuesPattern.FindStringSubmatch(v.Query)
		if m == nil {
			return nil, fmt.Errorf("%s: variable %s does not use label_values", d.Title, v.Name)
		}
		queries = append(queries, DashboardQuery{Source: d.Title + ": $" + v.Name, Expr: m[1], Labels: m[2:]})
		values["$"+v.Name] = v.AllValue
		if chosen[v.Name] != "" {
			values["$"+v.Name] = chosen[v.Name]
		}
	}
	for i, q := range queries {
		for _, name := range variablePattern.FindAllString(q.Expr, -1) {
			if values[name] == "" {
				return nil, fmt.Errorf("%s: there is no variable %s", q.Source, name)
			}
		}
		queries[i].Expr = variablePattern.ReplaceAllStringFunc(q.Expr, func(name string) string { return values[name] })
	}
	return queries, nil
}

func queriesOf(title string, panels []panel) (out []DashboardQuery) {
	for _, p := range panels {
		for _, target := range p.Targets {
			q := DashboardQuery{Source: title + ": " + p.Title, Expr: target.Expr}
			for _, label := range legendLabelPattern.FindAllString(target.LegendFormat, -1) {
				q.Labels = append(q.Labels, strings.Trim(label, "{}"))
			}
			out = append(out, q)
		}
		out = append(out, queriesOf(title, p.Panels)...)
	}
	return out
}

// CheckHasData returns an error unless a query returns at least one sample that is not NaN and has all of q.Labels.
func (s *Server) CheckHasData(q DashboardQuery) error {
	samples, err := s.Query(q.Expr)
	if err != nil {
		return fmt.Errorf("%s: %s: %w", q.Source, q.Expr, err)
	}
	for _, sample := range samples {
		lacks := func(label string) bool { return sample.Metric[model.LabelName(label)] == "" }
		if !math.IsNaN(float64(sample.Value)) && !slices.ContainsFunc(q.Labels, lacks) {
			return nil
		}
	}
	return fmt.Errorf("%s: %s has no number with the labels %q among %v", q.Source, q.Expr, q.Labels, samples)
}
