package policytest

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds"
)

// startCollector returns the port of a server that keeps the bytes of all OTLP reports, and a function that reads them.
func startCollector(t *testing.T) (port int, reports func() string) {
	all := &agentLog{}
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		var report emptypb.Empty
		if err := stream.RecvMsg(&report); err != nil {
			return err
		}
		_, _ = all.Write(report.ProtoReflect().GetUnknown())
		return stream.SendMsg(&emptypb.Empty{})
	}))
	go server.Serve(lis)
	t.Cleanup(server.Stop)
	return lis.Addr().(*net.TCPAddr).Port, all.String
}

// TestCredentialsReachNoLogOrSpan, whoever answers. Each request has a path of its own, which must be recorded.
func TestCredentialsReachNoLogOrSpan(t *testing.T) {
	t.Parallel()
	key, p := newTokenKey(t, "k", jose.ES256), startIdentityProvider(t)
	const byKey = "authentication: {apiKey: {secretRef: {name: clients}, from: [{query: key}], " +
		"forwardCredentials: true}}"
	rule := func(path, filter string) string {
		return "{matches: [{path: {value: /" + path + "}}], filters: [" + filter + "]"
	}
	manifests := staffAndClients + p.objects() + textMap("keys", keySet(key)) + route("open") + routeWithRules("a",
		rule("preflight", `{type: CORS, cors: {allowOrigins: ["*"]}}`)+", "+toWeb+"}",
		rule("moved", "{type: RequestRedirect, requestRedirect: {scheme: https}}")+"}",
		rule("rewritten", "{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /new}}}")+
			", "+toWeb+"}") +
		policy("AccessPolicy", "a", "HTTPRoute/a", byKey) +
		protected("closed", strings.Replace(byKey, "clients", "x", 1)) +
		protected("token", localJWT("from: [{query: key}]")) + protected("login", p.login("")) +
		policy("AccessPolicy", "edge", "Gateway/edge", denying("/gateway")) + everywhere("all", denying("/global"))
	requests := []struct{ want, line string }{{"200", "OPTIONS a.example/preflight"}, {"302", "GET a.example/moved"},
		{"200|GET /new?key=", "GET a.example/rewritten"}, {"404", "GET a.example/missing"},
		{"403", "GET a.example/global"}, {"403", "GET token.example/gateway"}, {"401", "GET token.example/invalid"},
		{"500", "GET closed.example/closed"}, {"307", "GET a.example/slash%2F"}}
	logs := map[string]string{"text": "", "otlp": "{type: OTLP, collector: 'collector.example:1'}",
		"own": `{type: OTLP, collector: 'collector.example:1', fields: {a: "%REQ(:path):99% 100%%", b: "%PROTOCOL%%PATH%"}}`}
	for name, log := range logs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, recorded := startRecording(t, p, manifests, log)
			for _, q := range requests {
				r.answers(q.want, q.line+"?key="+annsKey, "origin: https://x", "access-control-request-method: GET",
					"referer: https://a.example/?key="+annsKey)
			}
			r.answers("400", "GET login.example/oauth2/shop/login/callback?state=1&code="+annsKey)
			r.answers("401", "GET login.example/wiki?page=1")
			r.answers("200", "GET open.example/other?code=2")
			r.answers("200", "GET open.example/plain")
			wanted := []string{"/callback", "/wiki?page=1", "/other?code=2", "/plain"}
			for _, q := range requests {
				wanted = append(wanted, strings.TrimSuffix(q.line[strings.Index(q.line, "/"):], "%2F"))
			}
			for what, read := range recorded {
				for _, path := range wanted {
					if what != "the spans" || path != "/slash" { // Envoy redirects before it begins a span
						r.until(what+" with "+path, func() bool { return strings.Contains(read(), path) })
					}
				}
				if before, _, found := strings.Cut(read(), annsKey); found {
					t.Errorf("the key is in %s, after %q", what, before[max(len(before)-100, 0):])
				}
			}
			if name == "text" && strings.Count(recorded["the log"](), "\n") != len(wanted) {
				t.Errorf("not each request has one line:\n%s", recorded["the log"]())
			}
		})
	}
}

// startRecording starts a rig with the accessLog of an EnvoyFleet, "" = with a file and with spans. It returns
// functions that read what Envoy has recorded.
func startRecording(t *testing.T, p *identityProvider, manifests, log string) (*rig, map[string]func() string) {
	port, reports := startCollector(t)
	o := providerAgent(&p.ahead, nil)
	if log != "" {
		startAgent := o.bootstrap
		o.bootstrap = func(r *rig, c *xds.BootstrapConfig) {
			c.Collector, c.CollectorCluster = fmt.Sprint("127.0.0.1:", port), envoy.CollectorCluster
			startAgent(r, c)
		}
		return start(t, manifests+fleetWith("accessLog: "+log)+edgeWith(httpListener, ""), o),
			map[string]func() string{"the log": reports}
	}
	o.accessLog, o.flags = filepath.Join(t.TempDir(), "access.log"), []string{"--file-flush-interval-msec", "20"}
	o.compared = true
	o.edit = func(bootstrap []byte) []byte {
		return []byte(strings.Replace(string(bootstrap), `"re2.max_program_size.error_level"`,
			`"tracing.opentelemetry.flush_interval_ms": 20, "re2.max_program_size.error_level"`, 1))
	}
	r := start(t, manifests+serviceAt("collector", port)+`---
apiVersion: gateway.networking.x-k8s.io/v1alpha1
kind: XTelemetryPolicy
metadata: {name: traces}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  tracing: {mode: Enabled, provider: {backendRef: {name: collector, port: 80}}}
`, o)
	t.Cleanup(func() {
		send(r.request("GET a.example/the-end", ""))
		r.checkReleasedLogs(o.accessLog, "/the-end")
	})
	return r, map[string]func() string{"the spans": reports, "the log": func() string {
		text, _ := os.ReadFile(o.accessLog)
		return string(text)
	}}
}

// TestListenersHideQueriesOnceTheUpgradeIsFinished, because that drains their connections.
func TestListenersHideQueriesOnceTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	o := atLevel(format.UnloggedQueries - 1)
	o.accessLog = filepath.Join(t.TempDir(), "access.log")
	r := start(t, route("a"), o)
	hides := func() bool { return strings.Contains(r.adminPage("/config_dump"), "fleetgate.queries") }
	if hides() {
		t.Error("the listener has changed before the upgrade is finished")
	}
	r.commit(r.compiler.SetLevel(format.UnloggedQueries))
	r.until("the listener hides queries", hides)
}

// TestAMisdirectedQueryIsNotLogged: its client sends it again, to a host that may have a policy.
func TestAMisdirectedQueryIsNotLogged(t *testing.T) {
	t.Parallel()
	_, ofEdge := selfSigned(t, "a")
	_, ofTenant := selfSigned(t, "tenant")
	log := filepath.Join(t.TempDir(), "access.log")
	r := start(t, ofEdge+ofTenant+route("a")+tenantWithHTTPS("tenant", "tenant")+fleetWith("")+
		edgeWith(httpsListener, ""), options{accessLog: log, flags: []string{"--file-flush-interval-msec", "20"}})
	client := &http.Transport{TLSClientConfig: clientOf("a")}
	r.becomesBy(client, "421", "GET tenant.example/misdirected?key="+annsKey)
	r.becomesBy(client, "200", "GET a.example/last?page=1")
	var text []byte
	r.until("both requests are logged", func() bool {
		text, _ = os.ReadFile(log)
		return matches("\n"+string(text), "|/misdirected|/last?page=1")
	})
	r.mentions(string(text), "!"+annsKey)
}
