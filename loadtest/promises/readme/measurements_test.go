// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

const measurementsFile = "testdata/measurements.yaml"

// TestEveryMeasurementHasASmallForm: CI runs each TestMeasure*, or measurements.yaml names the test that runs
// its code, or says why none does.
func TestEveryMeasurementHasASmallForm(t *testing.T) {
	var listed map[string]string
	if err := yaml.UnmarshalStrict([]byte(read(t, measurementsFile)), &listed); err != nil {
		t.Fatal(err)
	}
	skipped := map[string]bool{} // has an entry for every test
	for _, functions := range testFunctions(t) {
		for name := range functions {
			if strings.HasPrefix(name, "Test") {
				skipped[name] = skipped[name] || functions.skips(name)
			}
		}
	}
	for name, skips := range skipped {
		if skips && strings.HasPrefix(name, "TestMeasure") && listed[name] == "" {
			t.Errorf("CI skips %s: let it run with small sizes, or name its small form in "+
				"loadtest/promises/readme/%s, or say there why it has none", name, measurementsFile)
		}
	}
	for name, how := range listed {
		if !skipped[name] {
			t.Errorf("%s is not a test that is skipped: remove it from %s", name, measurementsFile)
		}
		if skips, exists := skipped[how]; !reason.MatchString(how) && (skips || !exists) {
			t.Errorf(`%s: %q is neither "not run: REASON" nor a test that CI runs`, name, how)
		}
	}
}

// functions are the bodies of the functions in the test files of a directory, by name. Methods are left out.
type functions map[string]*ast.BlockStmt

// skips reports whether a function, or one that it calls, may skip a test for another reason than -short.
func (all functions) skips(name string, callers ...string) (found bool) {
	if all[name] == nil || slices.Contains(callers, name) {
		return false
	}
	ast.Inspect(all[name], func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.IfStmt:
			return types.ExprString(n.Cond) != "testing.Short()"
		case *ast.CallExpr:
			called := types.ExprString(n.Fun)
			found = found || strings.HasPrefix(called, "t.Skip") || all.skips(called, append(callers, name)...)
		}
		return !found
	})
	return found
}

// testFunctions parses the tests of the module.
func testFunctions(t *testing.T) []functions {
	byDir := map[string]functions{}
	parse := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		dir := filepath.Dir(path)
		if byDir[dir] == nil {
			byDir[dir] = functions{}
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil {
				byDir[dir][f.Name.Name] = f.Body
			}
		}
		return nil
	}
	for _, top := range []string{"cluster", "cmd", "deploy", "loadtest", "shard", "translate", "xds"} {
		if err := filepath.WalkDir(filepath.Join(root, top), parse); err != nil {
			t.Fatal(err)
		}
	}
	return slices.Collect(maps.Values(byDir))
}
