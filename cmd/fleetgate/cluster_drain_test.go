package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// A drainChange edits sample number n of a complete drain, in which nothing arrives at the cluster.
type drainChange func(n uint64, p *api.DrainProgress)

// endOfWait returns the number of the sample with which a wait ends, or -1.
func endOfWait(j drainEvaluator, change drainChange) int {
	for n := range uint64(30) {
		p := api.DrainProgress{Percent: 100, Proxies: api.Count{Good: 2, Total: 2}, Counting: 2,
			Shares: map[int]api.DrainShare{0: {Requests: 1000 * n}}}
		change(n, &p)
		if j.evaluate(drainSample{p, time.Unix(2*int64(n), 0)}).Reached {
			return int(n)
		}
	}
	return -1
}

func TestWhenADrainHasTakenEffect(t *testing.T) {
	type progress = api.DrainProgress
	gets := func(percent int, of1000 uint64) drainChange {
		return func(n uint64, p *progress) {
			p.Shares[percent] = api.DrainShare{Requests: 1000 * n, Arrived: of1000 * n}
		}
	}
	clients := func(percent int, each, until, published uint64) drainChange {
		return func(n uint64, p *progress) {
			p.Percent, p.DNS = percent, &api.DrainDNS{TTLSeconds: 10, Served: each * min(n, until)}
			if n < published {
				p.DNS.Pending = "not written"
			}
		}
	}
	for name, c := range map[string]struct {
		change          drainChange
		strict, lenient int // the latter with --tolerate 1 --allow-uncounted
	}{
		"nothing arrives":       {gets(0, 0), 1, 1},
		"one request arrives":   {gets(0, 1), -1, 1},
		"about its share":       {gets(25, 270), 1, 1},
		"too much at one fleet": {gets(25, 400), -1, -1},
		"all are drained":       {gets(100, 1000), -1, -1},
		"a proxy lags":          {func(_ uint64, p *progress) { p.Proxies.Good-- }, -1, -1},
		"a new leader":          {func(n uint64, p *progress) { p.Early = n == 1 }, 3, 3},
		"counters go":           {func(n uint64, p *progress) { p.Shares[0] = api.DrainShare{Requests: 99 - n} }, -1, -1},
		"an agent is silent":    {func(_ uint64, p *progress) { p.Counting-- }, -1, 1},
		"a cluster is down":     {func(_ uint64, p *progress) { p.Proxies.Total++ }, -1, 1},
		"an own Envoy lags":     {func(_ uint64, p *progress) { p.Proxies.Total, p.Lagging = 3, 1 }, -1, -1},
		"a cluster is unread":   {func(_ uint64, p *progress) { p.Unknown = []string{"unread"} }, -1, 1},
		"there is no proxy":     {func(_ uint64, p *progress) { *p = progress{Percent: 100} }, -1, 1},
		"clients leave":         {clients(100, 50, 7, 0), 12, 12},
		"silence before DNS":    {clients(100, 0, 0, 9), 14, 14},
		"a probe stays":         {clients(100, 1, 99, 0), -1, 6},
		"a partial drain":       {clients(50, 50, 99, 0), 1, 1},
		"the end of the drain":  {clients(0, 50, 99, 4), 4, 4},
	} {
		strict := endOfWait(drainEvaluator{}, c.change)
		lenient := endOfWait(drainEvaluator{toleratedRate: 1, allowUncounted: true}, c.change)
		if strict != c.strict || lenient != c.lenient {
			t.Errorf("%s: the waits end with the samples %d and %d, want %d and %d", name, strict, lenient, c.strict,
				c.lenient)
		}
	}
}

// A wait must not end while a client may have the address, whatever happens to counters, proxies, records and the
// leader in between. The test knows the true requests, and the judge only what a leader would report.
func TestRandomWaitsEndOnlyAfterAQuietTTL(t *testing.T) {
	const ttl, seeds = 10, 2000
	ended := 0
	for seed := range uint64(seeds) {
		random, judge := rand.New(rand.NewPCG(seed, 0)), drainEvaluator{}
		sometimes := func() bool { return random.IntN(25) == 0 }
		var served [2]uint64 // by proxy
		disturbed := int64(0)
		for at := int64(0); at < 120; at += 2 + random.Int64N(3) {
			p := api.DrainProgress{Percent: 100, Proxies: api.Count{Good: 2, Total: 2}, Early: sometimes(),
				DNS: &api.DrainDNS{TTLSeconds: ttl}}
			if sometimes() {
				p.DNS.Pending, disturbed = "not written", at
			}
			for i := range served {
				if sometimes() {
					served[i], disturbed = served[i]+1+random.Uint64N(3), at
				}
				if !sometimes() {
					p.Counting, p.DNS.Served = p.Counting+1, p.DNS.Served+served[i]
				}
			}
			if !judge.evaluate(drainSample{p, time.Unix(at, 0)}).Reached {
				continue
			}
			ended++
			if at-disturbed < ttl || p.Early || p.Counting < 2 {
				t.Fatalf("seed %d: the wait ends at %d s with %+v, after a disturbance at %d s", seed, at, p, disturbed)
			}
			break
		}
	}
	if ended < seeds*9/10 {
		t.Errorf("only %d of %d waits have ended", ended, seeds)
	}
}

