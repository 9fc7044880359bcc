package schema

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"time"

	structuralschema "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/fleetgate/fleetgate/translate/event"
)

// edit is one change of one object that the schema accepts. This file knows no field: it finds the places of an object
// in its schema, and takes values from the schema and from the other objects of the installation.
type edit struct {
	event.Ref
	what string    // for people
	to   *manifest // nil = it is deleted
}

// place is a value in an object, or a field that it could have.
type place struct {
	schema *structuralschema.Structural
	path   string // without indexes
	value  any    // nil = it is absent
	set    func(any)
	remove func() // nil = it cannot be absent
}

// placesOf returns the places below one, and then that one.
func placesOf(p place) (out []place) {
	switch v := p.value.(type) {
	case map[string]any:
		for _, field := range slices.Sorted(maps.Keys(p.schema.Properties)) {
			s := p.schema.Properties[field]
			out = append(out, placesOf(place{&s, join(p.path, field), v[field],
				func(x any) { v[field] = x; become(p.schema, v, field) }, func() { delete(v, field) }})...)
		}
	case []any:
		for i := 0; i < len(v) && p.schema.Items != nil; i++ {
			out = append(out, placesOf(place{p.schema.Items, p.path, v[i], func(x any) { v[i] = x },
				func() { p.set(slices.Delete(slices.Clone(v), i, i+1)) }})...)
		}
	}
	return append(out, p)
}

func (d *definition) places(fields map[string]any) []place {
	s := d.structural.Properties["spec"]
	return placesOf(place{schema: &s, path: "spec", value: fields["spec"], set: func(x any) { fields["spec"] = x }})
}

// editor makes the edits of an installation.
type editor struct {
	crds    channel
	in      installation
	objects []*manifest
	seen    map[string][]any // the values in the installation: see namesOf
	// The places of all objects by kind and path, so that a rare field is edited as often as a common one: those with a
	// value, those for numbers and quantities, and all.
	filled, sizes, all [][]site
}

// site is a place of an object, by its index in places.
type site struct {
	*manifest
	index int
}

// namesOf returns the keys under which values that may fit a place are kept, the closer one first.
func namesOf(s *structuralschema.Structural, path string) []string {
	parts := strings.Split(path, "/")
	return []string{s.Type + " " + strings.Join(parts[max(len(parts)-2, 0):], "/"), s.Type + " " + parts[len(parts)-1]}
}

func newEditor(c channel, in installation) *editor {
	e := &editor{crds: c, in: in, objects: in.sorted(), seen: map[string][]any{}}
	filled, all := map[string][]site{}, map[string][]site{}
	sized := map[string]bool{}
	values := map[string]map[string]bool{} // a field that has several values matters more
	for _, m := range e.objects {
		if c[m.Kind] == nil {
			continue
		}
		for i, p := range c[m.Kind].places(m.copy()) {
			field := m.Kind + " " + p.path
			sized[field] = p.schema.Type == "integer" || p.schema.XIntOrString
			all[field] = append(all[field], site{m, i})
			if p.value == nil {
				continue
			}
			filled[field] = append(filled[field], site{m, i})
			if values[field] == nil {
				values[field] = map[string]bool{}
			}
			if p.schema.Type != "object" && p.schema.Type != "array" || len(values[field]) == 0 {
				values[field][fmt.Sprint(p.value)] = true
			}
			for _, name := range namesOf(p.schema, p.path) {
				e.seen[name] = append(e.seen[name], p.value)
			}
		}
	}
	for _, field := range slices.Sorted(maps.Keys(all)) {
		e.all = append(e.all, all[field])
		if sized[field] {
			e.sizes = append(e.sizes, all[field])
		}
		e.filled = append(e.filled, slices.Repeat([][]site{filled[field]}, min(len(values[field]), 4))...)
	}
	return e
}

// next returns the edit of a seed.
func (e *editor) next(g generator) edit {
	g.instead = func(s *structuralschema.Structural, path string) any { return e.borrow(g, s, path) }
	for {
		how, at := g.IntN(20), pick(g, pick(g, pick(g, [][][]site{e.filled, e.filled, e.all})))
		if how < 2 {
			at.manifest = pick(g, e.objects)
		} else if g.chance(8) {
			at = pick(g, pick(g, e.sizes))
		}
		for range 8 { // many values are invalid, which should not spare the place
			fields, what := e.change(g, at, how)
			if fields == nil {
				return edit{at.Ref, what, nil}
			}
			if to := e.storeOrRepair(fields); to != nil && to.text != at.text {
				if to.object != nil && e.in[to.Ref] != nil {
					to.object.SetGeneration(2)
				}
				return edit{to.Ref, what, to}
			}
		}
	}
}

// storeOrRepair returns the manifest of an object, nil = it is invalid. If the API server says that a field must not be
// there, as tls with the protocol HTTP, it removes that field, as the author would.
func (e *editor) storeOrRepair(fields map[string]any) *manifest {
	m, err := e.crds.store(fields)
	surplus := mustBeAbsent.FindStringSubmatch(fmt.Sprint(err))
	if surplus == nil {
		return m
	}
	d := e.crds[fields["kind"].(string)]
	for i, p := range d.places(fields) {
		if p.value != nil && strings.HasSuffix(p.path, "/"+surplus[1]) {
			without := runtime.DeepCopyJSON(fields)
			d.places(without)[i].remove()
			if m, err = e.crds.store(without); err == nil {
				return m
			}
		}
	}
	return nil
}

