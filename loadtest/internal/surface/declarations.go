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

// declarations returns an archive with one Go file for each public package: its exported declarations, without
// function bodies. Unlike the compiler's output, that is text, and every later version of Go can read it.
func (m *module) declarations() ([]byte, error) {
	var archive txtar.Archive
	for _, path := range m.public {
		p, err := m.Import(modulePath + path)
		if err != nil {
			return nil, err
		}
		archive.Files = append(archive.Files, txtar.File{Name: path, Data: []byte(declare(p))})
	}
	return txtar.Format(&archive), nil
}

var (
	identifier = regexp.MustCompile(`[.\w]+`)
	madeUpName = regexp.MustCompile(`#rv\d+ `) // of a result, in a function that ranges over an iterator
)

// declare returns the exported declarations of a package, and the unexported types that they mention.
func declare(p *types.Package) string {
	w := &printer{self: p, imports: map[string]string{}}
	declared := map[string]string{}
	var visit func(types.Object)
	visit = func(o types.Object) {
		if declared[o.Name()] != "" {
			return
		}
		declared[o.Name()] = madeUpName.ReplaceAllString(w.object(o), "")
		for _, name := range identifier.FindAllString(declared[o.Name()], -1) {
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
	imports map[string]string // paths, by the name that the source uses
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

func (w *printer) text(t types.Type) string { return types.TypeString(t, w.qualifier) }

func (w *printer) object(o types.Object) string {
	if c, ok := o.(*types.Const); ok {
		return w.constant(c)
	}
	if name, ok := o.(*types.TypeName); ok && !name.IsAlias() {
		return w.named(name.Type().(*types.Named))
	}
	return types.ObjectString(o, w.qualifier)
}

func (w *printer) constant(c *types.Const) string {
	value := c.Val().ExactString()
	if c.Val().Kind() == constant.Float {
		value = "1.0 * " + value // a whole number or a fraction
	}
	switch kind := w.text(c.Type()); {
	case kind == "untyped rune":
		r, _ := constant.Int64Val(c.Val())
		return fmt.Sprintf("const %s = %s", c.Name(), strconv.QuoteRune(rune(r)))
	case strings.HasPrefix(kind, "untyped "):
		return fmt.Sprintf("const %s = %s", c.Name(), value)
	default:
		return fmt.Sprintf("const %s %s = %s", c.Name(), kind, value)
	}
}

// named prints a type with its exported fields and methods.
func (w *printer) named(t *types.Named) string {
	underlying := t.Underlying()
	if s, ok := underlying.(*types.Struct); ok {
		underlying = types.NewStruct(slices.DeleteFunc(slices.Collect(s.Fields()), func(f *types.Var) bool {
			return !f.Exported() && !f.Embedded()
		}), nil)
	}
	var methods []string
	for m := range t.Methods() {
		if m.Exported() {
			methods = append(methods, fmt.Sprintf("\nfunc (%s) %s%s", w.text(m.Signature().Recv().Type()), m.Name(),
				strings.TrimPrefix(w.text(m.Type()), "func")))
		}
	}
	slices.Sort(methods)
	return fmt.Sprintf("type %s %s", w.text(t), w.text(underlying)) + strings.Join(methods, "")
}
