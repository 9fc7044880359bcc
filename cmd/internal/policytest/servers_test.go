package policytest

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	stickyCookie = "loadBalancing: {type: ConsistentHash, by: {type: Cookie, name: route, lifetime: 1h}}"
	askAuth      = "authentication: {forward: {backendRef: {name: auth, port: 80}}}"
)

func atLevel(level int) options {
	return options{compiler: func(c *translate.Config) { c.Level = level }}
}

// externalAuth returns a route whose rule asks the Service auth, with the fields of http.
func externalAuth(name, fields string) string {
	return routeWithRules(name, "{filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, "+
		"backendRef: {name: auth, port: 80}, http: {"+fields+"}}}], "+toWeb+"}")
}

// TestServersGetOnlySettingsThatWork, also before an upgrade is finished. Routes to the same Service keep them.
func TestServersGetOnlySettingsThatWork(t *testing.T) {
	t.Parallel()
	for _, level := range []int{format.Servers - 1, format.Servers} {
		r := start(t, route("plain")+tuning("edge", "Gateway/edge", stickyCookie), atLevel(level))
		says := func(name, field string, want bool) {
			t.Helper()
			got := r.ancestorConditions(record.TrafficPolicy, name)
			if strings.Contains(got, "PartiallyInvalid=True UnsupportedValue: "+field) != want {
				t.Errorf("level %d: want %t for %s, got\n%s", level, want, field, got)
			}
		}
		says("edge", "loadBalancing", false)
		r.apply(r.service("auth", http.HandlerFunc(echo)) + routeToService("auth", "auth") + route("forward") +
			policy("AccessPolicy", "forward", "HTTPRoute/forward", askAuth))
		r.becomes("200", "GET forward.example/")
		says("edge", "loadBalancing", level >= format.Servers)
		r.apply(externalAuth("filter", ""))
		r.becomes("200|set-cookie: route=", "GET filter.example/")
		r.answers("200|set-cookie: route=", "GET auth.example/")
		says("edge", "loadBalancing", true)

		r.apply(tuning("auth", "Service/auth", "loadBalancing: {type: Random}, proxyProtocol: V1"))
		r.becomes("400", "GET auth.example/") // echo does not speak the PROXY protocol
		r.answers("200", "GET forward.example/")
		says("edge", "loadBalancing", false)
		says("auth", "proxyProtocol", true)
	}
}

func TestHeadersThatExternalAuthCopies(t *testing.T) {
	t.Parallel()
	for level, want := range map[int][3]string{
		format.NamedAuthHeaders - 1: {"200|> x-user: alice\n", "200|> x-hop: 1\n", "200"},
		format.NamedAuthHeaders:     {"200|!x-user", "200|> x-user: alice\n|!x-hop", "500"},
		format.RelayedChecks:        {"200|!x-user", "200|> x-user: alice\n|!x-hop", "500"},
	} {
		r := start(t, "", atLevel(level))
		r.apply(r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-User", "alice")
			w.Header().Set("X-Hop", "1")
			w.Header().Set("Connection", "keep-alive, X-Hop")
		})) + externalAuth("none", "") + externalAuth("named", "allowedResponseHeaders: [X-User, X-Hop]"))
		r.becomes(want[0], "GET none.example/")
		r.becomes(want[1], "GET named.example/", "x-user: eve", "x-hop: forged")
		for i, name := range []string{"Proxy-Authorization", "Proxy-Authenticate", "Authority"} {
			r.apply(externalAuth(fmt.Sprint("r", i), "allowedResponseHeaders: ["+name+"]"))
			r.becomes(want[2], fmt.Sprintf("GET r%d.example/", i))
		}
	}
}

// TestClientsThatLeaveEndNoOtherCheck: Envoy closes a connection of HTTP/2 after 250 streams that were reset early.
func TestClientsThatLeaveEndNoOtherCheck(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+route("b"))
	arrived := make(chan chan struct{})
	r.apply(r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("cookie") == "" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		release := make(chan struct{})
		arrived <- release
		select {
		case <-release:
		case <-req.Context().Done():
		}
	})) + policy("AccessPolicy", "edge", "Gateway/edge", askAuth))
	r.becomes("401", "GET a.example/")
	for range 20 { // a patient client waits only for a few others, so that its check never times out
		var patient sync.WaitGroup
		patient.Go(func() { r.answers("200", "GET b.example/", "cookie: waits") })
		release := <-arrived
		for range 31 {
			ctx, leave := context.WithCancel(t.Context())
			go func() { <-arrived; leave() }()
			send(r.request("GET a.example/", "", "cookie: leaves").WithContext(ctx))
		}
		close(release)
		patient.Wait()
	}
}

// TestClientsThatLeaveAtOnceEndNoOtherCheck, by the limiter or the agent. Every second request is cancelled in the
// packet that sends it.
func TestClientsThatLeaveAtOnceEndNoOtherCheck(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+opaqueSecret("keys", "ann", "0123456789abcdef0123")+policy("AccessPolicy", "a",
		"HTTPRoute/a",
		"authentication: {apiKey: {secretRef: {name: keys}}}, rateLimits: [{requests: 1000000, per: Second}]"),
		withAgent)
	r.becomes("200", "GET a.example/", "x-api-key: 0123456789abcdef0123")
	var head bytes.Buffer
	for _, f := range [][2]string{{":method", "HEAD"}, {":scheme", "http"}, {":authority", "a.example"}, {":path", "/"},
		{"x-api-key", "0123456789abcdef0123"}} {
		r.must(hpack.NewEncoder(&head).WriteField(hpack.HeaderField{Name: f[0], Value: f[1], Sensitive: true}))
	}
	const pairs = 50
	for range 30 {
		packet := bytes.NewBufferString(http2.ClientPreface)
		conn := r.rawClient(r.port)
		frames := http2.NewFramer(packet, conn)
		frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		r.must(frames.WriteSettings())
		for id := uint32(1); id < 4*pairs; id += 2 {
			r.must(frames.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: head.Bytes(),
				EndStream: true, EndHeaders: true}))
			if id%4 == 1 {
				r.must(frames.WriteRSTStream(id, http2.ErrCodeCancel))
			}
		}
		_, err := packet.WriteTo(conn)
		r.must(err)
		for answered := 0; answered < pairs; {
			frame, err := frames.ReadFrame()
			r.must(err)
			if h, ok := frame.(*http2.MetaHeadersFrame); ok && h.StreamID%4 == 3 {
				answered++
				if h.PseudoValue("status") != "200" {
					t.Fatalf("a patient client gets %v", h.Fields)
				}
			}
		}
	}
}

func TestMeasureAuthorizationCPU(t *testing.T) {
	r := start(t, route("plain")+route("forward")+policy("AccessPolicy", "forward", "HTTPRoute/forward", askAuth))
	r.apply(r.service("auth", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) + externalAuth("filter",
		""))
	r.becomes("200", "GET filter.example/")
	for _, name := range []string{"plain", "forward", "filter"} {
		t.Logf("%s: %v of Envoy's CPU a request", name, r.requestCPU("GET "+name+".example/"))
	}
}

func TestEnvoyReportsItsVersion(t *testing.T) {
	t.Parallel()
	r := start(t, "")
	r.mu.Lock()
	defer r.mu.Unlock()
	if v := r.report.Envoy; v == "" || !strings.Contains(r.adminPage("/server_info"), "/"+v) {
		t.Errorf("the report has the version %q", v)
	}
}
