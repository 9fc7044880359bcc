// Package program builds the fleetgate binary of the image and of the archives, and stamps it with its version.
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

// A Stamp says what a binary is built from. Go would record most of that itself, but not with -buildvcs=false.
type Stamp struct {
	Release string    // such as v1.2.3; "" = none
	Commit  string    // the full hash, followed by "-dirty" if files were changed; "" = not a git checkout
	Time    time.Time // of the commit, else the start of 1970; the time of the build would make each build different
}

// releaseName matches the versions that Helm accepts for a chart, and a registry as a tag.
var releaseName = regexp.MustCompile(`^v(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}(-[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?$`)

// StampOf returns the stamp of a source directory. If release is "", it is the tag of the commit, if there is one.
func StampOf(ctx context.Context, source, release string) (Stamp, error) {
	s := Stamp{Release: release, Time: time.Unix(0, 0).UTC()}
	if release != "" && !releaseName.MatchString(release) {
		return s, fmt.Errorf("version %q: want one like v1.2.3 or v1.2.3-rc.1", release)
	}
	if _, err := os.Stat(filepath.Join(source, ".git")); err != nil {
		return s, nil // git would describe the repository around the directory, if there is one
	}
	var err error
	if s.Commit, err = git(ctx, source, "describe", "--always", "--dirty", "--abbrev=40", "--exclude=*"); err != nil {
		return s, err
	}
	if tag, _ := git(ctx, source, "describe", "--tags", "--exact-match", "--match=v[0-9]*"); release == "" &&
		releaseName.MatchString(tag) {
		s.Release = tag
	}
	when, err := git(ctx, source, "log", "-1", "--no-show-signature", "--format=%ct")
	if err != nil {
		return s, err
	}
	seconds, err := strconv.ParseInt(when, 10, 64)
	s.Time = time.Unix(seconds, 0).UTC()
	return s, err
}

func git(ctx context.Context, dir string, args ...string) (string, error) {
	var complaint strings.Builder
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir, cmd.Stderr = dir, &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("find the commit of the source: %w: %s", err, strings.TrimSpace(complaint.String()))
	}
	return strings.TrimSpace(string(out)), nil
}

// Version returns the release. Without one, it returns a version that sorts before all releases.
func (s Stamp) Version() string {
	switch {
	case s.Release != "":
		return s.Release
	case s.Commit == "":
		return "v0.0.0-devel"
	}
	return "v0.0.0-g" + s.Commit[:12] + strings.TrimLeft(s.Commit, "0123456789abcdef")
}

// Command returns the command that builds fleetgate into a file, when it runs in the source directory. The binary
// contains no paths of this machine, and no debug symbols.
func (s Stamp) Command(ctx context.Context, system, architecture, file string) *exec.Cmd {
	const api = "github.com/fleetgate/fleetgate/cmd/api"
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false",
		fmt.Sprintf("-ldflags=-s -w -X %s.release=%s -X %[1]s.commit=%[3]s", api, s.Release, s.Commit),
		"-o", file, "./cmd/fleetgate")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off", "GOOS="+system, "GOARCH="+architecture, "GOAMD64=v1",
		"GOARM64=v8.0")
	return cmd
}
