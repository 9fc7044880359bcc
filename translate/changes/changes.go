// Package changes describes how two versions of a record differ, for the history. The lines name the fields of a
// route's spec if that is known, or else those of records and of Envoy's configuration, as `fleetgate translate -o
// yaml` prints them.
package changes

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Between returns the differences between two payloads of a record of a kind, one per line. A nil payload means that
// there was no record. The result is empty if the difference does not concern Envoy, such as a new generation.
func Between(kind record.Kind, before, after []byte) ([]string, error) {
	all, err := Compare(kind, before, after)
	return Lines(all), err
}

// Compare is like Between, with the facts in each line.
func Compare(kind record.Kind, before, after []byte) ([]Difference, error) {
	if cause := causeOf(kind, before, after); cause != nil {
		return cause, nil
	}
	a, err := tree(kind, before)
	if err != nil {
		return nil, err
	}
	b, err := tree(kind, after)
	if err != nil {
		return nil, err
	}
	return differences("", a, b), nil
}

// tree decodes a payload into the form that encoding/json decodes into, with the Envoy messages in JSON.
func tree(kind record.Kind, payload []byte) (any, error) {
	if payload == nil {
		return nil, nil
	}
	v, err := record.Decode(kind, payload)
	if err != nil {
		return nil, err
	}
	switch v := v.(type) {
	case *record.Route:
		return routeTree(*v)
	case *record.Backend:
		return backendTree(*v)
	case *record.Policy:
		return policyTree(*v)
	case *record.Gateway:
		return gatewayTree(*v)
	case *record.Secret, *record.Endpoints, nil:
		return record.Hash(payload), nil
	}
	out, err := asTree(v)
	return withPolicies(out, record.PoliciesIn(v)), err
}

// gatewayTree shows the settings of the EnvoyFleets as fields, and not as one text.
func gatewayTree(g record.Gateway) (any, error) {
	out, err := asTree(g)
	if fields, ok := out.(map[string]any); ok {
		infrastructure, _ := fields["Infrastructure"].(map[string]any)
		delete(infrastructure, "Parameters")
		fields["EnvoyFleet"] = fleetTree(g.Infrastructure)
	}
	return withPolicies(out, g.Policies), err
}

// routeTree shows each match as the Envoy route that it became.
func routeTree(r record.Route) (any, error) {
	var rules []any
	for i, rule := range r.Rules {
		var matches []any
		for _, m := range rule.Matches {
			match, err := messageTree(m.Bytes, &routev3.Route{})
			if err != nil {
				return nil, err
			}
			if fields, ok := match.(map[string]any); ok {
				delete(fields, "name") // it contains the position of the rule
				withoutPolicyFilters(fields, &r, i)
			}
			matches = append(matches, match)
		}
		stream, err := asTree(rule.Stream)
		if err != nil {
			return nil, err
		}
		rules = append(rules, map[string]any{"name": rule.Name, "matches": matches, "backends": stream})
	}
	r.Rules, r.Spec = nil, nil
	out, err := asTree(r)
	if fields, ok := out.(map[string]any); ok {
		fields["rules"] = rules
	}
	return withPolicies(out, r.Policies), err
}

func backendTree(b record.Backend) (any, error) {
	cluster, err := messageTree(b.Bytes, &clusterv3.Cluster{})
	if err != nil {
		return nil, err
	}
	b.Bytes = nil
	out, err := asTree(b)
	if fields, ok := out.(map[string]any); ok {
		fields["cluster"] = cluster
	}
	return withPolicies(out, b.Policies), err
}

func messageTree(b []byte, m proto.Message) (any, error) {
	if err := proto.Unmarshal(b, m); err != nil {
		return nil, fmt.Errorf("decoding an Envoy message of a record: %w", err)
	}
	text, err := protojson.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("describing an Envoy message of a record: %w", err)
	}
	var out any
	return out, json.Unmarshal(text, &out)
}

// asTree converts a part of a record, without what identifies the object's version.
func asTree(v any) (any, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("describing a record: %w", err)
	}
	var out any
	if err := json.Unmarshal(text, &out); err != nil {
		return nil, fmt.Errorf("describing a record: %w", err)
	}
	if fields, ok := out.(map[string]any); ok {
		delete(fields, "Object")
		delete(fields, "Created")
		delete(fields, "Level") // these change when an upgrade is finished, which is no edit of the object
		delete(fields, "Strict")
	}
	shortenProblems(out)
	return out, nil
}

