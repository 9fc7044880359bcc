package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// drainSampleInterval is the interval between two samples of the requests to a drained cluster.
const drainSampleInterval = 2 * time.Second

// drainWaitResult is the progress of a drain when --wait ended.
type drainWaitResult struct {
	Reached bool      `json:"reached"`
	Proxies api.Count `json:"proxies"` // Good counts the proxies that have acknowledged the drain
	// Counting is the number of proxies that reported counters. Requests is how many requests they sent in the last
	// interval, and Arrived is how many of the requests went to the drained cluster.
	Counting int    `json:"counting"`
	Requests uint64 `json:"requests"`
	Arrived  uint64 `json:"arrived"`
	// Served counts the requests and connections that the drained cluster's Gateways served in the last interval. Only
	// Gateways that are published in DNS count.
	Served  uint64 `json:"served"`
	Message string `json:"message"`
}

// awaitDrain waits until a drain has taken effect, and prints its progress. watch is nil if the drain has ended.
func (a *replicaClient) awaitDrain(ctx context.Context, r api.DrainResult, f drainFlags,
	watch *drainErrorWatch) (*drainWaitResult, error) {
	state := &drainWaitResult{Message: "the leader has not answered"}
	judge := drainEvaluator{toleratedRate: float64(f.toleratedRate), allowUncounted: f.allowUncounted}
	if len(r.OnlyServices) > 0 {
		_, _ = fmt.Fprintln(a.err, "requests to Services that have pods only in this cluster are not counted")
	}
	var next time.Time
	err := poll(ctx, f.timeout, func(ctx context.Context) (bool, error) {
		if time.Now().Before(next) {
			return false, nil
		}
		now, err := a.drainProgress(ctx, r.Cluster)
		if err != nil {
			return false, err
		}
		if now.Percent != r.Percent {
			return false, fmt.Errorf("%w: somebody has changed the drain of %s to %d%%: see fleetgate history --actions",
				errFindings, r.Cluster, now.Percent)
		}
		last := state.Message
		*state = judge.evaluate(drainSample{now, time.Now()})
		if watch != nil && watch.observe(state, now.Responses) {
			return false, fmt.Errorf("%w: %s. The drain stays: end it with fleetgate cluster drain %s --undo, or raise "+
				"--max-errors", errFindings, state.Message, r.Cluster)
		}
		if state.Message != last {
			_, _ = fmt.Fprintln(a.err, state.Message)
		}
		next = time.Now().Add(drainSampleInterval)
		return state.Reached, nil
	})
	if errors.Is(err, errNotYet) {
		err = withHint(fmt.Errorf("%w after %s: %s", err, f.timeout, state.Message),
			"the change stays; see \"If the wait does not end\" in drain.md")
	}
	return state, err
}

func (a *replicaClient) drainProgress(ctx context.Context, cluster string) (api.DrainProgress, error) {
	return decodeAnswer[api.DrainProgress](a.change(ctx, "/v1/clusters/drain-progress",
		api.ClusterRequest{Cluster: cluster}))
}
