// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/fleetgate/fleetgate/cmd/internal/firewall"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestFirewallNamesItsRuleAndFailsClosed(t *testing.T) {
	t.Parallel()
	f, log := startFirewall(t), filepath.Join(t.TempDir(), "access.log")
	r := start(t, f.service+route("open")+protected("a", inspected("")),
		options{accessLog: log, flags: []string{"--file-flush-interval-msec", "20"}})
	r.answers("200|!partial-body", "GET a.example/")
	r.posts("200|!partial-body", "a.example", "a=1", asForm)
	r.answers("403|!"+traversalRule, "GET a.example/?password=s3cret&"+traversal)
	r.until("the access log names the rule", func() bool {
		text, _ := os.ReadFile(log)
		return strings.Contains(string(text), " refused_by=shop/a:firewall["+traversalRule+"]\n")
	})
	if got := f.takeLog(); !matches("\n"+got, `|rules=`+traversalRule+`|route=HTTPRoute/shop/a |ARGS:file|`+
		`request_id=|!request_id=""|!s3cret|!htpasswd`) {
		t.Errorf("the firewall logs %s", got)
	}
	if a := r.explained("", "GET a.example/"); !slices.Equal(a.Requires, []explain.Requirement{explain.PassesFirewall}) {
		t.Errorf("the explanation is %s", a)
	}
	r.apply(protected("lax", inspected("exemptions: [{rules: [949110]}]")))
	r.becomes("500", "GET lax.example/")
	f.stop()
	r.answers("503", "GET a.example/")
	r.posts("503", "a.example", "a=1", asForm)
	r.answers("200", "GET open.example/?"+traversal)
	r.remove("Service", "firewall")
	r.becomes("500", "GET a.example/")
}

func TestFirewallComesAfterAddressesAndLimits(t *testing.T) {
	t.Parallel()
	f := startFirewall(t)
	r := start(t, f.service+protected("a", nobody+", "+inspected(""))+
		protected("b", "rateLimits: [{requests: 1, per: Day}], "+inspected("")), loggingAgent(&agentLog{}))
	r.answers("403", "GET a.example/?"+traversal)
	r.answers("200", "GET b.example/")
	r.answers("429", "GET b.example/?"+traversal)
	if got := f.takeLog(); strings.Contains(got, "rules=") {
		t.Errorf("the firewall was asked: %s", got)
	}
}

func TestFirewallExemptionsBelongToTheirPolicy(t *testing.T) {
	t.Parallel()
	f := startFirewall(t)
	ofOwner := inspected("exemptions: [{rules: [" + traversalRule + "], route: {name: a}}, " +
		"{rules: [" + traversalRule + "], route: {namespace: other, name: b}}]")
	for _, owner := range []string{policy("AccessPolicy", "all", "Gateway/edge", ofOwner), everywhere("all", ofOwner)} {
		r := start(t, f.service+owner+route("a")+route("ab")+protected("public", "public: true")+
			protected("b", inspected("exemptions: [{rules: ["+traversalRule+"]}]")))
		r.answers("200", "GET a.example/?"+traversal)
		r.answers("403", "GET a.example/?q=<script>")
		for _, host := range []string{"ab", "b", "public"} {
			r.answers("403", "GET "+host+".example/?"+traversal, "fleetgate-route: HTTPRoute/shop/a/0/0")
			r.posts("403", host+".example", traversal, asForm)
			r.posts("200|\n3 bytes", host+".example", "a=1", asForm)
		}
		r.remove("AccessPolicy", "all")
		r.becomes("200", "GET b.example/?"+traversal)
	}
}

// paddedJSON returns JSON of an exact size that ends with a value, and costs the rules little.
func paddedJSON(size int, value string) string { return fmt.Sprintf(`{"a":%*q}`, size-6, value) }

