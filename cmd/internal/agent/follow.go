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

	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Follow keeps the credentials up to date until ctx ends. It connects to the control plane's replicas with the
// addresses and certificate in the bootstrap config of the agent's Envoy. Only the replica to which that Envoy is
// connected accepts the agent (see xds/agent.go), so Follow searches for that replica.
func (a *Agent) Follow(ctx context.Context, c xds.BootstrapConfig) {
	var pauses reconnectBackoff
	names := replicaResolver{lookup: net.DefaultResolver.LookupHost}
	for last := ""; ctx.Err() == nil; {
		var lasted time.Duration
		addresses := names.resolve(ctx, c.XDSAddresses, last)
		l, err := openFirstAcceptedStream(addresses, func(to string) candidateConn { return connectToReplica(ctx, c, to) })
		if l != nil {
			began := time.Now()
			err = a.receiveCredentials(l)
			last, lasted = l.address, time.Since(began)
		}
		pause, report := pauses.nextPause(status.Code(err), lasted)
		if report && ctx.Err() == nil {
			a.log.Warn("the agent gets no credentials, and keeps its current credentials", "err", err)
		}
		a.waitBeforeSearch(ctx, pause)
	}
}

// waitBeforeSearch pauses between two searches for the replica that serves the agent's Envoy. The pause ends early if a
// request is waiting for credentials.
func (a *Agent) waitBeforeSearch(ctx context.Context, pause time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, pause)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-time.After(minUrgentRetryInterval):
	}
	select {
	case <-ctx.Done():
	case <-a.Credentials.missingCredentialsSignal():
	}
}

// reconnectBackoff chooses the pauses between the attempts to connect.
type reconnectBackoff struct {
	attempts int // attempts since the last long-lived stream
	failures int // failed attempts since a replica last answered
}

// nextPause returns the pause before the next search for the replica that serves the agent's Envoy, and whether to log
// that the searches keep failing. The arguments are the gRPC status with which the last attempt ended, and how long its
// stream lasted.
//
// The status Aborted means that a different replica answered. That is not a failure, and the next search follows
// quickly, because the same address may lead to another replica next time.
func (b *reconnectBackoff) nextPause(code codes.Code, streamDuration time.Duration) (pause time.Duration,
	shouldLog bool) {
	const failuresInOutage, attemptsBeforeWarning = 10, 100
	if streamDuration > 2*connectTimeout || code == codes.Aborted && b.failures >= failuresInOutage {
		*b = reconnectBackoff{}
	}
	b.attempts++
	b.failures++
	switch code {
	case codes.Aborted:
		b.failures = 0
		pause, shouldLog = min(time.Duration(b.attempts)*10*time.Millisecond, time.Second),
			b.attempts == attemptsBeforeWarning
	case codes.Unimplemented: // The replica runs an earlier release, which serves no credentials.
		pause = min(time.Duration(b.failures)*time.Second, 10*time.Second)
	default:
		pause, shouldLog = min(time.Duration(b.failures)*100*time.Millisecond, 2*time.Second),
			b.failures == failuresInOutage
	}
	return pause/2 + rand.N(pause/2), shouldLog
}

// receiveCredentials applies the updates from a replica until the stream ends, and then closes the stream.
func (a *Agent) receiveCredentials(l *replicaStream) error {
	defer l.close()
	var received atomic.Uint64
	go cancelIfSilent(l.stream.Context(), l.conn, a.Credentials.missingCredentialsSignal(), &received, l.close)
	if a.recentTraffic != nil {
		go a.serveTrafficQueries(l.stream.Context(), l.conn)
	}
	kind := resource.URLs[resource.Secret]
	out := &discoveryv3.DeltaDiscoveryRequest{TypeUrl: kind, InitialResourceVersions: a.Credentials.versionsToReport()}
	for {
		_ = l.stream.Send(out) // If Send fails, Recv returns the reason.
		in, err := l.stream.Recv()
		if err != nil {
			return err
		}
		received.Add(1)
		a.applySecretUpdates(in)
		out = &discoveryv3.DeltaDiscoveryRequest{TypeUrl: kind, ResponseNonce: in.GetNonce()}
	}
}

// The agent probes its replica with health checks instead of gRPC keepalive pings. The agent must leave an unresponsive
// replica as quickly as Envoy does, and gRPC allows only one ping every ten seconds.
const probeInterval, probeTimeout = 5 * time.Second, 4 * time.Second

// urgentProbeTimeout replaces probeTimeout while a request waits for credentials, because Envoy may already have moved
// to another replica.
const urgentProbeTimeout = time.Second

// minUrgentRetryInterval is the minimum time between two health checks of a replica, or two attempts to connect to one,
// while requests wait for missing credentials.
const minUrgentRetryInterval = 250 * time.Millisecond

// cancelIfSilent probes a replica periodically, and calls cancel once the replica neither answers a probe nor sends any
// other message. The counter argument counts the replica's messages. A value on the channel means that a request is
// waiting for credentials, and starts a probe at once.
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
		case <-time.After(minUrgentRetryInterval):
		}
	}
}

// probeReplica reports whether a replica answers a health check in time. Any response counts, even Unimplemented. A
// value on the channel means that a request is waiting for credentials, and shortens the timeout to urgentProbeTimeout.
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

func (a *Agent) applySecretUpdates(in *discoveryv3.DeltaDiscoveryResponse) {
	for _, r := range in.GetResources() {
		var s tlsv3.Secret
		// An unreadable secret is stored as empty. It still replaces the earlier version, so requests that need it are
		// denied.
		if r.GetResource().UnmarshalTo(&s) != nil {
			a.log.Error("credentials cannot be read: report this as a bug", "name", r.GetName())
		}
		a.Credentials.Set(r.GetName(), r.GetVersion(), s.GetGenericSecret().GetSecret().GetInlineBytes())
	}
	for _, name := range in.GetRemovedResources() {
		a.Credentials.Delete(name)
	}
}

// dialReplica connects to a replica. It reads the pod's certificate on every call, because the certificate is renewed.
func dialReplica(c xds.BootstrapConfig, address string) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if c.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		trusted, unread := os.ReadFile(c.CAFile)
		if err := errors.Join(err, unread); err != nil {
			return nil, fmt.Errorf("reading the proxy's certificate: %w", err)
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(pemfile.Read(trusted).Bundle())
		transport = credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS13, ServerName: c.ServerName,
			RootCAs:              roots,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }})
	}
	return grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(transport), grpc.WithNoProxy())
}
