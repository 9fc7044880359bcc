// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/pki"
)

const peerName = "b.fleetgate.test:17000"

// answer is how a name server handles a query. It returns an ip:port.
type answer func(context.Context) (string, error)

func resolvesTo(p *Port) answer {
	return func(context.Context) (string, error) { return p.listener.Addr().String(), nil }
}

func dropped(ctx context.Context) (string, error) {
	<-ctx.Done()
	return "", &net.DNSError{IsTimeout: true}
}

func serverFails(context.Context) (string, error) { return "", &net.DNSError{IsTemporary: true} }

func noSuchHost(context.Context) (string, error) { return "", &net.DNSError{IsNotFound: true} }

// named is the loopback network with a name server for peerName.
type named struct {
	TCP
	t      *testing.T
	ca     *pki.Authority
	answer atomic.Value

	byAddress chan context.Context // if set, receives the context of each dial that needs no name server
}

func newNamed(t *testing.T) *named {
	ca, err := pki.NewAuthority(t.TempDir(), "peers")
	if err != nil {
		t.Fatal(err)
	}
	return &named{t: t, ca: ca}
}

func (n *named) Dial(ctx context.Context, address string) (_ net.Conn, err error) {
	if address == peerName {
		if address, err = n.answer.Load().(answer)(ctx); err != nil {
			return nil, err
		}
	} else if n.byAddress != nil {
		n.byAddress <- ctx
	}
	return n.TCP.Dial(ctx, address)
}

// replica starts a replica, whose certificate has a host name and the SPIFFE IDs of the given pods.
func (n *named) replica(id, listen, host string, pods ...string) *Port {
	n.t.Helper()
	var uris []string
	for _, pod := range pods {
		uris = append(uris, pki.ReplicaURI(pod))
	}
	cert, key, err := n.ca.Issue(n.t.TempDir(), id, []string{host}, uris, true, true)
	if err != nil {
		n.t.Fatal(err)
	}
	self := newSelf(n.t)
	pod, disk, _ := strings.Cut(id, "-")
	self.ID, self.Address, self.Network = id, pod+".fleetgate.test:17000#"+disk, n
	if self.Certs, err = pki.Load(cert, key, n.ca.CertFile()); err != nil {
		n.t.Fatal(err)
	}
	p, err := Listen(self, listen)
	if err != nil {
		n.t.Fatal(err)
	}
	go func() {
		for conn, err := p.Raft().Accept(); err == nil; conn, err = p.Raft().Accept() {
			_ = conn.Close()
		}
	}()
	c := NewCaller(p)
	c.Handle(CallHello, func(context.Context, string, []byte) ([]byte, error) { return []byte(id), nil })
	n.t.Cleanup(func() { _ = p.Close(); c.Close() })
	return p
}

// acquainted returns two replicas, of which the first has called the second by its name.
func (n *named) acquainted(host string, pods ...string) (a, b *Port) {
	n.t.Helper()
	a = n.replica("a-00000001", "127.0.0.1:0", "a.fleetgate.test", "a")
	b = n.replica("b-00000001", "127.0.0.1:0", host, pods...)
	n.answer.Store(resolvesTo(b))
	if id, err := hello(n.t, a); id != b.ID {
		n.t.Fatalf("%q answers: %v", id, err)
	}
	return a, b
}

// hello returns the ID of the replica that answers a call to peerName on a new connection.
func hello(t *testing.T, from *Port) (string, error) {
	c := NewClient(from.Self)
	t.Cleanup(c.Disconnect)
	id, err := c.Call(t.Context(), peerName, "", CallHello, nil)
	return string(id), err
}

// mustReach fails unless a new connection of either protocol reaches a replica at the first attempt.
func mustReach(t *testing.T, from, to *Port) {
	t.Helper()
	conn, err := from.DialRaft(t.Context(), to.Address)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
	if id, err := hello(t, from); id != to.ID {
		t.Fatalf("%q answers: %v", id, err)
	}
}

// holdSilent takes an address, and answers no connection there.
func holdSilent(t *testing.T, address string) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
}

// vacate stops a replica, and returns its address.
func vacate(p *Port) string {
	_ = p.Close()
	return p.listener.Addr().String()
}

func TestAKnownPeerIsReachedWithoutDNS(t *testing.T) {
	for name, fault := range map[string]answer{"questions are dropped": dropped, "the server fails": serverFails} {
		t.Run(name, func(t *testing.T) {
			n := newNamed(t)
			a, b := n.acquainted("b.fleetgate.test", "b")
			n.answer.Store(fault)
			mustReach(t, a, b)
		})
	}
	t.Run("the server denies the name", func(t *testing.T) {
		n := newNamed(t)
		a, b := n.acquainted("b.fleetgate.test", "b")
		n.answer.Store(answer(noSuchHost))
		eventually(t, "an answer", func() bool { id, _ := hello(t, a); return id == b.ID })
	})
}

