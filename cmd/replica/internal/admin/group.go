package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// Group is the part of *group.Group that this package uses.
type Group interface {
	AskCommitIndex(context.Context) (uint64, error)
	Propose(context.Context, store.Command) (store.Result, error)
	Call(ctx context.Context, replica, name string, body []byte) ([]byte, error)
	CallLeader(ctx context.Context, name string, body []byte) ([]byte, error)
}

// Membership returns the replica's Raft group. If the replica is not in a group, it returns an error that explains why,
// and that carries an HTTP status.
type Membership func() (Group, error)

// ForwardToLeader returns a function that sends a request to the leader as JSON, and decodes the response. The argument
// call is the name under which the leader has registered the handler.
func ForwardToLeader[Q, A any](member Membership, call string) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, q Q) (answer A, err error) {
		g, err := member()
		if err != nil {
			return answer, err
		}
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		answer, err = roundTripJSON[A](q, func(body []byte) ([]byte, error) { return callLeader(ctx, g, call, body) })
		switch {
		case errors.Is(err, group.ErrNoLeader) || errors.Is(err, group.ErrNotReached):
			return answer, Errorf(http.StatusServiceUnavailable, "%w", err)
		case group.IsDryRun(ctx) && group.IsUnknownCall(err):
			return answer, Errorf(http.StatusConflict, "the leader runs an earlier release, which has no dry run: %w",
				err)
		case err != nil:
			return answer, Errorf(http.StatusConflict, "%w", err)
		}
		return answer, nil
	}
}

// leaderWaitTimeout is how long a request waits for a leader. Leadership moves whenever replicas are scaled or
// restarted.
const leaderWaitTimeout = 5 * time.Second

// callLeader is like g.CallLeader, but retries while there is no leader. Retrying is safe, because the handlers of
// calls tolerate being run twice.
func callLeader(ctx context.Context, g Group, call string, body []byte) ([]byte, error) {
	for deadline := time.Now().Add(leaderWaitTimeout); ; {
		out, err := g.CallLeader(ctx, call, body)
		if !errors.Is(err, group.ErrNoLeader) || time.Now().After(deadline) {
			return out, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// roundTripJSON sends a request as JSON, and decodes the response.
func roundTripJSON[A any](q any, send func([]byte) ([]byte, error)) (answer A, err error) {
	body, err := json.Marshal(q)
	if err == nil {
		body, err = send(body)
	}
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	return answer, err
}

// ForPeers wraps f as the handler of a call between replicas, with a JSON request and response.
func ForPeers[Q, A any](f func(context.Context, Q) (A, error)) func(context.Context, string, []byte) ([]byte, error) {
	return func(ctx context.Context, from string, body []byte) ([]byte, error) {
		var q Q
		if err := json.Unmarshal(body, &q); err != nil {
			return nil, fmt.Errorf("decoding a request of replica %s: %w", from, err)
		}
		answer, err := f(ctx, q)
		if err != nil {
			return nil, err
		}
		return json.Marshal(answer)
	}
}
