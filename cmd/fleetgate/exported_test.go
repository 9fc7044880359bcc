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

// TestDocsOfExportedNames keeps a list of the names that other modules can import. A release freezes them for good, so
// a new one must show in the diff.
func TestDocsOfExportedNames(t *testing.T) {
	const file = "testdata/exported.txt"
	var names []string
	for name := range goList(t) {
		if ofHarness(name) || slices.Contains(strings.Split(name, "/"), "internal") {
			continue
		}
		for _, exported := range exportedNames(parsePackage(t, name)) {
			names = append(names, name+"."+exported)
		}
	}
	slices.Sort(names)
	if os.Getenv("FLEETGATE_DOCS") == "write" {
		if err := os.WriteFile(file, []byte(strings.Join(names, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	listed := slices.Sorted(strings.FieldsSeq(string(text)))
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
func exportedNames(files []*ast.File) []string {
	w := &nameWalker{types: map[string]ast.Expr{}, methods: map[string][]*ast.FuncDecl{}, names: map[string]bool{}}
	roots := map[string]ast.Node{}
	for _, f := range files {
		if f.Name.Name != "main" {
			w.declare(f, roots)
		}
	}
	for name, n := range roots {
		if token.IsExported(name) {
			w.names[name] = true
			w.walk(name, n)
		}
	}
	return slices.Sorted(maps.Keys(w.names))
}

type nameWalker struct {
	types   map[string]ast.Expr // types holds those that have not been walked yet.
	methods map[string][]*ast.FuncDecl
	names   map[string]bool
}

// declare records the types and methods of a file, and adds the type of each top-level name to roots.
func (w *nameWalker) declare(f *ast.File, roots map[string]ast.Node) {
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if of := receiverOf(n); of != "" {
				w.methods[of] = append(w.methods[of], n)
			} else {
				roots[n.Name.Name] = n.Type
			}
		case *ast.TypeSpec:
			w.types[n.Name.Name], roots[n.Name.Name] = n.Type, n.Name
		case *ast.ValueSpec:
			for _, name := range n.Names {
				roots[name.Name] = n.Type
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
			w.walkMembers(owner, n.Fields)
		case *ast.InterfaceType:
			w.walkMembers(owner, n.Methods)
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
		w.member(name, m.Name.Name, m.Type)
	}
}

func (w *nameWalker) walkMembers(owner string, members *ast.FieldList) {
	for _, f := range members.List {
		if len(f.Names) == 0 { // The members of an embedded type are promoted, even if it is unexported.
			w.member(owner, baseName(f.Type), nil)
			w.walk(owner, f.Type)
		}
		for _, name := range f.Names {
			w.member(owner, name.Name, f.Type)
		}
	}
}

func (w *nameWalker) member(owner, name string, of ast.Node) {
	if token.IsExported(name) {
		w.names[owner+"."+name] = true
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
	if want := "A F I I.N T T.F T.F.G T.M T.Reader V inner.Promoted result.R"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}
