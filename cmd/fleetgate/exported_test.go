package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// forOtherPrograms lists the packages that other programs are meant to import.
var forOtherPrograms = []string{"cluster/enroll", "cluster/fleet/v1alpha1", "cluster/policy/v1alpha1", "cmd/api",
	"cmd/client", "cmd/translation"}

// exceptions lists the new functions, methods and types that are exported although no other program needs them, each
// with its reason.
var exceptions = map[string]string{
	"translate/pemfile.Read":         "cmd, cluster and translate must read PEM alike, and share no internal directory",
	"translate/pemfile.File":         "Read returns it",
	"translate/pemfile.Problem":      "a File lists the blocks that cannot be used",
	"translate/pemfile.File.Bundle":  "every place trusts the same certificates of a File",
	"translate/pemfile.File.Warning": "every place describes an ignored block in the same words",

	"translate/assemble.ReadMatch": "cmd must read a match as assembly does, and shares no internal directory with it",
	"translate/envoy.BuildCluster": "the package's released constructors call it, so it cannot move below internal",

	"cluster/member/provision.Client.HasReadyEndpoint": "the leader asks a cluster whether its edge replicas are gone",
	"cluster/registration.Person.InstallEdge":          "cluster add installs edge replicas with the user's permissions",
	"cluster/registration.Person.CheckPlacement":       "check and status read nodes with the user's permissions",

	"cluster/group.Group.Confirm":         "a replica asks its group whether it is current",
	"cluster/group.Group.Unheard":         "a replica that cannot call the leader is not ready",
	"cluster/member/kube.Source.SetUID":   "a new Source would not delete the objects that a recreated cluster lacks",
	"cluster/member/kube.Source.Doubts":   "a shard's owner keeps the policies of what its reader has in doubt",
	"translate.AccessPolicyIn":            "package shard restores a held policy from its record",
	"translate.Compiler.WithoutUngranted": "package shard takes a deleted grant from a held record",
}

// TestDocsOfExportedNames keeps a list of the names that other modules can import. A release freezes them for good, so
// a new name must show in the diff. `make docs` adds no name that updatedNames refuses.
func TestDocsOfExportedNames(t *testing.T) {
	const file = "testdata/exported.txt"
	found := map[string]nameKind{}
	for name := range goList(t) {
		if slices.Contains(strings.Split(name, "/"), "internal") {
			continue
		}
		for exported, kind := range exportedNames(parsePackage(t, name)) {
			found[name+"."+exported] = kind
		}
	}
	for name := range exceptions {
		if found[name] == "" {
			t.Errorf("%s does not exist: remove it from the exceptions", name)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	listed := slices.Sorted(strings.FieldsSeq(string(text)))
	names, refused := updatedNames(listed, found)
	for _, name := range refused {
		t.Errorf("%s is a new %s in a package that is not meant for other programs, and the next release would "+
			"freeze it: unexport it, or move it below internal", name, found[name])
	}
	if os.Getenv("FLEETGATE_DOCS") == "write" {
		if err := os.WriteFile(file, []byte(strings.Join(names, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	for _, name := range names {
		if _, found := slices.BinarySearch(listed, name); !found {
			t.Errorf("%s is new, and the next release freezes it: unexport it, move it below internal, or run `make "+
				"docs` to add it to %s", name, file)
		}
	}
	for _, name := range listed {
		if _, found := slices.BinarySearch(names, name); !found {
			t.Errorf("%s is gone: run `make docs` to remove it from %s", name, file)
		}
	}
}

// updatedNames returns what the sorted list should contain, and the names that must not join it. Any package may gain
// fields and values, because stored types, options and format levels cannot grow elsewhere.
func updatedNames(listed []string, found map[string]nameKind) (names, refused []string) {
	for _, name := range slices.Sorted(maps.Keys(found)) {
		_, known := slices.BinarySearch(listed, name)
		pkg, _, _ := strings.Cut(name, ".")
		if known || found[name] == fieldName || found[name] == valueName || slices.Contains(forOtherPrograms, pkg) ||
			exceptions[name] != "" {
			names = append(names, name)
		} else {
			refused = append(refused, name)
		}
	}
	return names, refused
}

func TestNewCodeIsExportedOnlyForOtherPrograms(t *testing.T) {
	names, refused := updatedNames([]string{"xds.Gone", "xds.Old"}, map[string]nameKind{"xds.Old": typeName,
		"xds.Old.Field": fieldName, "xds.Old.Method": methodName, "xds.Level": valueName, "xds.New": functionName,
		"xds.Type": typeName, "cmd/api.New": functionName, "cmd/api/sub.New": functionName,
		"translate/pemfile.Read": functionName, "translate/pemfile.Write": functionName})
	want := "cmd/api.New translate/pemfile.Read xds.Level xds.Old xds.Old.Field"
	if strings.Join(names, " ") != want {
		t.Errorf("the list has %q, want %s", names, want)
	}
	want = "cmd/api/sub.New translate/pemfile.Write xds.New xds.Old.Method xds.Type"
	if strings.Join(refused, " ") != want {
		t.Errorf("refused %q, want %s", refused, want)
	}
}

// nameKind says what an exported name declares.
type nameKind string

const (
	functionName nameKind = "function"
	methodName   nameKind = "method"
	typeName     nameKind = "type"
	fieldName    nameKind = "field"
	valueName    nameKind = "value" // a constant or a variable
)

// parsePackage parses the files of a package for all operating systems, without its tests.
func parsePackage(t *testing.T, name string) (files []*ast.File) {
	t.Helper()
	dir := filepath.Join("..", "..", name)
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".go") && !strings.HasSuffix(e.Name(), "_test.go") {
			files = append(files, parseFile(t, filepath.Join(dir, e.Name()), nil))
		}
	}
	return files
}

// parseFile parses source, or the named file if source is nil.
func parseFile(t *testing.T, name string, source any) *ast.File {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// exportedNames returns the exported names of a package, with fields and methods as Type.Name. It includes those of the
// unexported types that an exported declaration mentions.
func exportedNames(files []*ast.File) map[string]nameKind {
	w := &nameWalker{types: map[string]ast.Expr{}, methods: map[string][]*ast.FuncDecl{}, names: map[string]nameKind{}}
	roots := map[string]declaration{}
	for _, f := range files {
		if f.Name.Name != "main" {
			w.declare(f, roots)
		}
	}
	for name, d := range roots {
		if token.IsExported(name) {
			w.names[name] = d.kind
			w.walk(name, d.typ)
		}
	}
	return w.names
}

type declaration struct {
	kind nameKind
	typ  ast.Node
}

type nameWalker struct {
	types   map[string]ast.Expr // types holds those that have not been walked yet.
	methods map[string][]*ast.FuncDecl
	names   map[string]nameKind
}

// declare records the types and methods of a file, and adds the type of each top-level name to roots.
func (w *nameWalker) declare(f *ast.File, roots map[string]declaration) {
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if of := receiverOf(n); of != "" {
				w.methods[of] = append(w.methods[of], n)
			} else {
				roots[n.Name.Name] = declaration{functionName, n.Type}
			}
		case *ast.TypeSpec:
			w.types[n.Name.Name], roots[n.Name.Name] = n.Type, declaration{typeName, n.Name}
		case *ast.ValueSpec:
			for _, name := range n.Names {
				roots[name.Name] = declaration{valueName, n.Type}
			}
		default:
			return true
		}
		return false
	})
}

// walk adds the exported members in a type expression that belongs to owner, and those of the types that it mentions.
func (w *nameWalker) walk(owner string, expr ast.Node) {
	if expr == nil {
		return
	}
	ast.Inspect(expr, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			w.walkType(n.Name)
		case *ast.Field: // This is a parameter or a result, whose name does not matter.
			w.walk(owner, n.Type)
		case *ast.StructType:
			w.walkMembers(owner, fieldName, n.Fields)
		case *ast.InterfaceType:
			w.walkMembers(owner, methodName, n.Methods)
		case *ast.SelectorExpr: // This is a type of another package.
		default:
			return true
		}
		return false
	})
}

