package xds

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/cluster/handshake"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Limits on the resources that one client can use. Anyone who holds a proxy's certificate can send anything.
const (
	// bytes of the error message in a NACK: it travels to the leader, into the log and into the status of objects
	maxText     = 1 << 10
	maxReport   = 1 << 20  // approximate bytes of the rejections in one Report
	maxWaiting  = 100      // exceptions in one Report
	maxRequest  = 16 << 20 // bytes of a request: a proxy that reconnects lists the name and version of everything
	maxStreams  = 4        // of one proxy, which may open a new one before the replica notices that the old one broke
	minReadRate = 64 << 10 // bytes per second that a client must be able to read

	maxConnections = 2 * maxStreams  // of one proxy
	maxListed      = 1 << 18         // names in one list of a request
	maxNameBytes   = 2 * maxRequest  // bytes of the names of one type that this replica does not know
	deferredBytes  = 4 * maxRequest  // bytes of the requests that wait on one stream for the fleet's configuration
	largeRequest   = 256 << 10       // bytes; such a request is handled before the next one is read
	idleConnection = 2 * time.Minute // after which a connection without a stream is closed
)

// DefaultProxies is the default of Config.MaxProxies.
const DefaultProxies = 10_000

// nameSet is a set of names that a client has sent, with their total size in bytes. Most are always empty, and
// have no map.
type nameSet struct {
	names map[string]struct{}
	bytes int
}

func (n *nameSet) has(name string) bool { _, ok := n.names[name]; return ok }

func (n *nameSet) add(name string) {
	if !n.has(name) {
		set(&n.names, name, struct{}{})
		n.bytes += len(name)
	}
}

// remove reports whether the name was in the set.
func (n *nameSet) remove(name string) bool {
	if !n.has(name) {
		return false
	}
	delete(n.names, name)
	n.bytes -= len(name)
	return true
}

func (n *nameSet) clear() { *n = nameSet{} }

// checkNames returns an error if the client has listed too many names of a type.
func (s *stream) checkNames(t resource.Type) error {
	sub := &s.types[t]
	if n := sub.names(); n > s.srv.cfg.MaxNames {
		return status.Errorf(codes.ResourceExhausted, "%d resource names of %s on one stream, the limit is %d", n,
			resource.URLs[t], s.srv.cfg.MaxNames)
	}
	if sub.unknown.bytes+sub.stray.bytes > maxNameBytes {
		return status.Errorf(codes.ResourceExhausted, "unknown resource names of %s exceed %d bytes on one stream",
			resource.URLs[t], maxNameBytes)
	}
	return nil
}

// admit counts a new stream of a fleet, or returns an error if the stream must be refused. A full replica gives each
// fleet an equal chance: a new stream of a smaller fleet replaces the newest stream of the largest one. So a fleet that
// is scaled up without limit cannot keep the proxies of others from starting. The caller must hold mu.
func (s *Server) admit(fleet string) error {
	if s.streams >= s.cfg.MaxProxies {
		full := status.Errorf(codes.ResourceExhausted, "this replica already serves %d proxies, its limit (serve "+
			"--limit proxies=N): connect to another replica, or add replicas", s.cfg.MaxProxies)
		last := s.newestOfLargest(s.counts[fleet] + 1)
		if last == nil {
			return full
		}
		last.displaced = true
		s.release(last)
		last.end(full)
	}
	s.streams++
	s.counts[fleet]++
	return nil
}

// release stops counting a stream. The caller must hold mu.
func (s *Server) release(st *stream) {
	s.streams--
	if s.counts[st.fleet.name]--; s.counts[st.fleet.name] == 0 {
		delete(s.counts, st.fleet.name)
	}
}

// newestOfLargest returns the newest stream of the fleet with the most streams, or nil if no fleet has more than the
// given number. The caller must hold mu.
func (s *Server) newestOfLargest(than int) (last *stream) {
	largest := ""
	for name, n := range s.counts {
		if n > than {
			largest, than = name, n
		}
	}
	f := s.fleets[largest]
	if f == nil {
		return nil
	}
	f.mu.RLock()
	defer f.mu.RUnlock()
	for _, st := range f.streams {
		if !st.displaced && (last == nil || st.reporter.start.After(last.reporter.start)) {
			last = st
		}
	}
	return last
}

// printable returns text from a client with all unprintable characters escaped, cut to maxText bytes.
func printable(s string) string {
	var b strings.Builder
	for s != "" {
		r, n := utf8.DecodeRuneInString(s)
		part := s[:n]
		if r == utf8.RuneError && n == 1 || !unicode.IsPrint(r) {
			part = strings.Trim(strconv.Quote(part), `"`)
		}
		if b.Len()+len(part) > maxText {
			return b.String() + " [cut]"
		}
		b.WriteString(part)
		s = s[n:]
	}
	return b.String()
}

