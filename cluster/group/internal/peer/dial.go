// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
)

// lastAddress is the address at which a peer's name was last reached. A failover needs new connections, and the node
// that was lost may also have run a name server.
type lastAddress struct {
	ipPort  string
	replica string // the SPIFFE ID of the peer, because a wildcard in a certificate covers other replicas too
	// nameIsWrong means that the last dial succeeded with the address, but not with the name.
	nameIsWrong atomic.Bool
	lingers     atomic.Bool // an attempt at the address goes on after its dial has returned
}

var errOtherReplica = errors.New("the address now belongs to another replica")

// target describes a connection to a peer.
type target struct {
	hostport, protocol string
	timeout            time.Duration
	greet              func(*tls.Conn) error // runs after the TLS handshake; may be nil
}

// attempt is the result of dialing one address.
type attempt struct {
	conn *tls.Conn
	err  error
}

// dial opens a TLS connection to a replica's peer port. It dials the name and its last address at the same time, and
// returns the first connection that works. The slower attempt continues until ctx ends or it times out, so that a slow
// name server still corrects the address. Only one attempt per address may continue, because each holds a socket.
func (s *Self) dial(ctx context.Context, t target) (*tls.Conn, error) {
	known, ok := s.lastAddresses.Load(t.hostport)
	if !ok {
		return s.connect(ctx, t, nil)
	}
	last := known.(*lastAddress)
	byName, byAddress := make(chan attempt, 1), make(chan attempt, 1)
	try := func(ctx context.Context, at *lastAddress, result chan<- attempt) {
		conn, err := s.connect(ctx, t, at)
		result <- attempt{conn, err}
	}
	addressCtx, abandon := context.WithCancel(ctx)
	go try(ctx, nil, byName)
	go func() { defer abandon(); try(addressCtx, last, byAddress) }()
	var named attempt
	select {
	case old := <-byAddress:
		if old.err == nil {
			go discard(byName)
			return old.conn, nil
		}
		last.nameIsWrong.Store(false)
		named = <-byName
		return named.conn, named.err
	case named = <-byName:
	}
	// If DNS says that the pod is gone or elsewhere, its old address is probably silent. Waiting for it would delay the
	// next lookup, which may find the new pod.
	dns, failed := errors.AsType[*net.DNSError](named.err)
	if named.err == nil || (!failed || dns.IsNotFound) && !last.nameIsWrong.Load() {
		if last.lingers.Swap(true) {
			abandon()
			go discard(byAddress)
			return named.conn, named.err
		}
		go func() {
			last.nameIsWrong.Store(discard(byAddress) && named.err != nil)
			last.lingers.Store(false)
		}()
		return named.conn, named.err
	}
	if old := <-byAddress; old.err == nil {
		return old.conn, nil
	}
	last.nameIsWrong.Store(false)
	return nil, named.err
}

// discard waits for an attempt, closes its connection, and reports whether it had one.
func discard(result <-chan attempt) bool {
	a := <-result
	if a.err == nil {
		_ = a.conn.Close()
	}
	return a.err == nil
}

// connect connects to a peer at its last address. If last is nil, it dials the name and remembers the address.
func (s *Self) connect(ctx context.Context, t target, last *lastAddress) (*tls.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	host, _, err := net.SplitHostPort(t.hostport)
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", t.hostport, err)
	}
	address := t.hostport
	if last != nil {
		address = last.ipPort
	}
	raw, err := s.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, s.Certs.ClientConfig(host, t.protocol))
	if err := t.handshake(ctx, conn, last); err != nil {
		_, foreign := errors.AsType[*tls.CertificateVerificationError](err)
		if foreign || errors.Is(err, errOtherReplica) {
			s.lastAddresses.CompareAndDelete(t.hostport, last)
		}
		return nil, errors.Join(err, raw.Close())
	}
	at, isTCP := raw.RemoteAddr().(*net.TCPAddr)
	if replica := replicaOf(conn); last == nil && isTCP && replica != "" && at.String() != t.hostport {
		s.lastAddresses.Store(t.hostport, &lastAddress{ipPort: at.String(), replica: replica})
	}
	return conn, nil
}

// handshake checks that a new connection leads to the target.
func (t target) handshake(ctx context.Context, conn *tls.Conn, last *lastAddress) error {
	if err := conn.HandshakeContext(ctx); err != nil {
		return err
	}
	switch got := conn.ConnectionState().NegotiatedProtocol; {
	case last != nil && replicaOf(conn) != last.replica:
		return errOtherReplica
	case got != t.protocol:
		return fmt.Errorf("%s does not speak %s (it offers %q): it is not the peer port of a replica", t.hostport,
			t.protocol, got)
	case t.greet != nil:
		return t.greet(conn)
	}
	return nil
}

// replicaOf returns the SPIFFE ID of the replica at the other end, or "" if its certificate is valid for any replica.
func replicaOf(conn *tls.Conn) string {
	for _, u := range conn.ConnectionState().PeerCertificates[0].URIs {
		if strings.HasPrefix(u.String(), pki.ReplicaURI("")) {
			return u.String()
		}
	}
	return ""
}
