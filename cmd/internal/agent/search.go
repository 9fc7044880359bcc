// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	secretv3 "github.com/envoyproxy/go-control-plane/envoy/service/secret/v3"
	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/xds"
)

const (
	// connectTimeout is how long one replica may take to accept a connection.
	connectTimeout = 3 * time.Second
	// dialStagger is how long the agent waits for one replica before it also dials the next. The delay is short,
	// because the agent gets its credentials from a replica, and Envoy's auth checks block until then.
	dialStagger = 250 * time.Millisecond
	// repeatLookupTimeout limits the wait for the DNS lookup of a host that was resolved before.
	repeatLookupTimeout = 500 * time.Millisecond
)

// replicaStream is an SDS stream that a replica has accepted.
type replicaStream struct {
	address string
	conn    *grpc.ClientConn
	stream  secretv3.SecretDiscoveryService_DeltaSecretsClient
	close   func()
}

// replicaResolver finds the addresses of the replicas.
type replicaResolver struct {
	lookup  func(ctx context.Context, host string) ([]string, error)
	running singleflight.Group
	lastIPs sync.Map // the last DNS result for each host
}

// lookupIPs returns the IP addresses of a host. A node failure may also take down a DNS server, so for a host that was
// resolved before, lookupIPs waits only briefly and then uses the previous result. The lookup goes on, so that even a
// slow DNS server can supply new addresses.
func (r *replicaResolver) lookupIPs(ctx context.Context, host string) []string {
	var limit <-chan time.Time
	if _, known := r.lastIPs.Load(host); known {
		limit = time.After(repeatLookupTimeout)
	}
	select {
	case <-limit:
	case <-r.running.DoChan(host, func() (any, error) {
		ips, err := r.lookup(ctx, host)
		if err == nil {
			r.lastIPs.Store(host, ips)
		}
		return nil, err
	}):
	}
	last, _ := r.lastIPs.Load(host)
	ips, _ := last.([]string)
	return ips
}

// resolve returns the addresses of all replicas in random order, with the address given as last moved to the end. A
// hostname that cannot be resolved is returned as it is, so that the connection attempt reports the error.
func (r *replicaResolver) resolve(ctx context.Context, addresses []string, last string) (out []string) {
	for _, address := range addresses {
		host, port, _ := net.SplitHostPort(address)
		ips := r.lookupIPs(ctx, host)
		if len(ips) == 0 {
			out = append(out, address)
		}
		for _, ip := range ips {
			out = append(out, net.JoinHostPort(ip, port))
		}
	}
	// A single address may be a load balancer, so try it three times. If one connection reaches an unresponsive
	// replica, the next may reach a healthy one.
	if len(out) == 1 {
		return slices.Repeat(out, 3)
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	if i := slices.Index(out, last); i >= 0 {
		out = append(slices.Delete(out, i, i+1), last)
	}
	return out
}

// candidateConn is a connection to a replica on which no stream is open yet.
type candidateConn struct {
	open  func() (*replicaStream, error) // opens the stream; closes the connection if the replica refuses
	close func()
}

// openFirstAcceptedStream tries each address once, and returns the first stream that a replica accepts. If all attempts
// fail, it prefers to return the error of a replica that refused the agent. It dials several addresses concurrently,
// but opens one stream at a time: two addresses may lead to the same replica, which closes an agent's older stream when
// a newer one opens.
func openFirstAcceptedStream(addresses []string, connect func(address string) candidateConn) (_ *replicaStream,
	err error) {
	candidates, over := make(chan candidateConn), make(chan struct{})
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
			addresses, pending, next = addresses[1:], pending+1, time.After(dialStagger)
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

// connectToReplica dials a replica, and waits until the connection is ready or has failed.
func connectToReplica(ctx context.Context, c xds.BootstrapConfig, address string) candidateConn {
	conn, err := dialReplica(c, address)
	if err != nil {
		return failedCandidate(err)
	}
	limited, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn.Connect()
	for s := conn.GetState(); s != connectivity.Ready && s != connectivity.TransientFailure; s = conn.GetState() {
		if !conn.WaitForStateChange(limited, s) {
			_ = conn.Close()
			return failedCandidate(fmt.Errorf("connecting to %s: %w", address, limited.Err()))
		}
	}
	return candidateConn{func() (*replicaStream, error) { return openReplicaStream(ctx, conn, address) },
		func() { _ = conn.Close() }}
}

// failedCandidate returns a candidateConn whose open function returns err.
func failedCandidate(err error) candidateConn {
	return candidateConn{func() (*replicaStream, error) { return nil, err }, func() {}}
}

// openReplicaStream implements candidateConn.open. If the connection has failed, it returns the reason.
func openReplicaStream(ctx context.Context, conn *grpc.ClientConn, address string) (_ *replicaStream, err error) {
	ctx, cancel := context.WithCancel(ctx)
	l := &replicaStream{address: address, conn: conn, close: func() { cancel(); _ = conn.Close() }}
	slow := time.AfterFunc(connectTimeout, cancel)
	defer slow.Stop()
	if l.stream, err = secretv3.NewSecretDiscoveryServiceClient(conn).DeltaSecrets(ctx); err != nil {
		l.close()
		return nil, fmt.Errorf("connecting to %s: %w", address, err)
	}
	// Wait for the response header before sending the first request: if there is no header, the replica has refused the
	// stream. The first request lists all resource versions, and would be wasted on such a replica.
	if header, _ := l.stream.Header(); header == nil {
		defer l.close()
		_, err := l.stream.Recv()
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	return l, nil
}
