package group

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// errStaleConn means that a message was not sent, because its connection was closed while it was idle.
var errStaleConn = errors.New("the connection was closed while it was idle")

// streamLayer implements raft.StreamLayer. It detects stalled connections, and so works around three problems in Raft's
// transport:
//
//   - The transport keeps idle connections forever, and each connection to a dead peer costs a timeout or an election.
//
// So streamLayer closes all connections to a peer if one fails, and reuses no connection after a long silence.
//   - The timeout for a snapshot is ten seconds per 256 KiB, which adds up to hours, and the follower waits without a
//
// limit. During that time the leader sends no entries to that follower, and the follower neither votes nor stands
// for election.
//   - The timeout for any other message is ten seconds in total, which is too short for a large message on a slow link.
type streamLayer struct {
	net.Listener
	dial func(address string) (net.Conn, error)

	mu     sync.Mutex
	peers  map[raft.ServerAddress]*peerConns
	closed bool
}

// peerConns are the connections that this replica has dialed to one peer. streamLayer.mu guards the fields.
type peerConns struct {
	open       []*outboundConn
	dialedAt   time.Time // when the newest connection was established
	lastReadAt time.Time // when data last arrived on any of the connections
}

func newStreamLayer(l net.Listener, dial func(address string) (net.Conn, error)) *streamLayer {
	return &streamLayer{Listener: l, dial: dial, peers: map[raft.ServerAddress]*peerConns{}}
}

// transport returns Raft's transport over this stream layer.
func (s *streamLayer) transport(log *slog.Logger) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: s, MaxPool: 3, Timeout: peer.RaftTimeout, Logger: bridge(log), MsgpackUseNewTimeFormat: true,
		// Raft's pipeline deadlocks if a follower rejects an entry while two more are in flight: replication to that
		// follower stops forever, heartbeats continue, and Shutdown never returns. With one request at a time there is
		// no pipeline, and concurrent proposals share a request anyway.
		MaxRPCsInFlight: 1})
}

// Accept implements net.Listener.
func (s *streamLayer) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &inboundConn{Conn: c}, nil
}

// Dial implements raft.StreamLayer.
func (s *streamLayer) Dial(to raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	conn, err := s.dial(string(to))
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		abortConn(conn)
		return nil, ErrClosed
	}
	p := s.peers[to]
	if p == nil {
		p = &peerConns{}
		s.peers[to] = p
	}
	p.closeIfSilent()
	c := &outboundConn{Conn: conn, mu: &s.mu, peer: p}
	p.open, p.dialedAt, p.lastReadAt = append(p.open, c), time.Now(), time.Now()
	return c, nil
}

// send calls exchange, which makes one request to a peer, and retries whenever the transport picks a stale connection.
// It returns the response time, excluding the time to connect.
func (s *streamLayer) send(to raft.ServerAddress, exchange func() error) (took time.Duration, err error) {
	began := time.Now()
	for err = errStaleConn; errors.Is(err, errStaleConn); {
		err = exchange()
	}
	if err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(time.Since(began), time.Since(s.peers[to].dialedAt)), nil
}

// disconnect aborts all outgoing requests and refuses new connections. Raft's shutdown would otherwise wait for the
// requests.
func (s *streamLayer) disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, p := range s.peers {
		p.closeAll()
	}
}

func (p *peerConns) closeIfSilent() {
	if time.Since(p.lastReadAt) > peer.RaftTimeout {
		p.closeAll()
	}
}

func (p *peerConns) closeAll() {
	for _, c := range p.open {
		abortConn(c.Conn)
	}
	p.open = nil
}

// abortConn closes a connection without waiting for its peer.
func abortConn(c net.Conn) {
	if encrypted, ok := c.(*tls.Conn); ok {
		c = encrypted.NetConn()
	}
	_ = c.Close()
}

// outboundConn is a connection on which this replica sends requests, one at a time.
type outboundConn struct {
	net.Conn
	mu   *sync.Mutex // points to streamLayer.mu
	peer *peerConns

	atRequestStart bool      // the next Write starts a new request
	answerDeadline time.Time // when the answer is due
}

// SetDeadline implements net.Conn. The transport calls it before each request.
func (c *outboundConn) SetDeadline(t time.Time) error {
	c.atRequestStart, c.answerDeadline = true, t
	return nil
}

// Write implements net.Conn. A request may take any amount of time as long as it makes progress.
func (c *outboundConn) Write(b []byte) (written int, err error) {
	if c.atRequestStart && c.isStale() {
		return 0, errStaleConn
	}
	c.atRequestStart = false
	for piece := range slices.Chunk(b, peer.WriteChunkSize) {
		_ = c.SetWriteDeadline(time.Now().Add(peer.RaftTimeout)) // if this fails, so does the write
		n, err := c.Conn.Write(piece)
		written += n
		if err != nil {
			c.closePeerConns()
			return written, err
		}
	}
	if soonest := time.Now().Add(peer.RaftTimeout); c.answerDeadline.Before(soonest) {
		c.answerDeadline = soonest
	}
	return written, nil
}

// Read implements net.Conn. The deadline can be long, because a follower may need a long time to restore a snapshot. If
// the follower dies in that time, a heartbeat fails, which closes this connection too.
func (c *outboundConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(c.answerDeadline) // if this fails, so does the read
	n, err := c.Conn.Read(b)
	if err != nil {
		c.closePeerConns()
		return n, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peer.lastReadAt = time.Now()
	return n, nil
}

// Close implements net.Conn.
func (c *outboundConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peer.open = slices.DeleteFunc(c.peer.open, func(other *outboundConn) bool { return other == c })
	abortConn(c.Conn)
	return nil
}

func (c *outboundConn) isStale() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peer.closeIfSilent()
	return !slices.Contains(c.peer.open, c)
}

// closePeerConns closes all connections to the peer after c has failed. It does nothing if c was already closed by an
// earlier closeAll.
func (c *outboundConn) closePeerConns() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.peer.open, c) {
		c.peer.closeAll()
	}
}

// inboundConn is a connection on which this replica answers requests. It may stay idle indefinitely, because TCP
// keepalive detects a dead peer. But a request that has started must keep making progress.
type inboundConn struct {
	net.Conn
	inRequest bool
}

// Read implements net.Conn.
func (c *inboundConn) Read(b []byte) (int, error) {
	var deadline time.Time
	if c.inRequest {
		deadline = time.Now().Add(peer.RaftTimeout)
	}
	_ = c.SetReadDeadline(deadline) // if this fails, so does the read
	n, err := c.Conn.Read(b)
	c.inRequest = true
	if err != nil {
		abortConn(c.Conn) // Otherwise Raft would block again while it discards the rest of a snapshot.
	}
	return n, err
}

// Write implements net.Conn.
func (c *inboundConn) Write(b []byte) (int, error) {
	c.inRequest = false
	return c.Conn.Write(b)
}
