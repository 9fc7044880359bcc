package policytest

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/format"
)

// TestRedirectsBehindABalancer: the Location has the request's scheme, and never the default port of the other scheme.
// The Location of a backend stays, also where a filter of the listener enables the filter that removes ports.
func TestRedirectsBehindABalancer(t *testing.T) {
	t.Parallel()
	redirect := func(path, fields string) string {
		return "{matches: [{path: {value: " + path + "}}], filters: [{type: RequestRedirect, requestRedirect: {" +
			fields + "}}]}"
	}
	// Tests cannot listen on port 80. A redirect that names that port compiles like one that takes it from its listener.
	routes := routeWithRules("a", redirect("/full", "port: 80, path: {type: ReplaceFullPath, replaceFullPath: /new}"),
		redirect("/prefix", "port: 80, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}"),
		redirect("/host", "port: 80, hostname: b.example"), redirect("/other", "port: 8080"),
		redirect("/secure", "scheme: https"), "{backendRefs: [{name: moved, port: 80}]}")
	for _, trust := range []string{"trustedCIDRs: [127.0.0.0/8]", "numTrustedHops: 1"} {
		r := start(t, fleetWith("clientIPDetection: {xForwardedFor: {"+trust+"}}")+edgeWith(httpListener, ""))
		r.apply(routes + r.service("moved", http.RedirectHandler("https://c.example:80/", http.StatusFound)))
		for _, scheme := range []string{"https", "http"} {
			headers := []string{"X-Forwarded-Proto: " + scheme, "X-Forwarded-For: 192.0.2.1"}
			for path, want := range map[string]string{"/full": scheme + "://a.example/new",
				"/prefix/x": scheme + "://a.example/new/x", "/host": scheme + "://b.example/host",
				"/other": scheme + "://a.example:8080/other", "/secure": "https://a.example/secure"} {
				r.becomes("302", "GET a.example"+path, headers...)
				r.answers("302|location: "+want+"\n", "GET a.example"+path, headers...)
				if got := r.explained("127.0.0.1", "GET a.example"+path, headers...).Outcomes[0].Location; got != want {
					t.Errorf("%s: the explanation has %s, want %s", trust, got, want)
				}
			}
		}
		r.apply(edgeWith("{name: http, port: $PORT, protocol: HTTP, filters: {requests: [{type: ExternalAuth, "+
			"externalAuth: {protocol: HTTP, http: {}, backendRef: {name: web, port: 80}}}]}}", ""))
		r.until("the listener's filter runs", func() bool {
			r.answers("302|location: https://c.example:80/\n", "GET a.example/")
			return r.questions() > 0
		})
	}
}

// visitor keeps cookies, and the pod that each backend has given it. The name of a pod begins with that of its backend.
type visitor struct {
	cookies map[string]string
	pods    map[byte]string
}

// visit sends requests until the browser has been at the backends, which are named by a letter each.
func (b *visitor) visit(r *rig, after, target, backends string) {
	r.t.Helper()
	for left := backends; left != ""; {
		req := r.request("GET "+target, "")
		for name, value := range b.cookies {
			req.AddCookie(&http.Cookie{Name: name, Value: value})
		}
		got := send(req)
		_, pod, ok := strings.Cut(got, "pod=")
		if !ok {
			r.t.Fatalf("after %s, %s answers %s", after, target, got)
		}
		for line := range strings.Lines(got) {
			if all, ok := strings.CutPrefix(line, "set-cookie: "); ok {
				for one := range strings.SplitSeq(strings.TrimSpace(all), ",") {
					c, err := http.ParseSetCookie(one)
					r.must(err)
					b.cookies[c.Name] = c.Value
				}
			}
		}
		if known := b.pods[pod[0]]; known != "" && known != pod {
			r.t.Errorf("after %s, a browser at %s moves from %s to %s", after, target, known, pod)
		}
		b.pods[pod[0]], left = pod, strings.ReplaceAll(left, pod[:1], "")
	}
}

