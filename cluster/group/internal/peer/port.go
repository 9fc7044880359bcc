package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/handshake"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// Application protocols (ALPN) of the peer port.
const (
	protocolRaft = "fleetgate-raft"
	protocolRPC  = "fleetgate-rpc"
)

// RaftTimeout is how long a Raft connection may go without progress.
const RaftTimeout = 10 * time.Second

// handshakeRequest is the first message on a Raft connection. It names the dialing replica and the replica that the
// dialer expects to reach.
type handshakeRequest struct {
	Cluster string `json:"cluster"`
	From    string `json:"from"` // replica id
	To      string `json:"to"`   // address with incarnation
}

// Self holds this replica's identity, and the settings with which it connects to its peers.
type Self struct {
	ID      string
	Address string        // host:port#incarnation, where the incarnation identifies the disk; empty if not listening
	Cluster func() string // returns the name of the replica's group, or "" if it is not known yet
	Certs   *pki.Source
	Network Network
	Log     *slog.Logger
	Called  func(from string) // called with the replica ID of each accepted call; may be nil

	lastAddresses *sync.Map // a *lastAddress for each host:port; shared by a Port and its Caller
}

// Port is the peer port: a single listener that requires mutual TLS 1.3 with certificates from the peer CA. ALPN
// separates Raft connections from calls.
type Port struct {
	Self
	listener  net.Listener
	raftConns *ConnQueue
	rpcConns  *ConnQueue

	mu         sync.Mutex
	conns      map[net.Conn]bool // the accepted connections that are still open
	handshakes handshake.Limiter
	closed     bool
	work       sync.WaitGroup
}

// Listen opens the peer port at host:port.
func Listen(self Self, address string) (*Port, error) {
	l, err := self.Network.Listen(address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("listening for peers on %s: %w: stop the process that uses the port, or choose "+
			"another port", address, ErrPortInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("listening for peers on %s: %w: choose an address of this machine", address, err)
	}
	self.lastAddresses = new(sync.Map)
	p := &Port{Self: self, listener: l, conns: map[net.Conn]bool{}}
	p.raftConns, p.rpcConns = NewConnQueue(self.Address), NewConnQueue(self.Address)
	p.work.Go(p.accept)
	return p, nil
}

// Raft returns the listener of the Raft connections that have passed the handshake.
func (p *Port) Raft() net.Listener { return p.raftConns }

func (p *Port) accept() {
	for {
		raw, err := p.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			p.Log.Warn("cannot accept a connection of another replica", "err", err)
			time.Sleep(50 * time.Millisecond) // most likely out of file descriptors: do not spin
			continue
		}
		c := &trackedConn{Conn: raw, onClose: p.untrackConn}
		if !p.trackConn(c) {
			_ = c.Close()
			return
		}
		p.work.Go(func() { p.admitConn(c) })
	}
}

func (p *Port) trackConn(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return false
	}
	p.conns[c] = true
	return true
}

func (p *Port) untrackConn(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
}

// admitConn performs the TLS handshake and, on a Raft connection, checks the handshakeRequest. It then queues the
// connection for Raft or for the RPC server, or closes it after a failure.
func (p *Port) admitConn(raw net.Conn) {
	c := tls.Server(raw, p.Certs.ServerConfig(protocolRaft, protocolRPC))
	end := p.handshakes.Begin(raw)
	err := p.handshake(c)
	end()
	if err != nil {
		p.Log.Warn("rejected a connection of another replica", "from", raw.RemoteAddr().String(), "err", err)
		_ = c.Close()
		return
	}
	to := p.rpcConns
	if c.ConnectionState().NegotiatedProtocol == protocolRaft {
		to = p.raftConns
	}
	if !to.Put(c) {
		_ = c.Close()
	}
}

func (p *Port) handshake(c *tls.Conn) error {
	if err := c.SetDeadline(time.Now().Add(handshake.Timeout)); err != nil {
		return err
	}
	if err := c.Handshake(); err != nil {
		return fmt.Errorf("TLS: %w", err)
	}
	if c.ConnectionState().NegotiatedProtocol == protocolRaft {
		var g handshakeRequest
		if err := readFrame(c, &g); err != nil {
			return fmt.Errorf("reading the handshake: %w", err)
		}
		reason := p.rejectReason(g, c.ConnectionState().PeerCertificates[0])
		if err := writeFrame(c, reason); err != nil {
			return fmt.Errorf("answering the handshake: %w", err)
		}
		if reason != "" {
			return errors.New(reason)
		}
	}
	return c.SetDeadline(time.Time{})
}

