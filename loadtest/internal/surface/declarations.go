package surface

import (
	"fmt"
	"go/constant"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/tools/txtar"
)

// declarations returns a txtar archive with one Go file for each public package. Each file holds the package's exported
// declarations, without function bodies. Unlike compiler export data, the archive is text that every later Go version
// can read.
func (m *module) declarations() ([]byte, error) {
	var archive txtar.Archive
	for _, path := range m.publicPackages {
		p, err := m.Import(modulePath + path)
		if err != nil {
			return nil, err
		}
		archive.Files = append(archive.Files, txtar.File{Name: path, Data: []byte(printDeclarations(p))})
	}
	return txtar.Format(&archive), nil
}

var (
	identifierPattern = regexp.MustCompile(`[.\w]+`)
	// syntheticResultName matches the name that the compiler gives to a result of a function that ranges over an
	// iterator.
	syntheticResultName = regexp.MustCompile(`#rv\d+ `)
)

// printDeclarations returns the exported declarations of a package, and the unexported types that they mention.
func printDeclarations(p *types.Package) string {
	w := &printer{self: p, imports: map[string]string{}}
	declared := map[string]string{}
	var visit func(types.Object)
	visit = func(o types.Object) {
		if declared[o.Name()] != "" {
			return
		}
		declared[o.Name()] = syntheticResultName.ReplaceAllString(w.objectDecl(o), "")
		for _, name := range identifierPattern.FindAllString(declared[o.Name()], -1) {
			if mentioned, ok := p.Scope().Lookup(name).(*types.TypeName); ok {
				visit(mentioned)
			}
		}
	}
	for _, name := range p.Scope().Names() {
		if o := p.Scope().Lookup(name); o.Exported() {
			visit(o)
		}
	}
	lines := []string{"package " + p.Name()}
	for _, name := range slices.Sorted(maps.Keys(w.imports)) {
		lines = append(lines, fmt.Sprintf("import %s %q", name, w.imports[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		lines = append(lines, declared[name])
	}
	return strings.Join(lines, "\n") + "\n"
}

// printer prints the objects of one package as Go source.
type printer struct {
	self    *types.Package
	imports map[string]string // import paths, by their name in the printed source
}

func (w *printer) qualifier(p *types.Package) string {
	if p == w.self {
		return ""
	}
	name := p.Name()
	for w.imports[name] != "" && w.imports[name] != p.Path() || w.self.Scope().Lookup(name) != nil {
		name += "_"
	}
	w.imports[name] = p.Path()
	return name
}

func (w *printer) typeString(t types.Type) string { return types.TypeString(t, w.qualifier) }

func (w *printer) objectDecl(o types.Object) string {
	if c, ok := o.(*types.Const); ok {
		return w.constDecl(c)
	}
	if name, ok := o.(*types.TypeName); ok && !name.IsAlias() {
		return w.typeDecl(name.Type().(*types.Named))
	}
	return types.ObjectString(o, w.qualifier)
}

func (w *printer) constDecl(c *types.Const) string {
	value := c.Val().ExactString()
	if c.Val().Kind() == constant.Float {
		value = "1.0 * " + value // ExactString gives an integer or a fraction, so force a float.
	}
	switch kind := w.typeString(c.Type()); {
	case kind == "untyped rune":
		r, _ := constant.Int64Val(c.Val())
		return fmt.Sprintf("const %s = %s", c.Name(), strconv.QuoteRune(rune(r)))
	case strings.HasPrefix(kind, "untyped "):
		return fmt.Sprintf("const %s = %s", c.Name(), value)
	default:
		return fmt.Sprintf("const %s %s = %s", c.Name(), kind, value)
	}
}

// typeDecl prints a type with its exported fields and methods.
func (w *printer) typeDecl(t *types.Named) string {
	underlying := t.Underlying()
	if s, ok := underlying.(*types.Struct); ok {
		underlying = types.NewStruct(slices.DeleteFunc(slices.Collect(s.Fields()), func(f *types.Var) bool {
			return !f.Exported() && !f.Embedded()
		}), nil)
	}
	var methods []string
	for m := range t.Methods() {
		if m.Exported() {
			methods = append(methods, fmt.Sprintf("\nfunc (%s) %s%s", w.typeString(m.Signature().Recv().Type()), m.Name(),
				strings.TrimPrefix(w.typeString(m.Type()), "func")))
		}
	}
	slices.Sort(methods)
	return fmt.Sprintf("type %s %s", w.typeString(t), w.typeString(underlying)) + strings.Join(methods, "")
}