func TestAPeerThatHasMovedIsReachedAtOnce(t *testing.T) {
	const own, shared = "b.fleetgate.test", "*.fleetgate.test"
	for name, c := range map[string]struct {
		host      string   // in the peer's certificate
		pods      []string // likewise
		successor func(n *named, old string)
	}{
		"the old address refuses":   {own, []string{"b"}, func(*named, string) {}},
		"the old address is silent": {own, []string{"b"}, func(n *named, old string) { holdSilent(n.t, old) }},
		"a stranger has it": {own, []string{"b"},
			func(n *named, old string) { newNamed(n.t).replica("b-00000009", old, own, "b") }},
		"another replica has it": {own, []string{"b"},
			func(n *named, old string) { n.replica("c-00000001", old, "c.fleetgate.test", "c") }},
		"another replica with the same wildcard has it": {shared, []string{"b"},
			func(n *named, old string) { n.replica("c-00000001", old, shared, "c") }},
		"another replica with the same certificate has it": {shared, nil,
			func(n *named, old string) { n.replica("c-00000001", old, shared) }},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNamed(t)
			a, b := n.acquainted(c.host, c.pods...)
			moved := n.replica(b.ID, "127.0.0.1:0", c.host, c.pods...)
			c.successor(n, vacate(b))
			n.answer.Store(resolvesTo(moved))
			if id, err := hello(t, a); id != moved.ID {
				t.Fatalf("%q answers: %v", id, err)
			}
			mustReach(t, a, moved)
			if c.pods != nil {
				n.answer.Store(answer(dropped))
				mustReach(t, a, moved)
			}
		})
	}
}

// A node that is cut off from its API server may keep running a pod that has been replaced.
func TestAReplacedPodThatStillRunsDoesNotHideItsSuccessor(t *testing.T) {
	n := newNamed(t)
	a, _ := n.acquainted("b.fleetgate.test", "b")
	successor := n.replica("b-00000002", "127.0.0.1:0", "b.fleetgate.test", "b")
	n.answer.Store(resolvesTo(successor))
	mustReach(t, a, successor)
}

// The old address wins the first race, so a link leads to the replaced pod.
func TestCallsLeaveAReplacedPodThatStillRuns(t *testing.T) {
	n := newNamed(t)
	a, b := n.acquainted("b.fleetgate.test", "b")
	successor := n.replica("b-00000002", "127.0.0.1:0", "b.fleetgate.test", "b")
	linked := make(chan struct{})
	n.answer.Store(answer(func(ctx context.Context) (string, error) {
		<-linked
		return resolvesTo(successor)(ctx)
	}))
	c := NewClient(a.Self)
	defer c.Disconnect()
	id, err := c.Call(t.Context(), peerName, b.ID, CallHello, nil)
	close(linked)
	if string(id) != b.ID {
		t.Fatalf("%q answers: %v", id, err)
	}
	eventually(t, "an answer of the successor", func() bool {
		id, _ := c.Call(t.Context(), peerName, successor.ID, CallHello, nil)
		return string(id) == successor.ID
	})
}

func TestFailedDialsLeaveOneAttemptAtASilentOldAddress(t *testing.T) {
	n := newNamed(t)
	a, b := n.acquainted("b.fleetgate.test", "b")
	holdSilent(t, vacate(b))
	n.answer.Store(answer(noSuchHost))
	n.byAddress = make(chan context.Context, 1)
	var attempts []context.Context
	for range 10 {
		if _, err := a.DialRaft(t.Context(), b.Address); err == nil {
			t.Fatal("a silent address was reached")
		}
		attempts = append(attempts, <-n.byAddress)
	}
	if open := slices.DeleteFunc(attempts, func(ctx context.Context) bool { return ctx.Err() != nil }); len(open) > 1 {
		t.Errorf("%d attempts go on", len(open))
	}
}

// The caller must be free to ask DNS again, because the next pod may be there at any moment.
func TestASilentOldAddressDoesNotDelayTheNewsThatAPeerIsGone(t *testing.T) {
	n := newNamed(t)
	a, b := n.acquainted("b.fleetgate.test", "b")
	holdSilent(t, vacate(b))
	n.answer.Store(answer(noSuchHost))
	n.byAddress = make(chan context.Context, 1)
	_, err := a.DialRaft(t.Context(), b.Address)
	if dns, ok := errors.AsType[*net.DNSError](err); !ok || !dns.IsNotFound {
		t.Errorf("got %v", err)
	}
	if err := (<-n.byAddress).Err(); err != nil {
		t.Errorf("the dial has waited for the old address: %v", err)
	}
}
