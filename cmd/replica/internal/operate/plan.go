// SPDX-License-Identifier: Apache-2.0

package operate

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/planner"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/relay"
)

// planCall forwards a plan request to a replica that watches the member cluster for which the plan is made.
const planCall call.Call[relayedPlanRequest, planOutcome] = "plan"

// planCatchUpTimeout limits how long the replica that receives a planCall waits to reach the sender's log index.
const planCatchUpTimeout = 4 * time.Second

type relayedPlanRequest struct {
	Body  relay.Body
	Index uint64
}

type planOutcome struct {
	Result json.RawMessage `json:",omitempty"`
	Status int             // Status is the HTTP status, if Error is set.
	Error  string
}

// RemotePlanner returns a function that forwards plan requests to the replica that watches a cluster, or nil if this
// replica should compute them itself. It is used as planner.Handler.FindRemote.
func (o *Operator) RemotePlanner(cluster string) planner.Remote {
	s := o.Membership.Session()
	if s == nil || o.Registry.Get(cluster) == nil || s.Relay.Reader(cluster) == s.Relay.Self {
		return nil
	}
	return func(ctx context.Context, body io.Reader) (json.RawMessage, error) {
		lent, end := s.Relay.ShareBody(body)
		defer end()
		switch out, err := relay.Ask(ctx, s.Relay, planCall, cluster, relayedPlanRequest{lent, o.Pipeline.ServedIndex()}); {
		case group.IsUnknownCall(err):
			return nil, planner.Errorf(http.StatusServiceUnavailable, "replica %s reads cluster %q, and runs an earlier "+
				"release: ask it with --server, or upgrade it", s.Relay.Reader(cluster), cluster)
		case err != nil:
			return nil, planner.Errorf(http.StatusServiceUnavailable, "%w", err)
		case out.Error != "":
			return nil, planner.Errorf(out.Status, "%s", out.Error)
		default:
			return out.Result, nil
		}
	}
}

// handleRelayedPlan computes a plan for a request that another replica has forwarded.
func (o *Operator) handleRelayedPlan(ctx context.Context, q relayedPlanRequest) (planOutcome, error) {
	result, err := o.computeRelayedPlan(ctx, q)
	if err == nil {
		return planOutcome{Result: result}, nil
	}
	out := planOutcome{Status: http.StatusInternalServerError, Error: err.Error()}
	if refusal := (interface{ HTTPStatus() int })(nil); errors.As(err, &refusal) {
		out.Status = refusal.HTTPStatus()
	}
	return out, nil
}

func (o *Operator) computeRelayedPlan(ctx context.Context, q relayedPlanRequest) (json.RawMessage, error) {
	if _, err := o.Membership.RequireGroup(); err != nil {
		return nil, err
	}
	brief, cancel := context.WithTimeout(ctx, planCatchUpTimeout)
	defer cancel()
	if err := o.Pipeline.Await(brief, q.Index); err != nil {
		return nil, admin.Errorf(http.StatusServiceUnavailable, "the replica that reads the cluster lags: %w", err)
	}
	return o.Planner.Plan(ctx, o.Membership.Session().Relay.OpenBody(ctx, q.Body))
}