// Size returns the approximate length of the report as JSON.
func (r Report) Size() int {
	n := 256 + len(r.Fleet) + len(r.Proxy) + len(r.Pod) + len(r.Replica) + len(r.Node) + len(r.Zone) + len(r.Envoy)
	if r.Crashes != nil {
		for _, c := range r.Crashes.Last {
			n += 128 + len(c.Cause)
		}
	}
	for _, w := range r.Waiting {
		n += 64 + len(w.Type) + len(w.Name) + len(w.Why)
	}
	for _, rej := range r.Rejected {
		n += rej.size()
	}
	return n
}

func (r Rejection) size() int {
	n := 128 + len(r.Type) + len(r.Name) + len(r.Version) + len(r.Message)
	for part, hash := range r.Parts {
		n += 8 + len(part) + len(hash)
	}
	return n
}

// bounded returns as many rejections as fit into a report. If the first one alone is too large, it is returned without
// its suspects.
func bounded(all []Rejection) []Rejection {
	size := 0
	for i, r := range all {
		if size += r.size(); size <= maxReport {
			continue
		}
		if i == 0 {
			r.Parts = nil
			return []Rejection{r}
		}
		return all[:i]
	}
	return all
}

// transmit sends a frame, and ends the stream if the client stops reading. SendMsg returns when the previous frame is
// on its way, so the timeout depends on the size of that one.
func (s *stream) transmit(f *frame) error {
	patience := s.srv.cfg.SendTimeout + time.Duration(s.sent/minReadRate)*time.Second
	s.patience.Store(int64(patience))
	s.blocked.Reset(patience)
	defer s.blocked.Stop()
	s.sent = f.buffers.Len()
	return s.grpc.SendMsg(f)
}

// endBlocked ends a stream whose send has taken too long.
func (s *stream) endBlocked() {
	s.end(status.Errorf(codes.DeadlineExceeded, "the proxy has read nothing for %s", time.Duration(s.patience.Load())))
}

// end ends a stream at once, whatever it is doing.
func (s *stream) end(why error) {
	select {
	case s.cut <- why:
	default: // it is already ending
	}
}

// serve runs a stream until it ends or end is called. After end, the stream's goroutine may still be blocked in
// SendMsg, which fails once the gRPC handler has returned.
func (s *Server) serve(st *stream) error {
	ended := make(chan error, 1)
	s.running.Add(1)
	go func() {
		defer s.running.Done()
		err := st.recoverPanic(st.run)
		if failed := st.recoverPanic(func() error { s.leave(st); return nil }); err == nil {
			err = failed
		}
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case err := <-st.cut:
		return err
	}
}

// limited wraps the TLS credentials of a server. It limits the concurrent handshakes, and the open connections of each
// proxy.
type limited struct {
	credentials.TransportCredentials
	handshakes *handshake.Limiter
	open       *connections
}

// ServerHandshake implements credentials.TransportCredentials.
func (l limited) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	defer l.handshakes.Begin(c)()
	counted := &connection{Conn: newSocket(c), all: l.open}
	secure, info, err := l.TransportCredentials.ServerHandshake(counted)
	if err != nil {
		return nil, nil, err
	}
	l.open.add(counted, info)
	return joined{secure, counted}, info, nil
}

// Clone implements credentials.TransportCredentials.
func (l limited) Clone() credentials.TransportCredentials {
	return limited{l.TransportCredentials.Clone(), l.handshakes, l.open}
}

// connections tracks the open connections of each proxy, oldest first. When a proxy opens more than maxConnections, the
// oldest is closed, since a proxy may reconnect before the replica notices that the old connection is broken.
type connections struct {
	identify func(*tls.ConnectionState) (Identity, error)

	mu   sync.Mutex
	open map[Identity][]*connection
}

type connection struct {
	net.Conn
	all    *connections
	owner  Identity // zero for all clients without an identity
	closed bool     // guarded by all.mu

	closing atomic.Bool // its proxy was sent to another replica

	authority *x509.Certificate // that verified the client's certificate

	writing sync.Mutex
	records *bytes.Buffer // collects what is written; nil = it is sent at once
}

func (c *connections) add(conn *connection, info credentials.AuthInfo) {
	if t, ok := info.(credentials.TLSInfo); ok {
		conn.owner, _ = c.identify(&t.State) // streams without an identity are refused later, with the reason
		conn.authority = authorityOf(info)
	}
	c.mu.Lock()
	all := c.open[conn.owner]
	if !conn.closed {
		all = append(all, conn)
		c.open[conn.owner] = all
	}
	c.mu.Unlock()
	if len(all) > maxConnections {
		_ = all[0].Close()
	}
}

// Close implements net.Conn.
func (c *connection) Close() error {
	c.all.mu.Lock()
	c.closed = true
	rest := slices.DeleteFunc(slices.Clone(c.all.open[c.owner]), func(other *connection) bool { return other == c })
	if c.all.open[c.owner] = rest; len(rest) == 0 {
		delete(c.all.open, c.owner)
	}
	c.all.mu.Unlock()
	return c.Conn.Close()
}
