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

// errStale means that a message was not sent, because its connection was given up while it was idle.
var errStale = errors.New("the connection was closed while it was idle")

// stream implements raft.StreamLayer. It notices connections that fall silent, which Raft's transport does not:
//
//   - The transport keeps idle connections forever, and spends a timeout or an election on each one whose peer is gone.
//     So all connections to a peer are closed if one of them fails, and none is used again after a long silence.
//   - A snapshot gets ten seconds for each 256 KiB, which adds up to hours, and its receiver waits without a limit.
//     Meanwhile the sender sends that follower no entries, and the receiver neither votes nor stands for election.
//   - Any other message gets ten seconds in all, which is too little for a large one on a slow link.
type stream struct {
	net.Listener
	dial func(address string) (net.Conn, error)

	mu     sync.Mutex
	peers  map[raft.ServerAddress]*peerConns
	closed bool
}

// peerConns are the connections that this replica has dialed to one peer. stream.mu guards the fields.
type peerConns struct {
	open   []*outbound
	dialed time.Time // when the newest one was established
	heard  time.Time // when something last arrived on any of them
}

func newStream(l net.Listener, dial func(address string) (net.Conn, error)) *stream {
	return &stream{Listener: l, dial: dial, peers: map[raft.ServerAddress]*peerConns{}}
}

// transport returns Raft's transport over this stream layer.
func (s *stream) transport(log *slog.Logger) *raft.NetworkTransport {
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: s, MaxPool: 3, Timeout: peer.RaftTimeout, Logger: bridge(log), MsgpackUseNewTimeFormat: true,
		// Raft's pipeline deadlocks if a follower rejects an entry while two more are in flight: replication to that
		// follower stops forever, heartbeats continue, and Shutdown never returns. With one request at a time there is
		// no pipeline, and concurrent proposals share a request anyway.
		MaxRPCsInFlight: 1})
}

// Accept implements net.Listener.
func (s *stream) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &inbound{Conn: c}, nil
}

// Dial implements raft.StreamLayer.
func (s *stream) Dial(to raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	conn, err := s.dial(string(to))
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		abort(conn)
		return nil, ErrClosed
	}
	p := s.peers[to]
	if p == nil {
		p = &peerConns{}
		s.peers[to] = p
	}
	p.closeIfSilent()
	c := &outbound{Conn: conn, mu: &s.mu, peer: p}
	p.open, p.dialed, p.heard = append(p.open, c), time.Now(), time.Now()
	return c, nil
}

// send runs an exchange of the transport with a peer, and repeats it for each stale connection that the transport
// picks. It returns how long the answer took, without the time to connect.
func (s *stream) send(to raft.ServerAddress, exchange func() error) (took time.Duration, err error) {
	began := time.Now()
	for err = errStale; errors.Is(err, errStale); {
		err = exchange()
	}
	if err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return min(time.Since(began), time.Since(s.peers[to].dialed)), nil
}

// disconnect ends all exchanges that this replica has begun, and refuses new ones. Raft's shutdown waits for them.
func (s *stream) disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, p := range s.peers {
		p.closeAll()
	}
}

func (p *peerConns) closeIfSilent() {
	if time.Since(p.heard) > peer.RaftTimeout {
		p.closeAll()
	}
}

func (p *peerConns) closeAll() {
	for _, c := range p.open {
		abort(c.Conn)
	}
	p.open = nil
}

// abort closes a connection without waiting for its peer.
func abort(c net.Conn) {
	if encrypted, ok := c.(*tls.Conn); ok {
		c = encrypted.NetConn()
	}
	_ = c.Close()
}

// outbound is a connection on which this replica sends requests, one at a time.
type outbound struct {
	net.Conn
	mu   *sync.Mutex // the stream's mutex
	peer *peerConns

	begins   bool      // the next write is the first of a request
	deadline time.Time // when the answer is due
}

// SetDeadline implements net.Conn. The transport calls it before each request.
func (c *outbound) SetDeadline(t time.Time) error {
	c.begins, c.deadline = true, t
	return nil
}

// Write implements net.Conn. A request may take any time as long as it advances.
func (c *outbound) Write(b []byte) (written int, err error) {
	if c.begins && c.isStale() {
		return 0, errStale
	}
	c.begins = false
	for piece := range slices.Chunk(b, peer.WritePiece) {
		_ = c.SetWriteDeadline(time.Now().Add(peer.RaftTimeout)) // if this fails, so does the write
		n, err := c.Conn.Write(piece)
		written += n
		if err != nil {
			c.fail()
			return written, err
		}
	}
	if soonest := time.Now().Add(peer.RaftTimeout); c.deadline.Before(soonest) {
		c.deadline = soonest
	}
	return written, nil
}

// Read implements net.Conn. A follower may take long to restore a snapshot. If it is lost meanwhile, a heartbeat fails,
// which closes this connection too.
func (c *outbound) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(c.deadline) // if this fails, so does the read
	n, err := c.Conn.Read(b)
	if err != nil {
		c.fail()
		return n, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peer.heard = time.Now()
	return n, nil
}

// Close implements net.Conn.
func (c *outbound) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peer.open = slices.DeleteFunc(c.peer.open, func(other *outbound) bool { return other == c })
	abort(c.Conn)
	return nil
}

func (c *outbound) isStale() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peer.closeIfSilent()
	return !slices.Contains(c.peer.open, c)
}

// fail closes all connections to the peer, unless this one has failed because that was done before.
func (c *outbound) fail() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.peer.open, c) {
		c.peer.closeAll()
	}
}

// inbound is a connection on which this replica answers requests. It may be idle for any time, which TCP keepalive
// watches, but a request that has begun must advance.
type inbound struct {
	net.Conn
	inRequest bool
}

// Read implements net.Conn.
func (c *inbound) Read(b []byte) (int, error) {
	var deadline time.Time
	if c.inRequest {
		deadline = time.Now().Add(peer.RaftTimeout)
	}
	_ = c.SetReadDeadline(deadline) // if this fails, so does the read
	n, err := c.Conn.Read(b)
	c.inRequest = true
	if err != nil {
		abort(c.Conn) // Raft would wait again, to discard the rest of a snapshot
	}
	return n, err
}

// Write implements net.Conn.
func (c *inbound) Write(b []byte) (int, error) {
	c.inRequest = false
	return c.Conn.Write(b)
}
