// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
)

// These budgets keep a new feature from making every request or tenant more expensive. If you raise one, write the
// reason beside it. They are ratios to a bare GET through a listener that has only a router, in the same Envoy.
var requestBudgets = []struct {
	name, line           string
	instructions, misses float64
}{
	{"a bare GET", "GET plain.example/", 1.30, 1.39},
	{"a browser's GET", "GET plain.example/shoes/list?size=42&colour=red&page=2", 1.76, 1.44},
	{"a POST", "POST plain.example/", 1.41, 1.43},
	{"a backend's 404", "GET plain.example/missing", 1.31, 1.41},
	{"HTTP/2 with TLS", "GET plain.example/", 1.43, 1.75},
	{"an address list", "GET addresses.example/", 1.40, 1.53},
	{"the same behind trustedCIDRs", "GET addresses.example/", 1.50, 1.70},
	{"a JWT", "GET token.example/", 1.72, 1.72},
	{"a limit", "GET limit.example/", 1.65, 1.99},
	{"a password", "GET password.example/", 1.61, 1.78},
	{"an API key", "GET key.example/", 1.69, 1.88},
	{"beside a protected path", "GET one.example/shoes/list", 1.32, 1.44},
	{"beside 50 protected paths", "GET fifty.example/shoes/list", 1.43, 1.58},
}

// tenantBudget is the heap that Envoy may need for an HTTPS tenant with an access log, in KiB.
const tenantBudget = 194

var headersOfABrowser = []string{"Accept: text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8",
	"Accept-Encoding: gzip, deflate, br, zstd", "Accept-Language: en-GB,en;q=0.9", "Cache-Control: max-age=0",
	"Cookie: basket=7f3a9c1e5b; theme=dark", "Referer: https://plain.example/shoes", `Sec-Ch-Ua: "Chromium";v="140"`,
	"Sec-Ch-Ua-Mobile: ?0", `Sec-Ch-Ua-Platform: "Linux"`, "Sec-Fetch-Dest: document", "Sec-Fetch-Mode: navigate",
	"Sec-Fetch-Site: same-origin", "User-Agent: Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0.0.0 Safari/537.36"}

// TestBudgetsOfRequests counts the work of Envoy's worker thread for each kind of request. Unlike times, the counts do
// not depend on the machine's load. Instruction counts alone would mislead: a request runs through more code than the
// CPU cache holds, so each additional code path is expensive.
func TestBudgetsOfRequests(t *testing.T) {
	counter, bare, secure := underCallgrind(t), freeport.Take(t), freeport.Take(t)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/missing" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprintln(w, "an answer")
	}))
	defer backend.Close()
	pod, key := backend.Listener.Addr().(*net.TCPAddr).Port, newTokenKey(t, "k", jose.ES256)
	_, secret := selfSigned(t, "a")
	service := strings.Replace(serviceAt("web", pod), "spec: {", "spec: {selector: {app: web}, ", 1)
	r := start(t, service+secret+staffAndClients+textMap("keys", keySet(key))+route("plain")+
		protected("addresses", "addresses: {allow: [127.0.0.0/8]}")+protected("token", localJWT(""))+
		protected("limit", "rateLimits: [{requests: 1000000, per: Second, by: {type: Address}}]")+
		protected("password", "authentication: {basic: {secretRef: {name: staff}}}")+
		protected("key", "authentication: {apiKey: {secretRef: {name: clients}}}")+
		besideProtectedPaths("one", 1)+besideProtectedPaths("fifty", 50)+
		fleetWith("clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.2/32]}}")+
		edgeWith(httpListener+", "+strings.Replace(httpsListener, "$PORT", strconv.Itoa(secure), 1), ""),
		andAgent(options{accessLog: os.DevNull, edit: withBareListener(bare, pod)}))
	headers := map[string][]string{"a browser's GET": headersOfABrowser, "a JWT": {key.bearer(nil)},
		"a password": {basicLogin(annsPassword)}, "an API key": {"X-API-Key: " + annsKey},
		"the same behind trustedCIDRs": {"X-Forwarded-For: 127.0.0.7"}}
	measure := func(name, line string, port int) counts {
		dialer, body, status := &net.Dialer{}, "", "200"
		client := &http.Transport{DisableCompression: true, DialContext: dialer.DialContext, ForceAttemptHTTP2: true,
			TLSClientConfig: clientOf("plain")}
		defer client.CloseIdleConnections()
		scheme := "http"
		switch name {
		case "a POST":
			body = strings.Repeat("x", 500)
		case "a backend's 404":
			status = "404"
		case "HTTP/2 with TLS":
			scheme, port = "https", secure
		case "the same behind trustedCIDRs":
			dialer.LocalAddr = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}
		}
		send := func() string {
			req := r.request(line, body, headers[name]...)
			req.URL.Scheme, req.URL.Host = scheme, fmt.Sprint("127.0.0.1:", port)
			return sendThrough(client, req)
		}
		// Valgrind translates code at its first use, which can outlast a timeout of Envoy on a busy machine.
		r.until(name+" is answered", func() bool { return matches(send(), status+"|an answer") })
		return counter.forEach(func() {
			if got := send(); !matches(got, status+"|an answer") {
				t.Fatalf("%s: %s", name, got)
			}
		})
	}
	counter.ask("instrumentation", "on")
	base := measure("", "GET plain.example/", bare)
	t.Logf("only a router: %.0f instructions, %.0f misses", base.instructions, base.misses)
	for _, b := range requestBudgets {
		got := measure(b.name, b.line, r.port)
		instructions, misses := got.instructions/base.instructions, (got.misses+otherCosts)/(base.misses+otherCosts)
		t.Logf("%-30s %.0f instructions (%.2f), %.0f misses (%.2f)", b.name, got.instructions, instructions,
			got.misses, misses)
		if instructions < 1 || instructions > b.instructions || misses > b.misses {
			t.Errorf("%s: want from 1 to %.2f times the instructions, and at most %.2f times the misses", b.name,
				b.instructions, b.misses)
		}
	}
}

