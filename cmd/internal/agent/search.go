// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	secretv3 "github.com/envoyproxy/go-control-plane/envoy/service/secret/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/xds"
)

const (
	// connectTimeout is how long one replica may take to accept a connection.
	connectTimeout = 3 * time.Second
	// headStart is how long the agent waits for one replica before it also tries the next. Requests wait for credentials
	// meanwhile, so a silent replica must not hold up the search.
	headStart = 250 * time.Millisecond
	// lookupTimeout is how long DNS may take to answer for a host whose addresses are known.
	lookupTimeout = 500 * time.Millisecond
)

// link is a stream that a replica has accepted.
type link struct {
	address string
	conn    *grpc.ClientConn
	stream  secretv3.SecretDiscoveryService_DeltaSecretsClient
	close   func()
}

// resolver finds the addresses of the replicas.
type resolver struct {
	lookup func(ctx context.Context, host string) ([]string, error)
	known  map[string][]string // the last answer for each host
}

// ipsOf returns the addresses of a host. A lost node may take a DNS server along, so it does not wait long for a host
// that it has resolved before.
func (r *resolver) ipsOf(ctx context.Context, host string) []string {
	if len(r.known[host]) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
	}
	ips, err := r.lookup(ctx, host)
	if err != nil { // The next lookup may take its time, or a slow server would never correct these.
		ips = r.known[host]
		delete(r.known, host)
		return ips
	}
	r.known[host] = ips
	return ips
}

// resolve returns all addresses of the replicas, in random order but with last at the end. A name that cannot be
// resolved stays, so that the attempt to connect reports why.
func (r *resolver) resolve(ctx context.Context, addresses []string, last string) (out []string) {
	for _, address := range addresses {
		host, port, _ := net.SplitHostPort(address)
		ips := r.ipsOf(ctx, host)
		if len(ips) == 0 {
			out = append(out, address)
		}
		for _, ip := range ips {
			out = append(out, net.JoinHostPort(ip, port))
		}
	}
	if len(out) == 1 { // It may be a load balancer, which sends one connection to a silent replica, and the next not.
		return slices.Repeat(out, 3)
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	if i := slices.Index(out, last); i >= 0 {
		out = append(slices.Delete(out, i, i+1), last)
	}
	return out
}

// candidate is a connection to a replica that was not asked yet.
type candidate struct {
	open  func() (*link, error) // asks it to accept the agent, and closes the connection if it does not
	close func()
}

// search tries each address once, and returns the first link. If there is none, it prefers the error of a replica that
// has refused the agent. It connects to several at once, but asks one at a time: two addresses may lead to one replica,
// which keeps only the last stream.
func search(addresses []string, connect func(address string) candidate) (_ *link, err error) {
	candidates, over := make(chan candidate), make(chan struct{})
	defer close(over)
	try := func(address string) {
		c := connect(address)
		select {
		case candidates <- c:
		case <-over:
			c.close()
		}
	}
	for pending := 0; len(addresses) > 0 || pending > 0; {
		var next <-chan time.Time
		if len(addresses) > 0 {
			go try(addresses[0])
			addresses, pending, next = addresses[1:], pending+1, time.After(headStart)
		}
		select {
		case c := <-candidates:
			l, refusal := c.open()
			pending--
			if refusal == nil {
				return l, nil
			}
			if status.Code(err) != codes.Aborted {
				err = refusal
			}
		case <-next:
		}
	}
	return nil, err
}

// connect waits until a connection to a replica is made, or has failed.
func connect(ctx context.Context, c xds.BootstrapConfig, address string) candidate {
	conn, err := dial(c, address)
	if err != nil {
		return failed(err)
	}
	limited, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn.Connect()
	for s := conn.GetState(); s != connectivity.Ready && s != connectivity.TransientFailure; s = conn.GetState() {
		if !conn.WaitForStateChange(limited, s) {
			_ = conn.Close()
			return failed(fmt.Errorf("connecting to %s: %w", address, limited.Err()))
		}
	}
	return candidate{func() (*link, error) { return open(ctx, conn, address) }, func() { _ = conn.Close() }}
}

// failed returns the candidate of a connection that could not be made.
func failed(err error) candidate {
	return candidate{func() (*link, error) { return nil, err }, func() {}}
}

// open implements candidate.open. If the connection has failed, it returns the reason.
func open(ctx context.Context, conn *grpc.ClientConn, address string) (_ *link, err error) {
	ctx, cancel := context.WithCancel(ctx)
	l := &link{address: address, conn: conn, close: func() { cancel(); _ = conn.Close() }}
	slow := time.AfterFunc(connectTimeout, cancel)
	defer slow.Stop()
	if l.stream, err = secretv3.NewSecretDiscoveryServiceClient(conn).DeltaSecrets(ctx); err != nil {
		l.close()
		return nil, fmt.Errorf("connecting to %s: %w", address, err)
	}
	if header, _ := l.stream.Header(); header == nil { // It is refused: do not send all versions to each wrong replica.
		defer l.close()
		_, err := l.stream.Recv()
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	return l, nil
}
