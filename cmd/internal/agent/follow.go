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
	"slices"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	secretv3 "github.com/envoyproxy/go-control-plane/envoy/service/secret/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// connectTimeout is how long one replica may take to accept a connection.
const connectTimeout = 3 * time.Second

// Follow keeps the credentials current until ctx ends. It reaches the replicas as an Envoy with this bootstrap does.
// Only the replica that serves that Envoy accepts the agent (see xds/agent.go), so it tries one after the other.
func (a *Agent) Follow(ctx context.Context, c xds.BootstrapConfig) {
	var next []string
	var pauses backoff
	for tried := ""; ctx.Err() == nil; {
		if len(next) == 0 {
			next = resolve(ctx, c.XDSAddresses)
			if i := slices.Index(next, tried); i >= 0 { // if it is silent, it would delay the others
				next = append(slices.Delete(next, i, i+1), tried)
			}
		}
		began := time.Now()
		tried, next = next[0], next[1:]
		err := a.receive(ctx, c, tried)
		pause, report := pauses.after(status.Code(err), time.Since(began))
		if report && ctx.Err() == nil {
			a.log.Warn("the agent gets no credentials, and keeps those that it has", "err", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

// resolve returns all addresses of the replicas, in random order. A name that cannot be resolved stays, so that the
// attempt to connect reports why.
func resolve(ctx context.Context, addresses []string) (out []string) {
	for _, address := range addresses {
		host, port, _ := net.SplitHostPort(address)
		ips, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil || len(ips) == 0 {
			out = append(out, address)
		}
		for _, ip := range ips {
			out = append(out, net.JoinHostPort(ip, port))
		}
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}

// backoff chooses the pauses between the attempts to connect.
type backoff struct {
	attempts int // since the last stream that lasted
	failures int // of these, since a replica last answered
}

// after returns the pause after an attempt, and whether it is time to report that none succeeds. A wrong replica is no
// failure, and the next attempt follows quickly, because one address may lead to any replica.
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

// receive applies what one replica sends, until the stream ends.
func (a *Agent) receive(ctx context.Context, c xds.BootstrapConfig, address string) error {
	conn, err := dial(c, address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	slow := time.AfterFunc(connectTimeout, cancel)
	stream, err := secretv3.NewSecretDiscoveryServiceClient(conn).DeltaSecrets(ctx)
	if slow.Stop(); err != nil {
		return fmt.Errorf("connecting to %s: %w", address, err)
	}
	go cancelIfSilent(ctx, conn, cancel)
	if header, _ := stream.Header(); header == nil { // refused: do not send all versions to each wrong replica
		_, err := stream.Recv()
		return err
	}
	kind := resource.URLs[resource.Secret]
	out := &discoveryv3.DeltaDiscoveryRequest{TypeUrl: kind, InitialResourceVersions: a.Credentials.versions()}
	for {
		_ = stream.Send(out) // Recv returns the reason
		in, err := stream.Recv()
		if err != nil {
			return err
		}
		a.apply(in)
		out = &discoveryv3.DeltaDiscoveryRequest{TypeUrl: kind, ResponseNonce: in.GetNonce()}
	}
}

// An agent must leave a silent replica as soon as its Envoy does, and gRPC allows only one ping in ten seconds.
const probeInterval, probeTimeout = 5 * time.Second, 4 * time.Second

// cancelIfSilent calls cancel once a replica does not answer. Any answer counts, even that it has no such service.
func cancelIfSilent(ctx context.Context, conn *grpc.ClientConn, cancel func()) {
	defer cancel()
	for silent := false; !silent; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(probeInterval):
		}
		probe, stop := context.WithCancel(ctx) // a deadline would be sent along, and the replica could answer with it
		timer := time.AfterFunc(probeTimeout, stop)
		err := conn.Invoke(probe, "/grpc.health.v1.Health/Check", &emptypb.Empty{}, &emptypb.Empty{})
		silent = !timer.Stop() && status.Code(err) == codes.Canceled
		stop()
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
