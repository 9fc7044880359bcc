// SPDX-License-Identifier: Apache-2.0

package group

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// A follower that gets the log may be unable to call the leader, so the leader calls a follower that does not call it.
// The first call collects a ticket for each of the follower's waiting requests. The leader then verifies its commit
// index, and pushes it with these tickets in a second call. The index is thus read after the requests began, however
// long a message or a process is delayed. Raft's own messages cannot prove that: they do not say when they were sent,
// and a deposed leader keeps sending them for a while.

const callPush = "group/push"

// push is the body of callPush. The answer lists the tickets that still wait.
type push struct {
	Tickets []string `json:"tickets,omitempty" level:"12"`
	Index   uint64   `json:"index,omitempty" level:"12"`
}

// pushes is a follower's record of the leader's pushes.
type pushes struct {
	waiting sync.Map // by ticket, a func(index uint64) that ends a call of Confirm

	mu          sync.Mutex
	first, last time.Time // the current series of pushes; a gap of LongQuiet or a successful call ends it
	leader      string    // the sender of that series
}

// Confirm returns an index at which a store holds everything that was committed before the call. Unlike AskCommitIndex,
// it also succeeds on a follower that cannot call the leader, after about a second. It fails at once without a leader.
func (g *Group) Confirm(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var pushed atomic.Pointer[uint64]
	ticket := rand.Text()
	g.pushes.waiting.Store(ticket, func(index uint64) { pushed.Store(&index); cancel() })
	defer g.pushes.waiting.Delete(ticket)
	for {
		index, err := g.AskCommitIndex(ctx)
		if !errors.Is(err, ErrNotReached) {
			return index, err
		}
		pause(ctx, 100*time.Millisecond)
		if index := pushed.Load(); index != nil {
			return *index, nil
		}
		if ctx.Err() != nil {
			return 0, err
		}
	}
}

// Unheard returns how long this replica has been unable to call a leader whose calls it receives, or 0.
func (g *Group) Unheard() time.Duration {
	leader, _ := g.Leader()
	p := &g.pushes
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leader != leader || time.Since(p.last) > LongQuiet {
		return 0
	}
	return p.last.Sub(p.first)
}

// pushTo answers a follower's pending requests for the commit index.
func (g *Group) pushTo(ctx context.Context, follower string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*g.reachTimeout())
	defer cancel()
	var p push
	body, err := g.Call(ctx, follower, callPush, []byte("{}"))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(body, &p.Tickets); err != nil || len(p.Tickets) == 0 {
		return err
	}
	if p.Index, err = g.AskCommitIndex(ctx); err != nil {
		return err
	}
	if body, err = json.Marshal(p); err == nil {
		_, err = g.Call(ctx, follower, callPush, body)
	}
	return err
}

func (g *Group) handlePush(_ context.Context, from string, body []byte) ([]byte, error) {
	var p push
	if err := json.Unmarshal(body, &p); err != nil {
		return nil, fmt.Errorf("decoding the leader's commit index: %w", err)
	}
	for _, ticket := range p.Tickets {
		if end, ok := g.pushes.waiting.LoadAndDelete(ticket); ok {
			end.(func(uint64))(p.Index)
		}
	}
	go g.callBack(from)
	var tickets []string
	for ticket := range g.pushes.waiting.Range {
		tickets = append(tickets, ticket.(string))
	}
	return json.Marshal(tickets)
}

// callBack records a push, unless this replica can call the sender. It has to try, because a replica that is starting
// makes no calls either.
func (g *Group) callBack(leader string) {
	p := &g.pushes
	p.mu.Lock()
	if p.leader != leader || time.Since(p.last) > LongQuiet {
		p.leader, p.first = leader, time.Now()
	}
	p.last = time.Now()
	p.mu.Unlock()
	ctx, cancel := context.WithTimeout(g.ctx, g.reachTimeout())
	defer cancel()
	if _, err := g.Call(ctx, leader, peer.CallHello, nil); err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.last = time.Time{}
	}
}
