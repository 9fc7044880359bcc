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

// ruleSpec holds the fields of a route rule that a graph shows. It fits every kind of route.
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

// specFromCompiled reconstructs the spec of a rule from its compiled form, for routes whose stored record has no spec.
// The result has only the paths and the backends.
func specFromCompiled(rule record.Rule) (out ruleSpec) {
	for _, m := range rule.Matches {
		out.Matches = append(out.Matches, matchSpec{Path: valueMatch{Type: "Path", Value: cmp.Or(m.Sort.Path, "/")}})
	}
	for _, k := range ruleBackendKeys(rule) {
		b := explain.BackendOf(k)
		out.BackendRefs = append(out.BackendRefs, backendRef{Kind: b.Kind, Namespace: b.Namespace, Name: b.Name,
			Port: b.Port})
	}
	return out
}

// describeMatches returns a human-readable description of each match of a rule.
func (r ruleSpec) describeMatches() (out []string) {
	for _, m := range r.Matches {
		var request, parts []string
		if m.Method != nil {
			request = append(request, describeJSON(m.Method))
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
		out = append(out, truncateText(cmp.Or(strings.Join(parts, ", "), "all requests")))
	}
	return out
}

func (m valueMatch) String() string {
	if m.Type == "RegularExpression" {
		return m.Name + " ~ " + m.Value
	}
	return m.Name + " = " + m.Value
}

// describeFilters returns human-readable descriptions of the filters, timeouts and retries of a rule.
func (r ruleSpec) describeFilters() (out []string) {
	for _, f := range r.Filters {
		text := describeJSON(f["type"])
		for _, field := range slices.Sorted(maps.Keys(f)) {
			if field != "type" {
				text += ": " + describeJSON(f[field])
			}
		}
		out = append(out, truncateText(text))
	}
	if len(r.Timeouts) > 0 {
		out = append(out, "Timeouts: "+describeJSON(r.Timeouts))
	}
	if len(r.Retry) > 0 {
		out = append(out, "Retry: "+describeJSON(r.Retry))
	}
	return out
}

// describeJSON formats a decoded JSON value as plain text.
func describeJSON(value any) string {
	var parts []string
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			parts = append(parts, describeJSON(item))
		}
	case map[string]any:
		if len(v) == 2 && v["name"] != nil && v["value"] != nil {
			return describeJSON(v["name"]) + " = " + describeJSON(v["value"])
		}
		for _, field := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, field+" "+describeJSON(v[field]))
		}
	default:
		return fmt.Sprint(value)
	}
	return strings.Join(parts, ", ")
}
