package surface

import (
	"cmp"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// addTypes adds the exit codes, and the fields of the JSON documents of the admin API and the command line.
func (t *Tree) addTypes() error {
	var documents []document
	for _, path := range append(slices.Clip(documentPackages), "cmd/replica") {
		if _, ok := t.module.packages[modulePath+path]; !ok {
			continue // The first release has its whole CLI in one package.
		}
		p, info, err := t.module.typeCheckSource(path)
		if err != nil {
			return err
		}
		for _, o := range info.Uses {
			if c, ok := o.(*types.Const); ok && path == "cmd/fleetgate" && strings.HasPrefix(c.Name(), "exit") {
				t.add("exit %s %s", strings.TrimPrefix(c.Name(), "exit"), c.Val())
			}
		}
		if path == "cmd/fleetgate" || path == "cmd/replica" {
			documents = append(documents, t.module.usedDocuments(info)...)
		}
		for _, name := range p.Scope().Names() {
			if o, ok := p.Scope().Lookup(name).(*types.TypeName); ok && path != "cmd/replica" && isDocument(o) {
				documents = append(documents, document{documentName(name), o.Type()})
			}
		}
	}
	t.addDocuments(documents)
	return nil
}

// isDocument reports whether users see a type as JSON: it has JSON fields, and is exported, versioned or a request.
func isDocument(o *types.TypeName) bool {
	return hasJSONFields(o.Type()) && (o.Exported() || strings.HasSuffix(o.Name(), "Request") ||
		strings.Contains(o.Type().Underlying().String(), "apiVersion"))
}

// addDocuments adds every field by its path, such as view.replicas[].id. If a document is nested in another document,
// its own fields are added as implied items.
func (t *Tree) addDocuments(documents []document) {
	parts := map[string]bool{}
	for _, d := range documents {
		walkJSON("", d.typ.Underlying(), nil, func(path string, part types.Type) {
			parts[part.String()] = parts[part.String()] || path != ""
		})
	}
	for _, d := range documents {
		walkJSON(d.name, d.typ.Underlying(), nil, func(path string, field types.Type) {
			if kind := jsonKind(field); kind != "" {
				item := "json " + path + " " + kind
				t.items[item] = t.items[item] || !parts[d.typ.String()]
			}
		})
	}
}

// documentName returns a name for a type that is the same in all releases.
func documentName(goName string) string {
	renamed := map[string]string{"statusReport": "status", "savedState": "devState", "addressList": "replicaAddresses"}
	return strings.ToLower(cmp.Or(renamed[goName], goName))
}

// walkJSON calls visit for a type and for every type nested in its JSON form. outer holds the enclosing types, so that
// recursive types terminate.
func walkJSON(path string, t types.Type, outer []types.Type, visit func(string, types.Type)) {
	visit(path, t)
	if jsonKind(t) != "" || slices.Contains(outer, t) {
		return
	}
	outer = append(slices.Clip(outer), t)
	switch t := t.Underlying().(type) {
	case *types.Pointer:
		walkJSON(path, t.Elem(), outer, visit)
	case *types.Map:
		walkJSON(path+".*", t.Elem(), outer, visit)
	case interface{ Elem() types.Type }:
		walkJSON(path+"[]", t.Elem(), outer, visit)
	case *types.Struct:
		for i := range t.NumFields() {
			f := t.Field(i)
			name, _, _ := strings.Cut(reflect.StructTag(t.Tag(i)).Get("json"), ",")
			if f.Embedded() && name == "" {
				walkJSON(path, f.Type(), outer, visit)
			} else if f.Exported() && name != "-" {
				walkJSON(path+"."+cmp.Or(name, f.Name()), f.Type(), outer, visit)
			}
		}
	}
}

// jsonKind returns the JSON type of a Go type, such as "string" or "number". It returns "" for pointers, objects and
// arrays.
func jsonKind(t types.Type) string {
	switch types.Unalias(t).String() {
	case "time.Time", "[]byte":
		return "string"
	}
	if marshal, _, _ := types.LookupFieldOrMethod(t, true, nil, "MarshalJSON"); marshal != nil {
		if _, isStruct := t.Underlying().(*types.Struct); !isStruct {
			return "any"
		}
	}
	switch t := t.Underlying().(type) {
	case *types.Interface:
		return "any"
	case *types.Basic:
		if t.Info()&types.IsNumeric != 0 {
			return "number"
		}
		return t.Name()
	}
	return ""
}
