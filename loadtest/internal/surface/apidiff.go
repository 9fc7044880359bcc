package surface

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/txtar"
)

// incompatibleChanges compares the module with the Go declarations of a release, and returns the changes that would
// break an importing program.
func (m *module) incompatibleChanges(declarations []byte) ([]string, error) {
	old := &releasedPackages{module: m, source: map[string][]byte{}, checked: map[string]*types.Package{}}
	for _, f := range txtar.Parse(declarations).Files {
		old.source[modulePath+f.Name] = f.Data
	}
	var changes []string
	for path := range old.source {
		short := strings.TrimPrefix(path, modulePath)
		if !slices.Contains(m.publicPackages, short) {
			changes = append(changes, "go "+short+" package: removed")
			continue
		}
		before, err := old.Import(path)
		if err != nil {
			return nil, fmt.Errorf("reading the released declarations of %s: %w", short, err)
		}
		now, err := m.Import(path)
		if err != nil {
			return nil, err
		}
		for _, c := range apidiff.Changes(before, now).Changes {
			// A struct may gain any field, even a field that makes it incomparable.
			if !c.Compatible && !strings.HasSuffix(c.Message, "old is comparable, new is not") {
				changes = append(changes, "go "+short+" "+strings.ReplaceAll(c.Message, modulePath, ""))
			}
		}
	}
	return changes, nil
}

// releasedPackages imports Fleetgate's public packages from the declarations of a release, and all other packages from
// the current module.
type releasedPackages struct {
	module  *module
	source  map[string][]byte
	checked map[string]*types.Package
}

// Import implements types.Importer.
func (r *releasedPackages) Import(path string) (*types.Package, error) {
	if p := r.checked[path]; p != nil {
		return p, nil
	}
	if r.source[path] == nil {
		return r.module.Import(path)
	}
	f, err := parser.ParseFile(r.module.files, path, r.source[path], parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	config := types.Config{Importer: r, IgnoreFuncBodies: true}
	p, err := config.Check(path, r.module.files, []*ast.File{f}, nil)
	if err == nil {
		r.checked[path] = p
	}
	return p, err
}