func TestFirewallInspectsWholeBodiesOrNone(t *testing.T) {
	t.Parallel()
	f := startFirewall(t)
	r := start(t, f.service+protected("a", inspected("maxBody: 1Ki"))+protected("most", inspected("maxBody: 128Ki"))+
		protected("lenient", inspected("maxBody: 1Ki, largerBodies: CheckHeaders"))+
		protected("none", inspected("maxBody: 0")))
	check := func() {
		for _, post := range []func(want, host, body string, headers ...string){r.posts, r.postsChunks} {
			for _, host := range []string{"a.example", "lenient.example"} {
				post("200|\n1024 bytes", host, paddedJSON(1024, "b"), asJSONBody)
				post("403", host, paddedJSON(1024, "<script>"), asJSONBody)
			}
			post("413", "a.example", paddedJSON(1025, "b"), asJSONBody)
			post("413", "a.example", "a="+strings.Repeat("1", 2000)+"&"+traversal, asForm)
			post("200|\n1025 bytes", "lenient.example", paddedJSON(1025, "b"), asJSONBody)
			post("200|\n2000000 bytes", "lenient.example", paddedJSON(1e6, "b")+strings.Repeat(" ", 1e6), asJSONBody)
			post("403", "lenient.example/?"+traversal, paddedJSON(2000, "b"), asJSONBody)
			post("200", "none.example", traversal, asForm)
			post("403", "most.example", paddedJSON(128<<10, "<script>"), asJSONBody)
			post("200|\n131072 bytes", "most.example", paddedJSON(128<<10, "b"), asJSONBody)
		}
	}
	check()
	// An earlier check pauses the request, so that the firewall finds the body in Envoy's buffer.
	r.apply(policy("AccessPolicy", "all", "Gateway/edge", inspected("maxBody: 0")) + route("new"))
	r.becomes("403", "GET new.example/?"+traversal)
	check()
}

func TestFirewallSeesHiddenArguments(t *testing.T) {
	t.Parallel()
	f := startFirewall(t, firewall.RuleFiles{Before: []string{"testdata/firewall/bytes.conf"}})
	many := ""
	for i := range 1000 {
		many += fmt.Sprint(i, "=&")
	}
	for _, manifests := range []string{protected("a", inspected("")), route("a") + everywhere("all", inspected(""))} {
		r := start(t, f.service+manifests)
		r.answers("403", "GET a.example/?"+many+traversal)
		r.posts("403", "a.example", many+traversal, asForm)
		r.posts("403", "a.example", "["+strings.Repeat("1,", 1000)+`"<script>"]`, asJSONBody)
		r.posts("403", "a.example", "a=\xfe\xff", asForm)
		r.answers("403", "GET a.example/", "X-Bytes: \xfe\xff")
		r.posts("403", "a.example", "<a>"+strings.Repeat(`<b c="1"/>`, 1001)+"</a>", "Content-Type: text/xml")
		r.posts("403", "a.example", strings.Repeat("--x\r\nContent-Disposition: form-data; name=a\r\n\r\n1\r\n", 1001)+
			"--x--\r\n", "Content-Type: multipart/form-data; boundary=x")
		r.posts("403", "a.example", `{"password":"s3cret","a":"<script>"}`, asForm)
		if got := f.takeLog(); !matches("\n"+got, "|!s3cret|rules=200104 |rules=200004 |rules=200005 |rules=1 |rules=2 ") {
			t.Errorf("the firewall logs %s", got)
		}
		for _, disguise := range [][]string{{asJSONBody, "Upgrade: websocket"}, {"Content-Type: application/grpc+json"},
			{asJSONBody, "Connection: upgrade", "Upgrade: h2c"}, {asJSONBody, "Connection: upgrade", "Upgrade: DERP"},
			{asJSONBody, "Connection: upgrade", "Upgrade: websocket"}, {"Content-Type: image/png", asJSONBody},
			{asJSONBody, "X-Envoy-Auth-Partial-Body: true"}, {"Content-Type: text/plain"}, {}} {
			got := send(r.request("POST a.example", `{"a":"<script>"}`, disguise...))
			if got[0] != '4' && !matches(got, "200|grpc-status: 7") {
				t.Errorf("with %q, the answer is %s", disguise, got)
			}
		}
	}
}

