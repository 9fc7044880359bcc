package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

func TestWhenADrainHasTakenEffect(t *testing.T) {
	type progress = api.DrainProgress
	for name, c := range map[string]struct {
		change func(before, now *progress)
		want   bool
	}{
		"nothing arrives":        {func(_, _ *progress) {}, true},
		"one request arrives":    {func(_, now *progress) { now.Arrived++ }, false},
		"about its share":        {func(b, now *progress) { b.Percent, now.Percent, now.Arrived = 50, 50, 620 }, true},
		"more than its share":    {func(b, now *progress) { b.Percent, now.Percent, now.Arrived = 50, 50, 800 }, false},
		"a proxy lags":           {func(_, now *progress) { now.Proxies.Good-- }, false},
		"a proxy lagged":         {func(before, _ *progress) { before.Proxies.Good-- }, false},
		"the first answer":       {func(before, _ *progress) { *before = progress{} }, false},
		"a new leader":           {func(_, now *progress) { now.Proxies, now.Early = api.Count{}, true }, false},
		"counters have gone":     {func(_, now *progress) { now.Requests = 5 }, false},
		"an agent did not reply": {func(_, now *progress) { now.Counting-- }, false},
		"nobody imports":         {func(_, now *progress) { now.Proxies = api.Count{} }, true},
		"the end of the drain":   {func(_, now *progress) { now.Percent, now.Arrived = 0, 1000 }, true},
	} {
		before := progress{Percent: 100, Proxies: api.Count{Good: 2, Total: 2}, Counting: 2, Requests: 100, Arrived: 100}
		now := before
		now.Requests += 1000
		c.change(&before, &now)
		if got := judgeDrain(before, now); got.Reached != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestDrainCommand(t *testing.T) {
	const result = `{"cluster": "eu", "percent": 100, "onlyHosts": ["a.example"], "onlyServices": ["shop/db"]}`
	mux := http.NewServeMux()
	for route, body := range map[string]string{
		"GET /livez":                       "ok",
		"GET /v1/view":                     fmt.Sprintf(`{"apiVersion": %q, "leader": "a"}`, api.Version),
		"POST /v1/clusters/drain":          result,
		"POST /v1/dry-run/clusters/drain":  `{"kind": "DryRun", "answer": ` + result + "}",
		"POST /v1/clusters/drain-progress": `{"percent": 100, "proxies": {"good": 1, "total": 2}}`,
	} {
		mux.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) })
	}
	s := httptest.NewServer(mux)
	defer s.Close()
	drain := func(flags string) (int, string, string) {
		return runHere(t, append([]string{"cluster", "drain", "eu", "--server", s.URL}, strings.Fields(flags)...)...)
	}
	for _, c := range []struct {
		flags string
		code  int
		want  string
	}{
		{"", exitFine, "eu is drained by 100%\nIt keeps the requests to these Services"},
		{"--dry-run --wait", exitFine, "  shop/db\nOnly its Gateways serve these hostnames:\n  a.example\n"},
		{"--percent 0", exitUsage, "want 1 to 100"},
		{"--percent 5 --undo", exitUsage, "leave out either"},
	} {
		if code, out, errs := drain(c.flags); code != c.code || !strings.Contains(out+errs, c.want) {
			t.Errorf("%s: exit code %d: %s%s", c.flags, code, out, errs)
		}
	}
	code, out, errs := drain("--wait --timeout 300ms -o json")
	var report drainReport
	if err := json.Unmarshal([]byte(out), &report); err != nil || code != exitFailed || report.Wait.Reached ||
		report.Percent != 100 || !strings.Contains(errs, "timed out after 300ms") {
		t.Errorf("a wait for a proxy that lags: exit code %d, %v: %s%s", code, err, out, errs)
	}
}
