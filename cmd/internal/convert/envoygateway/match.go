// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// routeMatch is an HTTPRoute match with defaults applied. Its fields are exported so that routePlan.key can marshal
// them.
type routeMatch struct {
	Path           matchCondition
	Method         string                    // empty matches any method
	Headers, Query map[string]matchCondition // keyed by name; header names are lowercase
}

// matchCondition is the match type and value for a path, a header or a query parameter.
type matchCondition struct{ Type, Value string }

var matchAll = parseMatch(nil)

func parseMatch(spec Map) routeMatch {
	m := routeMatch{Method: scalarText(spec["method"]), Headers: map[string]matchCondition{},
		Query: map[string]matchCondition{},
		Path: matchCondition{cmp.Or(scalarText(valueAt(spec, "path", "type")), "PathPrefix"),
			cmp.Or(scalarText(valueAt(spec, "path", "value")), "/")}}
	if m.Path.Type == "PathPrefix" {
		m.Path.Value = cmp.Or(strings.TrimSuffix(m.Path.Value, "/"), "/")
	}
	// Iterate backward, because the first condition for a name wins.
	for _, h := range slices.Backward(mapsIn(spec["headers"])) {
		m.Headers[strings.ToLower(scalarText(h["name"]))] = matchCondition{cmp.Or(scalarText(h["type"]), "Exact"),
			scalarText(h["value"])}
	}
	for _, q := range slices.Backward(mapsIn(spec["queryParams"])) {
		m.Query[scalarText(q["name"])] = matchCondition{cmp.Or(scalarText(q["type"]), "Exact"), scalarText(q["value"])}
	}
	return m
}

// matchesOf returns the matches of a rule. A rule without matches yields matchAll.
func matchesOf(rule Map) (all []routeMatch) {
	for _, spec := range mapsIn(rule["matches"]) {
		all = append(all, parseMatch(spec))
	}
	if all == nil {
		return []routeMatch{matchAll}
	}
	return all
}

// spec returns the match in the form of an HTTPRouteMatch.
func (m routeMatch) spec() Map {
	list := func(conditions map[string]matchCondition) (out []Map) {
		for _, name := range slices.Sorted(maps.Keys(conditions)) {
			out = append(out, Map{"type": conditions[name].Type, "name": name, "value": conditions[name].Value})
		}
		return out
	}
	return deleteEmptyValues(Map{"path": Map{"type": m.Path.Type, "value": m.Path.Value}, "method": m.Method,
		"headers": list(m.Headers), "queryParams": list(m.Query)})
}

// matchRelation says whether one request can satisfy two matches. The constants are ordered from overlapping to
// disjoint, so the relation of two matches is the maximum of the relations of their paths, headers and queries.
type matchRelation int

const (
	overlapping matchRelation = iota
	mayOverlap                // the matches may overlap, but no match can express their intersection
	disjoint
)

// intersect returns the match for the requests that satisfy both m and other. The match is valid only if the relation
// is overlapping.
func (m routeMatch) intersect(other routeMatch) (routeMatch, matchRelation) {
	path, ofPaths := intersectPaths(m.Path, other.Path)
	headers, ofHeaders := intersectConditions(m.Headers, other.Headers)
	query, ofQueries := intersectConditions(m.Query, other.Query)
	if m.Method != "" && other.Method != "" && m.Method != other.Method {
		return routeMatch{}, disjoint
	}
	return routeMatch{path, cmp.Or(m.Method, other.Method), headers, query}, max(ofPaths, ofHeaders, ofQueries)
}

func intersectPaths(a, b matchCondition) (matchCondition, matchRelation) {
	includes := func(wide, narrow matchCondition) bool {
		return wide == narrow || wide.Type == "PathPrefix" && (wide.Value == "/" ||
			narrow.Type != "RegularExpression" && strings.HasPrefix(narrow.Value+"/", wide.Value+"/"))
	}
	switch {
	case includes(a, b):
		return b, overlapping
	case includes(b, a):
		return a, overlapping
	case a.Type == "RegularExpression" || b.Type == "RegularExpression":
		return a, mayOverlap
	}
	return a, disjoint
}

// intersectConditions merges two sets of header or query conditions. Two different exact values for one name count as
// disjoint. A request could satisfy both by sending the name twice, but Envoy Gateway's rate limits ignore that case
// too.
func intersectConditions(a, b map[string]matchCondition) (out map[string]matchCondition, r matchRelation) {
	out = maps.Clone(a)
	for name, theirs := range b {
		switch own, has := a[name]; {
		case !has || own == theirs:
			out[name] = theirs
		case own.Type == "Exact" && theirs.Type == "Exact":
			r = disjoint
		default:
			r = max(r, mayOverlap)
		}
	}
	return out, r
}

func (m routeMatch) equal(other routeMatch) bool {
	return m.Path == other.Path && m.Method == other.Method && maps.Equal(m.Headers, other.Headers) &&
		maps.Equal(m.Query, other.Query)
}

// hasInvalidExpression reports whether Envoy Gateway drops the rule of the match.
func (m routeMatch) hasInvalidExpression() bool {
	all := slices.AppendSeq(slices.Collect(maps.Values(m.Headers)), maps.Values(m.Query))
	return slices.ContainsFunc(append(all, m.Path), func(c matchCondition) bool {
		if c.Type != "RegularExpression" {
			return false
		}
		_, err := regexp.Compile(c.Value)
		return err != nil
	})
}

// covers reports whether every request that satisfies other also satisfies m.
func (m routeMatch) covers(other routeMatch) bool {
	both, relation := m.intersect(other)
	return relation == overlapping && both.equal(other)
}

// comparePrecedence returns a positive number if m takes precedence over other by the Gateway API's rules, a negative
// number if other does, and 0 for a tie. The result is not meaningful for regular expression paths.
func (m routeMatch) comparePrecedence(other routeMatch) int {
	rank := func(m routeMatch) []int {
		return []int{slices.Index([]string{"Exact"}, m.Path.Type), len(m.Path.Value), min(len(m.Method), 1),
			len(m.Headers), len(m.Query)}
	}
	return slices.Compare(rank(m), rank(other))
}
