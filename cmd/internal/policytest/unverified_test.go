package policytest

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	unverified      = "unverifiedTLS: {}"
	allowUnverified = "unverifiedBackendTLS: Allow"
	unverifiedNoted = record.ConditionUnverifiedTLS + "=True"
)

// secureService returns the manifests of a Service whose backend speaks TLS with an untrusted certificate. The backend
// answers with the details of the handshake. Each connection to it, with or without TLS, increments connections.
func secureService(t *testing.T, name string, connections *atomic.Int32) string {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		fmt.Fprintf(w, "name=%s. %s certificates=%d", req.TLS.ServerName, req.Proto, len(req.TLS.PeerCertificates))
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert, NextProtos: []string{"h2", "http/1.1"}}
	server.EnableHTTP2, server.Config.ErrorLog = true, log.New(io.Discard, "", 0)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.StartTLS()
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	return serviceAt(name, server.Listener.Addr().(*net.TCPAddr).Port)
}

// parentConditions is like conditions, for a route.
func (r *rig) parentConditions(kind, name string) (out string) {
	status, _ := r.state.RouteStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindRoute,
		Name: record.Join(kind, name)})
	for _, p := range status.Parents {
		for _, c := range p.Conditions {
			out += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
		}
	}
	return out
}

// mentions checks a text for the parts of want, as matches does.
func (r *rig) mentions(got, want string) {
	r.t.Helper()
	if !matches("\n"+got, "|"+want) {
		r.t.Errorf("want %s, got\n%s", want, got)
	}
}

func TestUnverifiedTLSNeedsTheGatewaysConsent(t *testing.T) {
	t.Parallel()
	var connections atomic.Int32
	_, client := selfSigned(t, "client")
	r := start(t, secureService(t, "app", &connections)+routeToService("app", "app")+route("plain")+client+
		strings.Replace(routeToService("rpc", "app"), "HTTPRoute", "GRPCRoute", 1)+fleetWith("")+
		edgeWith(httpListener, "tls: {backend: {clientCertificateRef: {name: client}}}")+
		tuning("app", "Service/app", unverified))
	refused := func() {
		t.Helper()
		const cure = "unverifiedBackendTLS set to Allow"
		r.explainsAsEnvoy(500, "GET app.example/")
		r.answers("200", "GET plain.example/")
		r.mentions(r.explained("", "GET app.example/").String(), cure)
		r.mentions(r.parentConditions("HTTPRoute", "app"), "ResolvedRefs=False|"+cure+"|!"+unverifiedNoted)
		r.mentions(r.ancestorConditions(record.TrafficPolicy, "app"), "Programmed=False|"+cure+"|!"+unverifiedNoted)
	}
	refused()
	if connections.Load() > 0 {
		t.Error("the backend is reached without the Gateway's consent")
	}

	r.apply(fleetWith(allowUnverified))
	r.explainsAsEnvoy(200, "GET app.example/")
	r.answers("200|name=. HTTP/1.1 certificates=0", "GET app.example/")
	r.answers("200|HTTP/2", "POST rpc.example/a.B/C", "content-type: application/grpc")
	r.mentions(r.parentConditions("HTTPRoute", "app"), unverifiedNoted+"|!=False")
	r.mentions(r.parentConditions("HTTPRoute", "plain"), "!"+unverifiedNoted)
	r.mentions(r.ancestorConditions(record.TrafficPolicy, "app"), unverifiedNoted+"|!=False")
	r.mentions(fmt.Sprint(shownPolicies(r.explained("", "GET app.example/"))), "unverifiedTLS=any certificate")

	r.apply(tuning("app", "Service/app", "unverifiedTLS: {serverName: inner.example}"))
	r.becomes("200|name=inner.example.", "GET app.example/")
	for _, fields := range []string{"unverifiedBackendTLS: Refuse",
		allowUnverified + `, accessLog: {type: Text, format: "%NO_SUCH%"}`} {
		r.apply(fleetWith(fields))
		refused()
	}
}

