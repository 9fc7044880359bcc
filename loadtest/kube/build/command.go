// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Command builds cmd/NAME of this repository into dir, and returns the program's path. Tests use it for every build of
// the product, so that they share the build cache with make. flags go to `go build`, for example -race or -overlay.
func Command(ctx context.Context, name, dir string, flags ...string) (string, error) {
	path := filepath.Join(dir, name)
	build := func(root, to string) error {
		args := slices.Concat([]string{"build", "-ldflags=-s -w", "-o", to}, flags, []string{"./cmd/" + name})
		_, err := output(ctx, root, "go", args...)
		return err
	}
	if len(flags) > 0 && !slices.Equal(flags, []string{"-race"}) {
		root, err := Root(ctx)
		if err != nil {
			return "", err
		}
		return path, build(root, path)
	}
	// The go command skips a binary that is up to date, so a shared output path lets all tests link it only once.
	_, err := inBin(ctx, "for-tests-"+name+strings.Join(flags, ""), func(root, kept string) error {
		if err := build(root, kept); err != nil {
			return err
		}
		return copyProgram(ctx, kept, path)
	})
	return path, err
}

// copyProgram copies a binary by running cp. If this process wrote the copy itself, a concurrently started child could
// inherit the open file, and running the copy would fail with ETXTBSY.
func copyProgram(ctx context.Context, from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	_, err := output(ctx, "", "cp", "-f", from, to)
	return err
}

// environment returns the environment for a go command with the given arguments. It forces the build settings of the
// Makefile and the image, because different settings would recompile every dependency.
func environment(args []string) []string {
	cgo := "CGO_ENABLED=0"
	if slices.Contains(args, "-race") {
		cgo = "CGO_ENABLED=1"
	}
	return append(os.Environ(), cgo, "GOWORK=off", "GOFLAGS="+strings.TrimSpace(os.Getenv("GOFLAGS")+" -trimpath"))
}
