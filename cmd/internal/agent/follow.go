package agent

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync/atomic"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Follow keeps the credentials up to date until ctx ends. It connects to the replicas in the same way as an Envoy with
// the bootstrap c. Only the replica that serves that Envoy accepts the agent (see xds/agent.go), so Follow searches for
// that replica.
func (a *Agent) Follow(ctx context.Context, c xds.BootstrapConfig) {
	var pauses backoff
	names := resolver{lookup: net.DefaultResolver.LookupHost, lastIPs: map[string][]string{}}
	for last := ""; ctx.Err() == nil; {
		var lasted time.Duration
		addresses := names.resolve(ctx, c.XDSAddresses, last)
		l, err := findReplica(addresses, func(to string) candidateConn { return connect(ctx, c, to) })
		if l != nil {
			began := time.Now()
			err = a.receive(l)
			last, lasted = l.address, time.Since(began)
		}
		pause, report := pauses.nextPause(status.Code(err), lasted)
		if report && ctx.Err() == nil {
			a.log.Warn("the agent gets no credentials, and keeps its current credentials", "err", err)
		}
		a.waitBeforeSearch(ctx, pause)
	}
}

// waitBeforeSearch pauses between two searches for the replica. The pause ends early if a request is waiting for
// credentials.
func (a *Agent) waitBeforeSearch(ctx context.Context, pause time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, pause)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-time.After(minMissInterval):
	}
	select {
	case <-ctx.Done():
	case <-a.Credentials.misses():
	}
}

// backoff chooses the pauses between the attempts to connect.
type backoff struct {
	attempts int // attempts since the last long-lived stream
	failures int // failed attempts since a replica last answered
}

// nextPause returns the pause after a search, and whether to log that the searches keep failing. Reaching the wrong
// replica is not a failure. The next search then follows quickly, because one address may lead to any replica.
func (b *backoff) nextPause(code codes.Code, lasted time.Duration) (pause time.Duration, report bool) {
	const outage, fruitless = 10, 100
	if lasted > 2*connectTimeout || code == codes.Aborted && b.failures >= outage {
		*b = backoff{}
	}
	b.attempts++
	b.failures++
	switch code {
	case codes.Aborted:
		b.failures = 0
		pause, report = min(time.Duration(b.attempts)*10*time.Millisecond, time.Second), b.attempts == fruitless
	case codes.Unimplemented: // The replica runs an earlier release, which serves no credentials.
		pause = min(time.Duration(b.failures)*time.Second, 10*time.Second)
	default:
		pause, report = min(time.Duration(b.failures)*100*time.Millisecond, 2*time.Second), b.failures == outage
	}
	return pause/2 + rand.N(pause/2), report
}

// receive applies the updates from a replica until the stream ends, and then closes the stream.
func (a *Agent) receive(l *replicaStream) error {
	defer l.close()
	var received atomic.Uint64
	go cancelIfSilent(l.stream.Context(), l.conn, a.Credentials.misses(), &received, l.close)
	if a.recentTraffic != nil {
		go a.serveTrafficQueries(l.stream.Context(), l.conn)
	}
	kind := resource.URLs[resource.Secret]
	out := &discoveryv3.DeltaDiscoveryRequest{TypeUrl: kind, InitialResourceVersions: a.Credentials.versions()}
	for {
		_ = l.stream.Send(out) // If Send fails, Recv returns the reason.
		in, err := l.stream.Recv()
		if err != nil {
			return err
		}
		received.Add(1)
		a.apply(in)
		out = &discoveryv3.DeltaDiscoveryRequest{TypeUrl: kind, ResponseNonce: in.GetNonce()}
	}
}

// The agent sends its own probes, because it must leave an unresponsive replica as quickly as its Envoy does, and gRPC
// allows only one keepalive ping every ten seconds.
const probeInterval, probeTimeout = 5 * time.Second, 4 * time.Second

// urgentProbeTimeout replaces probeTimeout while a request waits for credentials, because Envoy may already have moved
// to another replica.
const urgentProbeTimeout = time.Second

// minMissInterval is the minimum time between two probes or searches that are triggered by missing credentials.
const minMissInterval = 250 * time.Millisecond

// cancelIfSilent calls cancel once a replica neither answers a probe nor sends any other message. received counts the
// replica's messages. A value on misses means that a request is waiting for credentials.
func cancelIfSilent(ctx context.Context, conn *grpc.ClientConn, misses <-chan struct{}, received *atomic.Uint64,
	cancel func()) {
	for {
		timeout := probeTimeout
		select {
		case <-ctx.Done():
			return
		case <-misses:
			timeout = urgentProbeTimeout
		case <-time.After(probeInterval):
		}
		before := received.Load()
		if !probeReplica(ctx, conn, timeout, misses) && received.Load() == before {
			cancel()
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(minMissInterval):
		}
	}
}

// probeReplica reports whether a replica answers a health check in time. Any response counts, even Unimplemented. A
// value on misses shortens the timeout.
func probeReplica(ctx context.Context, conn *grpc.ClientConn, timeout time.Duration, misses <-chan struct{}) bool {
	// Set no deadline: gRPC would send it to the replica, whose DeadlineExceeded would count as an answer.
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	answered, end := make(chan struct{}), time.Now().Add(timeout)
	go func() {
		defer close(answered)
		_ = conn.Invoke(ctx, "/grpc.health.v1.Health/Check", &emptypb.Empty{}, &emptypb.Empty{})
	}()
	for {
		select {
		case <-answered:
			return true
		case <-misses:
			end, misses = time.Now().Add(min(time.Until(end), urgentProbeTimeout)), nil
		case <-time.After(time.Until(end)):
			return false
		}
	}
}

func (a *Agent) apply(in *discoveryv3.DeltaDiscoveryResponse) {
	for _, r := range in.GetResources() {
		var s tlsv3.Secret
		// An unreadable secret still replaces the earlier version, so requests that need it are denied.
		if r.GetResource().UnmarshalTo(&s) != nil {
			a.log.Error("credentials cannot be read: report this as a bug", "name", r.GetName())
		}
		a.Credentials.Set(r.GetName(), r.GetVersion(), s.GetGenericSecret().GetSecret().GetInlineBytes())
	}
	for _, name := range in.GetRemovedResources() {
		a.Credentials.Delete(name)
	}
}

// dial connects to a replica. It reads the pod's certificate on every call, because the certificate is renewed.
func dial(c xds.BootstrapConfig, address string) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if c.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		trusted, unread := os.ReadFile(c.CAFile)
		if err := errors.Join(err, unread); err != nil {
			return nil, fmt.Errorf("reading the proxy's certificate: %w", err)
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(trusted)
		transport = credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS13, ServerName: c.ServerName,
			RootCAs:              roots,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }})
	}
	return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(transport), grpc.WithNoProxy())
}
