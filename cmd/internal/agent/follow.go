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

// Follow keeps the credentials current until ctx ends. It reaches the replicas as an Envoy with this bootstrap does.
// Only the replica that serves that Envoy accepts the agent (see xds/agent.go), so it searches for that one.
func (a *Agent) Follow(ctx context.Context, c xds.BootstrapConfig) {
	var pauses backoff
	names := resolver{lookup: net.DefaultResolver.LookupHost, known: map[string][]string{}}
	for last := ""; ctx.Err() == nil; {
		var lasted time.Duration
		addresses := names.resolve(ctx, c.XDSAddresses, last)
		l, err := search(addresses, func(to string) candidate { return connect(ctx, c, to) })
		if l != nil {
			began := time.Now()
			err = a.receive(l)
			last, lasted = l.address, time.Since(began)
		}
		pause, report := pauses.after(status.Code(err), lasted)
		if report && ctx.Err() == nil {
			a.log.Warn("the agent gets no credentials, and keeps its current credentials", "err", err)
		}
		a.rest(ctx, pause)
	}
}

// rest waits between two searches. A request that waits for credentials cuts that short.
func (a *Agent) rest(ctx context.Context, pause time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, pause)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-time.After(missGap):
	}
	select {
	case <-ctx.Done():
	case <-a.Credentials.misses():
	}
}

// backoff chooses the pauses between the attempts to connect.
type backoff struct {
	attempts int // number of attempts since the last stream that lasted
	failures int // failed attempts since a replica last answered
}

// after returns the pause after a search, and whether it is time to report that none succeeds. A wrong replica is no
// failure, and the next search follows quickly, because one address may lead to any replica.
func (b *backoff) after(code codes.Code, lasted time.Duration) (pause time.Duration, report bool) {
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
	case codes.Unimplemented: // an earlier release, which has no credentials
		pause = min(time.Duration(b.failures)*time.Second, 10*time.Second)
	default:
		pause, report = min(time.Duration(b.failures)*100*time.Millisecond, 2*time.Second), b.failures == outage
	}
	return pause/2 + rand.N(pause/2), report
}

// receive applies what a replica sends, until the stream ends. It closes the link.
func (a *Agent) receive(l *link) error {
	defer l.close()
	var received atomic.Uint64
	go cancelIfSilent(l.stream.Context(), l.conn, a.Credentials.misses(), &received, l.close)
	if a.recent != nil {
		go a.answerQuestions(l.stream.Context(), l.conn)
	}
	kind := resource.URLs[resource.Secret]
	out := &discoveryv3.DeltaDiscoveryRequest{TypeUrl: kind, InitialResourceVersions: a.Credentials.versions()}
	for {
		_ = l.stream.Send(out) // Recv returns the reason
		in, err := l.stream.Recv()
		if err != nil {
			return err
		}
		received.Add(1)
		a.apply(in)
		out = &discoveryv3.DeltaDiscoveryRequest{TypeUrl: kind, ResponseNonce: in.GetNonce()}
	}
}

// An agent must leave a silent replica as soon as its Envoy does, and gRPC allows only one ping in ten seconds.
const probeInterval, probeTimeout = 5 * time.Second, 4 * time.Second

// hurriedTimeout replaces probeTimeout once a request waits for credentials: Envoy may have left already.
const hurriedTimeout = time.Second

// missGap is the shortest time between two probes or searches that requests cause.
const missGap = 250 * time.Millisecond

// cancelIfSilent calls cancel once a replica neither answers a probe nor sends anything else, which received counts. A
// value in misses means that a request waits for credentials.
func cancelIfSilent(ctx context.Context, conn *grpc.ClientConn, misses <-chan struct{}, received *atomic.Uint64,
	cancel func()) {
	for {
		timeout := probeTimeout
		select {
		case <-ctx.Done():
			return
		case <-misses:
			timeout = hurriedTimeout
		case <-time.After(probeInterval):
		}
		before := received.Load()
		if !answers(ctx, conn, timeout, misses) && received.Load() == before {
			cancel()
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(missGap):
		}
	}
}

// answers probes a replica. Any answer counts, even that it has no such service. A miss shortens the timeout.
func answers(ctx context.Context, conn *grpc.ClientConn, timeout time.Duration, misses <-chan struct{}) bool {
	ctx, stop := context.WithCancel(ctx) // A deadline would be sent along, and the replica could answer with it.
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
			end, misses = time.Now().Add(min(time.Until(end), hurriedTimeout)), nil
		case <-time.After(time.Until(end)):
			return false
		}
	}
}

func (a *Agent) apply(in *discoveryv3.DeltaDiscoveryResponse) {
	for _, r := range in.GetResources() {
		var s tlsv3.Secret
		if r.GetResource().UnmarshalTo(&s) != nil { // it still replaces the earlier version, and admits nobody
			a.log.Error("credentials cannot be read: report this as a bug", "name", r.GetName())
		}
		a.Credentials.Set(r.GetName(), r.GetVersion(), s.GetGenericSecret().GetSecret().GetInlineBytes())
	}
	for _, name := range in.GetRemovedResources() {
		a.Credentials.Delete(name)
	}
}

// dial reads the pod's certificate anew, because it is renewed.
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
