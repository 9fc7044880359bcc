package changes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// differingItems compares two lists. It first aligns the items that both lists have, so that an inserted rule yields
// one line, and not a change to every later rule.
func differingItems(path string, a, b []any) (out []Difference) {
	i, j := 0, 0
	for _, next := range append(commonSubsequence(a, b), [2]int{len(a), len(b)}) {
		for ; i < next[0] && j < next[1]; i, j = i+1, j+1 {
			out = append(out, differences(fmt.Sprintf("%s[%d]", path, j), a[i], b[j])...)
		}
		for ; i < next[0]; i++ {
			out = append(out, removed(fmt.Sprintf("%s[%d]", path, i), summarizeItem(a[i])))
		}
		for ; j < next[1]; j++ {
			out = append(out, added(fmt.Sprintf("%s[%d]", path, j), summarizeItem(b[j])))
		}
		i, j = i+1, j+1
	}
	return out
}

// commonSubsequence returns the index pairs of a longest common subsequence of two lists. The API limits lists to a few
// dozen items.
func commonSubsequence(a, b []any) (pairs [][2]int) {
	texts := func(list []any) (out []string) {
		for _, item := range list {
			out = append(out, text(item))
		}
		return out
	}
	x, y := texts(a), texts(b)
	longest := make([][]int, len(x)+1) // longest[i][j] is the length of the result for x[i:] and y[j:].
	longest[len(x)] = make([]int, len(y)+1)
	for i := len(x) - 1; i >= 0; i-- {
		longest[i] = make([]int, len(y)+1)
		for j := len(y) - 1; j >= 0; j-- {
			longest[i][j] = max(longest[i+1][j], longest[i][j+1])
			if x[i] == y[j] {
				longest[i][j] = longest[i+1][j+1] + 1
			}
		}
	}
	for i, j := 0, 0; i < len(x) && j < len(y); {
		switch {
		case x[i] == y[j]:
			pairs, i, j = append(pairs, [2]int{i, j}), i+1, j+1
		case longest[i+1][j] >= longest[i][j+1]:
			i++
		default:
			j++
		}
	}
	return pairs
}

// summarizeItem returns the first few values of a list item, so that a reader can recognize the item. The result goes
// at the end of a line.
func summarizeItem(item any) string {
	const most = 4
	values := leafValues("", "", item)
	switch {
	case len(values) == 0:
		return ""
	case len(values) > most:
		values = append(values[:most], "...")
	}
	return "(" + strings.Join(values, ", ") + ")"
}

// apiServerDefaults lists the defaults that the API server fills in. They do not help to identify an item.
var apiServerDefaults = []string{"group gateway.networking.k8s.io", "kind Gateway", "kind Service", "weight 1",
	"type PathPrefix", "type Exact"}

// identifyingFields lists the fields that come first in the summary of an item. The later a field is in this list, the
// earlier it appears in the summary.
var identifyingFields = []string{"protocol", "port", "hostname", "match", "matches", "name"}

// leafValues returns the scalar values in a decoded JSON field, each prefixed with the names of its own field and of
// that field's parent. It omits the API server's defaults.
func leafValues(parent, name string, v any) (out []string) {
	switch v := withoutEmpty(v).(type) {
	case nil:
	case []any:
		for _, item := range v {
			out = append(out, leafValues(parent, name, item)...)
		}
	case map[string]any:
		rank := func(field string) int { return slices.Index(identifyingFields, lowerFirst(field)) }
		for _, field := range slices.SortedFunc(maps.Keys(v), func(a, b string) int {
			return cmp.Or(cmp.Compare(rank(b), rank(a)), cmp.Compare(a, b))
		}) {
			out = append(out, leafValues(name, lowerFirst(field), v[field])...)
		}
	default:
		value := name
		if shown(v) != "" {
			value += " " + shown(v)
		}
		if !slices.Contains(apiServerDefaults, value) {
			out = append(out, strings.TrimPrefix(parent+"."+value, "."))
		}
	}
	return out
}
