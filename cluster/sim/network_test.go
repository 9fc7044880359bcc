package sim

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// network connects the hosts of one world in memory. It behaves like TCP: while a link is cut, bytes are delayed, and
// they arrive when it is restored. Connections can also fall silent for good; see silence_test.go.
type network struct {
	mu        sync.Mutex
	rand      *rand.Rand
	listeners map[string]*listener // host:port -> listener
	cuts      map[link]bool
	firewalls map[link]firewall // by the direction in which connections are dialed
	slow      map[link]time.Duration
	conns     map[*conn]bool
	down      map[string]bool // hosts without a running process

	moved   map[string]time.Time // until then, the name of a host resolves to an address at which nobody answers
	unknown map[string]bool      // hosts whose names do not resolve
	lost    map[link]time.Time   // when connections last fell silent
}

// link is one direction between two hosts.
type link struct{ from, to string }

func newNetwork(seed uint64) *network {
	return &network{rand: rand.New(rand.NewPCG(seed, 2)), listeners: map[string]*listener{}, cuts: map[link]bool{},
		slow: map[link]time.Duration{}, conns: map[*conn]bool{}, down: map[string]bool{},
		moved: map[string]time.Time{}, unknown: map[string]bool{}, lost: map[link]time.Time{},
		firewalls: map[link]firewall{}}
}

// latency is the maximum delay of a healthy link.
const latency = 500 * time.Microsecond

// cut blocks or unblocks one direction between two hosts.
func (n *network) cut(l link, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[l] = cut
	for c := range n.conns {
		if c.in.link == l {
			c.in.hold(cut)
		}
	}
}

// delay sets the additional delay of one direction; 0 is a healthy link.
func (n *network) delay(l link, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow[l] = d
}

// start allows the new process of a host to dial.
func (n *network) start(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down[host] = false
}

// reset closes every connection of a host, as when its process dies.
func (n *network) reset(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down[host] = true
	for address, l := range n.listeners {
		if l.host == host {
			l.stop()
			delete(n.listeners, address)
		}
	}
	for c := range n.conns {
		if c.in.link.to == host || c.in.link.from == host && !c.in.isLost() {
			c.in.fail(syscall.ECONNRESET)
			delete(n.conns, c)
		}
	}
}

func (n *network) travel(l link) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.slow[l] + time.Duration(n.rand.Int64N(int64(latency)))
}

// host is the network as seen by one replica. It implements group.Network.
type host struct {
	net  *network
	name string
}

// Listen implements group.Network.
func (h host) Listen(address string) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.net.listeners[address] != nil {
		return nil, syscall.EADDRINUSE
	}
	l := &listener{net: h.net, host: h.name, address: address, conns: make(chan net.Conn, 64),
		done: make(chan struct{})}
	h.net.listeners[address] = l
	return l, nil
}

// LookupHost implements group.Network.
func (h host) LookupHost(_ context.Context, name string) ([]string, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.net.unknown[name] {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return []string{"10.0.0.1"}, nil
}

// Dial implements group.Network. Connecting takes a round trip, so neither direction may be cut.
func (h host) Dial(ctx context.Context, address string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if _, err := h.LookupHost(ctx, name); err != nil {
		return nil, err
	}
	there, back := link{h.name, name}, link{name, h.name}
	stale := h.net.hasMoved(there)
	for stale || h.net.isCut(there) || h.net.isCut(back) || h.net.firewallOf(there) == drops {
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("dial %s: %w", address, ctx.Err())
		case <-time.After(50 * time.Millisecond):
		}
	}
	time.Sleep(h.net.travel(there) + h.net.travel(back))
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	l := h.net.listeners[address]
	if l == nil || h.net.down[h.name] || h.net.firewalls[there] != admits {
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	}
	out, in := newStream(h.net, there), newStream(h.net, back)
	mine := &conn{net: h.net, dialed: there, in: in, out: out}
	theirs := &conn{net: h.net, dialed: there, in: out, out: in}
	select {
	case l.conns <- theirs:
	default:
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	}
	h.net.conns[mine], h.net.conns[theirs] = true, true
	return mine, nil
}

// isWell reports whether a direction has no fault.
func (n *network) isWell(l link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.cuts[l] && n.firewalls[l] == admits && n.slow[l] == 0 &&
		time.Since(n.lost[l]) > noticed && time.Since(n.moved[l.to]) > noticed
}

func (n *network) isCut(l link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[l]
}

// listener accepts the connections to one address.
type listener struct {
	net           *network
	host, address string
	conns         chan net.Conn
	done          chan struct{}
	once          sync.Once
}