func TestDrainCommand(t *testing.T) {
	const result = `{"cluster": "eu", "percent": 100, "onlyHosts": ["a.example"], "onlyServices": ["shop/db"],
		"unknown": ["unread"]}`
	const view = `{"apiVersion": %q, "leader": "a", "clusters": [{"name": "us", "drain": {"percent": 100}}]}`
	mux := http.NewServeMux()
	for route, body := range map[string]string{
		"GET /livez":                       "ok",
		"GET /v1/view":                     fmt.Sprintf(view, api.Version),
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
		{"--dry-run", exitFine, "This may be incomplete, because:\n  unread\n"},
		{"--tolerate 3", exitUsage, "add --wait"},
		{"--dry-run", exitFine, "warning: us is drained by 100% too"},
		{"--wait --timeout 300ms", exitFailed, "only in this cluster are not counted"},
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

func TestAWaitFailsIfErrorsRiseElsewhere(t *testing.T) {
	for name, c := range map[string]struct {
		usual, responses uint64 // errors in 1,000 responses before the drain, and responses in each sample
		errors           []uint64
		fails            bool
	}{
		"no errors":                    {0, 1000, []uint64{0, 0, 0}, false},
		"a lasting rise":               {0, 1000, []uint64{0, 50, 50}, true},
		"single bursts":                {0, 1000, []uint64{50, 0, 50, 0}, false},
		"as many as before":            {100, 1000, []uint64{120, 130, 120}, false},
		"many more than before":        {100, 1000, []uint64{400, 400}, true},
		"few requests, which all fail": {0, 2, []uint64{2, 2, 2, 2, 2, 2}, true},
	} {
		counts := api.ResponseCount{Proxies: 1, Responses: 1000, Errors: c.usual}
		w, failed := drainErrorWatch{allowedRise: 0.01}, false
		w.setUsual(api.ResponseCount{Proxies: 1}, counts)
		for _, n := range c.errors {
			counts.Responses, counts.Errors = counts.Responses+c.responses, counts.Errors+n
			failed = failed || w.observe(&drainWaitResult{}, counts)
		}
		if failed != c.fails {
			t.Errorf("%s: it fails: %v", name, failed)
		}
	}
}

func TestAWaitGoesOnWhileErrorsAreTooFewToJudge(t *testing.T) {
	for name, c := range map[string]struct {
		samples [][2]uint64 // Each has the new responses and errors. The last one repeats.
		ends    int
		fails   bool
	}{
		"no requests":                    {[][2]uint64{{0, 0}}, 1, false},
		"few requests, which all work":   {[][2]uint64{{1, 0}}, 1, false},
		"few requests, which all fail":   {[][2]uint64{{1, 1}}, 10, true},
		"errors at the end of a window":  {[][2]uint64{{20, 2}, {0, 0}, {5, 5}}, 4, true},
		"a pause after the first strike": {[][2]uint64{{5, 5}, {0, 0}, {5, 5}}, 3, true},
		"one error, and then successes":  {[][2]uint64{{1, 1}, {20, 0}}, 3, false},
		"one error, and then silence":    {[][2]uint64{{1, 1}, {0, 0}}, maxDoubts + 1, false},
	} {
		w, counts := drainErrorWatch{allowedRise: 0.01}, api.ResponseCount{Proxies: 1}
		w.setUsual(counts, counts)
		n, failed := 0, false
		for out := (drainWaitResult{}); !out.Reached && !failed && n < 100; n++ {
			sample := c.samples[min(n, len(c.samples)-1)]
			counts.Responses, counts.Errors, out.Reached = counts.Responses+sample[0], counts.Errors+sample[1], true
			failed = w.observe(&out, counts)
		}
		if n != c.ends || failed != c.fails {
			t.Errorf("%s: it ends after %d samples, and fails: %t", name, n, failed)
		}
	}
}

func TestADrainListsTheHostnamesThatLoseChecks(t *testing.T) {
	got := describeDrain(api.DrainResult{Cluster: "east", Percent: 100, Unprotected: []string{"a.example"}}, true)
	if !strings.Contains(got, "lose access checks, which the other clusters lack:\n  a.example\n") {
		t.Errorf("got %q", got)
	}
}
