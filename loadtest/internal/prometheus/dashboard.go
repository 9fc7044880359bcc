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
	Of   string // the dashboard, and the panel or variable
	Expr string
	// Labels are those that the results need: the ones in a panel's legend, or the one that a variable lists.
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
	Panels  []panel // of a collapsed row
}

var (
	labelValues = regexp.MustCompile(`^label_values\((.*), (\w+)\)$`)
	legendLabel = regexp.MustCompile(`\{\{(\w+)\}\}`)
	variable    = regexp.MustCompile(`\$\w+`)
)

// DashboardQueries returns the queries of all panels and variables in the JSON of a dashboard. A variable has its value
// in chosen, or else that for "All".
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
		m := labelValues.FindStringSubmatch(v.Query)
		if m == nil {
			return nil, fmt.Errorf("%s: variable %s does not use label_values", d.Title, v.Name)
		}
		queries = append(queries, DashboardQuery{Of: d.Title + ": $" + v.Name, Expr: m[1], Labels: m[2:]})
		values["$"+v.Name] = v.AllValue
		if chosen[v.Name] != "" {
			values["$"+v.Name] = chosen[v.Name]
		}
	}
	for i, q := range queries {
		for _, name := range variable.FindAllString(q.Expr, -1) {
			if values[name] == "" {
				return nil, fmt.Errorf("%s: there is no variable %s", q.Of, name)
			}
		}
		queries[i].Expr = variable.ReplaceAllStringFunc(q.Expr, func(name string) string { return values[name] })
	}
	return queries, nil
}

func queriesOf(title string, panels []panel) (out []DashboardQuery) {
	for _, p := range panels {
		for _, target := range p.Targets {
			q := DashboardQuery{Of: title + ": " + p.Title, Expr: target.Expr}
			for _, label := range legendLabel.FindAllString(target.LegendFormat, -1) {
				q.Labels = append(q.Labels, strings.Trim(label, "{}"))
			}
			out = append(out, q)
		}
		out = append(out, queriesOf(title, p.Panels)...)
	}
	return out
}

// Shows returns an error unless a query has a result that is a number, and has all the labels of the query.
func (s *Server) Shows(q DashboardQuery) error {
	samples, err := s.Query(q.Expr)
	if err != nil {
		return fmt.Errorf("%s: %s: %w", q.Of, q.Expr, err)
	}
	for _, sample := range samples {
		lacks := func(label string) bool { return sample.Metric[model.LabelName(label)] == "" }
		if !math.IsNaN(float64(sample.Value)) && !slices.ContainsFunc(q.Labels, lacks) {
			return nil
		}
	}
	return fmt.Errorf("%s: %s has no number with the labels %q among %v", q.Of, q.Expr, q.Labels, samples)
}
