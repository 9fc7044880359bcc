package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/format"
)

// harmless lists the commands that change no installation, by their last word. Some of them run a part of one.
var harmless = []string{"list", "show", "status", "check", "config", "bootstrap", "bundle", "console", "convert",
	"drift", "explain", "health", "history", "plan", "translate", "version", "wait", "dev", "serve", "run", "firewall"}

func TestEveryCommandThatChangesSomethingHasADryRun(t *testing.T) {
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		if !c.HasSubCommands() && !slices.Contains(harmless, c.Name()) && c.Flags().Lookup("dry-run") == nil {
			t.Errorf("%s: use withDryRun, or list it in harmless", c.CommandPath())
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(newRootCommand(terminal{getenv: func(string) string { return "" }}))
}

// leaderAt returns the address of a leader whose group is at the level before the newest, and that supports target. It
// has the routes for dry runs and for coming changes only if that is the newest. An action fails the test.
func leaderAt(t *testing.T, target int) string {
	mux := http.NewServeMux()
	answer := func(route, body string) {
		mux.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) })
	}
	answer("GET /livez", "ok")
	answer("GET /v1/keys", `[{"name": "seal", "fingerprint": "f"}]`)
	answer("POST /v1/clusters/losses", "{}")
	answer("GET /v1/view", fmt.Sprintf(`{"apiVersion": %q, "leader": "a", "knowledge": {"isLeader": true},
		"replicas": [{"id": "a", "live": true}], "format": {"level": %d, "target": %d},
		"clusters": [{"name": "eu", "registration": {}}]}`, api.Version, format.Newest-1, target))
	mux.HandleFunc("POST /v1/", func(_ http.ResponseWriter, req *http.Request) { t.Error("it acts:", req.URL) })
	if target < format.Newest {
		mux.Handle("POST /v1/dry-run/", http.NotFoundHandler())
		mux.Handle("GET /v1/", http.NotFoundHandler())
	} else {
		answer("POST /v1/dry-run/", `{"kind": "DryRun", "action": "it would"}`)
		answer("GET /v1/upgrade/changes", `[{"level": 6, "what": "Prepare.", "total": 2,
			"objects": [{"cluster": "eu", "kind": "HTTPRoute", "namespace": "shop", "name": "admin"}]}]`)
	}
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.URL
}

func TestDryRunsNeverAct(t *testing.T) {
	dir := t.TempDir()
	passphrase := filepath.Join(dir, "passphrase")
	if err := os.WriteFile(passphrase, []byte("a passphrase that is long enough"), 0o600); err != nil {
		t.Fatal(err)
	}
	earlier, present := leaderAt(t, format.Newest-1), leaderAt(t, format.Newest)
	for _, command := range []string{"shard move 1 a", "replica drain a", "replica transfer a", "log-level debug",
		"keys rotate seal", "upgrade finish", "cluster pause eu", "cluster resume eu", "cluster rotate eu",
		"cluster remove eu", "cluster edge eu", "cluster edge eu --remove", "cluster voter eu",
		"cluster voter eu --remove", "backup " + filepath.Join(dir, "b") + " --passphrase-file " + passphrase} {
		args := append(strings.Fields(command), "--dry-run", "--server")
		code, out, errs := runHere(t, append(args, present)...)
		if code != exitFine || !strings.Contains(out, "it would (dry run: nothing was changed)") {
			t.Errorf("%s: exit code %d: %s%s", command, code, out, errs)
		}
		if _, out, _ := runHere(t, append(args, earlier)...); strings.Contains(out, "nothing was changed") {
			t.Errorf("%s takes a refusal for a dry run: %s", command, out)
		}
	}
}

func TestComingChangesAreNamed(t *testing.T) {
	present := leaderAt(t, format.Newest)
	for _, command := range []string{"check", "status", "upgrade status", "upgrade status -o json",
		"upgrade finish --dry-run"} {
		if _, out, errs := runHere(t, append(strings.Fields(command), "--server", present)...); !strings.Contains(out,
			"admin") {
			t.Errorf("%s does not name the route: %s%s", command, out, errs)
		}
	}
	_, out, errs := runHere(t, "check", "--server", leaderAt(t, format.Newest-1))
	if !strings.Contains(out, "The changes wait for fleetgate upgrade finish") {
		t.Errorf("with earlier replicas, check says: %s%s", out, errs)
	}
}