// TestSessionsSurviveUpgradeAndEdits lets browsers get their cookies at the level of release v0.4.0, and others after
// the upgrade. No edit that leaves their pods in service moves them.
func TestSessionsSurviveUpgradeAndEdits(t *testing.T) {
	t.Parallel()
	const a, b = "{name: a, port: 80}", "{name: b, port: 80}"
	services, version := "", 0
	for _, name := range []string{"a", "b"} {
		services += podService(name, newPod(t, name+"1"), newPod(t, name+"2"), newPod(t, name+"3"), newPod(t, name+"4"))
	}
	// Each version has another header, by which the test sees that Envoy serves it.
	routes := func(above, backends, more string) (out string) {
		version++
		for host, cookie := range map[string]string{"generated": "{}", "chosen": "{name: sid}"} {
			out += routeWithRules(host, fmt.Sprintf("%s{sessionPersistence: {type: Cookie, cookie: %s}, %s "+
				"backendRefs: [%s], filters: [{type: ResponseHeaderModifier, responseHeaderModifier: "+
				"{set: [{name: version, value: v%d}]}}]}", above, cookie, more, backends, version))
		}
		return out
	}
	r := start(t, services+routes("", a+", "+b, "retry: {},"), atLevel(format.EverydayTraffic-1))
	browsers := map[string][]*visitor{}
	check := func(after, backends string) {
		t.Helper()
		for _, host := range []string{"generated", "chosen"} {
			r.becomes(fmt.Sprintf("200|version: v%d\n", version), "GET "+host+".example/")
			for range 6 {
				browsers[host] = append(browsers[host], &visitor{map[string]string{}, map[byte]string{}})
			}
			for _, one := range browsers[host] {
				one.visit(r, after, host+".example/", backends)
			}
		}
	}
	check("the start", "ab")
	// Release v0.4.0 sets these names.
	for host, want := range map[string][]string{"chosen": {"sid", "sid-0a6cb622aac1c21a"},
		"generated": {"fleetgate-f644804715159b14", "fleetgate-f644804715159b14-0a6cb622aac1c21a"}} {
		for _, name := range want {
			if got := browsers[host][0].cookies; got[name] == "" {
				t.Errorf("before the upgrade, a browser has the cookies %v, and not %s", got, name)
			}
		}
	}
	r.commit(r.compiler.SetLevel(format.EverydayTraffic))
	r.apply(routes("", a+", "+b, "retry: {},"))
	check("the upgrade", "ab")
	const above = "{matches: [{path: {value: /new}}], sessionPersistence: {type: Cookie, cookie: {}}, backendRefs: [" +
		a + "]}, "
	r.apply(routes(above, a+", "+b, "retry: {},"))
	check("a rule above", "ab")
	r.apply(routes(above, a+", "+b, ""))
	check("the removal of retry", "ab")
	r.apply(tuning("g", "HTTPRoute/generated", "circuitBreaker: {maxRequests: 100}") +
		tuning("c", "HTTPRoute/chosen", "circuitBreaker: {maxRequests: 100}") + routes(above, a+", "+b, ""))
	check("a TrafficPolicy", "ab")
	r.apply(routes(above, b, ""))
	check("the removal of the first backend", "b")
	if got := browsers["generated"][len(browsers["generated"])-1].cookies; len(got) != 1 {
		t.Errorf("a new browser gets the cookies %v", got)
	}
}

// TestLargeDatagrams, in both directions, on a listener that has been through an upgrade.
func TestLargeDatagrams(t *testing.T) {
	t.Parallel()
	backend, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer backend.Close()
	go func() {
		buffer := make([]byte, 1<<16)
		for n, from, err := backend.ReadFrom(buffer); err == nil; n, from, err = backend.ReadFrom(buffer) {
			backend.WriteTo(buffer[:n], from)
		}
	}()
	service := strings.ReplaceAll(serviceAt("echo", backend.LocalAddr().(*net.UDPAddr).Port), "[{port:",
		"[{protocol: UDP, port:")
	r := start(t, service+fleetWith("")+edgeWith("{name: udp, port: $PORT, protocol: UDP}", "")+
		streamRoute("UDPRoute", "echo", "", "echo"), atLevel(format.EverydayTraffic-1))
	returns := func(size int) {
		t.Helper()
		r.until(fmt.Sprint(size, " bytes return"), func() bool {
			c, err := net.Dial("udp", r.edgeAddress())
			r.must(err)
			defer c.Close()
			sent, got := bytes.Repeat([]byte("x"), size), make([]byte, 1<<16)
			c.SetDeadline(time.Now().Add(time.Second))
			c.Write(sent)
			n, _ := c.Read(got)
			return bytes.Equal(got[:n], sent)
		})
	}
	returns(1500)
	r.commit(r.compiler.SetLevel(format.EverydayTraffic))
	r.acknowledged()
	for _, size := range []int{1501, 9000, 65507} {
		returns(size)
	}
}

