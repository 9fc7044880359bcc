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

// lease keeps a replica from writing to a member cluster after another replica has become that cluster's writer. Each
// write needs a recent confirmation from the leader; see kubeclient.WithFence. One confirmation covers all clusters of
// a replica.
type lease struct {
	requestConfirmation func(context.Context) (map[string]shard.Writer, error)
	semaphore           chan struct{} // guards last; held while a confirmation is requested
	last                leaseConfirmation
}

func newLease(confirm func(context.Context) (map[string]shard.Writer, error)) *lease {
	return &lease{requestConfirmation: confirm, semaphore: make(chan struct{}, 1)}
}

type leaseConfirmation struct {
	requestedAt time.Time
	writers     map[string]shard.Writer
}

// awaitConfirmation blocks until the leader has confirmed the given writer for a cluster, and then returns nil. If ctx
// ends first, it returns ctx's error. ctx ends when this replica learns that another replica has become the writer.
func (l *lease) awaitConfirmation(ctx context.Context, cluster string, w shard.Writer) error {
	for l.confirmedWriters(ctx, time.Now().Add(-leaseDuration))[cluster] != w {
		if !loop.Pause(ctx, leaseDuration/2) {
			return ctx.Err()
		}
	}
	return nil
}

// confirmedWriters returns the confirmed writer of each cluster, or nil if it cannot get a confirmation. It reuses the
// last confirmation if that was requested after the given time, and otherwise asks the leader. A confirmation that is
// older than shard.Silence is invalid, because by then the leader may have replaced a writer that it has not heard
// from.
func (l *lease) confirmedWriters(ctx context.Context, since time.Time) map[string]shard.Writer {
	select {
	case l.semaphore <- struct{}{}:
		defer func() { <-l.semaphore }()
	case <-ctx.Done():
		return nil
	}
	if !l.last.requestedAt.After(since) {
		ctx, cancel := context.WithTimeout(ctx, shard.Silence)
		defer cancel()
		asked := time.Now()
		writers, err := l.requestConfirmation(ctx)
		if err != nil {
			return nil
		}
		l.last = leaseConfirmation{asked, writers}
	}
	if time.Since(l.last.requestedAt) > shard.Silence {
		return nil
	}
	return l.last.writers
}

// FenceLeader returns a context for writes that the leader itself makes to member clusters, such as writes of
// DNSEndpoints. With this context, each write waits until a Raft majority has confirmed that this replica is still the
// leader in the given term.
func FenceLeader(ctx context.Context, g Group, term uint64) context.Context {
	leader := shard.Writer{Leads: true}
	l := newLease(func(ctx context.Context) (map[string]shard.Writer, error) {
		return map[string]shard.Writer{"": leader}, ConfirmLeaderInTerm(ctx, g, term)
	})
	return kubeclient.WithFence(ctx, func(ctx context.Context) error { return l.awaitConfirmation(ctx, "", leader) })
}

// ConfirmLeaderInTerm returns nil if a majority still follows this replica in the given term.
func ConfirmLeaderInTerm(ctx context.Context, g Group, term uint64) error {
	if _, err := g.AskCommitIndex(ctx); err != nil {
		return err
	}
	if !g.IsLeader() || g.Term() != term {
		return group.ErrNoLeader
	}
	return nil
}
