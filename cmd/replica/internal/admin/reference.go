package admin

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// Reference returns the cells of the manual's table of endpoints, in Markdown. The first row is the head.
func Reference(table []Endpoint) [][]string {
	rows := [][]string{{"route", "needs", "what it does", "parameters or body", "answer"}}
	for _, e := range slices.SortedFunc(slices.Values(table), func(a, b Endpoint) int {
		return cmp.Or(cmp.Compare(a.Path(), b.Path()), cmp.Compare(a.Route, b.Route))
	}) {
		needs := string(e.Needs)
		if e.Needs != Probe {
			needs = "`" + needs + "`"
		}
		rows = append(rows, []string{"`" + e.Route + "`", needs, e.About, inputOf(e), typeName(e.Handler.answer.of)})
	}
	return rows
}

// inputOf lists the parameters of an endpoint, or the fields of its body.
func inputOf(e Endpoint) string {
	var names []string
	if body := e.Handler.body.of; body != nil && body.Kind() == reflect.Struct {
		for _, f := range jsonFields(body) {
			names = append(names, "`"+f.name+"`")
			if slices.Contains(e.Requires, f.name) {
				names[len(names)-1] = "**" + names[len(names)-1] + "**"
			}
		}
		return body.Name() + ": " + strings.Join(names, ", ")
	}
	for _, p := range e.Parameters {
		names = append(names, "`"+p.Name+"` ("+p.About+")")
	}
	return strings.Join(names, ", ")
}

func typeName(t reflect.Type) string {
	switch {
	case t == nil:
		return ""
	case t.Kind() == reflect.Slice:
		return "array of " + t.Elem().Name()
	case t.Kind() == reflect.Pointer:
		return t.Elem().Name()
	}
	return t.Name()
}
