package program

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestStampFollowsTheRepository(t *testing.T) {
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	dir := t.TempDir()
	run := func(args ...string) string {
		out, err := runGit(t.Context(), dir, append([]string{"-c", "user.name=a", "-c", "user.email=a@example.com"},
			args...)...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	write := func(content string) {
		if err := os.WriteFile(filepath.Join(dir, "file"), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	check := func(source, release, version, commit string) {
		t.Helper()
		if s, err := StampOf(t.Context(), source, release); err != nil || s.Version() != version || s.Commit != commit {
			t.Errorf("got %s of %q (%v), want %s of %q", s.Version(), s.Commit, err, version, commit)
		}
	}
	run("init")
	write("1")
	run("add", ".")
	run("commit", "-m", "first")
	run("tag", "-a", "-m", "a release", "v1.2.3")
	check(dir, "", "v1.2.3", run("rev-parse", "HEAD"))

	write("2")
	run("commit", "-am", "second")
	second := run("rev-parse", "HEAD")
	check(dir, "", "v0.0.0-g"+second[:12], second)
	check(dir, "v2.0.0-rc.1", "v2.0.0-rc.1", second)

	write("changed")
	check(dir, "", "v0.0.0-g"+second[:12]+"-dirty", second+"-dirty")
	check(filepath.Join(dir, "unpacked"), "", "v0.0.0-devel", "")

	for _, release := range []string{"1.2.3", "v1.2", "v1.2.3 rc", "v1.2.3+build"} {
		if _, err := StampOf(t.Context(), dir, release); err == nil || !strings.Contains(err.Error(), "want one like") {
			t.Errorf("version %q: %v", release, err)
		}
	}
}