func TestRetryAfterIsOfALimitThatCounts(t *testing.T) {
	withAndWithoutAgent(t, func(t *testing.T, o options) {
		limit := func(requests int, path string) string {
			return fmt.Sprintf("{requests: %d, per: Day, by: {type: Address}, match: {paths: [{exact: %s}]}}, ",
				requests, path)
		}
		r := start(t, limited("a", limit(1, "/export")+limit(2, "/import")+"{requests: 8, per: Day, by: {type: Address}}")+
			limited("b", limit(1, "/export")+limit(4, "/")), o)
		for _, c := range []struct {
			target   string
			admitted int
			wait     string
		}{
			{"a.example/export", 1, "86400"}, {"a.example/import", 2, "43200"}, {"a.example/", 8, "10800"},
			{"b.example/export", 1, "86400"}, {"b.example/", 4, "21600"},
		} {
			for range c.admitted {
				send(r.request("GET "+c.target, ""))
			}
			r.answers("429|retry-after: "+c.wait+"\n", "GET "+c.target)
		}
	})
}

func TestLogHasTheHostOfTheClient(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "access.log")
	const rewrites = "{filters: [{type: URLRewrite, urlRewrite: {hostname: inner.example}}], " + toWeb + "}"
	r := start(t, routeWithRules("a", rewrites)+route("b"),
		options{accessLog: log, flags: []string{"--file-flush-interval-msec", "20"}})
	r.answers("200", "GET a.example/")
	r.answers("200", "GET b.example/", "X-Envoy-Original-Host: claimed.example")
	var text []byte
	r.until("both requests are logged", func() bool {
		text, _ = os.ReadFile(log)
		return bytes.Count(text, []byte("\n")) == 2
	})
	r.mentions(string(text), "ms a.example ->|ms b.example ->")
}

// TestWhatEnvoyCannotDoHasANotice covers the PROXY header and timeouts.
func TestWhatEnvoyCannotDoHasANotice(t *testing.T) {
	t.Parallel()
	const notice = "SettingsLimited=True"
	tcp := fmt.Sprintf("%s, {name: tcp, port: %d, protocol: TCP}", httpListener, freeport.Take(t))
	r := start(t, fleetWith("")+edgeWith(tcp, "")+serviceAt("auth", freeport.Take(t)))
	for fields, want := range map[string]int{"proxyProtocol: {optional: true}": 1, "proxyProtocol: {}": 0, "": 0} {
		r.apply(fleetWith(fields))
		if got := r.edgeConditions(); strings.Count(got, notice) != want {
			t.Errorf("%q: want %d notices, got\n%s", fields, want, got)
		}
	}
	const asks = ", filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, " +
		"backendRef: {name: auth, port: 80}}}]"
	for fields, want := range map[string]bool{
		"timeouts: {backendRequest: 2s}, retry: {}":              true,
		"timeouts: {backendRequest: 2s, request: 9s}, retry: {}": false,
		"timeouts: {backendRequest: 2s}":                         false,
		"timeouts: {request: 2s}":                                false,
		"timeouts: {request: 2s}" + asks:                         true,
		"timeouts: {request: 1m}" + asks:                         false,
	} {
		r.apply(routeWithRules("a", "{"+toWeb+", "+fields+"}"))
		if got := r.parentConditions("HTTPRoute", "a"); strings.Contains(got, notice) != want {
			t.Errorf("%s: want a notice: %t, got\n%s", fields, want, got)
		}
	}
	r.apply(routeWithRules("a", "{"+toWeb+", timeouts: {request: 2s}}") +
		policy("AccessPolicy", "a", "HTTPRoute/a", askAuth))
	r.mentions(r.parentConditions("HTTPRoute", "a"), notice)
}

// TestSessionsOfALargeRouteSurviveUpgrade: a route that has no room for two cookie names keeps the names that it had.
func TestSessionsOfALargeRouteSurviveUpgrade(t *testing.T) {
	t.Parallel()
	const backends = "abcdefgh"
	var services, refs, matches string
	for _, name := range strings.Split(backends, "") {
		services += podService(name, newPod(t, name+"1"), newPod(t, name+"2"))
		refs += "{name: " + name + ", port: 80}, "
	}
	for i := range 64 {
		matches += fmt.Sprintf("{path: {value: /%d}}, ", i)
	}
	large := routeWithRules("large", "{sessionPersistence: {type: Cookie, cookie: {}}, matches: ["+matches+
		"], backendRefs: ["+refs+"]}")
	r := start(t, services+large, atLevel(format.EverydayTraffic-1))
	r.becomes("200", "GET large.example/0")
	browser := &visitor{map[string]string{}, map[byte]string{}}
	browser.visit(r, "the start", "large.example/0", backends)
	r.commit(r.compiler.SetLevel(format.EverydayTraffic))
	r.apply(route("later"))
	r.becomes("200", "GET later.example/")
	browser.visit(r, "the upgrade", "large.example/0", backends)
	r.mentions(r.parentConditions("HTTPRoute", "large"), "SettingsLimited=True|cookie")
	if len(browser.cookies) != len(backends) {
		t.Errorf("after the upgrade, a browser has the cookies %v", browser.cookies)
	}
}
