// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
)

// brokenServer returns the address of a server that answers every request with 503.
func brokenServer(t *testing.T) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "out of order", http.StatusServiceUnavailable)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestBundleOfNothingIsAnError(t *testing.T) {
	dir := t.TempDir()
	code, _, stderr := runHere(t, "bundle", dir, "--server", brokenServer(t))
	if files, _ := os.ReadDir(dir); code != exitNotReached || len(files) > 0 || !strings.Contains(stderr, "503") {
		t.Errorf("exit code %d, and %d files:\n%s", code, len(files), stderr)
	}
}

func TestBundleHasLogsWhenNoReplicaAnswers(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "replica-1"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "replica-1", "serve.log"), []byte("panic\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "bundle.tar.gz")
	code, _, stderr := runHere(t, "bundle", file, "--state", dir, "--server", brokenServer(t))
	info, err := os.Stat(file)
	if code != exitFine || err != nil || info.Mode().Perm() != 0o600 || !strings.Contains(stderr, "missing: status") {
		t.Errorf("exit code %d, %v, %v:\n%s", code, info, err, stderr)
	}
}

func TestCheckNamesWhatPreventsAnUpgrade(t *testing.T) {
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/v1/keys" {
			fmt.Fprint(w, `[{"name": "seal", "phase": "use"}]`)
			return
		}
		fmt.Fprintf(w, `{"apiVersion": "fleetgate.io/v1alpha1", "leader": "a", "format": {"level": %d},
			"replicas": [{"id": "a", "live": true}, {"id": "b", "role": "Unreachable"}],
			"clusters": [{"name": "eu", "configured": true, "paused": true, "replicas": [{"synced": true}]}],
			"proxies": [{"proxy": "p", "connected": true, "rejected": [{}]}]}`, format.Newest+1)
	}))
	defer replica.Close()
	code, stdout, _ := runHere(t, "check", "--server", replica.URL, "--timeout", "1m", "-o",
		`jsonpath={range .items[?(@.ok==false)]}{.detail}{"\n"}{end}`)
	for _, want := range []string{"b is unreachable", "supports up to", "eu is Paused", "p rejects", "seal is being"} {
		if code != exitFindings || !strings.Contains(stdout, want) {
			t.Errorf("want exit code 2 and %q, got %d:\n%s", want, code, stdout)
		}
	}
}
