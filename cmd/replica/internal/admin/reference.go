package admin

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// ReferenceTable returns the cells of the manual's table of endpoints, in Markdown. The first row is the header.
func ReferenceTable(table []Endpoint) [][]string {
	rows := [][]string{{"route", "needs", "what it does", "parameters or body", "answer"}}
	for _, e := range slices.SortedFunc(slices.Values(table), func(a, b Endpoint) int {
		return cmp.Or(cmp.Compare(a.Path(), b.Path()), cmp.Compare(a.Route, b.Route))
	}) {
		needs := string(e.Role)
		if e.Role != Probe {
			needs = "`" + needs + "`"
		}
		rows = append(rows, []string{"`" + e.Route + "`", needs, e.Doc, describeInput(e),
			typeName(e.Handler.response.goType)})
	}
	return rows
}

// describeInput lists the parameters of an endpoint, or the fields of its body.
func describeInput(e Endpoint) string {
	var names []string
	if body := e.Handler.body.goType; body != nil && body.Kind() == reflect.Struct {
		for _, f := range jsonFields(body) {
			names = append(names, "`"+f.name+"`")
			if slices.Contains(e.RequiredFields, f.name) {
				names[len(names)-1] = "**" + names[len(names)-1] + "**"
			}
		}
		return body.Name() + ": " + strings.Join(names, ", ")
	}
	for _, p := range e.Parameters {
		names = append(names, "`"+p.Name+"` ("+p.Doc+")")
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