// besideProtectedPaths returns a route that refuses n prefixes, and forwards all other paths.
func besideProtectedPaths(name string, n int) string {
	var paths []string
	for i := range n {
		paths = append(paths, fmt.Sprintf("{path: {value: /admin%d}}", i))
	}
	return routeWithRules(name, "{matches: ["+some(paths...)+"]}", "{"+toWeb+"}")
}

// otherCosts is the rest of a request's cost, in cache misses. Adding it makes a ratio of misses predict the ratio of
// CPU times.
const otherCosts = 4000

// withBareListener returns an edit of a bootstrap. It adds a listener that has only a router, and leads to a backend.
func withBareListener(port, backend int) func([]byte) []byte {
	const api, socket = "type.googleapis.com/envoy.extensions.filters.",
		`"address": {"socket_address": {"address": "127.0.0.1", "port_value": %d}}`
	listener := fmt.Sprintf(`"listeners": [{`+socket+`, "filter_chains": [{"filters": [{"name": "bare", "typed_config": {
		"@type": "`+api+`network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "bare",
		"http_filters": [{"name": "router", "typed_config": {"@type": "`+api+`http.router.v3.Router"}}],
		"route_config": {"virtual_hosts": [{"name": "all", "domains": ["*"],
			"routes": [{"match": {"prefix": "/"}, "route": {"cluster": "bare"}}]}]}}}]}]},`, port)
	cluster := fmt.Sprintf(`"clusters": [{"name": "bare", "load_assignment": {"cluster_name": "bare",
		"endpoints": [{"lb_endpoints": [{"endpoint": {`+socket+`}}]}]}},`, backend)
	return func(bootstrap []byte) []byte {
		return []byte(strings.NewReplacer(`"listeners": [`, listener, `"clusters": [`, cluster).Replace(string(bootstrap)))
	}
}

// counts are what a thread has done: its instructions, and its misses in a simulated cache of 512 KiB.
type counts struct{ instructions, misses float64 }

// callgrind reads the counts of the Envoy that a test starts.
type callgrind struct {
	t    *testing.T
	pipe string // the flag with which vgdb finds the process
}