func (w *nameWalker) walkType(name string) {
	expr := w.types[name]
	if expr == nil {
		return
	}
	delete(w.types, name)
	w.walk(name, expr)
	for _, m := range w.methods[name] {
		w.member(name, m.Name.Name, methodName, m.Type)
	}
}

func (w *nameWalker) walkMembers(owner string, kind nameKind, members *ast.FieldList) {
	for _, f := range members.List {
		if len(f.Names) == 0 { // The members of an embedded type are promoted, even if it is unexported.
			w.member(owner, baseName(f.Type), kind, nil)
			w.walk(owner, f.Type)
		}
		for _, name := range f.Names {
			w.member(owner, name.Name, kind, f.Type)
		}
	}
}

func (w *nameWalker) member(owner, name string, kind nameKind, of ast.Node) {
	if token.IsExported(name) {
		w.names[owner+"."+name] = kind
		w.walk(owner+"."+name, of)
	}
}

// receiverOf returns the name of the type of a method, or "" for a function.
func receiverOf(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return ""
	}
	return baseName(f.Recv.List[0].Type)
}

// baseName returns the name of a type without its pointer, package and type arguments, or "" if it has none.
func baseName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.StarExpr:
		return baseName(e.X)
	case *ast.IndexExpr:
		return baseName(e.X)
	case *ast.IndexListExpr:
		return baseName(e.X)
	}
	return ""
}

func TestEveryKindOfExportedNameIsFound(t *testing.T) {
	got := exportedNames([]*ast.File{parseFile(t, "p.go", `package p
		const A, b = 1, 2
		var V = func() { type Local int }
		type T[X any] struct { F struct{ G, h int }; private hidden; inner; *io.Reader }
		func (*T[X]) M(hidden int) *result
		func (T[X]) m()
		type I interface { N(); n() }
		type inner struct{ Promoted int }
		type result int
		func (result) R()
		type hidden struct{ H int }
		func F()`)})
	want := map[string]nameKind{"A": valueName, "F": functionName, "I": typeName, "I.N": methodName, "T": typeName,
		"T.F": fieldName, "T.F.G": fieldName, "T.M": methodName, "T.Reader": fieldName, "V": valueName,
		"inner.Promoted": fieldName, "result.R": methodName}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
