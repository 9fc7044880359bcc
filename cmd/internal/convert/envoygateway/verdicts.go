// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"regexp"
	"strings"
)

// supportLevel says what happens to a field of Envoy Gateway's CRDs.
type supportLevel int

const (
	supportLost       supportLevel = iota // not converted; requests are denied if the field may restrict access
	supportLostNoDeny                     // not converted, which admits no additional request
	supportNoEffect                       // no request or response depends on it
	supportLeftOut                        // nothing is written, and Fleetgate's own behavior is similar
	supportConverted                      // the converter reads the field, and gives the verdict on its value
)

// supportEntry is the verdict on some fields that have the same parent. A field that is not converted includes the
// fields below it. Every other field has an entry of its own, down to the types that belong to Kubernetes.
type supportEntry struct {
	parent  string // path below spec, without list indexes
	names   string // paths below the parent, separated by spaces
	support supportLevel
	note    string // how Fleetgate behaves instead, or what the user can do
}

// fieldTable holds the entries for the fields of one kind.
type fieldTable struct {
	byPath  map[string]supportEntry
	parents map[string]bool // the paths that have an entry below them
}

func newFieldTable(entries []supportEntry) fieldTable {
	t := fieldTable{map[string]supportEntry{}, map[string]bool{}}
	for _, e := range entries {
		for name := range strings.FieldsSeq(e.names) {
			path := strings.TrimSuffix("spec."+e.parent, ".") + "." + name
			t.byPath[path] = e
			for parent, _, ok := strings.CutLast(path, "."); ok; parent, _, ok = strings.CutLast(parent, ".") {
				t.parents[parent] = true
			}
		}
	}
	return t
}

// entryFor returns the entry for a path, or else the entry of the nearest parent that has no entries below it.
func (t fieldTable) entryFor(path string) (_ supportEntry, known bool) {
	if e, listed := t.byPath[path]; listed {
		return e, true
	}
	for parent, _, ok := strings.CutLast(path, "."); ok && !t.parents[parent]; {
		if e, listed := t.byPath[parent]; listed {
			return e, true
		}
		parent, _, ok = strings.CutLast(parent, ".")
	}
	return supportEntry{}, false
}

var listIndexPattern = regexp.MustCompile(`\[\d+\]`)

const (
	unknownFieldNote = "Envoy Gateway v1.9 has no such field. Correct it, or check whether you can do without it"
	unreadFieldNote  = "it is not converted with this value, or beside the other fields. Check whether you can do " +
		"without it"
)

// reportRest gives the verdict of the kind's fieldTable to every field under f that has no verdict yet. A field that
// the table lacks is not converted, and neither is a convertible field that the converter has not read.
func (f field) reportRest() {
	if f.hasVerdict[f.path] || !f.isSet() {
		return
	}
	table, path := fieldTables[f.object.GetKind()], listIndexPattern.ReplaceAllString(f.path, "")
	m, isMap := f.value.(Map)
	list, isList := f.value.([]any)
	e, known := table.entryFor(path)
	isEmptyAndHarmless := (isMap || isList) && !known && !f.restrictsAccess(f.path)
	switch {
	case f.visited[f.path], table.parents[path] && (len(m)+len(list) > 0 || isEmptyAndHarmless):
		for _, item := range f.items() {
			item.reportRest()
		}
		for _, entry := range f.entries() {
			entry.reportRest()
		}
	case !known && !table.parents[path]:
		f.markLost(unknownFieldNote)
	case !known, e.support == supportConverted:
		f.markLost(unreadFieldNote)
	case e.support == supportLeftOut:
		f.markDifferent(e.note)
	case e.support == supportNoEffect:
		f.markNoEffect(e.note)
	case e.support == supportLostNoDeny:
		f.markLostNoDeny(e.note)
	default:
		f.markLost(e.note)
	}
}
