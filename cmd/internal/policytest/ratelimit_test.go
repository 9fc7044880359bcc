package policytest

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// limited returns the route NAME with a policy NAME that has some rate limits.
func limited(name, limits string) string {
	return route(name) + policy("AccessPolicy", name, "HTTPRoute/"+name, "rateLimits: ["+limits+"]")
}

// admitted sends n requests from eight clients at once, and returns how many pass. All others must get 429.
func (r *rig) admitted(n int, line string, headers ...string) int {
	r.t.Helper()
	var sent, passed atomic.Int64
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for sent.Add(1) <= int64(n) {
				switch got := send(r.request(line, "", headers...)); {
				case matches(got, "200"):
					passed.Add(1)
				case !matches(got, "429"):
					r.t.Errorf("%s: want 200 or 429, got\n%s", line, got)
				}
			}
		})
	}
	clients.Wait()
	return int(passed.Load())
}

func (r *rig) admits(want, of int, line string, headers ...string) {
	r.t.Helper()
	if got := r.admitted(of, line, headers...); got != want {
		r.t.Errorf("%s %.40q: %d of %d requests pass, want %d", line, headers, got, of, want)
	}
}

// statusFrom returns the status of a request that comes from an address of the loopback network.
func (r *rig) statusFrom(address, line string) int {
	r.t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	resp, err := (&http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}).RoundTrip(r.request(line, ""))
	r.must(err)
	defer resp.Body.Close()
	return resp.StatusCode
}

// The periods are so long that no bucket gains a request while the test runs.
func TestRateLimitsOfRoutes(t *testing.T) {
	t.Parallel()
	const byUser = "by: {type: Header, name: X-User}"
	r := start(t, route("free")+limited("all", "{requests: 3, per: Day}")+limited("one", "{requests: 1, per: Hour}")+
		limited("address", "{requests: 1, per: Day, by: {type: Address}}")+
		limited("header", "{requests: 2, per: Day, "+byUser+"}")+
		limited("twice", "{requests: 2, per: Day}, {requests: 2, per: Day, scope: Proxy}")+
		limited("fair", "{requests: 5, per: Day}, {requests: 4, per: Day, "+byUser+"}, {requests: 1, per: Hour, "+byUser+"}")+
		limited("alone", "{requests: 2, per: Day, scope: Global, "+byUser+"}"))

	r.admits(3, 10, "GET all.example/")
	r.answers("429|retry-after: 28800\n", "POST all.example/x", "all_day-cost0: 0", "all_day-key0: other", "hashed: x")
	r.answers("200|!> all_|!limit-", "GET one.example/")
	r.answers("429|retry-after: 3600\n", "PURGE one.example/")
	r.admits(10, 10, "GET free.example/")
	r.admits(2, 10, "GET twice.example/")
	r.admits(2, 10, "GET alone.example/", "X-User: a") // the Gateway has no rate limit service

	for _, c := range []struct {
		from string
		want int
	}{{"127.0.0.1", 200}, {"127.0.0.1", 429}, {"127.0.0.2", 200}} {
		if got := r.statusFrom(c.from, "GET address.example/"); got != c.want {
			t.Errorf("from %s: %d, want %d", c.from, got, c.want)
		}
	}
	r.answers("429", "GET address.example/", "X-Forwarded-For: 192.0.2.1")

	long := strings.Repeat("k", 8000)
	for _, user := range []string{"a", "b", "%REQ(x)% ü", long + "1", long + "2", strings.Repeat("z", 50_000)} {
		r.admits(2, 4, "GET header.example/", "X-User: "+user)
	}
	r.admits(2, 4, "GET header.example/")
	r.answers("429|!limit-", "GET header.example/", "X-User: a")

	// What one client is refused counts neither for the others, nor for its own day.
	r.admits(1, 20, "GET fair.example/", "X-User: greedy")
	r.answers("429|retry-after: 3600\n", "GET fair.example/", "X-User: greedy")
	for i := range 4 {
		r.answers("200", "GET fair.example/", fmt.Sprint("X-User: ", i))
	}
	r.answers("429|retry-after: 17280\n", "GET fair.example/", "X-User: late")

	// A bucket belongs to the settings of its limit, not to their place in the list.
	r.apply(limited("all", "{requests: 1, per: Day, "+byUser+"}, {requests: 3, per: Day}") + route("marker"))
	r.becomes("200", "GET marker.example/")
	r.answers("429|retry-after: 28800\n", "GET all.example/")
	r.answers("429|retry-after: 86400\n", "GET all.example/")

	stats := r.adminPage("/stats")
	if strings.Contains(stats, "fleetgate_limiter") || !strings.Contains(stats, "all_hour.http_local_rate_limit.rate_limited: 1\n") {
		t.Errorf("statistics count the limiter's requests, or not its refusals:\n%s", r.adminPage("/stats?filter=limit"))
	}
}