var mustBeAbsent = regexp.MustCompile(`(\w+) must (?:not be|be nil)`)

// borrow often returns a value that the installation has in a similar place, which makes references and conflicts, and
// sometimes an integer or a text that only the schema limits.
func (e *editor) borrow(g generator, s *structuralschema.Structural, path string) any {
	if s.Type == "integer" && deref(s.ValueValidation).Maximum == nil && g.chance(30) {
		return pick(g, []int64{math.MaxUint32, math.MaxInt64, math.MinInt64})
	}
	if pattern := deref(s.ValueValidation).Pattern; pattern != "" && g.chance(25) {
		if parsed, err := syntax.Parse(pattern, syntax.Perl); err == nil {
			return matching(g, parsed)
		}
	}
	names := namesOf(s, path)
	if values := e.seen[usual(generator{Rand: g.Rand, tame: true}, names)]; len(values) > 0 && path != "spec" &&
		g.chance(55) {
		return runtime.DeepCopyJSONValue(pick(g, values))
	}
	return nil
}

// matching returns a random text that an expression matches.
func matching(g generator, re *syntax.Regexp) (out string) {
	least, most := 1, 1
	switch re.Op {
	case syntax.OpLiteral:
		return string(re.Rune)
	case syntax.OpCharClass:
		at := 2 * g.IntN(len(re.Rune)/2)
		return string(re.Rune[at] + g.Int32N(min(re.Rune[at+1]-re.Rune[at], 94)+1))
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return pick(g, odd)[:1]
	case syntax.OpAlternate:
		return matching(g, pick(g, re.Sub))
	case syntax.OpQuest:
		least = 0
	case syntax.OpStar:
		least, most = 0, 9
	case syntax.OpPlus:
		most = 9
	case syntax.OpRepeat:
		least, most = re.Min, max(re.Min, re.Max)
	}
	for range least + g.IntN(most-least+1) {
		for _, sub := range re.Sub {
			out += matching(g, sub)
		}
	}
	return strings.ToValidUTF8(out, "")
}

// change returns the fields of an object after an edit, nil = it is deleted.
func (e *editor) change(g generator, m site, how int) (fields map[string]any, what string) {
	d, u := e.crds[m.Kind], unstructured.Unstructured{Object: m.copy()}
	switch {
	case how == 0 || d == nil && g.chance(50):
		return nil, "deleted"
	case d == nil:
		return u.Object, corrupt(g, u.Object)
	case how == 1:
		setCreated(u.Object, founded.AddDate(1, 0, 0))
		return u.Object, "created again"
	case how > 4 || m.Namespace == "":
		return u.Object, mutate(g, d.places(u.Object)[m.index])
	}
	u.SetName("other")
	setCreated(u.Object, founded.Add(pick(g, []time.Duration{-time.Hour, 1000 * time.Hour, 1000 * time.Hour})))
	if how > 2 {
		return u.Object, "a copy, " + mutate(g, d.places(u.Object)[m.index])
	}
	d = e.crds[pick(g, slices.DeleteFunc(slices.Sorted(maps.Keys(e.crds)),
		func(kind string) bool { return kind == "GatewayClass" }))]
	spec := d.structural.Properties["spec"]
	u.SetKind(d.kind)
	u.Object["spec"] = g.object(&spec, "spec")
	return u.Object, "new"
}

// corrupt damages an object without a CRD.
func corrupt(g generator, fields map[string]any) string {
	for _, path := range [][]string{{"data"}, {"metadata", "labels"}} {
		values, _, _ := unstructured.NestedStringMap(fields, path...)
		if len(values) > 0 {
			key := pick(g, slices.Sorted(maps.Keys(values)))
			values[key] = pick(g, []string{"", "anVuaw=="})
			if g.chance(30) {
				delete(values, key)
			}
			_ = unstructured.SetNestedStringMap(fields, values, path...) // the path exists
			return "damaged " + key
		}
	}
	delete(fields, "spec")
	return "emptied"
}

// mutate changes one place of an object.
func mutate(g generator, p place) string {
	switch v := p.value.(type) {
	case nil:
	case string:
		if g.chance(40) {
			p.set(mistype(g, v))
			return "mistyped " + p.path
		}
	case []any:
		if g.chance(70) {
			p.set(slices.Insert(v, g.IntN(len(v)+1), g.value(p.schema.Items, p.path)))
			return "extended " + p.path
		}
	}
	if p.value != nil && p.remove != nil && g.chance(20) {
		p.remove()
		return "removed " + p.path
	}
	p.set(g.value(p.schema, p.path))
	return fmt.Sprint("set ", p.path)
}

func mistype(g generator, text string) string {
	at := g.IntN(len(text) + 1)
	switch g.IntN(5) {
	case 0:
		return strings.ToLower(text[:at]) + strings.ToUpper(text[at:])
	case 1:
		return text[:at] + text[min(at+1, len(text)):]
	case 2, 3:
		return text[:at] + string(pick(g, []byte(`()[]{}*+?\/.:-_%# `))) + text[at:]
	}
	return strings.ToValidUTF8(text[:at]+pick(g, odd)+text[at:], "")
}
