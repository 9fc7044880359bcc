package survey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ruleSpec is what a graph shows of a rule in the spec of a route of any kind.
type ruleSpec struct {
	Matches     []matchSpec
	Filters     []map[string]any
	Timeouts    map[string]any
	Retry       map[string]any
	BackendRefs []backendRef
}

type matchSpec struct {
	Path                 valueMatch
	Method               any // a string in an HTTPRoute, an object in a GRPCRoute
	Headers, QueryParams []valueMatch
}

type valueMatch struct{ Type, Name, Value string }

type backendRef struct {
	Kind, Namespace, Name string
	Port                  int
	Weight                *float64
}

func (r backendRef) weight() float64 { return *cmp.Or(r.Weight, new(1.0)) }

// specOfCompiled stands in for the spec of a rule whose record lacks it. It has the paths and the backends.
func specOfCompiled(rule record.Rule) (out ruleSpec) {
	for _, m := range rule.Matches {
		out.Matches = append(out.Matches, matchSpec{Path: valueMatch{Type: "Path", Value: cmp.Or(m.Sort.Path, "/")}})
	}
	for _, k := range backendsOf(rule) {
		b := explain.BackendOf(k)
		out.BackendRefs = append(out.BackendRefs, backendRef{Kind: b.Kind, Namespace: b.Namespace, Name: b.Name,
			Port: b.Port})
	}
	return out
}

// matches describes the matches of a rule in words.
func (r ruleSpec) matches() (out []string) {
	for _, m := range r.Matches {
		var request, parts []string
		if m.Method != nil {
			request = append(request, words(m.Method))
		}
		if m.Path.Value != "" {
			request = append(request, cmp.Or(m.Path.Type, "PathPrefix"), m.Path.Value)
		}
		if len(request) > 0 {
			parts = append(parts, strings.Join(request, " "))
		}
		for _, h := range m.Headers {
			parts = append(parts, "header "+h.String())
		}
		for _, q := range m.QueryParams {
			parts = append(parts, "query "+q.String())
		}
		out = append(out, clip(cmp.Or(strings.Join(parts, ", "), "all requests")))
	}
	return out
}

func (m valueMatch) String() string {
	if m.Type == "RegularExpression" {
		return m.Name + " ~ " + m.Value
	}
	return m.Name + " = " + m.Value
}

// filters describes the filters, timeouts and retries of a rule in words.
func (r ruleSpec) filters() (out []string) {
	for _, f := range r.Filters {
		text := words(f["type"])
		for _, field := range slices.Sorted(maps.Keys(f)) {
			if field != "type" {
				text += ": " + words(f[field])
			}
		}
		out = append(out, clip(text))
	}
	if len(r.Timeouts) > 0 {
		out = append(out, "Timeouts: "+words(r.Timeouts))
	}
	if len(r.Retry) > 0 {
		out = append(out, "Retry: "+words(r.Retry))
	}
	return out
}

// words describes a JSON value.
func words(value any) string {
	var parts []string
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			parts = append(parts, words(item))
		}
	case map[string]any:
		if len(v) == 2 && v["name"] != nil && v["value"] != nil {
			return words(v["name"]) + " = " + words(v["value"])
		}
		for _, field := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, field+" "+words(v[field]))
		}
	default:
		return fmt.Sprint(value)
	}
	return strings.Join(parts, ", ")
}
