package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// runHere runs a command line in this process, and returns its exit code and what it printed.
func runHere(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, errs strings.Builder
	code = run(t.Context(), args, terminal{in: strings.NewReader(""), out: &out, err: &errs, now: time.Now,
		getenv: func(string) string { return "" }})
	return code, out.String(), errs.String()
}

// replicaWith returns the address of an admin port whose view has one replica with the given JSON fields.
func replicaWith(t *testing.T, fields string) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"apiVersion": %q, "leader": "a", "replicas": [{"id": "a", %s}]}`, api.Version, fields)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// hungReplica returns the address of an admin port that never answers.
func hungReplica(t *testing.T) string {
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	t.Cleanup(s.Close)
	return s.URL
}

func TestTimeoutLimitsTheWaitForOneReplica(t *testing.T) {
	// No machine answers within a nanosecond, and every machine within an hour.
	replica := replicaWith(t, `"live": true`)
	for _, command := range [][]string{{"route", "list"}, {"health"}} {
		for timeout, want := range map[string]int{"1ns": exitNotReached, "1h": exitFine, "0": exitUsage} {
			code, _, stderr := runHere(t, append(command, "--server", replica, "--timeout", timeout)...)
			if code != want {
				t.Errorf("%s --timeout %s: exit code %d, want %d: %s", command, timeout, code, want, stderr)
			}
		}
	}
	// status has a --timeout of its own, for which zero means to ask once.
	if code, _, stderr := runHere(t, "status", "--server", replica, "--timeout", "0"); code == exitUsage {
		t.Errorf("status --timeout 0: %s", stderr)
	}
}

func TestShardsHaveBothNames(t *testing.T) {
	for _, fields := range []string{`"shards": 7`, `"rows": 7`} {
		_, stdout, stderr := runHere(t, "replica", "list", "-o", "json", "--server", replicaWith(t, fields))
		var got struct{ Items []struct{ Rows, Shards int } }
		if err := json.Unmarshal([]byte(stdout), &got); err != nil || len(got.Items) != 1 || got.Items[0].Rows != 7 ||
			got.Items[0].Shards != 7 {
			t.Errorf("from a replica that sends %s (%v):\n%s%s", fields, err, stdout, stderr)
		}
	}
}

func TestHelpBeginsWithTheDailyCommands(t *testing.T) {
	_, help, _ := runHere(t, "--help")
	daily, others, _ := strings.Cut(help, "Look at objects:")
	if !strings.Contains(daily, "Every day:\n") || !strings.Contains(daily, "\n  status ") ||
		!strings.Contains(others, "\n  recover ") {
		t.Errorf("the help is\n%s", help)
	}
	for _, cmd := range rootForDocs().Commands() {
		if cmd.GroupID == "" && cmd.IsAvailableCommand() && !slices.Contains([]string{"version", "completion"}, cmd.Name()) {
			t.Errorf("%s is in no group", cmd.Name())
		}
	}
}
