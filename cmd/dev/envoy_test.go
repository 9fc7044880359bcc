package dev

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOldEnvoyOnPathIsNotPreferred(t *testing.T) {
	t.Chdir(t.TempDir())
	install := func(dir, version string) string {
		path, _ := filepath.Abs(filepath.Join(dir, "envoy"))
		script := "#!/bin/sh\necho 'envoy  version: b579d07d/" + version + "/Clean/RELEASE/BoringSSL'\n"
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		return path
	}
	finds := func(want string) {
		t.Helper()
		if got, err := findEnvoy(); got != want {
			t.Errorf("got %q, %v, want %s", got, err, want)
		}
	}
	old := install("bin", "1.39.1")
	t.Setenv("FLEETGATE_ENVOY", "")
	t.Setenv("PATH", filepath.Dir(old))
	finds(old) // it still serves plain routes
	if err := checkEnvoy(old); err == nil || !strings.Contains(err.Error(), "Envoy 1.39.1 is too old") {
		t.Errorf("no warning: %v", err)
	}
	finds(install(".cache/envoy", "1.40.2"))
	finds(install("bin", "1.41.0-dev"))
}
