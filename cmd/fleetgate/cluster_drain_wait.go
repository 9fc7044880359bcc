package main

import (
	"context"
	"errors"
	"fmt"
	"math"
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
	Message  string `json:"message"`
}

// awaitDrain waits until a drain has taken effect, and prints each step.
func (a *replicaClient) awaitDrain(ctx context.Context, r api.DrainResult,
	timeout time.Duration) (*drainWaited, error) {
	state := &drainWaited{Message: "the leader has not answered"}
	var before api.DrainProgress
	var next time.Time
	err := poll(ctx, timeout, func(ctx context.Context) (bool, error) {
		if time.Now().Before(next) {
			return false, nil
		}
		var now api.DrainProgress
		if err := a.post(ctx, "/v1/clusters/drain-progress", api.ClusterRequest{Cluster: r.Cluster}, &now); err != nil {
			return false, err
		}
		if now.Percent != r.Percent {
			return false, fmt.Errorf("%w: somebody has changed the drain of %s to %d%%: see fleetgate history --actions",
				errFindings, r.Cluster, now.Percent)
		}
		last := state.Message
		if *state = judgeDrain(before, now); state.Message != last {
			_, _ = fmt.Fprintln(a.err, state.Message)
		}
		before, next = now, time.Now().Add(drainInterval)
		return state.Reached, nil
	})
	if errors.Is(err, errNotYet) {
		err = withHint(fmt.Errorf("%w after %s: %s", err, timeout, state.Message),
			"the change stays; see fleetgate proxy list, and whether the pods of the other clusters can be reached")
	}
	return state, err
}

func acknowledged(p api.DrainProgress) bool { return !p.Early && p.Proxies.Good >= p.Proxies.Total }

// judgeDrain decides from two answers whether a drain has taken effect. Requests count only if all proxies had
// acknowledged the drain at both times, and if no counters have come or gone in between.
func judgeDrain(before, now api.DrainProgress) drainWaited {
	out := drainWaited{Proxies: now.Proxies, Counting: now.Counting,
		Message: fmt.Sprintf("%d of %d proxies have acknowledged it", now.Proxies.Good, now.Proxies.Total)}
	switch {
	case !acknowledged(now):
		return out
	case now.Percent == 0 || now.Proxies.Total == 0:
		out.Reached = true
		return out
	case !acknowledged(before) || before.Percent != now.Percent || before.Counting != now.Counting ||
		now.Requests < before.Requests || now.Arrived < before.Arrived:
		return out
	}
	out.Requests, out.Arrived = now.Requests-before.Requests, now.Arrived-before.Arrived
	share := float64(100-now.Percent) / 100
	expected := share * float64(out.Requests)
	out.Reached = float64(out.Arrived) <= expected+3*math.Sqrt(expected*(1-share)) // Envoy chooses at random
	if now.Counting > 0 {
		out.Message += fmt.Sprintf("; the cluster got %d of their last %d requests", out.Arrived, out.Requests)
	}
	if silent := now.Proxies.Total - now.Counting; silent > 0 {
		out.Message += fmt.Sprintf("; the requests of %d cannot be counted", silent)
	}
	return out
}
