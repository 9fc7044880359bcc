// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const conditionsPage = "deploy/docs/conditions.md"

// TestEveryReasonIsExplained: the page has a row for each condition and reason in the source, and for no other.
func TestEveryReasonIsExplained(t *testing.T) {
	explained := map[string]bool{}
	for line := range strings.Lines(read(t, filepath.Join(root, conditionsPage))) {
		if cells := strings.Split(line, "|"); strings.HasPrefix(line, "| `") {
			for name := range strings.SplitSeq(cells[1], ",") {
				explained[strings.Trim(name, " `")] = true
			}
		}
	}
	found := vocabulary{reasons: map[string]string{}, words: map[string]bool{}}
	for dir, files := range productSources(t) {
		found.scan(dir, files)
	}
	if len(found.reasons) < 100 {
		t.Errorf("only %d conditions and reasons were found in the source", len(found.reasons))
	}
	for name, dir := range found.reasons {
		if !explained[name] {
			t.Errorf("%s uses the condition or reason %s: give it a row in %s", dir, name, conditionsPage)
		}
	}
	for name := range explained {
		if !found.words[name] && !strings.HasPrefix(name, "Rollout") { // followed by the state of a rollout
			t.Errorf("%s explains %s, which the source does not have", conditionsPage, name)
		}
	}
}

// productSources parses the product without its tests, by directory.
func productSources(t *testing.T) map[string][]*ast.File {
	byDir := map[string][]*ast.File{}
	parse := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		dir := strings.TrimPrefix(filepath.Dir(path), root+"/")
		byDir[dir] = append(byDir[dir], file)
		return err
	}
	for _, top := range []string{"cluster", "cmd", "shard", "translate", "xds"} {
		if err := filepath.WalkDir(filepath.Join(root, top), parse); err != nil {
			t.Fatal(err)
		}
	}
	return byDir
}

// vocabulary is what a scan of the source finds.
type vocabulary struct {
	reasons map[string]string // conditions and reasons, each with a directory that uses it
	words   map[string]bool   // these, and all other string literals
}

var (
	reasonHolder = regexp.MustCompile(`^(reason|Reason|Condition)|Reason$`)
	reasonValue  = regexp.MustCompile(`^(fleetgate\.io/)?[A-Z][A-Za-z0-9]+$`)
	apiPackage   = regexp.MustCompile(`^(gateway|mcs|inference)x?v\d`)
	apiConstant  = regexp.MustCompile(`(?:Reason|ConditionStatus|Condition)([A-Z]\w*)$`)
)

// scan finds the conditions and reasons of a package. These are the constants of the Gateway API and the Multi-Cluster
// Services API, and the strings that go into a constant, variable, field or parameter that is named like a reason.
func (v vocabulary) scan(dir string, files []*ast.File) {
	constants, positions := declarations(files)
	assign := func(holder string, value ast.Expr) {
		text := stringOf(value)
		if name, ok := value.(*ast.Ident); ok {
			text = constants[name.Name]
		}
		if reasonHolder.MatchString(holder) && reasonValue.MatchString(text) {
			v.reasons[text] = dir
		}
	}
	assignAll := func(holders []string, values []ast.Expr) {
		for i := range min(len(holders), len(values)) {
			assign(holders[i], values[i])
		}
	}
	inspect(files, func(node ast.Node) {
		switch n := node.(type) {
		case *ast.BasicLit:
			v.words[stringOf(n)] = true
		case *ast.SelectorExpr:
			name := apiConstant.FindStringSubmatch(n.Sel.Name)
			if name != nil && apiPackage.MatchString(nameOf(n.X)) && name[1] != "Reason" && name[1] != "Type" {
				v.reasons[name[1]], v.words[name[1]] = dir, true
			}
		case *ast.ValueSpec:
			assignAll(namesOf(n.Names), n.Values)
		case *ast.AssignStmt:
			assignAll(namesOf(n.Lhs), n.Rhs)
		case *ast.KeyValueExpr:
			assign(nameOf(n.Key), n.Value)
		case *ast.CompositeLit:
			assignAll(positions[nameOf(n.Type)], n.Elts)
		case *ast.CallExpr:
			assignAll(positions[nameOf(n.Fun)], n.Args)
		}
	})
}

// declarations returns the string constants of a package, and the names of its structs' fields and its functions'
// parameters. Where declarations share a name, the one with a reason counts.
func declarations(files []*ast.File) (constants map[string]string, positions map[string][]string) {
	constants, positions = map[string]string{}, map[string][]string{}
	declare := func(name string, list *ast.FieldList) {
		var names []string
		for _, field := range list.List {
			names = append(names, namesOf(field.Names)...)
		}
		if slices.ContainsFunc(names, reasonHolder.MatchString) {
			positions[name] = names
		}
	}
	inspect(files, func(node ast.Node) {
		switch n := node.(type) {
		case *ast.ValueSpec:
			for i, value := range n.Values {
				constants[n.Names[i].Name] = stringOf(value)
			}
		case *ast.FuncDecl:
			declare(n.Name.Name, n.Type.Params)
		case *ast.TypeSpec:
			if s, ok := n.Type.(*ast.StructType); ok {
				declare(n.Name.Name, s.Fields)
			}
		case *ast.AssignStmt:
			if f, ok := n.Rhs[0].(*ast.FuncLit); ok {
				declare(nameOf(n.Lhs[0]), f.Type.Params)
			}
		}
	})
	return constants, positions
}

func inspect(files []*ast.File, visit func(ast.Node)) {
	for _, file := range files {
		for node := range ast.Preorder(file) {
			visit(node)
		}
	}
}

// stringOf returns the value of a string literal, or "" for any other expression.
func stringOf(e ast.Expr) (text string) {
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ = strconv.Unquote(literal.Value)
	}
	return text
}

// nameOf returns the last name in x or x.y, or "" for any other expression.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func namesOf[E ast.Expr](all []E) (names []string) {
	for _, e := range all {
		names = append(names, nameOf(e))
	}
	return names
}
