package surface

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

const modulePath = "github.com/fleetgate/fleetgate/"

// module provides type information for a source tree's packages and their dependencies. It reads the compiler's export
// data, which is usually in the build cache.
type module struct {
	types.Importer
	files          *token.FileSet
	packages       map[string]listedPackage // by import path
	publicPackages []string                 // the packages that other modules can import, relative to modulePath
}

// listedPackage is a package as go list prints it.
type listedPackage struct {
	ImportPath, Name, Dir, Export string
	GoFiles                       []string
}

// goCommand runs go in dir, with the settings of the product's build, and returns its output.
func goCommand(ctx context.Context, dir string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", slices.Insert(args, 1, "-trimpath", "-buildvcs=false")...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "CGO_ENABLED=0"), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cmd, err)
	}
	return out, nil
}

func loadModule(ctx context.Context, dir string) (*module, error) {
	out, err := goCommand(ctx, dir, "list", "-export", "-deps", "-json=ImportPath,Name,Dir,Export,GoFiles", "./...")
	if err != nil {
		return nil, err
	}
	m := &module{files: token.NewFileSet(), packages: map[string]listedPackage{}}
	m.Importer = importer.ForCompiler(m.files, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(m.packages[path].Export)
	})
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("reading the list of packages: %w", err)
		}
		m.packages[p.ImportPath] = p
		path, ours := strings.CutPrefix(p.ImportPath, modulePath)
		if !ours {
			continue
		}
		// Go's test cache tracks the directories that a test reads, so this read makes the test rerun when a source
		// file changes.
		if _, err := os.ReadDir(p.Dir); err != nil {
			return nil, err
		}
		if p.Name != "main" && len(p.GoFiles) > 0 && !slices.Contains(strings.Split(path, "/"), "internal") {
			m.publicPackages = append(m.publicPackages, path)
		}
	}
	slices.Sort(m.publicPackages)
	return m, nil
}

// typeCheckSource type-checks a package from source. Unlike export data, the result includes unexported names and their
// uses.
func (m *module) typeCheckSource(path string) (*types.Package, *types.Info, error) {
	p := m.packages[modulePath+path]
	var files []*ast.File
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(m.files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, nil, err
		}
		files = append(files, f)
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}, Types: map[ast.Expr]types.TypeAndValue{},
		Instances: map[*ast.Ident]types.Instance{}}
	checked, err := (&types.Config{Importer: m}).Check(modulePath+path, m.files, files, info)
	return checked, info, err
}
