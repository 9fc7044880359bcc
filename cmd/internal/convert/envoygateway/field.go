// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// fieldTracker tracks which fields of an Envoy Gateway object have a convert.Verdict, so that the remaining fields can
// be reported as not converted.
type fieldTracker struct {
	notes                 *convert.Notes
	object                convert.Object
	hasVerdict            map[string]bool // by path; a verdict also covers all nested fields
	visited               map[string]bool // paths of the maps and lists whose children were accessed
	exactlyConvertedPaths []string
	trialCache            trialCompileCache
	// restrictsAccess reports whether the field at a path may restrict access.
	restrictsAccess  func(path string) bool
	denyReason       string            // why the object's targets must deny all requests, or ""
	lostRestrictions map[string]string // deny reason for each unconverted field that may restrict access, by path
	lossless         bool              // no field has been marked as not converted so far
}

// field is a value at a path in an Envoy Gateway object. The value is nil if the object does not set it.
type field struct {
	*fieldTracker
	path  string
	value any
}

// readSpec returns the spec of an object, and starts tracking which of its fields are converted. The variadic arguments
// are the path prefixes of the fields that may restrict access. If such a field, or a field that contains one, is not
// converted, the tracker's denyReason is set.
func (c *converter) readSpec(o convert.Object, accessRestrictingPaths ...string) field {
	r := &fieldTracker{notes: c.out.NotesFor(o), object: o, hasVerdict: map[string]bool{}, visited: map[string]bool{},
		lostRestrictions: map[string]string{}, trialCache: c.trialCache, lossless: true,
		restrictsAccess: func(path string) bool {
			return slices.ContainsFunc(accessRestrictingPaths, func(prefix string) bool {
				return strings.HasPrefix(path, prefix) || isPathWithin(prefix, path)
			})
		}}
	c.trackers = append(c.trackers, r)
	if o.Uncertainty != "" {
		r.notes.NotConverted("", o.Uncertainty)
		r.lossless = false
		if len(accessRestrictingPaths) > 0 {
			r.denyReason = o.String() + " may be different in the cluster"
			r.lostRestrictions["spec"] = r.denyReason
		}
	}
	return r.root()
}

func (r *fieldTracker) root() field { return field{r, "spec", r.object.Object["spec"]} }

// at returns the field at a dotted path below f.
func (f field) at(path string) field {
	for key := range strings.SplitSeq(path, ".") {
		m, ok := f.value.(Map)
		f.visited[f.path] = f.visited[f.path] || ok
		f = field{f.fieldTracker, f.path + "." + key, m[key]}
	}
	return f
}

// entries iterates over the entries of a map in key order.
func (f field) entries() iter.Seq2[string, field] {
	m, ok := f.value.(Map)
	f.visited[f.path] = f.visited[f.path] || ok
	return func(yield func(string, field) bool) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if !yield(key, field{f.fieldTracker, f.path + "." + key, m[key]}) {
				return
			}
		}
	}
}

// items returns the elements of a list.
func (f field) items() (out []field) {
	list, ok := f.value.([]any)
	f.visited[f.path] = f.visited[f.path] || ok
	for i, item := range list {
		out = append(out, field{f.fieldTracker, fmt.Sprintf("%s[%d]", f.path, i), item})
	}
	return out
}

func (f field) isSet() bool { return f.value != nil && f.value != false }

// takeValue returns the value, and records that it is converted exactly.
func (f field) takeValue() any {
	if f.value != nil && !f.hasVerdict[f.path] {
		f.hasVerdict[f.path], f.exactlyConvertedPaths = true, append(f.exactlyConvertedPaths, f.path)
	}
	return f.value
}

// peekText returns a scalar as a string, without recording a verdict.
func (f field) peekText() string { return scalarText(f.value) }

// takeText returns a scalar as a string. Unless the string is empty, it records that the field is converted exactly.
func (f field) takeText() string {
	if f.peekText() != "" {
		f.takeValue()
	}
	return f.peekText()
}

// takeTexts returns a list of scalars as strings, and records that the list is converted exactly.
func (f field) takeTexts() (out []string) {
	for _, item := range f.items() {
		if item.peekText() == "" {
			return nil
		}
		out = append(out, item.peekText())
	}
	if out != nil {
		f.takeValue()
	}
	return out
}

// takeSeconds returns a duration in whole seconds, rounded up, and records that it is converted exactly. It returns nil
// if f is not a duration.
func (f field) takeSeconds() any {
	d, err := time.ParseDuration(f.peekText())
	if err != nil {
		return nil
	}
	f.takeValue()
	return int64(math.Ceil(d.Seconds()))
}

