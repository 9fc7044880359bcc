// SPDX-License-Identifier: Apache-2.0

// Package relay passes requests to a replica that reads a member cluster. In a large group, most replicas do not read a
// given cluster. Every operation that needs a cluster's objects therefore uses this package: views, plans, rollbacks,
// checks, events and rollouts.
package relay

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

// A Relay forwards one replica's calls to the replicas that read member clusters.
type Relay struct {
	Self  string // Self is the ID of this replica.
	Group call.Caller
	// Reader returns the ID of a replica that reads a cluster, to which calls about that cluster are sent. It may be
	// this replica. On the leader, it is the cluster's writer: the one replica that also writes to the cluster.
	Reader func(cluster string) string
	// WritersChanged returns a channel that is closed when the leader assigns different writers.
	WritersChanged func() <-chan struct{}

	sharedBodies sync.Map // sharedBodies holds a *sharedBody for each Body.ID.
}

// Ask sends a call to the replica that reads a cluster. Even if no answer arrives, the call may have taken effect.
func Ask[Q, A any](ctx context.Context, r *Relay, c call.Call[Q, A], cluster string, q Q) (A, error) {
	return askReplica(ctx, r, c, r.Reader(cluster), q)
}

func askReplica[Q, A any](ctx context.Context, r *Relay, c call.Call[Q, A], replica string, q Q) (A, error) {
	answer, err := c.Ask(ctx, r.Group, replica, q)
	if err != nil {
		err = fmt.Errorf("asking replica %s, which reads the cluster: %w", replica, err)
	}
	return answer, err
}

// An Answer is one replica's answer for the clusters that it reads.
type Answer[A any] struct {
	Clusters []string
	Value    A
	Err      error
}

// Gather is like Ask for many clusters, and is called on the leader. It groups the clusters by the replica that reads
// them, and sends one request to each of those replicas in parallel. It stops waiting for a replica once the leader has
// assigned all of that replica's clusters to other replicas.
func Gather[Q, A any](ctx context.Context, r *Relay, c call.Call[Q, A], clusters []string,
	request func(clusters []string) Q) []Answer[A] {
	byReader := map[string][]string{}
	for _, cluster := range clusters {
		reader := r.Reader(cluster)
		byReader[reader] = append(byReader[reader], cluster)
	}
	out := make([]Answer[A], 0, len(byReader))
	var asking sync.WaitGroup
	for reader, own := range byReader {
		out = append(out, Answer[A]{Clusters: own})
		a, q := &out[len(out)-1], request(own)
		ctx, cancel := context.WithCancel(ctx)
		asking.Go(func() {
			defer cancel()
			a.Err = contain.Call(nil, "passing a request on", func() (err error) {
				a.Value, err = askReplica(ctx, r, c, reader, q)
				return err
			})
		})
		asking.Go(func() {
			defer cancel()
			contain.Do(nil, "following a reader", func() { r.awaitReaderReplaced(ctx, reader, own) })
		})
	}
	asking.Wait()
	return out
}

// awaitReaderReplaced waits until reader no longer reads any of the clusters, or until ctx is done.
func (r *Relay) awaitReaderReplaced(ctx context.Context, reader string, clusters []string) {
	keeps := func(cluster string) bool { return r.Reader(cluster) == reader }
	for renamed := r.WritersChanged(); slices.ContainsFunc(clusters, keeps); {
		select {
		case <-ctx.Done():
			return
		case <-renamed:
			renamed = r.WritersChanged()
		}
	}
}
