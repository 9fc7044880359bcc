package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// drainInterval is the time over which the requests to a drained cluster are counted.
const drainInterval = 2 * time.Second

// drainWaited is how far a drain had come when the wait for it ended.
type drainWaited struct {
	Reached bool      `json:"reached"`
	Proxies api.Count `json:"proxies"` // the good ones have acknowledged it
	// Counting proxies sent Requests in the last interval, and Arrived of them went to the cluster.
	Counting int    `json:"counting"`
	Requests uint64 `json:"requests"`
	Arrived  uint64 `json:"arrived"`
	// Served is what the cluster's own Gateways in DNS served in that interval.
	Served  uint64 `json:"served"`
	Message string `json:"message"`
}

// awaitDrain waits until a drain has taken effect, and prints each step.
func (a *replicaClient) awaitDrain(ctx context.Context, r api.DrainResult, f drainFlags) (*drainWaited, error) {
	state := &drainWaited{Message: "the leader has not answered"}
	judge := drainJudge{tolerate: float64(f.tolerate), allowUncounted: f.allowUncounted}
	if len(r.OnlyServices) > 0 {
		_, _ = fmt.Fprintln(a.err, "requests to Services that have pods only in this cluster are not counted")
	}
	var next time.Time
	err := poll(ctx, f.timeout, func(ctx context.Context) (bool, error) {
		if time.Now().Before(next) {
			return false, nil
		}
		now, err := decodeAnswer[api.DrainProgress](a.change(ctx, "/v1/clusters/drain-progress",
			api.ClusterRequest{Cluster: r.Cluster}))
		if err != nil {
			return false, err
		}
		if now.Percent != r.Percent {
			return false, fmt.Errorf("%w: somebody has changed the drain of %s to %d%%: see fleetgate history --actions",
				errFindings, r.Cluster, now.Percent)
		}
		last := state.Message
		*state = judge.next(drainSample{now, time.Now()})
		if state.Message != last {
			_, _ = fmt.Fprintln(a.err, state.Message)
		}
		next = time.Now().Add(drainInterval)
		return state.Reached, nil
	})
	if errors.Is(err, errNotYet) {
		err = withHint(fmt.Errorf("%w after %s: %s", err, f.timeout, state.Message),
			"the change stays; see \"If the wait does not end\" in drain.md")
	}
	return state, err
}
