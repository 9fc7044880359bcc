package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/rpc"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// Handler answers a call from another replica, and receives that replica's ID. A handler may run twice for one call,
// and must tolerate that.
type Handler func(ctx context.Context, from string, body []byte) ([]byte, error)

// CallRequest is a call to another replica. The field Cluster names the caller's Raft group, and the field To names the
// replica that the caller expects to reach. The receiver rejects a call for another group or replica.
type CallRequest struct {
	Name    string
	Cluster string
	From    string
	To      string        // replica ID; empty means any replica
	Timeout time.Duration // how long the caller waits; 0 means no limit
	Body    []byte
}

// CallAnswer is the answer to a call. If Error is set, the body is its message.
type CallAnswer struct {
	Error string // a key of sentinelErrors, or one of the constants below
	Body  []byte
}

const (
	errorRejected = "rejected" // no handler ran
	errorOther    = "other"
)

// MaxBody and maxAnswerBytes are the maximum sizes in bytes of a request body and of a response body. The second limit
// is higher, because one response may hold the leader's data about a hundred thousand routes.
const (
	MaxBody        = 16 << 20
	maxAnswerBytes = 256 << 20
)

// Names of the calls that a replica may make before it is a member of the Raft group.
const (
	CallHello = "group/hello"
	CallJoin  = "group/join"
	// CallComplain reports a disk failure. The request names the Raft group without its generation, the suffix that
	// changes with each recovery, because a replica whose disk fails at startup never learns the generation.
	CallComplain = "group/complain"
)

// sentinelErrors maps wire names to the errors that errors.Is still matches after a remote call.
var sentinelErrors = map[string]error{"no-leader": ErrNoLeader, "too-large": ErrTooLarge, "closed": ErrClosed,
	"level": store.ErrLevel}

// Caller makes calls to other replicas and answers their calls on the peer port. It uses net/rpc, because a call over
// HTTP/2 costs six times as much CPU, and replicas call each other constantly.
type Caller struct {
	self Self
	ctx  context.Context // context of the handlers
	stop context.CancelFunc
	work sync.WaitGroup // tracks incoming connections and their handlers

	firstReleaseLog rate.Sometimes // rate-limits the logging of firstReleaseUpgradeMessage

	mu       sync.RWMutex
	handlers map[string]Handler
	links    map[string]*link // by host:port
}

// NewClient returns a Caller that answers no calls.
func NewClient(self Self) *Caller {
	self.lastAddresses = cmp.Or(self.lastAddresses, new(sync.Map))
	c := &Caller{self: self, handlers: map[string]Handler{}, links: map[string]*link{},
		firstReleaseLog: rate.Sometimes{Interval: 30 * time.Second}}
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c
}

// NewCaller returns a Caller that answers the calls which arrive at a port.
func NewCaller(p *Port) *Caller {
	c := NewClient(p.Self)
	c.work.Go(func() {
		for {
			conn, err := p.rpcConns.Accept()
			if err != nil { // the port is closed
				return
			}
			c.work.Go(func() { c.serve(conn.(*tls.Conn)) })
		}
	})
	return c
}

// Handler returns the handler for the named call, or nil.
func (c *Caller) Handler(name string) Handler {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.handlers[name]
}

// Handle registers h as the handler for the named call.
func (c *Caller) Handle(name string, h Handler) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.handlers[name] = h
}

// serve answers the calls of one connection until it is closed, and waits for their handlers.
func (c *Caller) serve(conn *tls.Conn) {
	s := rpc.NewServer()
	if err := s.RegisterName(rpcServiceName, &rpcService{c: c, conn: conn}); err != nil {
		c.self.Log.Error("calls of other replicas are not answered: report this", "err", err)
		return
	}
	s.ServeConn(conn)
}

const rpcServiceName = "Replica"

// rpcService is the net/rpc service that a connected replica calls. net/rpc requires its methods and their argument
// types to be exported.
type rpcService struct {
	c    *Caller
	conn *tls.Conn
}

// Ping answers that this replica is alive.
func (s *rpcService) Ping(bool, *bool) error { return nil }

// Call runs the handler of a call.
func (s *rpcService) Call(r CallRequest, a *CallAnswer) error {
	if reason := s.c.rejectReason(r, s.conn.ConnectionState().PeerCertificates[0]); reason != "" {
		s.c.self.Log.Warn("rejected a call of another replica", "call", r.Name, "from", r.From, "at",
			s.conn.RemoteAddr().String(), "reason", reason)
		a.Error, a.Body = errorRejected, []byte(reason)
		return nil
	}
	if s.c.self.Called != nil {
		s.c.self.Called(r.From)
	}
	out, err := s.c.runHandler(r)
	if err == nil && len(out) > maxAnswerBytes {
		err = fmt.Errorf("the answer exceeds %d bytes: request less", maxAnswerBytes)
	}
	a.Body = out
	if err != nil {
		a.Error, a.Body = errorKind(err), []byte(err.Error())
	}
	return nil
}

// runHandler runs the handler of a call. A panic in the handler fails only that call.
func (c *Caller) runHandler(r CallRequest) (out []byte, err error) {
	h := c.Handler(r.Name)
	if h == nil {
		return nil, fmt.Errorf("%s has no handler for call %q: run the same version on all replicas", c.self.ID, r.Name)
	}
	if c.ctx.Err() != nil {
		return nil, ErrClosed
	}
	ctx := c.ctx
	if r.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		defer cancel()
	}
	defer func() {
		if p := recover(); p != nil {
			c.self.Log.Error("answering a call failed: report this", "call", r.Name, "panic", p, "stack",
				string(debug.Stack()))
			err = fmt.Errorf("%s failed to answer call %q: see its log", c.self.ID, r.Name)
		}
	}()
	return h(ctx, r.From, r.Body)
}