// shortenProblems replaces each problem in a tree by its message.
func shortenProblems(v any) {
	switch v := v.(type) {
	case []any:
		for i, item := range v {
			if p, ok := item.(map[string]any); ok && p["reason"] != nil && p["message"] != nil {
				v[i] = p["message"]
			}
			shortenProblems(v[i])
		}
	case map[string]any:
		if v["reason"] != nil && v["message"] != nil { // These fields appear when an upgrade is finished.
			delete(v, "code")
			delete(v, "cause")
			delete(v, "field")
		}
		for _, below := range v {
			shortenProblems(below)
		}
	}
}

// differences compares two trees below a path.
func differences(path string, a, b any) []Difference {
	a, b = withoutEmpty(a), withoutEmpty(b)
	fieldsA, isMapA := a.(map[string]any)
	fieldsB, isMapB := b.(map[string]any)
	listA, isListA := a.([]any)
	listB, isListB := b.([]any)
	switch {
	case a == nil && b == nil:
		return nil
	case (isMapA || a == nil) && (isMapB || b == nil):
		return differingFields(path, fieldsA, fieldsB)
	case (isListA || a == nil) && (isListB || b == nil) && areScalars(listA) && areScalars(listB):
		return differingSets(path, listA, listB)
	case (isListA || a == nil) && (isListB || b == nil):
		return differingItems(path, listA, listB)
	case a == nil:
		return []Difference{added(path, shown(b))}
	case b == nil:
		return []Difference{removed(path, shown(a))}
	case text(a) == text(b):
		return nil
	case shown(a) == "" || shown(b) == "":
		return []Difference{{Path: path, Text: "changed"}}
	}
	return []Difference{{Type: Replaced, Path: path, Text: text(a) + " -> " + text(b), Old: text(a), New: text(b)}}
}

func differingFields(path string, a, b map[string]any) (out []Difference) {
	names := map[string]any{}
	maps.Copy(names, a)
	maps.Copy(names, b)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		below := lowerFirst(name)
		if path != "" {
			below = path + "." + below
		}
		out = append(out, differences(below, a[name], b[name])...)
	}
	return out
}

// differingSets compares lists whose order does not matter to a reader, such as hostnames.
func differingSets(path string, a, b []any) []Difference {
	if path == "problems" {
		return differingProblems(a, b)
	}
	var parts, gone, come []string
	for _, x := range a {
		if !slices.Contains(b, x) {
			parts, gone = append(parts, "-"+text(x)), append(gone, text(x))
		}
	}
	for _, y := range b {
		if !slices.Contains(a, y) {
			parts, come = append(parts, "+"+text(y)), append(come, text(y))
		}
	}
	d := Difference{Path: path, Text: strings.Join(parts, " "), Old: strings.Join(gone, " "), New: strings.Join(come, " ")}
	switch {
	case len(parts) > 0:
		if gone == nil {
			d.Type = Added
		} else if come == nil {
			d.Type = Removed
		}
		return []Difference{d}
	case !slices.Equal(a, b):
		return []Difference{{Path: path, Text: "in another order"}}
	}
	return nil
}

// differingProblems has a line for each problem that is new, and then for each that is solved.
func differingProblems(a, b []any) (out []Difference) {
	for _, y := range b {
		if !slices.Contains(a, y) {
			out = append(out, Difference{Type: NewProblem, Text: "new problem: " + text(y)})
		}
	}
	for _, x := range a {
		if !slices.Contains(b, x) {
			out = append(out, Difference{Type: SolvedProblem, Text: "solved: " + text(x)})
		}
	}
	return out
}

// withoutEmpty returns nil for an empty value, because an omitted field is the same as an empty one.
func withoutEmpty(v any) any {
	switch v := v.(type) {
	case map[string]any:
		if len(v) == 0 {
			return nil
		}
	case []any:
		if len(v) == 0 {
			return nil
		}
	case string:
		if v == "" {
			return nil
		}
	case bool:
		if !v {
			return nil
		}
	}
	return v
}

func areScalars(list []any) bool {
	return !slices.ContainsFunc(list, func(v any) bool {
		switch v.(type) {
		case map[string]any, []any:
			return true
		}
		return false
	})
}

// shown returns a value for the end of a line, or "" if it is too long to be shown.
func shown(v any) string {
	const longest = 100
	if s := text(v); areScalars([]any{v}) && len(s) <= longest && !strings.Contains(s, "\n") {
		return s
	}
	return ""
}

func text(v any) string {
	if s, ok := v.(string); ok {
		return s
	}
	b, _ := json.Marshal(v)
	return string(b)
}

func lowerFirst(s string) string {
	if s == strings.ToUpper(s) { // an acronym
		return strings.ToLower(s)
	}
	r, n := utf8.DecodeRuneInString(s)
	return string(unicode.ToLower(r)) + s[n:]
}
