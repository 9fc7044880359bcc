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

// module gives the types of a tree's packages and of their dependencies. It reads them from the compiler's output,
// which the build cache usually has.
type module struct {
	types.Importer
	files    *token.FileSet
	packages map[string]listed // by import path
	public   []string          // paths, below modulePath, of the packages that other modules can import
}

// listed is a package as go list prints it.
type listed struct {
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
	m := &module{files: token.NewFileSet(), packages: map[string]listed{}}
	m.Importer = importer.ForCompiler(m.files, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(m.packages[path].Export)
	})
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listed
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("reading the list of packages: %w", err)
		}
		m.packages[p.ImportPath] = p
		path, ours := strings.CutPrefix(p.ImportPath, modulePath)
		if !ours {
			continue
		}
		// The test cache notes the directories that a test reads, and so runs it again when a source file changes.
		if _, err := os.ReadDir(p.Dir); err != nil {
			return nil, err
		}
		if p.Name != "main" && len(p.GoFiles) > 0 && !slices.Contains(strings.Split(path, "/"), "internal") {
			m.public = append(m.public, path)
		}
	}
	slices.Sort(m.public)
	return m, nil
}

// fromSource checks a package from its source, which also gives its unexported names and their uses.
func (m *module) fromSource(path string) (*types.Package, *types.Info, error) {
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
