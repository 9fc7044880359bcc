// SPDX-License-Identifier: Apache-2.0

// Package firewall implements `fleetgate firewall`, which inspects requests with Coraza and the OWASP Core Rule Set.
//
// It runs in pods of its own, because the rules can take seconds of CPU for one request. It knows nothing of the
// control plane: each call from Envoy carries the settings of its policy and the name of its route.
package firewall

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc"
	grpchealth "google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	"github.com/fleetgate/fleetgate/cmd/internal/optionaltls"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const (
	// These limits leave room for the largest body and headers, and for the longest list of exemptions.
	maxMessageBytes  = 512 << 10
	maxMetadataBytes = 64 << 10
	// connectionAge makes Envoys that connect through a Service's cluster IP find new pods.
	connectionAge = 30 * time.Second
)

// Server is a firewall.
type Server struct {
	rules   *ruleSet
	queue   *queue
	metrics *metrics
	log     *slog.Logger
	grpc    *grpc.Server
}

// New compiles the rules, and returns a server that does not listen yet.
func New(files RuleFiles, log *slog.Logger) (*Server, error) {
	rules, err := files.load()
	if err != nil {
		return nil, err
	}
	s := &Server{rules: rules, queue: newQueue(runtime.GOMAXPROCS(0)), metrics: newMetrics(), log: log,
		grpc: grpc.NewServer(grpc.MaxRecvMsgSize(maxMessageBytes), grpc.MaxHeaderListSize(maxMetadataBytes),
			grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: connectionAge}))}
	authv3.RegisterAuthorizationServer(s.grpc, s)
	healthv1.RegisterHealthServer(s.grpc, grpchealth.NewServer())
	return s, nil
}

// ServeHTTP answers a check that arrives at another HTTP/2 server.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.grpc.ServeHTTP(w, r) }

// Listen opens a port for checks, with and without TLS. The certificate is self-signed if tlsDir is "". Otherwise each
// handshake reads tls.crt and tls.key there, so that a renewal needs no restart.
func Listen(address, tlsDir string) (net.Listener, error) {
	certificate := optionaltls.SelfSigned
	if tlsDir != "" {
		certificate = func() (tls.Certificate, error) { return loadKeyPair(tlsDir) }
	}
	if _, err := certificate(); err != nil {
		return nil, fmt.Errorf("load the certificate: %w", err)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	return optionaltls.NewListener(l, certificate), nil
}

func loadKeyPair(dir string) (tls.Certificate, error) {
	chain, chainErr := os.ReadFile(filepath.Join(dir, "tls.crt"))
	key, keyErr := os.ReadFile(filepath.Join(dir, "tls.key"))
	if err := cmp.Or(chainErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(pemfile.Read(chain).Bundle(), pemfile.Read(key).Tidied)
}

// Serve answers checks on one listener, and /ready, /live and /metrics on the other. When ctx ends, it is unready but
// goes on for drainDelay, until Envoys have learned of that. Then it finishes the checks in progress.
func (s *Server) Serve(ctx context.Context, checks, health net.Listener, drainDelay time.Duration) error {
	probes := &http.Server{Handler: s.healthHandler(ctx), ReadHeaderTimeout: 10 * time.Second}
	defer func() { _ = probes.Close() }()
	defer s.grpc.Stop()
	ended := make(chan error, 2)
	go func() { ended <- s.grpc.Serve(checks) }()
	go func() { ended <- probes.Serve(health) }()
	s.log.Info("the firewall is ready", "address", checks.Addr().String())
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	time.Sleep(drainDelay)
	defer time.AfterFunc(resource.AskerTimeout, s.grpc.Stop).Stop()
	s.grpc.GracefulStop()
	return nil
}

func (s *Server) healthHandler(ctx context.Context) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(s.metrics.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /live", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("GET /ready", func(w http.ResponseWriter, _ *http.Request) {
		if ctx.Err() != nil {
			http.Error(w, "draining", http.StatusServiceUnavailable)
		}
	})
	return mux
}
