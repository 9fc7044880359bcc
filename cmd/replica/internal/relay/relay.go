// SPDX-License-Identifier: Apache-2.0

// Package relay passes requests to a replica that reads a member cluster. In a large group most replicas do not, so
// whatever needs the objects of a cluster goes through here: views, plans, rollbacks, checks, events and rollouts.
package relay

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

// A Relay belongs to one replica of the group.
type Relay struct {
	Self  string // Self is the ID of this replica.
	Group call.Caller
	// Reader returns the replica that answers for a cluster, which may be this one. On the leader it is the writer.
	Reader func(cluster string) string
	// Renamed returns a channel that is closed when the leader names other writers.
	Renamed func() <-chan struct{}

	bodies sync.Map // bodies holds a *loan for each Body.ID.
}

// Ask sends a call to the replica that reads a cluster. If that one does not answer, it may have done the work.
func Ask[Q, A any](ctx context.Context, r *Relay, c call.Call[Q, A], cluster string, q Q) (A, error) {
	return ask(ctx, r, c, r.Reader(cluster), q)
}

func ask[Q, A any](ctx context.Context, r *Relay, c call.Call[Q, A], replica string, q Q) (A, error) {
	answer, err := c.Ask(ctx, r.Group, replica, q)
	if err != nil {
		err = fmt.Errorf("asking replica %s, which reads the cluster: %w", replica, err)
	}
	return answer, err
}

// An Answer is what one replica has answered for its clusters.
type Answer[A any] struct {
	Clusters []string
	Value    A
	Err      error
}

// Gather is Ask for many clusters, on the leader. It asks their readers at once, each with one request for all its
// clusters. It stops waiting for a reader that the leader replaces in all of them.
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
				a.Value, err = ask(ctx, r, c, reader, q)
				return err
			})
		})
		asking.Go(func() {
			defer cancel()
			contain.Do(nil, "following a reader", func() { r.awaitReplacement(ctx, reader, own) })
		})
	}
	asking.Wait()
	return out
}

// awaitReplacement returns when a reader has none of some clusters left, or ctx is done.
func (r *Relay) awaitReplacement(ctx context.Context, reader string, clusters []string) {
	keeps := func(cluster string) bool { return r.Reader(cluster) == reader }
	for renamed := r.Renamed(); slices.ContainsFunc(clusters, keeps); {
		select {
		case <-ctx.Done():
			return
		case <-renamed:
			renamed = r.Renamed()
		}
	}
}
