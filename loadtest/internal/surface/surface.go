// Package surface lists the user-visible interface of a source tree, so that a test can detect the removal of a
// released feature.
//
// The "released" directory has two files for each release: NAME.txt has one item per line, and NAME.go.txt has the
// exported Go declarations. To add the files for a new release, run this in the root of the repository:
//
//	go run ./loadtest/internal/surface/record TAG
package surface

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A Tree is the user-visible interface of a source tree.
type Tree struct {
	// items has one line of text for each item. A line begins with the item's kind, as in "metric fleetgate_xds_streams
	// gauge". The value is false if other items imply the item, as with an inherited flag. An implied item satisfies a
	// release's list, but Record does not write it.
	items  map[string]bool
	module *module
}

func (t *Tree) add(format string, args ...any) { t.items[fmt.Sprintf(format, args...)] = true }

// Read builds the source tree in dir, runs one replica on loopback, and returns the tree's interface. An HTTP server
// cannot list its routes, so Read tries only the given routes, such as "GET /v1/view".
func Read(ctx context.Context, dir string, routes []string) (*Tree, error) {
	m, err := loadModule(ctx, dir)
	if err != nil {
		return nil, err
	}
	t := &Tree{items: map[string]bool{}, module: m}
	return t, errors.Join(t.addTypes(), t.addManifests(dir), t.addProgram(ctx, dir, routes))
}

// Record writes the tree's items to prefix.txt, and its Go declarations to prefix.go.txt.
func (t *Tree) Record(prefix string) error {
	var lines strings.Builder
	for _, item := range slices.Sorted(maps.Keys(t.items)) {
		if t.items[item] {
			lines.WriteString(item + "\n")
		}
	}
	declarations, err := t.module.declarations()
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(prefix+".txt", []byte(lines.String()), 0o644),
		os.WriteFile(prefix+".go.txt", declarations, 0o644))
}

// A Release is the interface of an earlier release, as written by Record.
type Release struct {
	Name         string
	Items        []string
	declarations []byte
}

// Releases reads the lists of all releases in a directory.
func Releases(dir string) ([]Release, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go.txt"))
	if err != nil || len(files) == 0 {
		return nil, errors.Join(fmt.Errorf("%s has no release", dir), err)
	}
	var releases []Release
	for _, file := range files {
		prefix := strings.TrimSuffix(file, ".go.txt")
		declarations, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		items, err := os.ReadFile(prefix + ".txt")
		if err != nil {
			return nil, err
		}
		releases = append(releases, Release{Name: filepath.Base(prefix), declarations: declarations,
			Items: strings.Split(strings.TrimSpace(string(items)), "\n")})
	}
	return releases, nil
}

// BreakingChanges returns the items of a release that the tree no longer has. It also returns incompatible changes to
// the Go API, in the form "go PACKAGE NAME: CHANGE".
func (t *Tree) BreakingChanges(r Release) ([]string, error) {
	lost, err := t.module.incompatibleChanges(r.declarations)
	for _, item := range r.Items {
		if _, ok := t.items[item]; !ok {
			lost = append(lost, item)
		}
	}
	slices.Sort(lost)
	return lost, err
}
