// Package program builds the fleetgate binary for the image and the archives, and stamps it with its version.
package program

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A Stamp identifies the source that a binary is built from. Go records most of this itself, but not with
// -buildvcs=false.
type Stamp struct {
	Release string    // such as v1.2.3; "" if this is not a release
	Commit  string    // the full hash, followed by "-dirty" if files were changed; "" outside a git checkout
	Time    time.Time // the commit time, or else the Unix epoch; never the build time, so that builds are reproducible
}

// releaseVersionPattern matches the versions that are valid both as a Helm chart version and as an image tag.
var releaseVersionPattern = regexp.MustCompile(`^v(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}(-[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?$`)

// StampOf returns the Stamp of a source directory. If the given release version is "", StampOf uses the version tag of
// the current commit, if there is one.
func StampOf(ctx context.Context, source, release string) (Stamp, error) {
	s := Stamp{Release: release, Time: time.Unix(0, 0).UTC()}
	if release != "" && !releaseVersionPattern.MatchString(release) {
		return s, fmt.Errorf("version %q: want one like v1.2.3 or v1.2.3-rc.1", release)
	}
	if _, err := os.Stat(filepath.Join(source, ".git")); err != nil {
		return s, nil // Do not run git, which would describe an enclosing repository.
	}
	var err error
	if s.Commit, err = runGit(ctx, source, "describe", "--always", "--dirty", "--abbrev=40", "--exclude=*"); err != nil {
		return s, err
	}
	if tag, _ := runGit(ctx, source, "describe", "--tags", "--exact-match", "--match=v[0-9]*"); release == "" &&
		releaseVersionPattern.MatchString(tag) {
		s.Release = tag
	}
	when, err := runGit(ctx, source, "log", "-1", "--no-show-signature", "--format=%ct")
	if err != nil {
		return s, err
	}
	seconds, err := strconv.ParseInt(when, 10, 64)
	s.Time = time.Unix(seconds, 0).UTC()
	return s, err
}

func runGit(ctx context.Context, dir string, args ...string) (string, error) {
	var complaint strings.Builder
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir, cmd.Stderr = dir, &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("find the commit of the source: %w: %s", err, strings.TrimSpace(complaint.String()))
	}
	return strings.TrimSpace(string(out)), nil
}

// Version returns s.Release. If that is empty, it returns a version that sorts before all releases.
func (s Stamp) Version() string {
	switch {
	case s.Release != "":
		return s.Release
	case s.Commit == "":
		return "v0.0.0-devel"
	}
	return "v0.0.0-g" + s.Commit[:12] + strings.TrimLeft(s.Commit, "0123456789abcdef")
}

// Command returns the command that builds fleetgate into a file. It must be run in the source directory. The binary
// contains no local paths and no debug symbols.
func (s Stamp) Command(ctx context.Context, system, architecture, file string) *exec.Cmd {
	const api = "github.com/fleetgate/fleetgate/cmd/api"
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false",
		fmt.Sprintf("-ldflags=-s -w -X %s.release=%s -X %[1]s.commit=%[3]s", api, s.Release, s.Commit),
		"-o", file, "./cmd/fleetgate")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOOS="+system, "GOARCH="+architecture, "GOAMD64=v1",
		"GOARM64=v8.0")
	return cmd
}
