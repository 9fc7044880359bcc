// Package surface finds what a source tree offers to its users, so that a test can tell when something that was
// released is gone. The directory released has two lists for each release: NAME.txt with one item a line, and
// NAME.go.txt with its exported Go declarations. To add those of a new release, run in the root of the repository:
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

// A Tree is what a source tree offers.
type Tree struct {
	// items are lines that begin with their kind, such as "metric fleetgate_xds_streams gauge". An item is false if it
	// follows from others, as an inherited flag does. It then satisfies a release's list, but is not written to one.
	items  map[string]bool
	module *module
}

func (t *Tree) add(format string, args ...any) { t.items[fmt.Sprintf(format, args...)] = true }

// Read builds the tree in dir, and runs one replica of it on loopback. A server cannot list its routes, so Read finds
// only those that are among routes ("GET /v1/view").
func Read(ctx context.Context, dir string, routes []string) (*Tree, error) {
	m, err := loadModule(ctx, dir)
	if err != nil {
		return nil, err
	}
	t := &Tree{items: map[string]bool{}, module: m}
	return t, errors.Join(t.addTypes(), t.addManifests(dir), t.addProgram(ctx, dir, routes))
}

// Record writes the lists of the tree to files that begin with prefix.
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

// A Release is what Record has written.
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

// Lost returns the items of a release that the tree does not offer, and the incompatible changes of its Go names, as
// "go PACKAGE NAME: CHANGE".
func (t *Tree) Lost(r Release) ([]string, error) {
	lost, err := t.module.incompatible(r.declarations)
	for _, item := range r.Items {
		if _, ok := t.items[item]; !ok {
			lost = append(lost, item)
		}
	}
	slices.Sort(lost)
	return lost, err
}