func TestBackendTLSPolicyWinsOverUnverifiedTLS(t *testing.T) {
	t.Parallel()
	_, authority := selfSigned(t, "other")
	r := start(t, secureService(t, "app", new(atomic.Int32))+routeToService("app", "app")+authority+
		fleetWith(allowUnverified)+edgeWith(httpListener, "")+tuning("app", "Service/app", unverified))
	r.answers("200", "GET app.example/")
	for _, c := range []struct{ authority, want string }{{"other", "503"}, {"missing", "500"}} {
		r.apply(`---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: app}
spec:
  targetRefs: [{group: "", kind: Service, name: app}]
  validation: {hostname: example.com, caCertificateRefs: [{group: "", kind: ConfigMap, name: ` + c.authority + "}]}\n")
		r.becomes(c.want, "GET app.example/")
		r.mentions(r.ancestorConditions(record.TrafficPolicy, "app"),
			"PartiallyInvalid=True|BackendTLSPolicy takes precedence|!"+unverifiedNoted)
	}
}

// tracedTo returns a policy by which the Gateway traces all requests.
func tracedTo(collector string) string {
	return `---
apiVersion: gateway.networking.x-k8s.io/v1alpha1
kind: XTelemetryPolicy
metadata: {name: traces}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  tracing: {mode: Enabled, samplingRate: {numerator: 100}, provider: {backendRef: {name: ` + collector +
		", port: 80}}}\n"
}

func TestUnverifiedTLSReachesNoServerAndNoImport(t *testing.T) {
	t.Parallel()
	var connections atomic.Int32
	r := start(t, secureService(t, "auth", &connections)+fleetWith(allowUnverified)+edgeWith(httpListener, "")+
		tuning("auth", "Service/auth", unverified)+externalAuth("filter", "")+route("forward")+route("plain")+
		policy("AccessPolicy", "forward", "HTTPRoute/forward", askAuth)+
		routeToService("import", "auth, group: multicluster.x-k8s.io, kind: ServiceImport")+`---
apiVersion: multicluster.x-k8s.io/v1beta1
kind: ServiceExport
metadata: {name: auth}
`+tracedTo("auth"))
	for _, name := range []string{"filter", "forward"} {
		if got := send(r.request("GET "+name+".example/", "")); matches(got, "200") {
			t.Errorf("%s admits a request:\n%s", name, got)
		}
		r.mentions(r.parentConditions("HTTPRoute", name), "ResolvedRefs=False|for an authorization server")
	}
	r.explainsAsEnvoy(503, "GET import.example/")
	r.mentions(r.parentConditions("HTTPRoute", "import"), "ResolvedRefs=False|a ServiceImport cannot use that")
	r.answers("200|!> traceparent", "GET plain.example/")
	r.mentions(r.conditions("XTelemetryPolicy", "traces"), "ResolvedRefs=False|a collector must be verified")
	r.mentions(r.adminPage("/clusters"), "!/auth/")
	if connections.Load() > 0 {
		t.Error("the backend is reached")
	}
}

