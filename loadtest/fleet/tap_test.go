// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// exchange is one message in either direction.
type exchange struct {
	request  *discovery.DeltaDiscoveryRequest
	response *discovery.DeltaDiscoveryResponse
}

// injected is the prefix of the nonces of responses that the test injected.
const injected = "injected-"

// tap is a proxy between an Envoy and a replica. It records their messages, and can inject responses.
type tap struct {
	discovery.UnimplementedAggregatedDiscoveryServiceServer
	t        testing.TB
	ctx      context.Context // ends when a test has waited too long
	upstream *grpc.ClientConn
	address  string

	mu      sync.Mutex
	streams [][]exchange
	changed chan struct{}                                                       // closed and replaced at each exchange
	down    discovery.AggregatedDiscoveryService_DeltaAggregatedResourcesServer // the current stream
	cut     context.CancelFunc                                                  // ends the current stream
}

// startTap serves proxies whose certificates the authority signed. It connects to the replica with the identity who.
func startTap(ctx context.Context, t testing.TB, authority *pki.Authority, upstream string, who xds.Identity) *tap {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	cert, err := Certificate(authority, key, who)
	must(t, err)
	conn, err := grpc.NewClient(upstream, grpc.WithTransportCredentials(credentials.NewTLS(
		&tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: roots(t, authority),
			ServerName: local.ServerName})))
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	p := &tap{t: t, ctx: ctx, upstream: conn, changed: make(chan struct{})}
	p.address = serve(t, authority, p)
	return p
}

// serve runs an xDS server for proxies of the authority until the test ends.
func serve(t testing.TB, authority *pki.Authority, ads discovery.AggregatedDiscoveryServiceServer) (address string) {
	certFile, keyFile, err := authority.Issue(t.TempDir(), "server", []string{local.ServerName}, nil, false, true)
	must(t, err)
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	must(t, err)
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	g := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{
		Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert,
		ClientCAs: roots(t, authority),
	})))
	discovery.RegisterAggregatedDiscoveryServiceServer(g, ads)
	done := make(chan error, 1)
	go func() { done <- g.Serve(lis) }()
	t.Cleanup(func() { g.Stop(); <-done })
	return lis.Addr().String()
}

func roots(t testing.TB, authority *pki.Authority) *x509.CertPool {
	raw, err := os.ReadFile(authority.CertFile())
	must(t, err)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(raw)
	return pool
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// DeltaAggregatedResources relays one stream.
func (p *tap) DeltaAggregatedResources(down discovery.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	ctx, cancel := context.WithCancel(down.Context())
	defer cancel()
	up, err := discovery.NewAggregatedDiscoveryServiceClient(p.upstream).DeltaAggregatedResources(
		metadata.NewOutgoingContext(ctx, directoryHeader(ctx)))
	if err != nil {
		return err
	}
	p.mu.Lock()
	stream := len(p.streams)
	p.streams = append(p.streams, nil)
	p.down, p.cut = down, cancel
	p.mu.Unlock()
	go func() {
		defer cancel()
		for {
			r, err := down.Recv()
			if err != nil {
				return
			}
			p.mu.Lock()
			p.record(stream, exchange{request: r})
			p.mu.Unlock()
			if !strings.HasPrefix(r.ResponseNonce, injected) && up.Send(r) != nil {
				return
			}
		}
	}()
	for {
		r, err := up.Recv()
		if err != nil {
			return err
		}
		if err := p.respond(ctx, r); err != nil {
			return err
		}
	}
}

// directoryHeader returns the header by which the proxy of a stream asks for directories.
func directoryHeader(ctx context.Context) metadata.MD {
	return metadata.MD{xds.DirectoryHeader: metadata.ValueFromIncomingContext(ctx, xds.DirectoryHeader)}
}

// respond sends a response to the Envoy, either from the replica or from the test. It sends nothing once ctx has ended.
func (p *tap) respond(ctx context.Context, r *discovery.DeltaDiscoveryResponse) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	p.record(len(p.streams)-1, exchange{response: r})
	return p.down.Send(r)
}

func (p *tap) record(stream int, e exchange) {
	p.streams[stream] = append(p.streams[stream], e)
	close(p.changed)
	p.changed = make(chan struct{})
}

// reconnect ends the current stream, once the Envoy has answered all responses, and waits for the next one.
func (p *tap) reconnect() {
	p.lockWhen("the Envoy has answered", answered)
	streams := len(p.streams)
	p.cut()
	p.mu.Unlock()
	p.until("the Envoy reconnects", func([]exchange) bool { return len(p.streams) > streams })
}

// until waits for a condition on the current stream.
func (p *tap) until(what string, ok func([]exchange) bool) {
	p.t.Helper()
	p.lockWhen(what, ok)
	p.mu.Unlock()
}

// lockWhen waits for a condition on the current stream and returns with p.mu locked, which holds back all messages.
func (p *tap) lockWhen(what string, ok func([]exchange) bool) {
	p.t.Helper()
	for {
		p.mu.Lock()
		if len(p.streams) > 0 && ok(p.streams[len(p.streams)-1]) {
			return
		}
		changed := p.changed
		p.mu.Unlock()
		select {
		case <-changed:
		case <-p.ctx.Done():
			p.mu.Lock()
			defer p.mu.Unlock()
			p.t.Fatalf("timed out waiting until %s\n%s", what, strings.Join(transcript(p.streams), "\n"))
		}
	}
}

// replay sends a proxy the responses that an Envoy received, stream by stream, and records the proxy's requests.
type replay struct {
	discovery.UnimplementedAggregatedDiscoveryServiceServer
	responses [][]exchange

	mu     sync.Mutex
	said   [][]exchange
	header metadata.MD   // see directoryHeader
	done   chan struct{} // closed after the last stream
}

// DeltaAggregatedResources serves one stream. It sends an additional last response, whose ACK shows that the proxy has
// answered all others.
func (r *replay) DeltaAggregatedResources(s discovery.AggregatedDiscoveryService_DeltaAggregatedResourcesServer) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	stream := len(r.said)
	r.said, r.header = append(r.said, nil), directoryHeader(s.Context())
	const end = "end"
	last := exchange{response: &discovery.DeltaDiscoveryResponse{TypeUrl: resource.URLs[resource.Listener], Nonce: end}}
	for _, e := range append(slices.Clone(r.responses[stream]), last) {
		if e.response == nil {
			continue
		}
		if err := s.Send(e.response); err != nil {
			return err
		}
	}
	for {
		q, err := s.Recv()
		if err != nil {
			return err
		}
		if q.ResponseNonce == end {
			break
		}
		r.said[stream] = append(r.said[stream], exchange{request: q})
	}
	if len(r.said) == len(r.responses) {
		close(r.done)
		<-s.Context().Done()
	}
	return nil
}
