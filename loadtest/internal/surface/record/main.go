// Command record saves the user-visible interface of a release for package surface. Run it in the root of the
// repository, with the release's tag or commit.
package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/internal/surface"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run ./loadtest/internal/surface/record TAG|COMMIT")
		os.Exit(64)
	}
	if err := record(context.Background(), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "record:", err)
		os.Exit(1)
	}
}

func record(ctx context.Context, commit string) (err error) {
	dir, err := os.MkdirTemp("", "release")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	archive := filepath.Join(dir, "source.tar")
	for _, command := range [][]string{{"git", "archive", "-o", archive, "--end-of-options", commit},
		{"tar", "-xf", archive, "-C", dir}} {
		if out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("extracting %s: %w: %s", commit, err, out)
		}
	}
	routes, err := possibleRoutes(filepath.Join(dir, "cmd"))
	if err != nil {
		return err
	}
	tree, err := surface.Read(ctx, dir, routes)
	if err != nil {
		return err
	}
	return tree.Record(filepath.Join("loadtest", "internal", "surface", "released", commit))
}

var (
	pathLiteral = regexp.MustCompile(`"(?:[A-Z]+ )?(/[a-z0-9/.-]+)"(\s*\+)?`)
	wordLiteral = regexp.MustCompile(`"([a-z-]+)"`)
)

// possibleRoutes guesses HTTP routes from the path literals in the Go files below dir. If the source appends to a path
// that ends in a slash, every one-word string literal is tried as the suffix. surface.Read later asks a replica which
// routes exist.
func possibleRoutes(dir string) ([]string, error) {
	var source strings.Builder
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		b, err := os.ReadFile(path)
		source.Write(b)
		return err
	})
	words := wordLiteral.FindAllStringSubmatch(source.String(), -1)
	routes := map[string]bool{}
	add := func(path string) { routes["GET "+path], routes["POST "+path] = true, true }
	for _, path := range pathLiteral.FindAllStringSubmatch(source.String(), -1) {
		add(path[1])
		if path[2] != "" && strings.HasSuffix(path[1], "/") {
			for _, word := range words {
				add(path[1] + word[1])
			}
		}
	}
	return slices.Sorted(maps.Keys(routes)), err
}
