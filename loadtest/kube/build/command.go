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
	root, err := Root(ctx)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, name)
	args := slices.Concat([]string{"build", "-ldflags=-s -w", "-o", path}, flags, []string{"./cmd/" + name})
	_, err = output(ctx, root, "go", args...)
	return path, err
}

// environment returns the environment of a go command with the given arguments. It has the settings of the Makefile and
// the image, whatever this process was started with: other settings would compile every dependency again.
func environment(args []string) []string {
	cgo := "CGO_ENABLED=0"
	if slices.Contains(args, "-race") {
		cgo = "CGO_ENABLED=1"
	}
	return append(os.Environ(), cgo, "GOWORK=off", "GOFLAGS="+strings.TrimSpace(os.Getenv("GOFLAGS")+" -trimpath"))
}
