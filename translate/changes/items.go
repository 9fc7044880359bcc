package changes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// differingItems compares two lists. Items that both have are aligned first, so that one inserted rule is one line, and
// not a change of all that follow it.
func differingItems(path string, a, b []any) (out []Difference) {
	i, j := 0, 0
	for _, next := range append(common(a, b), [2]int{len(a), len(b)}) {
		for ; i < next[0] && j < next[1]; i, j = i+1, j+1 {
			out = append(out, differences(fmt.Sprintf("%s[%d]", path, j), a[i], b[j])...)
		}
		for ; i < next[0]; i++ {
			out = append(out, removed(fmt.Sprintf("%s[%d]", path, i), outline(a[i])))
		}
		for ; j < next[1]; j++ {
			out = append(out, added(fmt.Sprintf("%s[%d]", path, j), outline(b[j])))
		}
		if i < len(a) { // Aligned items may still differ in the details of a problem.
			out = append(out, differences(fmt.Sprintf("%s[%d]", path, j), a[i], b[j])...)
		}
		i, j = i+1, j+1
	}
	return out
}

// common returns the positions of a longest sequence of items that two lists have in the same order. The API limits
// lists to some dozens of items.
func common(a, b []any) (pairs [][2]int) {
	texts := func(list []any) (out []string) {
		for _, item := range list {
			out = append(out, text(item))
		}
		return out
	}
	x, y := texts(a), texts(b)
	longest := make([][]int, len(x)+1) // of the items from these positions on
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

// outline returns the first values of an item for the end of a line, by which a reader recognizes it.
func outline(item any) string {
	const most = 4
	values := leaves("", "", item)
	switch {
	case len(values) == 0:
		return ""
	case len(values) > most:
		values = append(values[:most], "...")
	}
	return "(" + strings.Join(values, ", ") + ")"
}

// usual are the defaults that an API server fills in, which tell nothing about an item.
var usual = []string{"group gateway.networking.k8s.io", "kind Gateway", "kind Service", "weight 1", "type PathPrefix",
	"type Exact"}

// telling are the fields that come first in an outline, the most telling one last.
var telling = []string{"protocol", "port", "hostname", "match", "matches", "name"}

// leaves returns the values below a field, each with the last two parts of its path.
func leaves(parent, name string, v any) (out []string) {
	switch v := withoutEmpty(v).(type) {
	case nil:
	case []any:
		for _, item := range v {
			out = append(out, leaves(parent, name, item)...)
		}
	case map[string]any:
		rank := func(field string) int { return slices.Index(telling, lowerFirst(field)) }
		for _, field := range slices.SortedFunc(maps.Keys(v), func(a, b string) int {
			return cmp.Or(cmp.Compare(rank(b), rank(a)), cmp.Compare(a, b))
		}) {
			out = append(out, leaves(name, lowerFirst(field), v[field])...)
		}
	default:
		value := name
		if shown(v) != "" {
			value += " " + shown(v)
		}
		if !slices.Contains(usual, value) {
			out = append(out, strings.TrimPrefix(parent+"."+value, "."))
		}
	}
	return out
}