func TestFirewallSeesOneServerNameInEverySpelling(t *testing.T) {
	t.Parallel()
	f := startFirewall(t, firewall.RuleFiles{Before: []string{"testdata/firewall/hosts.conf"}})
	r := start(t, f.service+strings.Replace(protected("a", inspected("")), "[a.example]", "[a.example, closed]", 1))
	r.answers("200", "GET a.example/")
	for _, host := range []string{"closed", "CLOSED", "closed:8080"} {
		status := r.rawStatus(netip.MustParseAddr("127.0.0.1"), "GET / HTTP/1.1\r\nHost: "+host+"\r\n\r\n")
		if got := f.takeLog(); status != http.StatusForbidden || !strings.Contains(got, " rules=5 ") {
			t.Errorf("%s gets %d, and the firewall logs %q", host, status, got)
		}
	}
}

func TestFirewallStallsNoStream(t *testing.T) {
	t.Parallel()
	r := start(t, startFirewall(t).service+policy("AccessPolicy", "all", "Gateway/edge", inspected("maxBody: 1Ki")))
	r.apply(r.grpcEcho("calls") + grpcRouteWith("calls", "calls", "") + route("a"))
	r.becomes("200", "GET a.example/")
	message := grpcFrame(make([]byte, 4000))

	client := &http.Transport{Protocols: new(http.Protocols), ResponseHeaderTimeout: patience}
	client.Protocols.SetUnencryptedHTTP2(true)
	req := r.request("POST calls.example/shop.Orders/Watch", "", "Content-Type: application/grpc", "TE: trailers")
	body, stream := io.Pipe()
	req.Body, req.ContentLength = body, -1
	resp, err := client.RoundTrip(req) // The backend answers before the first message.
	r.must(err)
	go func() { stream.Write(message); stream.Close() }()
	if got, _ := io.ReadAll(resp.Body); !slices.Equal(got, message) {
		t.Errorf("the stream returns %d bytes and %v", len(got), resp.Header)
	}

	socket, _, err := websocket.DefaultDialer.Dial("ws://"+r.edgeAddress(), http.Header{"Host": {"a.example"}})
	r.must(err)
	defer socket.Close()
	r.must(socket.WriteMessage(websocket.BinaryMessage, message))
	if _, got, err := socket.ReadMessage(); !slices.Equal(got, message) {
		t.Errorf("the WebSocket returns %d bytes: %v", len(got), err)
	}
	r.answers("403", "GET a.example/?"+traversal, "Connection: upgrade", "Upgrade: websocket")
}

func TestFirewallInReportModeRefusesNothing(t *testing.T) {
	t.Parallel()
	fields := reporting + inspected("maxBody: 1Ki")
	for _, manifests := range []string{protected("a", fields), route("a") + everywhere("a", fields)} {
		f, log := startFirewall(t), &agentLog{}
		r := start(t, f.service+manifests, loggingAgent(log))
		r.posts("200", "a.example", "a=1", asForm)
		r.answers("200", "GET a.example/?"+traversal)
		r.posts("200|\n14 bytes", "a.example", traversal, asForm)
		r.posts("200|\n900000 bytes", "a.example", paddedJSON(9e5, "b"), asJSONBody)
		r.postsChunks("200|\n900000 bytes", "a.example", paddedJSON(9e5, "b"), asJSONBody)
		r.until("the agent logs the large body", func() bool { return log.count("check=firewall.maxBody") == 1 })
		if n := r.judged("a", "denied"); n != 3 || f.log.count("enforced=false") != 2 {
			t.Errorf("%d requests are counted as denied, and the firewall logs %s", n, f.log)
		}
		f.stop()
		r.posts("200", "a.example", "a=1", asForm)
		r.remove("Service", "firewall")
		r.answers("200", "GET a.example/")
	}
}

func TestFirewallClosesWhatItCannotInspect(t *testing.T) {
	t.Parallel()
	f, port := startFirewall(t), freeport.Take(t)
	start(t, f.service+protected("a", inspected("")), atLevel(format.Firewall-1)).answers("500", "GET a.example/")

	r := start(t, f.service+withTCPRoute(port, "web"))
	connects := func() bool {
		req := r.request("GET a.example/", "")
		req.URL.Host, req.Close = fmt.Sprint("127.0.0.1:", port), true
		return matches(send(req), "200")
	}
	r.until("the TCPRoute works", connects)
	r.apply(policy("AccessPolicy", "tcp", "TCPRoute/tcp", inspected("")))
	r.until("the TCPRoute fails closed", func() bool { return !connects() })
}