// underCallgrind makes a test start its Envoy under Valgrind.
func underCallgrind(t *testing.T) callgrind {
	dir := t.TempDir()
	c, script := callgrind{t, "--vgdb-prefix=" + filepath.Join(dir, "pipe")}, filepath.Join(dir, "envoy")
	t.Setenv("COUNTED_ENVOY", realenvoy.Path(t))
	t.Setenv("COUNTED_PIPE", c.pipe)
	t.Setenv("FLEETGATE_ENVOY", script)
	if err := os.WriteFile(script, []byte(`#!/bin/sh
exec valgrind --tool=callgrind "$COUNTED_PIPE" --callgrind-out-file=/dev/null --instr-atstart=no --separate-threads=yes \
  --cache-sim=yes --I1=32768,8,64 --D1=32768,8,64 --LL=524288,8,64 "$COUNTED_ENVOY" "$@"
`), 0o700); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c callgrind) ask(command ...string) string {
	out, err := exec.Command("vgdb", append([]string{c.pipe}, command...)...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("vgdb %v: %v\n%s", command, err, out)
	}
	return string(out)
}

// threads returns the counts of each thread so far.
func (c callgrind) threads() map[string]counts {
	out, names := map[string]counts{}, []string(nil)
	for _, line := range regexp.MustCompile(`(?m)^events(-\d+)?: (.*)`).FindAllStringSubmatch(
		c.ask("status", "internal"), -1) {
		if line[1] == "" {
			names = strings.Fields(line[2])
			continue
		}
		var sum counts
		for i, text := range strings.Fields(line[2]) {
			switch n, _ := strconv.ParseFloat(text, 64); names[i] {
			case "Ir":
				sum.instructions += n
			case "ILmr", "DLmr", "DLmw":
				sum.misses += n
			}
		}
		out[line[1]] = sum
	}
	return out
}

// forEach returns what the busiest thread does for one request, once Lua has compiled its script. It takes the best of
// several rounds, because Envoy's other threads and timers share the simulated cache, and do more on a slow machine.
// LuaJIT also compiles a further trace now and then.
func (c callgrind) forEach(request func()) counts {
	const warmUp, rounds, requests = 70, 4, 15
	for range warmUp {
		request()
	}
	var instructions, misses []float64
	for before := c.threads(); len(misses) < rounds; {
		for range requests {
			request()
		}
		after, most := c.threads(), counts{}
		for thread, now := range after {
			if n := now.instructions - before[thread].instructions; n > most.instructions {
				most = counts{n, now.misses - before[thread].misses}
			}
		}
		instructions, misses, before = append(instructions, most.instructions), append(misses, most.misses), after
	}
	return counts{slices.Min(instructions) / requests, slices.Min(misses) / requests}
}

// TestBudgetOfATenant lets Envoy load tenants, each with a listener, a certificate, a route and a Service. make measure
// starts Envoy with 10,000 of them too.
func TestBudgetOfATenant(t *testing.T) {
	t.Parallel()
	tenants := size(10000, 200)
	manifests := func(n int) string {
		var all strings.Builder
		for i := range n {
			name := fmt.Sprint("t", i)
			_, secret := selfSigned(t, name)
			all.WriteString(secret + serviceAt(name, 1) + strings.Replace(tenantWithHTTPS(name, name), "web", name, 1))
		}
		_, secret := selfSigned(t, "a")
		return all.String() + secret + fleetWith("") + edgeWith(httpsListener, "")
	}
	o := options{accessLog: os.DevNull, flags: []string{"--component-log-level", "misc:error"}} // It warns for each.
	one, all := start(t, manifests(1), o), start(t, manifests(1+tenants), o)
	all.becomesBy(&http.Transport{TLSClientConfig: clientOf(fmt.Sprint("t", tenants))}, "503",
		fmt.Sprintf("GET t%d.example/", tenants))
	each := float64(all.heap()-one.heap()) / float64(tenants) / 1024
	t.Logf("%d tenants take %.0f KiB each, and %v of CPU to start", tenants, each, all.envoyUsage().CPU)
	if each < 10 || each > tenantBudget {
		t.Errorf("want from 10 to %d KiB", tenantBudget)
	}
}
