package policytest

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// slowServer decides about requests in each protocol, but only when the test lets it. It sends a channel for each
// check, and answers once that is closed. It admits every request, and finds every limit exceeded.
type slowServer struct {
	authv3.UnimplementedAuthorizationServer
	arrived chan chan struct{}
}

func (s slowServer) wait(ctx context.Context) {
	release := make(chan struct{})
	select {
	case s.arrived <- release:
	case <-ctx.Done():
	}
	select {
	case <-release:
	case <-ctx.Done():
	}
}

func (s slowServer) ServeHTTP(_ http.ResponseWriter, req *http.Request) { s.wait(req.Context()) }

func (s slowServer) Check(ctx context.Context, _ *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	s.wait(ctx)
	return &authv3.CheckResponse{}, nil
}

func (s slowServer) ShouldRateLimit(ctx context.Context, _ *rlsv3.RateLimitRequest) (*rlsv3.RateLimitResponse, error) {
	s.wait(ctx)
	return &rlsv3.RateLimitResponse{OverallCode: rlsv3.RateLimitResponse_OVER_LIMIT}, nil
}

// serveGRPC serves both gRPC services on a new port of 127.0.0.1.
func (s slowServer) serveGRPC(t *testing.T) (port int) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	authv3.RegisterAuthorizationServer(server, s)
	rlsv3.RegisterRateLimitServiceServer(server, s)
	go func() { _ = server.Serve(lis) }()
	t.Cleanup(server.Stop)
	return lis.Addr().(*net.TCPAddr).Port
}

// during returns the statuses of a request to each of some hosts, whose checks all last while Envoy applies a change.
func (s slowServer) during(r *rig, change func(), hosts ...string) string {
	var answers []chan string
	var releases []chan struct{}
	for _, host := range hosts {
		answer, req := make(chan string, 1), r.request("GET "+host+".example/", "")
		go func() { answer <- send(req) }()
		select {
		case release := <-s.arrived:
			answers, releases = append(answers, answer), append(releases, release)
		case got := <-answer:
			return host + " is not checked: " + got
		}
	}
	change()
	r.workerIsCurrent()
	var out []string
	for i, answer := range answers {
		close(releases[i])
		out = append(out, (<-answer)[:3])
	}
	return strings.Join(out, " ")
}

// workerIsCurrent waits until Envoy's worker has all that Envoy has acknowledged. It gets changes in their order.
func (r *rig) workerIsCurrent() {
	marker := fmt.Sprint("marker-", r.index)
	r.apply(route(marker))
	r.becomes("200", "GET "+marker+".example/")
}

// checkedRoutes returns routes for each kind of check, which ask the Services auth and grpc with a suffix.
func checkedRoutes(suffix string) string {
	grpc := "{filters: [{type: ExternalAuth, externalAuth: {protocol: GRPC, grpc: {}, " +
		"backendRef: {name: grpc" + suffix + ", port: 80}}}], " + toWeb + "}"
	return routeWithRules("grpc", grpc) + route("forward") + strings.ReplaceAll(externalAuth("http", "")+
		policy("AccessPolicy", "forward", "HTTPRoute/forward", askAuth), "name: auth", "name: auth"+suffix)
}

// TestCheckOutlastsItsCluster: whatever replaces or removes the Envoy cluster of a server, its answer still counts.
func TestCheckOutlastsItsCluster(t *testing.T) {
	t.Parallel()
	s := slowServer{arrived: make(chan chan struct{})}
	r, port := start(t, checkedRoutes(""), atLevel(format.RelayedChecks-1)), s.serveGRPC(t)
	r.apply(r.service("auth", s) + serviceAt("grpc", port) + r.service("auth-2", s) + serviceAt("grpc-2", port))
	r.workerIsCurrent()
	tune := func(fields string) func() {
		return func() { r.apply(tuning("auth", "Service/auth", fields) + tuning("grpc", "Service/grpc", fields)) }
	}
	const all = "200 200 200"
	for _, c := range []struct {
		what   string
		change func()
		want   string
	}{
		{"an edit before the upgrade is finished", tune("connectTimeout: 7s"), "200 403 403"},
		{"finishing the upgrade", func() { r.commit(r.compiler.SetLevel(format.Newest)); r.acknowledged() }, all},
		{"a timeout", tune("connectTimeout: 8s"), all},
		{"a hash", tune("loadBalancing: {type: ConsistentHash, by: {type: Header, name: Authorization}}"), all},
		{"a circuit breaker", tune("circuitBreaker: {maxRetries: 5}"), all},
		{"a policy of the Gateway", func() { r.apply(tuning("edge", "Gateway/edge", "connectTimeout: 9s")) }, all},
		{"other servers", func() { r.apply(checkedRoutes("-2")) }, all},
		{"deleted servers", func() { r.remove("Service", "auth-2"); r.remove("Service", "grpc-2") }, all},
	} {
		if got := s.during(r, c.change, "forward", "http", "grpc"); got != c.want {
			t.Errorf("%s: got %s, want %s", c.what, got, c.want)
		}
	}
	for _, host := range []string{"forward", "http", "grpc"} {
		r.answers("500", "GET "+host+".example/")
	}
}

