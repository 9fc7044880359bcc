package surface

import (
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
)

// A document is a type that users see as JSON.
type document struct {
	name string // the first part of the paths of its fields
	typ  types.Type
}

// documentPackages lists the packages whose type declarations are searched for documents. The names of their documents
// have no package prefix.
var documentPackages = []string{"cmd/fleetgate", "cmd/api", "cmd/dev", "cmd/translation"}

// jsonFunctions names the functions whose arguments of type any are visible to users as JSON. The functions either
// print the value, or declare a request or response body in the admin API's route table.
var jsonFunctions = []string{"printList", "Encode", "Answering", "Accepting"}

// usedDocuments returns the types that a package prints as JSON or uses in the admin API's route table, including types
// declared in other packages.
func (m *module) usedDocuments(info *types.Info) (out []document) {
	add := func(t types.Type, at ast.Node) {
		file := filepath.Base(m.files.Position(at.Pos()).Filename)
		if d, ok := documentOf(t, strings.TrimSuffix(file, ".go")); ok {
			out = append(out, d)
		}
	}
	for id, instance := range info.Instances {
		if p := info.Uses[id].Pkg(); p != nil && p.Path() == modulePath+"cmd/replica/internal/admin" {
			for t := range instance.TypeArgs.Types() {
				add(t, id)
			}
		}
	}
	for e := range info.Types {
		call, ok := e.(*ast.CallExpr)
		if !ok {
			continue
		}
		signature, ok := info.TypeOf(call.Fun).(*types.Signature)
		name := types.ExprString(call.Fun)
		if !ok || !slices.Contains(jsonFunctions, name[strings.LastIndexByte(name, '.')+1:]) {
			continue
		}
		for i, argument := range call.Args[:min(len(call.Args), signature.Params().Len())] {
			if parameter, ok := signature.Params().At(i).Type().Underlying().(*types.Interface); ok &&
				parameter.Empty() {
				add(info.TypeOf(argument), argument)
			}
		}
	}
	return out
}

// documentOf returns the document for a type or, if the type is a container, for its element type. An unnamed type is
// named after the file that uses it.
func documentOf(t types.Type, file string) (document, bool) {
	if container, ok := t.(interface{ Elem() types.Type }); ok {
		return documentOf(container.Elem(), file)
	}
	if !hasJSONFields(t) {
		return document{}, false
	}
	named, ok := types.Unalias(t).(*types.Named)
	if !ok {
		return document{file, t}, true
	}
	name, p := documentName(named.Obj().Name()), named.Obj().Pkg()
	if !slices.Contains(documentPackages, strings.TrimPrefix(p.Path(), modulePath)) {
		name = p.Name() + "/" + name
	}
	// Add the type arguments to the name, so that the fields of different lists are not confused.
	for argument := range named.TypeArgs().Types() {
		if item, ok := documentOf(argument, file); ok {
			name += "-" + item.name
		}
	}
	return document{name, t}, true
}

func hasJSONFields(t types.Type) bool {
	s, ok := t.Underlying().(*types.Struct)
	return ok && strings.Contains(s.String(), `json:\"`)
}