// errorKind returns the key of err in sentinelErrors, or errorOther.
func errorKind(err error) string {
	for kind, sentinel := range sentinelErrors {
		if errors.Is(err, sentinel) {
			return kind
		}
	}
	return errorOther
}

// rejectReason returns the reason to reject a call, "" if there is none.
func (c *Caller) rejectReason(r CallRequest, cert *x509.Certificate) string {
	if r.To != "" && r.To != c.self.ID {
		return fmt.Sprintf("the call is for replica %s, but this is replica %s", r.To, c.self.ID)
	}
	theirs, mine := r.Cluster, c.self.Cluster()
	if r.Name == CallComplain {
		mine, _, _ = strings.Cut(mine, "/")
	}
	stranger := theirs == "" || mine == ""
	switch {
	case !stranger && theirs != mine && r.Name != CallHello:
		// Hello is exempt, so that a replica can learn that it is in the wrong group.
		return fmt.Sprintf("%s belongs to group %s, but %s belongs to group %s", c.self.ID, mine, r.From, theirs)
	case stranger && r.Name != CallHello && r.Name != CallJoin:
		return "a replica that belongs to no group can only request to join one"
	}
	return CertificateMismatch(cert, r.From)
}

// Call makes the named call to the replica at hostport. If a replica ID is given, the replica must have that ID.
func (c *Caller) Call(ctx context.Context, hostport, to, name string, body []byte) ([]byte, error) {
	if len(body) > MaxBody {
		return nil, fmt.Errorf("call %s to %s: %d bytes: the limit is %d", name, hostport, len(body), MaxBody)
	}
	r := CallRequest{Name: name, Cluster: c.self.Cluster(), From: c.self.ID, To: to, Body: body}
	if deadline, ok := ctx.Deadline(); ok {
		r.Timeout = max(time.Until(deadline), 1)
	}
	a, err := c.exchange(ctx, hostport, r)
	switch {
	case err != nil:
		return nil, fmt.Errorf("call %s to %s: %w: %w", name, hostport, ErrNotReached, err)
	case a.Error == "":
		return a.Body, nil
	case sentinelErrors[a.Error] != nil:
		return nil, fmt.Errorf("call %s to %s: %w", name, hostport, sentinelErrors[a.Error])
	case a.Error == errorRejected:
		return nil, fmt.Errorf("call %s to %s: %w: rejected: %s", name, hostport, ErrNotReached, a.Body)
	}
	return nil, errors.New(string(a.Body)) // A handler's error reads the same, whichever replica was asked.
}

// exchange sends a request and returns the answer. If an existing connection turns out to be closed, as after a restart
// of the peer, exchange retries on a new connection.
func (c *Caller) exchange(ctx context.Context, hostport string, r CallRequest) (a CallAnswer, err error) {
	for {
		l, isNew := c.linkTo(hostport)
		select {
		case <-l.dialDone:
			err = l.err
		case <-ctx.Done():
			return a, ctx.Err()
		}
		if err == nil {
			a, err = l.exchange(ctx, r)
		}
		if a.Error == errorRejected && r.To != "" { // The name may now resolve to another replica than the link's.
			c.dropLink(hostport, l)
		}
		if err == nil || ctx.Err() != nil {
			return a, err
		}
		c.dropLink(hostport, l)
		if isNew {
			return a, err
		}
	}
}

// linkTo returns the link to a replica, and dials it if necessary. isNew reports whether this call created the link.
func (c *Caller) linkTo(hostport string) (l *link, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l = c.links[hostport]
	if l != nil {
		return l, false
	}
	l = &link{dialDone: make(chan struct{})}
	c.links[hostport] = l
	go c.dial(l, hostport)
	return l, true
}

// dial connects a link. It does not use the context of the call that created the link, because other calls wait for the
// same link.
func (c *Caller) dial(l *link, hostport string) {
	defer close(l.dialDone)
	conn, err := c.self.dial(c.ctx, target{hostport: hostport, protocol: protocolRPC, timeout: 2 * silenceTimeout})
	if isFirstReleaseError(err) {
		c.firstReleaseLog.Do(func() { c.self.Log.Error(firstReleaseUpgradeMessage, "replica", hostport) })
	}
	l.err = err
	if err == nil {
		l.conn, l.client = conn.NetConn(), rpc.NewClient(progressConn{conn, &l.progress})
	}
}

// dropLink closes a connection that has failed.
func (c *Caller) dropLink(hostport string, l *link) {
	c.mu.Lock()
	if c.links[hostport] == l {
		delete(c.links, hostport)
	}
	c.mu.Unlock()
	l.close()
}

// Disconnect closes all connections to other replicas.
func (c *Caller) Disconnect() {
	c.stop()
	c.mu.Lock()
	links := c.links
	c.links = map[string]*link{}
	c.mu.Unlock()
	for _, l := range links {
		l.close()
	}
}

// Close aborts open calls in both directions and waits for their handlers. The port must be closed first.
func (c *Caller) Close() {
	c.Disconnect()
	c.work.Wait()
}

const firstReleaseUpgradeMessage = "another replica seems to run release ff09fa4, " +
	"which cannot share a group with later " +
	"ones, so a rolling update does not get past this replica. Restart all replicas at once with the new image; " +
	"volumes stay, and proxies keep serving: kubectl -n fleetgate-system delete statefulset fleetgate " +
	"--cascade=foreground, then apply the new manifests again"

// isFirstReleaseError reports whether a dial failed because the peer runs Fleetgate's first release, which does not
// support protocolRPC. It matches the error text, because crypto/tls does not export the error type for TLS alerts.
func isFirstReleaseError(err error) bool {
	return err != nil && strings.Contains(err.Error(), "tls: no application protocol")
}
