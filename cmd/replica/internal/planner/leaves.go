package planner

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
)

// leafValues maps the path of each leaf field in a spec, such as "authentication.jwt.issuer", to its value. A list
// counts as one value.
type leafValues map[string]any

// A leafRule reports whether the new value of a leaf protects at least as much as the old value. A nil value means that
// the leaf is absent.
type leafRule func(was, now any) bool

// A ruleTable holds the leafRule for each leaf field of one Kubernetes kind. In its paths, "[]" marks a list of
// objects. A list is compared as a whole, so all fields inside it must be in the same row. A leaf that no row lists is
// treated like one with the rule mustNotChange.
type ruleTable struct {
	rows        []ruleRow
	rules       map[string]leafRule // by leaf path
	parentPaths map[string]bool     // the paths of the objects that contain leaves
}

type ruleRow struct {
	rule  leafRule
	paths []string
}

// rowOf returns a row that applies one rule to a space-separated list of paths.
func rowOf(keeps leafRule, paths string) ruleRow { return ruleRow{keeps, strings.Fields(paths)} }

func newRuleTable(rows ...ruleRow) *ruleTable {
	t := &ruleTable{rows, map[string]leafRule{}, map[string]bool{}}
	for _, r := range rows {
		for _, path := range r.paths {
			path, _, _ = strings.Cut(path, "[]")
			t.rules[path] = r.rule
			for i, c := range path {
				t.parentPaths[path[:i]] = t.parentPaths[path[:i]] || c == '.'
			}
		}
	}
	return t
}

// parseLeaves returns the leaves of a JSON-encoded spec. Empty text has no leaves.
func (t *ruleTable) parseLeaves(text []byte) leafValues {
	var spec map[string]any
	_ = json.Unmarshal(text, &spec) // The compiler wrote the text, so it is valid JSON.
	out := leafValues{}
	t.collectLeaves(out, "", spec)
	return out
}

// collectLeaves adds the leaf fields of a JSON object to the given leafValues. A nested object that has a leafRule of
// its own also becomes a leaf, with the value true, to record that the object exists.
func (t *ruleTable) collectLeaves(into leafValues, prefix string, object map[string]any) {
	for name, value := range object {
		path := prefix + name
		if fields, isObject := value.(map[string]any); isObject && t.parentPaths[path] {
			t.collectLeaves(into, path+".", fields)
			if t.rules[path] != nil {
				into[path] = true
			}
		} else if value != nil {
			into[path] = value
		}
	}
}

// changedPaths returns the paths of the leaves that differ, sorted.
func changedPaths(was, now leafValues) []string {
	both := leafValues{}
	maps.Copy(both, was)
	maps.Copy(both, now)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(path string) bool {
		return reflect.DeepEqual(was[path], now[path])
	})
}

// describeLosses describes the changes that weaken protection, among the leaves whose paths begin with prefix.
func (t *ruleTable) describeLosses(prefix string, was, now leafValues) (out []string) {
	for _, path := range changedPaths(was, now) {
		if keeps := t.rules[path]; strings.HasPrefix(path, prefix) && (keeps == nil || !keeps(was[path], now[path])) {
			out = append(out, fmt.Sprintf("%s (%s) becomes %s", path, textOfLeaf(was[path]), textOfLeaf(now[path])))
		}
	}
	return out
}

func textOfLeaf(value any) string {
	switch value := value.(type) {
	case nil:
		return "unset"
	case string:
		return value
	}
	text, _ := json.Marshal(value) // The value was decoded from JSON, so it encodes.
	return string(text)
}

// mustNotChange is the rule for a leaf whose every change is a loss of protection.
func mustNotChange(_, _ any) bool { return false }

// mayChange is the rule for a leaf that protects nothing.
func mayChange(_, _ any) bool { return true }

// checkedElsewhere is the rule for a leaf that other code checks, either by interpreting the leaf's value or by tracing
// requests. The rule allows every change.
func checkedElsewhere(_, _ any) bool { return true }

// mayShrink is the rule for a leaf that may lose values or be removed, but must not gain values.
func mayShrink(was, now any) bool {
	return !slices.ContainsFunc(itemsOf(now), func(item any) bool {
		return !slices.ContainsFunc(itemsOf(was), func(old any) bool { return reflect.DeepEqual(old, item) })
	})
}

// mayGrow is the rule for a leaf that may gain values or be added, but must not lose values.
func mayGrow(was, now any) bool { return mayShrink(now, was) }

// mayNarrow is the rule for a list that admits all values when it is absent. The list may be added or lose values, but
// must not gain values or be removed.
func mayNarrow(was, now any) bool { return len(itemsOf(was)) == 0 || mayShrinkButNotToEmpty(was, now) }

// mayCoverLess is like mayNarrow, but for address ranges, which may also be replaced by parts of them.
func mayCoverLess(was, now any) bool {
	ranges := func(list any) (out []string) {
		for _, item := range itemsOf(list) {
			out = append(out, fmt.Sprint(item))
		}
		return out
	}
	return was == nil || now != nil && rangesWithin(ranges(now), ranges(was))
}

// mayShrinkButNotToEmpty is the rule for a list that has default values when it is absent. The list may lose values,
// but must not gain values or become empty.
func mayShrinkButNotToEmpty(was, now any) bool { return len(itemsOf(now)) > 0 && mayShrink(was, now) }

func itemsOf(value any) []any {
	if items, isList := value.([]any); isList || value == nil {
		return items
	}
	return []any{value}
}

// mayGetStricter returns the rule for an enum leaf that may only become more protective. The first argument is the
// enum's default, and order lists its values from least to most protective.
func mayGetStricter(absent string, order ...string) leafRule {
	rank := func(value any) int { return slices.Index(order, fmt.Sprint(cmp.Or(value, any(absent)))) }
	return func(was, now any) bool { return rank(was) >= 0 && rank(now) >= rank(was) }
}

// mayShorten returns the rule for a duration that may get shorter but not longer. The argument is the duration's
// default.
func mayShorten(absent string) leafRule {
	return func(was, now any) bool {
		before, errBefore := time.ParseDuration(fmt.Sprint(cmp.Or(was, any(absent))))
		after, errAfter := time.ParseDuration(fmt.Sprint(cmp.Or(now, any(absent))))
		return errBefore == nil && errAfter == nil && after <= before
	}
}

// mayEndLater is the rule for the time at which a protection ends: that time may move later or be removed. The times
// can be compared as text, because their JSON form is in UTC.
func mayEndLater(was, now any) bool {
	return now == nil || was != nil && fmt.Sprint(now) > fmt.Sprint(was)
}