// clampDuration returns a duration as a string, clamped to the range from shortest to longest. It records a difference
// if it changes the duration, and an exact conversion otherwise.
func (f field) clampDuration(shortest, longest string) string {
	d, err := time.ParseDuration(f.takeText())
	least, _ := time.ParseDuration(shortest) // cannot fail: both bounds are constants
	most, _ := time.ParseDuration(longest)
	switch {
	case err == nil && d < least:
		f.markDifferent("it becomes " + shortest + ", the shortest that Fleetgate allows")
		return shortest
	case err == nil && d > most:
		f.markDifferent("it becomes " + longest + ", the longest that Fleetgate allows")
		return longest
	}
	return f.peekText()
}

// ignoreIfOneOf leaves the field out of the conversion report if it has one of the given values, such as a default that
// the API server fills in.
func (f field) ignoreIfOneOf(values ...string) {
	if slices.Contains(values, f.peekText()) {
		f.hasVerdict[f.path] = true
	}
}

// markDifferent reports that the field, if set, behaves differently after the conversion, and how. Nested fields must
// still be converted or marked separately.
func (f field) markDifferent(how string) {
	if f.isSet() {
		f.notes.Different(f.path, how)
		f.retractExact(f.path)
		f.hasVerdict[f.path] = f.hasVerdict[f.path] || !f.visited[f.path]
	}
}

// warn reports a difference that the user must check before applying the output.
func (f field) warn(how string) {
	if f.isSet() {
		f.notes.Warn(f.path, how)
		f.retractExact(f.path)
		f.hasVerdict[f.path] = true
	}
}

func (r *fieldTracker) retractExact(path string) {
	r.exactlyConvertedPaths = slices.DeleteFunc(r.exactlyConvertedPaths, func(p string) bool { return p == path })
}

// markNoEffect records why the field needs no conversion.
func (f field) markNoEffect(why string) {
	if f.isSet() {
		f.hasVerdict[f.path] = true
		f.notes.NoEffect(f.path, why)
	}
}

// markLost records that the field, if set, is not converted, and what the user can do. If the field may restrict
// access, the object's targets deny all requests.
func (f field) markLost(remedy string) {
	if f.isSet() {
		f.forceMarkLost(remedy)
	}
}

// forceMarkLost is like markLost, but also applies to a field that is not set.
func (f field) forceMarkLost(remedy string) {
	if !f.restrictsAccess(f.path) {
		f.recordLoss(remedy)
	} else {
		f.retractExactVerdicts()
		f.notes.LostRestriction(f.path, remedy)
		f.lostRestrictions[f.path] = fmt.Sprintf("%s of %s is not converted", f.path, f.object)
		f.denyReason = cmp.Or(f.denyReason, f.lostRestrictions[f.path])
	}
}

// markLostNoDeny records that the field, if set, is not converted, but unlike markLost it does not make the output deny
// requests. Use it when omitting the field allows no additional requests.
func (f field) markLostNoDeny(remedy string) {
	if f.isSet() {
		f.recordLoss(remedy)
	}
}

func (f field) recordLoss(remedy string) {
	f.retractExactVerdicts()
	f.notes.NotConverted(f.path, remedy)
}

// retractExactVerdicts removes the field and its nested fields from the list of exactly converted fields, and records
// that the object is not fully converted.
func (f field) retractExactVerdicts() {
	f.hasVerdict[f.path], f.lossless = true, false
	f.exactlyConvertedPaths = slices.DeleteFunc(f.exactlyConvertedPaths,
		func(path string) bool { return isPathWithin(path, f.path) })
}

func isPathWithin(path, parent string) bool {
	rest, ok := strings.CutPrefix(path, parent)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// reportExact reports the fields that are converted exactly. It runs last, because any earlier step may still mark a
// field as lost.
func (r *fieldTracker) reportExact() {
	for _, path := range r.exactlyConvertedPaths {
		r.notes.Exact(path)
	}
}

// accessRestrictions returns the paths and values of the policy's fields that may restrict access. It records no
// verdicts.
func (f field) accessRestrictions() (out []string) {
	m, isMap := f.value.(Map)
	switch {
	case strings.HasPrefix(f.path, "spec.target") || !f.restrictsAccess(f.path):
		return nil
	case !isMap || len(m) == 0:
		return []string{f.path + "=" + jsonKey(f.value)}
	}
	for _, name := range slices.Sorted(maps.Keys(m)) {
		out = append(out, field{f.fieldTracker, f.path + "." + name, m[name]}.accessRestrictions()...)
	}
	return out
}
