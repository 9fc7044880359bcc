// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/installation"
)

// homeCluster starts an API server, and makes it the context "home" of the kubeconfig. It answers requests for the
// ConfigMap with the replicas' CA with a status, and all others with 404.
func homeCluster(t *testing.T, status int) *httptest.Server {
	var s *httptest.Server
	s = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/"+installation.AuthorityMap) {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
		_ = json.NewEncoder(w).Encode(map[string]any{"apiVersion": "v1", "kind": "ConfigMap",
			"data": map[string]string{installation.AuthorityKey: string(authority)}})
	}))
	t.Cleanup(s.Close)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(file, fmt.Appendf(nil, `{apiVersion: v1, kind: Config,
  clusters: [{name: home, cluster: {server: %q, insecure-skip-tls-verify: true}}],
  users: [{name: ana, user: {token: t}}], contexts: [{name: home, context: {cluster: home, user: ana}}],
  current-context: home}`, s.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", file)
	return s
}

func TestWhyTheHomeClusterIsNotReached(t *testing.T) {
	const silent, missing = "the API server does not answer", "no installation was found"
	for _, c := range []struct {
		status, code int // status 0 = the API server is stopped
		says, never  string
	}{
		{0, exitNotReached, silent, missing},
		{http.StatusServiceUnavailable, exitNotReached, silent, missing},
		{http.StatusNotFound, exitNotReached, "for a member cluster, use the --context", silent},
		{http.StatusForbidden, exitUsage, "fleetgate-connect", missing},
	} {
		if s := homeCluster(t, c.status); c.status == 0 {
			s.Close()
		}
		code, _, stderr := runHere(t, "--context", "home", "route", "list", "--timeout", "1m")
		if code != c.code || !strings.Contains(stderr, c.says) || strings.Contains(stderr, c.never) {
			t.Errorf("with status %d: exit code %d, want %d and %q: %s", c.status, code, c.code, c.says, stderr)
		}
	}
}

func TestCurrentContextIsUsedOnlyWithAnInstallation(t *testing.T) {
	for status, want := range map[int]string{http.StatusOK: "home", http.StatusNotFound: ""} {
		homeCluster(t, status)
		var said strings.Builder
		a := &replicaClient{terminal: terminal{err: &said}, person: installation.CLIUser{Namespace: "fleetgate-system"}}
		if used := a.useContextIfInstalled(t.Context(), "home"); used != (want != "") || a.person.Context != want ||
			!strings.Contains(said.String(), "current context, home") {
			t.Errorf("with status %d: used = %t, the context is %q: %s", status, used, a.person.Context, &said)
		}
	}
}

func TestOnlyCommandsThatLookUseTheCurrentContextUnasked(t *testing.T) {
	root := newRootCommand(terminal{getenv: func(string) string { return "" }})
	for line, want := range map[string]bool{"status": true, "route list": true, "rollback": false,
		"cluster remove": false, "keys rotate": false, "wait": false, "version": false} {
		if cmd, _, err := root.Find(strings.Fields(line)); err != nil || mayFallBack(cmd) != want {
			t.Errorf("%s may use the current context: want %t (%v)", line, want, err)
		}
	}
}
