// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"context"
	"syscall"
	"testing"
	"time"
)

// firewall is what happens to the connections that one host dials to another. Unlike a cut link, it spares the
// connections that the other host dials.
type firewall int

const (
	admits firewall = iota
	drops
	refuses
)

// filter sets the firewall for the connections that are dialed along a link, including the open ones.
func (n *network) filter(l link, f firewall) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.firewalls[l] == drops {
		n.lost[l] = time.Now()
	}
	n.firewalls[l] = f
	for c := range n.conns {
		if c.dialed == l && f == drops {
			c.in.lose()
		} else if c.dialed == l && f == refuses {
			c.in.fail(syscall.ECONNRESET)
		}
	}
}

func (n *network) firewallOf(l link) firewall {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.firewalls[l]
}

// filterInbound sets the firewall for all connections that other replicas dial to a replica.
func (w *world) filterInbound(a *replica, f firewall) {
	for _, b := range w.replicas {
		if b != a {
			w.net.filter(link{b.pod, a.pod}, f)
		}
	}
}

// TestLeaderThatCannotBeCalled: Raft keeps a leader that reaches its followers, although they cannot ask it anything.
// Half of the groups have five voters, of which one is down.
func TestLeaderThatCannotBeCalled(t *testing.T) {
	runSeeds(t, 4, func(ctx context.Context, w *world) {
		five := w.seed/2%2 == 1
		for five && len(w.replicas) < 5 {
			more := w.add()
			more.wanted.Store(true)
			w.peers = append(w.peers, more.address())
		}
		if !w.bootstrap(ctx) {
			return
		}
		old := w.leading()
		if five {
			w.replicas[(old.n+2)%5].stop(time.Hour, false)
		}
		sleep(ctx, upTo(w.rand, 3*time.Second))
		w.filterInbound(old, []firewall{drops, refuses}[w.seed%2])
		sleep(ctx, 7*time.Second)
		follower := w.replicas[(old.n+1)%len(w.replicas)].process.Load()
		call, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if _, err := follower.AskCommitIndex(call); err != nil {
			w.journal.violation("7 s after the fault, %s cannot ask a leader: %v", follower.ID(), err)
		}
		w.checkKeepsLeader(ctx, "after the hand-over")
		w.rest(ctx, w.unrest)
	})
}

// TestLeaderStaysIfNoneIsBetter: a hand-over that cannot help would be repeated for as long as the fault lasts.
func TestLeaderStaysIfNoneIsBetter(t *testing.T) {
	cases := []struct {
		name  string
		begin func(w *world, leader, a, b *replica)
	}{
		{"while one follower cannot call the leader", func(w *world, leader, a, _ *replica) {
			w.net.filter(link{a.pod, leader.pod}, drops)
		}},
		{"while the only running follower cannot call the leader", func(w *world, leader, _, b *replica) {
			w.filterInbound(leader, drops)
			b.stop(time.Hour, false)
		}},
		{"while the followers can call nobody", func(w *world, leader, a, b *replica) {
			w.filterInbound(leader, refuses)
			w.net.filter(link{a.pod, b.pod}, refuses)
			w.net.filter(link{b.pod, a.pod}, refuses)
		}},
		{"while the followers can call each other only one way", func(w *world, leader, a, b *replica) {
			w.filterInbound(leader, refuses)
			w.net.filter(link{b.pod, a.pod}, drops)
		}},
	}
	runSeeds(t, len(cases), func(ctx context.Context, w *world) {
		if !w.bootstrap(ctx) {
			return
		}
		c, leader := cases[w.seed%uint64(len(cases))], w.leading()
		c.begin(w, leader, w.replicas[(leader.n+1)%3], w.replicas[(leader.n+2)%3])
		w.checkKeepsLeader(ctx, c.name)
	})
}

// checkKeepsLeader checks that the current leader stays in its term for half a minute.
func (w *world) checkKeepsLeader(ctx context.Context, when string) {
	leader := w.leading()
	if leader == nil {
		w.journal.violation("no replica leads %s", when)
		return
	}
	p := leader.process.Load()
	term := p.Term()
	sleep(ctx, 30*time.Second)
	if !p.IsLeader() || p.Term() != term {
		w.journal.violation("%s has lost the leadership of term %d %s", leader.pod, term, when)
	}
}
