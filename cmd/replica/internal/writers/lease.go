// SPDX-License-Identifier: Apache-2.0

package writers

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
)

// lease keeps a former writer from writing to member clusters; see kubeclient.WithFence. One confirmation serves all
// clusters of a replica.
type lease struct {
	confirm func(context.Context) (map[string]shard.Writer, error)
	asking  chan struct{} // asking guards last, and is full while a confirmation is awaited.
	last    confirmation
}

func newLease(confirm func(context.Context) (map[string]shard.Writer, error)) *lease {
	return &lease{confirm: confirm, asking: make(chan struct{}, 1)}
}

type confirmation struct {
	asked   time.Time
	writers map[string]shard.Writer
}

// await returns nil once the leader has confirmed a writer. Otherwise it waits until ctx ends, as it does when this
// replica learns that it was replaced.
func (l *lease) await(ctx context.Context, cluster string, w shard.Writer) error {
	for l.askedAfter(ctx, time.Now().Add(-leaseTime))[cluster] != w {
		if !loop.Pause(ctx, leaseTime/2) {
			return ctx.Err()
		}
	}
	return nil
}

// askedAfter returns the writers of a confirmation that was asked for after a time, or nil if it gets none.
// One that is older than shard.Silence does not count, because the leader may have replaced a silent writer by then.
func (l *lease) askedAfter(ctx context.Context, since time.Time) map[string]shard.Writer {
	select {
	case l.asking <- struct{}{}:
		defer func() { <-l.asking }()
	case <-ctx.Done():
		return nil
	}
	if !l.last.asked.After(since) {
		ctx, cancel := context.WithTimeout(ctx, shard.Silence)
		defer cancel()
		asked := time.Now()
		writers, err := l.confirm(ctx)
		if err != nil {
			return nil
		}
		l.last = confirmation{asked, writers}
	}
	if time.Since(l.last.asked) > shard.Silence {
		return nil
	}
	return l.last.writers
}

// FenceLeader returns a context for the leader's own writes, such as those of DNSEndpoints. Each write to a member
// cluster that uses it waits until a majority has confirmed that this replica still leads in a term.
func FenceLeader(ctx context.Context, g Group, term uint64) context.Context {
	leader := shard.Writer{Leads: true}
	l := newLease(func(ctx context.Context) (map[string]shard.Writer, error) {
		return map[string]shard.Writer{"": leader}, confirmTerm(ctx, g, term)
	})
	return kubeclient.WithFence(ctx, func(ctx context.Context) error { return l.await(ctx, "", leader) })
}

// confirmTerm returns nil if a majority still follows this replica in a term.
func confirmTerm(ctx context.Context, g Group, term uint64) error {
	if _, err := g.AskCommitIndex(ctx); err != nil {
		return err
	}
	if !g.IsLeader() || g.Term() != term {
		return group.ErrNoLeader
	}
	return nil
}
