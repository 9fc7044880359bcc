package policytest

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// consenting is an authorization server for gRPC that admits everybody.
type consenting struct {
	authv3.UnimplementedAuthorizationServer
}

func (consenting) Check(context.Context, *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	return &authv3.CheckResponse{}, nil
}

// TestOneLostPodOfAServerFailsNoRequest, for forward authentication and both protocols of ExternalAuth.
func TestOneLostPodOfAServerFailsNoRequest(t *testing.T) {
	t.Parallel()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	authv3.RegisterAuthorizationServer(server, consenting{})
	go server.Serve(lis)
	defer server.Stop()
	lost := &testPod{name: "lost", port: freeport.Take(t), hints: "null"}
	r := start(t, podService("auth", newPod(t, "a"), lost)+
		podService("grpc", &testPod{name: "a", port: lis.Addr().(*net.TCPAddr).Port, hints: "null"}, lost)+
		route("forward")+policy("AccessPolicy", "forward", "HTTPRoute/forward", askAuth)+externalAuth("http", "")+
		routeWithRules("body", "{filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, "+
			"forwardBody: {maxSize: 100}, backendRef: {name: auth, port: 80}}}], "+toWeb+"}")+
		routeWithRules("grpc", "{filters: [{type: ExternalAuth, externalAuth: {protocol: GRPC, grpc: {}, "+
			"backendRef: {name: grpc, port: 80}}}], "+toWeb+"}"))
	for _, host := range []string{"forward", "http", "body", "grpc"} {
		for i := range 21 {
			line := []string{"GET", "HEAD", "POST"}[i%3] + " " + host + ".example/"
			if got := send(r.request(line, []string{"", "", "order"}[i%3])); !matches(got, "200") {
				t.Errorf("%s: got\n%s", line, got)
				break
			}
		}
	}
}

// TestServerIsAskedAgainOnlyWithoutAnAnswer: a connection that closes is no verdict, but an error is one.
func TestServerIsAskedAgainOnlyWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	r := start(t, route("a"))
	var closes, failures atomic.Int32
	r.apply(r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch verdict := req.Header.Get("cookie"); {
		case verdict == "fails":
			failures.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
		case verdict == "closes" && closes.Add(1) == 1, verdict == "always closes":
			panic(http.ErrAbortHandler)
		case verdict == "":
			w.WriteHeader(http.StatusUnauthorized)
		}
	})) + policy("AccessPolicy", "a", "HTTPRoute/a", askAuth))
	r.becomes("401", "GET a.example/")
	r.answers("200", "POST a.example/", "cookie: closes")
	r.answers("503", "GET a.example/", "cookie: always closes")
	r.answers("503", "GET a.example/", "cookie: fails")
	if failures.Load() != 1 {
		t.Errorf("a server that answers 503 is asked %d times", failures.Load())
	}
}
