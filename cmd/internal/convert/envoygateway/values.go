// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// scalarText formats a scalar value. It returns "" for nil, a map or a list.
func scalarText(value any) string {
	switch value.(type) {
	case nil, Map, []any:
		return ""
	}
	return fmt.Sprint(value)
}

// deleteEmptyValues deletes the entries whose values are nil or "" from m, and returns m.
func deleteEmptyValues(m Map) Map {
	maps.DeleteFunc(m, func(_ string, value any) bool {
		switch v := value.(type) {
		case Map:
			return v == nil
		case []Map:
			return v == nil
		case []string:
			return v == nil
		}
		return value == nil || value == ""
	})
	return m
}

// deleteEmptyValuesOrNil deletes the entries whose values are nil or "" from m. It returns m, or nil if no entry is
// left.
func deleteEmptyValuesOrNil(m Map) Map {
	if len(deleteEmptyValues(m)) == 0 {
		return nil
	}
	return m
}

// mergeMaps returns a copy of the first map, overlaid with the values of the second. It merges nested maps, and
// replaces lists.
func mergeMaps(base, over Map) Map {
	out := Map{}
	maps.Copy(out, base)
	for key, value := range over {
		if inner, ok := value.(Map); ok {
			below, _ := out[key].(Map)
			value = mergeMaps(below, inner)
		}
		out[key] = value
	}
	return out
}

// jsonKey returns the JSON encoding of a value, for use in comparisons and as a map key.
func jsonKey(value any) string {
	out, _ := json.Marshal(value) // cannot fail: the value holds only JSON types
	return string(out)
}

// mapsIn returns the items of a list that are maps.
func mapsIn(list any) (out []Map) {
	items, _ := list.([]any)
	for _, item := range items {
		if m, ok := item.(Map); ok {
			out = append(out, m)
		}
	}
	return out
}

// objectValueAt returns the value at a path in an object, or nil if there is none.
func objectValueAt(o convert.Object, path ...string) any {
	if o.Unstructured == nil {
		return nil
	}
	return valueAt(o.Object, path...)
}

// valueAt returns the value at a path of map keys, or nil if there is none.
func valueAt(value any, path ...string) any {
	for _, name := range path {
		m, _ := value.(Map)
		value = m[name]
	}
	return value
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// distinct returns the values of a list without duplicates, in their original order.
func distinct(list []string) (out []string) {
	for _, value := range list {
		if !slices.Contains(out, value) {
			out = append(out, value)
		}
	}
	return out
}
