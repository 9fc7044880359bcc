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

// leaves are the values of a spec by their paths, such as "authentication.jwt.issuer". A list is one value.
type leaves map[string]any

// A rule reports whether the new value of a leaf protects at least as much as the old one. nil = the leaf is absent.
type rule func(was, now any) bool

// A table has the rule for each leaf of a kind. In its paths, "[]" marks a list of objects. Such a list is compared as
// a whole, so all its leaves have one row. A leaf without a row has the rule fixed.
type table struct {
	rows  []row
	rules map[string]rule // by the paths of leaves
	inner map[string]bool // the paths of the objects that contain leaves
}

type row struct {
	keeps rule
	paths []string
}

// rowOf returns a row for some paths, which are separated by spaces.
func rowOf(keeps rule, paths string) row { return row{keeps, strings.Fields(paths)} }

func newTable(rows ...row) *table {
	t := &table{rows, map[string]rule{}, map[string]bool{}}
	for _, r := range rows {
		for _, path := range r.paths {
			path, _, _ = strings.Cut(path, "[]")
			t.rules[path] = r.keeps
			for i, c := range path {
				t.inner[path[:i]] = t.inner[path[:i]] || c == '.'
			}
		}
	}
	return t
}

// read returns the leaves of a spec in JSON. Empty text has none.
func (t *table) read(text []byte) leaves {
	var spec map[string]any
	_ = json.Unmarshal(text, &spec) // the compiler has written it
	out := leaves{}
	t.collect(out, "", spec)
	return out
}

// collect adds the leaves of an object. An object that has both a row and leaves is a leaf too, which says that it
// exists.
func (t *table) collect(into leaves, prefix string, object map[string]any) {
	for name, value := range object {
		path := prefix + name
		if fields, isObject := value.(map[string]any); isObject && t.inner[path] {
			t.collect(into, path+".", fields)
			if t.rules[path] != nil {
				into[path] = true
			}
		} else if value != nil {
			into[path] = value
		}
	}
}

// changed returns the paths of the leaves that differ, sorted.
func changed(was, now leaves) []string {
	both := leaves{}
	maps.Copy(both, was)
	maps.Copy(both, now)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(path string) bool {
		a, isDescribedA := was[path].(described)
		b, isDescribedB := now[path].(described)
		return isDescribedA && isDescribedB && a.same(b) || reflect.DeepEqual(was[path], now[path])
	})
}

// lost describes the changes that are a loss, among the leaves whose paths begin with a prefix.
func (t *table) lost(prefix string, was, now leaves) (out []string) {
	for _, path := range changed(was, now) {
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
	case described:
		return value.text
	}
	text, _ := json.Marshal(value) // it was read from JSON
	return string(text)
}

// fixed is the rule of a leaf whose every change is a loss.
func fixed(_, _ any) bool { return false }

// harmless is the rule of a leaf that protects nothing.
func harmless(_, _ any) bool { return true }

// elsewhere is the rule of a leaf that other code judges, by its meaning or by what the change does to requests.
func elsewhere(_, _ any) bool { return true }

// fewer is the rule of a leaf that may lose values or go, but not gain any.
func fewer(was, now any) bool {
	return !slices.ContainsFunc(itemsOf(now), func(item any) bool {
		return !slices.ContainsFunc(itemsOf(was), func(old any) bool { return reflect.DeepEqual(old, item) })
	})
}

// more is the rule of a leaf that may gain values or appear, but not lose any.
func more(was, now any) bool { return fewer(now, was) }

// narrower is like fewer, for a list whose absence admits all values.
func narrower(was, now any) bool { return len(itemsOf(was)) == 0 || shorter(was, now) }

// shorter is like fewer, for a list whose absence stands for some default.
func shorter(was, now any) bool { return len(itemsOf(now)) > 0 && fewer(was, now) }

func itemsOf(value any) []any {
	if items, isList := value.([]any); isList || value == nil {
		return items
	}
	return []any{value}
}

// upward returns the rule of a leaf whose values protect more in the given order. absent is its default.
func upward(absent string, order ...string) rule {
	rank := func(value any) int { return slices.Index(order, fmt.Sprint(cmp.Or(value, any(absent)))) }
	return func(was, now any) bool { return rank(was) >= 0 && rank(now) >= rank(was) }
}

// briefer returns the rule of a duration that may shrink. absent is its default.
func briefer(absent string) rule {
	return func(was, now any) bool {
		before, errBefore := time.ParseDuration(fmt.Sprint(cmp.Or(was, any(absent))))
		after, errAfter := time.ParseDuration(fmt.Sprint(cmp.Or(now, any(absent))))
		return errBefore == nil && errAfter == nil && after <= before
	}
}

// later is the rule of the time at which a protection ends. The JSON of such a time is in UTC, so it sorts as text.
func later(was, now any) bool { return now == nil || was != nil && fmt.Sprint(now) > fmt.Sprint(was) }