func (l *listener) stop() { l.once.Do(func() { close(l.done) }) }

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.net.mu.Lock()
	defer l.net.mu.Unlock()
	if l.net.listeners[l.address] == l {
		delete(l.net.listeners, l.address)
	}
	l.stop()
	for {
		select {
		case c := <-l.conns: // dialled, but never accepted
			c.(*conn).in.fail(syscall.ECONNRESET)
			c.(*conn).out.fail(syscall.ECONNRESET)
		default:
			return nil
		}
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return address(l.address) }

// address is a net.Addr that consists of a name.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// conn is one end of a connection.
type conn struct {
	net     *network
	dialed  link // from the host that has dialed to the host that has accepted
	in, out *stream
}

func (c *conn) Read(p []byte) (int, error)  { return c.in.read(p) }
func (c *conn) Write(p []byte) (int, error) { return c.out.write(p) }
func (c *conn) LocalAddr() net.Addr         { return address(c.in.link.to) }
func (c *conn) RemoteAddr() net.Addr        { return address(c.in.link.from) }

// Close implements net.Conn. The peer can still read what was sent before.
func (c *conn) Close() error {
	c.net.mu.Lock()
	delete(c.net.conns, c)
	c.net.mu.Unlock()
	c.out.finish()
	c.in.fail(net.ErrClosed)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error      { return c.SetReadDeadline(t) }
func (c *conn) SetReadDeadline(t time.Time) error  { c.in.setDeadline(t); return nil }
func (c *conn) SetWriteDeadline(_ time.Time) error { return nil } // writes never block

// stream carries the bytes of one direction of a connection.
type stream struct {
	net  *network
	link link

	mu       sync.Mutex
	changed  sync.Cond
	parcels  []parcel
	held     bool // the link is cut
	lost     bool // nothing arrives any more, not even the end or a reset
	finished bool // the writer has closed its end
	err      error
	deadline time.Time
}

// parcel holds the bytes of one write.
type parcel struct {
	bytes []byte
	at    time.Time // arrival time
}

func newStream(n *network, l link) *stream {
	s := &stream{net: n, link: l, held: n.cuts[l]}
	s.changed.L = &s.mu
	return s
}

func (s *stream) update(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	s.changed.Broadcast()
}

func (s *stream) hold(held bool)          { s.update(func() { s.held = held }) }
func (s *stream) finish()                 { s.update(func() { s.finished = true }) }
func (s *stream) setDeadline(t time.Time) { s.update(func() { s.deadline = t }) }

func (s *stream) fail(err error) {
	s.update(func() {
		if s.err == nil {
			s.err = err
		}
	})
}

func (s *stream) write(p []byte) (int, error) {
	at := time.Now().Add(s.net.travel(s.link))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.finished {
		return 0, net.ErrClosed
	}
	if s.lost {
		return len(p), nil
	}
	if s.err != nil {
		return 0, syscall.EPIPE
	}
	if n := len(s.parcels); n > 0 && at.Before(s.parcels[n-1].at) {
		at = s.parcels[n-1].at // bytes stay in order
	}
	s.parcels = append(s.parcels, parcel{append([]byte(nil), p...), at})
	s.changed.Broadcast()
	return len(p), nil
}

func (s *stream) read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		now := time.Now()
		arrived := len(s.parcels) > 0 && !s.held && !now.Before(s.parcels[0].at)
		switch {
		case s.err != nil:
			return 0, s.err
		case !s.deadline.IsZero() && !now.Before(s.deadline):
			return 0, os.ErrDeadlineExceeded
		case arrived:
			return s.take(p), nil
		case s.finished && len(s.parcels) == 0 && !s.lost:
			return 0, io.EOF
		}
		s.await(now)
	}
}

// await waits for a change, the next parcel or the deadline.
func (s *stream) await(now time.Time) {
	next := s.deadline
	if len(s.parcels) > 0 && !s.held && (next.IsZero() || s.parcels[0].at.Before(next)) {
		next = s.parcels[0].at
	}
	if !next.IsZero() {
		defer time.AfterFunc(next.Sub(now), func() { s.update(func() {}) }).Stop()
	}
	s.changed.Wait()
}

func (s *stream) take(p []byte) int {
	n := copy(p, s.parcels[0].bytes)
	if s.parcels[0].bytes = s.parcels[0].bytes[n:]; len(s.parcels[0].bytes) == 0 {
		s.parcels = s.parcels[1:]
	}
	return n
}