// TestUnverifiedTLSOfStreams, which matters only where the listener terminates TLS.
func TestUnverifiedTLSOfStreams(t *testing.T) {
	t.Parallel()
	_, secret := selfSigned(t, "a")
	port := freeport.Take(t)
	stream := func(name string) string {
		return strings.Replace(routeToService(name, "app"), "HTTPRoute", "TLSRoute", 1)
	}
	r := start(t, secureService(t, "app", new(atomic.Int32))+secret+stream("a")+stream("pass")+fleetWith("")+
		tuning("app", "Service/app", "unverifiedTLS: {serverName: inner.example}")+edgeWith(fmt.Sprintf(
		"{name: a, port: $PORT, protocol: TLS, hostname: a.example, tls: {mode: Terminate, certificateRefs: "+
			"[{name: a}]}}, {name: pass, port: %d, protocol: TLS, hostname: pass.example, tls: {mode: Passthrough}}",
		port), ""))
	ask := func(name string, port int) string {
		req := r.request("GET any/", "")
		req.URL.Scheme, req.URL.Host, req.Close = "https", fmt.Sprint("127.0.0.1:", port), true
		resp, err := (&http.Transport{TLSClientConfig: clientOf(name)}).RoundTrip(req)
		if err != nil {
			return "closed"
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	r.mentions(ask("a", r.port), "closed")
	r.mentions(r.parentConditions("TLSRoute", "a"), "ResolvedRefs=False|does not allow that")
	r.mentions(ask("pass", port), "name=pass.example.")
	r.mentions(r.parentConditions("TLSRoute", "pass"), "!=False|!"+unverifiedNoted)

	r.apply(fleetWith(allowUnverified))
	r.until("the stream is served", func() bool { return strings.Contains(ask("a", r.port), "name=inner.example.") })
	r.mentions(r.parentConditions("TLSRoute", "a"), unverifiedNoted)
}

func TestUnverifiedTLSWaitsForItsLevel(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+fleetWith(allowUnverified)+edgeWith(httpListener, "")+
		tuning("web", "Service/web", unverified), atLevel(format.UnverifiedTLS-1))
	r.explainsAsEnvoy(500, "GET a.example/")
	for _, got := range []string{r.parentConditions("HTTPRoute", "a"), r.conditions(record.TrafficPolicy, "web"),
		r.edgeConditions()} {
		r.mentions(got, "unverified|fleetgate upgrade finish")
	}
	r.recordsFit(format.UnverifiedTLS - 1)
}

// TestUnverifiedTLSThatWaitsReachesNoImport, not even that of a stream, which may use a port that HTTP cannot.
func TestUnverifiedTLSThatWaitsReachesNoImport(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith("")+edgeWith("{name: tcp, port: $PORT, protocol: TCP}", "")+`---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: import}
spec:
  parentRefs: [{name: edge}]
  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: web, port: 80}]}]
---
apiVersion: multicluster.x-k8s.io/v1beta1
kind: ServiceExport
metadata: {name: web}
`, atLevel(format.UnverifiedTLS-1))
	served := func() bool {
		req := r.request("GET any/", "")
		req.Close = true
		resp, err := new(http.Transport).RoundTrip(req)
		return err == nil && resp.Body.Close() == nil
	}
	r.until("the import is served", served)
	r.apply(tuning("web", "Service/web", unverified))
	r.until("the port gets no plain text", func() bool { return !served() })
}

// recordsFit checks that readers of a format level can read all records.
func (r *rig) recordsFit(level int) {
	r.t.Helper()
	for k, c := range r.records {
		if needed := record.Needs(k.Kind, c.Cur.Payload); needed > level {
			r.t.Errorf("%s needs level %d", k, needed)
		}
	}
}

// TestOnlyServicesSayHowTheyAreReached, so that the author of a route decides nothing for another's Service.
func TestOnlyServicesSayHowTheyAreReached(t *testing.T) {
	for _, fields := range []string{unverified, "sendTo: ClusterIP"} {
		for _, target := range []string{"Gateway/edge", "HTTPRoute/a", "Service/web", "Service/web/http"} {
			file := manifest.Options{Namespace: "shop"}.Parse("test.yaml", []byte(tuning("p", target, fields)))
			if accepted := len(file.Problems) == 0; accepted != strings.HasPrefix(target, "Service") {
				t.Errorf("%s on %s: %v", fields, target, file.Problems)
			}
		}
	}
}

func TestAConflictTurnsNoTLSOff(t *testing.T) {
	t.Parallel()
	r := start(t, secureService(t, "app", new(atomic.Int32))+routeToService("app", "app")+fleetWith(allowUnverified)+
		edgeWith(httpListener, "")+tuning("a", "Service/app", "connectTimeout: 2s")+
		tuning("b", "Service/app", unverified))
	r.mentions(r.conditions("TrafficPolicy", "b"), "Conflicted")
	r.becomes("200|certificates=0", "GET app.example/")
}