// TestGlobalLimitOutlastsItsCluster: a refusal counts although the service has got another address meanwhile.
func TestGlobalLimitOutlastsItsCluster(t *testing.T) {
	t.Parallel()
	s, services := slowServer{arrived: make(chan chan struct{})}, &translate.RateLimitServices{}
	r := start(t, globally("{requests: 1000000, per: Day}")("a"),
		options{compiler: func(c *translate.Config) { c.RateLimitServices = services }})
	use := func(addresses ...string) { r.must(services.SetAddresses(addresses)); r.apply(base) }
	move := func() { use(fmt.Sprint("grpc://127.0.0.1:", s.serveGRPC(t))) }
	move()
	// An attempt is repeated if the change has taken longer than Envoy waits for the service.
	r.until("the answer of the former address counts", func() bool { return s.during(r, move, "a") == "429" })
	use()
	r.workerIsCurrent()
	r.answers("200", "GET a.example/")
}

// TestRelayChangesNoCheck compares what a server gets through the asker with what it gets directly.
func TestRelayChangesNoCheck(t *testing.T) {
	t.Parallel()
	r := start(t, externalAuth("plain", "path: /check")+routeToService("other", "web")+externalAuth("named",
		"allowedHeaders: [X-Forwarded-Proto, X-Team, X-Envoy-Fleetgate-Cluster, X-Envoy-Fleetgate-Server]")+
		externalAuth("upgrade", "allowedHeaders: [Upgrade]"), atLevel(format.RelayedChecks-1))
	r.apply(r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		for name := range req.Header {
			if strings.HasPrefix(name, "X-Envoy-") {
				req.Header.Del(name)
			}
		}
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = fmt.Fprintln(w, "check:", req.Method, req.Host, req.RequestURI, req.Header)
	})))
	checks := func() (out string) {
		r.workerIsCurrent()
		for _, host := range []string{"plain", "named", "upgrade"} {
			for _, headers := range [][]string{{"authorization: a", "x-team: b"},
				{"connection: upgrade", "upgrade: websocket"},
				{"x-envoy-fleetgate-cluster: c1/shop/web/80/auto", "x-envoy-fleetgate-server: c1/shop/web/80/auto"}} {
				for _, method := range []string{"GET", "PURGE"} {
					got := send(r.request(method+" "+host+".example/a%20b?c=d", "", headers...))
					_, check, _ := strings.Cut(got, "check:")
					out += got[:3] + check
				}
			}
		}
		return out
	}
	direct := checks()
	r.commit(r.compiler.SetLevel(format.Newest))
	if relayed := checks(); relayed != direct || !strings.Contains(direct, "401 PURGE plain.example /check/a%20b?c=d") {
		t.Errorf("directly:\n%s\nrelayed:\n%s", direct, relayed)
	}
}

// TestRelayedCheckHasAProxyHeader, although the connection to the asker has no IP address.
func TestRelayedCheckHasAProxyHeader(t *testing.T) {
	t.Parallel()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	r := start(t, serviceAt("auth", lis.Addr().(*net.TCPAddr).Port)+externalAuth("a", ""))
	go func() {
		for conn, err := lis.Accept(); err == nil; conn, err = lis.Accept() {
			head, lines := "", bufio.NewScanner(conn)
			for !strings.Contains(head, "HTTP/1.1") && lines.Scan() {
				head += lines.Text()
			}
			_, _ = fmt.Fprintf(conn, "HTTP/1.1 401 No\r\nconnection: close\r\ncontent-length: %d\r\n\r\n%s", len(head),
				head)
			defer conn.Close()
		}
	}()
	for version, want := range map[string]string{"V1": "PROXY TCP4 127.0.0.1 127.0.0.1 ",
		"V2": "QUIT\x20\x00\x00\x00GET"} {
		r.apply(tuning("auth", "Service/auth", "proxyProtocol: "+version))
		r.becomes("401|"+want, "GET a.example/")
	}
}

// TestServersHaveNoSocketOptions checks the format levels below the newest, at which the options would make an upgrade
// replace the clusters that some checks call directly.
func TestServersHaveNoSocketOptions(t *testing.T) {
	t.Parallel()
	r := start(t, checkedRoutes("")+serviceAt("grpc", 1)+serviceAt("auth", 1)+
		tuning("auth", "Service/auth", "tcpKeepalive: {}"), atLevel(format.DefaultEjection-1))
	var dump struct {
		Configs []struct{ Cluster map[string]any }
	}
	r.must(json.Unmarshal([]byte(r.adminPage("/config_dump?resource=dynamic_active_clusters")), &dump))
	servers := 0
	for _, c := range dump.Configs {
		if strings.Contains(c.Cluster["name"].(string), string(record.RoleServer)) {
			servers++
			if options := c.Cluster["upstream_bind_config"]; options != nil {
				t.Errorf("%s has %v", c.Cluster["name"], options)
			}
		}
	}
	if servers != 2 {
		t.Errorf("Envoy has %d clusters of servers, want 2", servers)
	}
}
