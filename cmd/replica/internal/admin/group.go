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

// Group is what this package needs of a *group.Group.
type Group interface {
	AskCommitIndex(context.Context) (uint64, error)
	Propose(context.Context, store.Command) (store.Result, error)
	Call(ctx context.Context, replica, name string, body []byte) ([]byte, error)
	CallLeader(ctx context.Context, name string, body []byte) ([]byte, error)
}

// Membership returns the replica's group. While it has none, the error says why, with an HTTP status.
type Membership func() (Group, error)

// OnLeader returns a function that passes a request in JSON to a call of the leader.
func OnLeader[Q, A any](member Membership, call string) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, q Q) (answer A, err error) {
		g, err := member()
		if err != nil {
			return answer, err
		}
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		answer, err = exchange[A](q, func(body []byte) ([]byte, error) { return callLeader(ctx, g, call, body) })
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

// electionPatience is how long a request waits for a leader. Leadership moves whenever replicas are scaled or restarted.
const electionPatience = 5 * time.Second

// callLeader is g.CallLeader, but outlasts an election. Handlers of calls tolerate being run twice.
func callLeader(ctx context.Context, g Group, call string, body []byte) ([]byte, error) {
	for deadline := time.Now().Add(electionPatience); ; {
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

// exchange sends a request in JSON, and decodes the answer.
func exchange[A any](q any, send func([]byte) ([]byte, error)) (answer A, err error) {
	body, err := json.Marshal(q)
	if err == nil {
		body, err = send(body)
	}
	if err == nil {
		err = json.Unmarshal(body, &answer)
	}
	return answer, err
}

// ForPeers returns f as the handler of a call between replicas, in JSON.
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