// rejectReason returns the reason to reject a handshakeRequest, "" if there is none.
func (p *Port) rejectReason(g handshakeRequest, cert *x509.Certificate) string {
	mine := p.Cluster()
	switch {
	case mine == "":
		return fmt.Sprintf("%s is not a member of a group yet", p.ID)
	case g.Cluster != mine:
		return fmt.Sprintf("%s belongs to group %s, but %s belongs to group %q", p.ID, mine, g.From, g.Cluster)
	case g.To != p.Address:
		return fmt.Sprintf("the connection is for %s, but this is %s: the disk was replaced", g.To, p.Address)
	}
	return CertificateMismatch(cert, g.From)
}

// CertificateMismatch returns the reason why a certificate is not valid for the replica with the given ID, or "" if it
// is valid. A certificate without a SPIFFE ID is valid for any replica, because the peer CA signs only for replicas. A
// certificate whose SPIFFE ID is not a replica's, such as a proxy's, is valid for no replica.
func CertificateMismatch(cert *x509.Certificate, id string) string {
	for _, u := range cert.URIs {
		pod, isReplica := strings.CutPrefix(u.String(), pki.ReplicaURI(""))
		if u.Scheme != "spiffe" {
			continue
		}
		if !isReplica || id != "" && pod != PodOf(id) {
			return fmt.Sprintf("the certificate is for %s, not for replica %s", u, id)
		}
	}
	return ""
}

// PodOf returns the pod name in a replica ID, which has the form POD-INCARNATION. The incarnation identifies the
// replica's disk. An ID without that suffix is returned unchanged.
func PodOf(id string) string {
	if pod, ok := store.PodOf(id); ok {
		return pod
	}
	return id
}

// HostPort returns the host:port of an address of the form host:port#incarnation.
func HostPort(address string) string {
	hostport, _, _ := strings.Cut(address, "#")
	return hostport
}

// DialRaft opens a Raft connection to the replica at host:port#incarnation.
func (p *Port) DialRaft(ctx context.Context, address string) (net.Conn, error) {
	c, err := p.dial(ctx, target{HostPort(address), protocolRaft, RaftTimeout, func(c *tls.Conn) error {
		if err := p.requestHandshake(c, address); err != nil {
			return fmt.Errorf("handshake with %s: %w", address, err)
		}
		return nil
	}})
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (p *Port) requestHandshake(c *tls.Conn, address string) error {
	if err := c.SetDeadline(time.Now().Add(RaftTimeout)); err != nil {
		return err
	}
	if err := writeFrame(c, handshakeRequest{Cluster: p.Cluster(), From: p.ID, To: address}); err != nil {
		return err
	}
	var reason string
	if err := readFrame(c, &reason); err != nil {
		return err
	}
	if reason != "" {
		return errors.New(reason)
	}
	return c.SetDeadline(time.Time{})
}

// Close stops listening and closes every accepted connection.
func (p *Port) Close() error {
	err := p.listener.Close()
	p.mu.Lock()
	p.closed = true
	var open []net.Conn
	for c := range p.conns {
		open = append(open, c)
	}
	p.mu.Unlock()
	for _, c := range open {
		_ = c.Close()
	}
	_ = p.raftConns.Close()
	_ = p.rpcConns.Close()
	p.work.Wait()
	return err
}

// trackedConn is an accepted connection that calls onClose when it is closed.
type trackedConn struct {
	net.Conn
	once    sync.Once
	onClose func(net.Conn)
}

func (t *trackedConn) Close() error {
	t.once.Do(func() { t.onClose(t) })
	return t.Conn.Close()
}

// ConnQueue is a net.Listener whose Accept returns the connections that are passed to Put.
type ConnQueue struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
	addr  namedAddr
}

// NewConnQueue returns an empty ConnQueue whose Addr is addr.
func NewConnQueue(addr string) *ConnQueue {
	return &ConnQueue{conns: make(chan net.Conn), done: make(chan struct{}), addr: namedAddr(addr)}
}

// Put hands c to Accept, and blocks until Accept takes it. It returns false if the queue is closed first.
func (q *ConnQueue) Put(c net.Conn) bool {
	select {
	case q.conns <- c:
		return true
	case <-q.done:
		return false
	}
}

// Accept implements net.Listener.
func (q *ConnQueue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (q *ConnQueue) Close() error {
	q.once.Do(func() { close(q.done) })
	return nil
}

// Addr implements net.Listener.
func (q *ConnQueue) Addr() net.Addr { return q.addr }

// namedAddr is a net.Addr that holds a DNS name instead of an IP address. Raft stores addresses in its log, and a
// stored IP address would become wrong when the pod is replaced.
type namedAddr string

func (namedAddr) Network() string  { return "tcp" }
func (n namedAddr) String() string { return string(n) }
