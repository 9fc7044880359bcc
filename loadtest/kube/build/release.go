// SPDX-License-Identifier: Apache-2.0

package build

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/loadtest/kube/kubelet"
)

// ProgramInImage is the path of fleetgate below the root of its image.
const ProgramInImage = "usr/local/bin/fleetgate"

// Release is an earlier release of Fleetgate, built from the history of the repository.
type Release struct {
	Source string // the directory with the release's source and manifests
	Image  kubelet.Image
}

// Earlier builds the release at a commit, and caches the result. The release's image is the current image with the
// fleetgate binary replaced.
func Earlier(ctx context.Context, commit string, today kubelet.Image, progress io.Writer) (Release, error) {
	dir, err := cache(ctx, "releases", commit)
	if err != nil {
		return Release{}, err
	}
	unlock, err := lock(dir)
	if err != nil {
		return Release{}, err
	}
	defer unlock()
	r := Release{Source: filepath.Join(dir, "source"), Image: today}
	r.Image.Root = filepath.Join(dir, "root")
	program := filepath.Join(r.Image.Root, ProgramInImage)
	if present(r.Image.Root, ProgramInImage) {
		return r, nil
	}
	_, _ = fmt.Fprintf(progress, "build: Fleetgate %s (once; about a minute)\n", commit)
	if err := checkOut(ctx, commit, r.Source); err != nil {
		return r, err
	}
	if err := linkFilesExcept(ProgramInImage, today.Root, r.Image.Root); err != nil {
		return r, err
	}
	if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
		return r, err
	}
	return r, goBuild(ctx, r.Source, program, "-X "+mainModule+"/cmd/api.release="+commit, "./cmd/fleetgate")
}

// EarlierProgram returns the path of the fleetgate binary of a commit, which it builds once and caches. Unlike Earlier,
// it needs no image.
func EarlierProgram(ctx context.Context, commit string, progress io.Writer) (string, error) {
	dir, unlock, err := lockedCache(ctx, filepath.Join("releases", commit))
	if err != nil {
		return "", err
	}
	defer unlock()
	for _, name := range []string{filepath.Join("root", ProgramInImage), "fleetgate"} {
		if present(dir, name) {
			return filepath.Join(dir, name), nil
		}
	}
	_, _ = fmt.Fprintf(progress, "build: Fleetgate %s (once; about a minute)\n", commit)
	source, program := filepath.Join(dir, "source"), filepath.Join(dir, "fleetgate")
	if err := checkOut(ctx, commit, source); err != nil {
		return "", err
	}
	return program, goBuild(ctx, source, program, "-X "+mainModule+"/cmd/api.release="+commit, "./cmd/fleetgate")
}

// Commit returns the short hash of a revision. Earlier caches its builds by name, so it needs a hash rather than a name
// that can move, such as a branch.
func Commit(ctx context.Context, revision string) (string, error) {
	root, err := Root(ctx)
	if err != nil {
		return "", err
	}
	return output(ctx, root, "git", "rev-parse", "--verify", "--short=8", "--end-of-options", revision+"^{commit}")
}

// checkOut writes the files of a commit to a directory.
func checkOut(ctx context.Context, commit, dir string) error {
	root, err := Root(ctx)
	if err != nil {
		return err
	}
	archive := dir + ".tar"
	if _, err := output(ctx, root, "git", "archive", "--prefix="+filepath.Base(dir)+"/", "-o", archive,
		commit); err != nil {
		return fmt.Errorf("%w; this needs the history of the repository: git fetch --unshallow", err)
	}
	if _, err := output(ctx, filepath.Dir(dir), "tar", "-xf", archive); err != nil {
		return err
	}
	return os.Remove(archive)
}

// linkFilesExcept places all files of one image directory into another, except the file at the path except.
func linkFilesExcept(except, from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || path == except:
			return err
		case d.IsDir():
			return os.MkdirAll(filepath.Join(to, path), 0o755)
		}
		return place(filepath.Join(from, path), filepath.Join(to, path))
	})
}
