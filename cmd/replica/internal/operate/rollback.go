package operate

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/relay"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/translate/format"
)

// rollbackCall forwards a rollback to a replica that has read the cluster, and so knows the current ReferenceGrants and
// policies.
const rollbackCall call.Call[relayedRollback, rollbackOutcome] = "rollback"

// relayedRollbackTimeout limits the wait for a forwarded rollback. It is longer than the receiving replica's own
// timeout.
const relayedRollbackTimeout = 30 * time.Second

type relayedRollback struct {
	Request api.RollbackRequest
	Preview bool
}

type rollbackOutcome struct {
	Answer api.RollbackAnswer
	Status int // the HTTP status, if Error is set
	Error  string
}

// Handle registers the handlers for the rollbacks and plans that other replicas forward.
func (o *Operator) Handle(m call.Mux) {
	planCall.Handle(m, o.handleRelayedPlan)
	rollbackCall.Handle(m, func(ctx context.Context, order relayedRollback) (out rollbackOutcome, err error) {
		if out.Answer, err = o.rollBackLocally(ctx, order); err != nil {
			out.Status, out.Error = http.StatusServiceUnavailable, err.Error()
		}
		if errors.As(err, new(refusedError)) {
			out.Status = http.StatusConflict
		}
		return out, nil
	})
}

// RollBack carries out an operator's request to begin or end a rollback.
func (o *Operator) RollBack(ctx context.Context, q api.RollbackRequest) (api.RollbackAnswer, error) {
	// A dry run becomes a preview. Clear the context's dry-run flag, because even a preview must write to the store: it
	// adds the compiled backends of the earlier route version, and then removes them again.
	return o.dispatchRollback(group.WithDryRun(ctx, false), relayedRollback{q, group.IsDryRun(ctx)})
}

// PreviewRollback returns what RollBack would do.
func (o *Operator) PreviewRollback(ctx context.Context, q api.RollbackRequest) (api.RollbackAnswer, error) {
	return o.dispatchRollback(ctx, relayedRollback{q, true})
}

// dispatchRollback runs a rollback on a replica that has read the route's cluster, or on this replica if there is no
// other. If the other replica does not respond, dispatchRollback returns an error instead of retrying locally, because
// the other replica may have rolled the route back all the same.
func (o *Operator) dispatchRollback(ctx context.Context, order relayedRollback) (api.RollbackAnswer, error) {
	q, s := &order.Request, o.Membership.Session()
	q.By = admin.UserName(ctx, q.By)
	if o.Store.Level() < format.Resolving {
		q.By = ""
	}
	if s == nil || o.Registry.Get(q.Cluster) == nil || s.Relay.Reader(q.Cluster) == s.Relay.Self {
		return o.rollBackLocally(ctx, order)
	}
	limited, cancel := context.WithTimeout(ctx, relayedRollbackTimeout)
	defer cancel()
	switch out, err := relay.Ask(limited, s.Relay, rollbackCall, q.Cluster, order); {
	case group.IsUnknownCall(err):
		return o.rollBackLocally(ctx, order)
	case err != nil:
		return out.Answer, admin.Errorf(http.StatusServiceUnavailable, "%w", err)
	case out.Error != "":
		return out.Answer, admin.Errorf(out.Status, "%s", out.Error)
	default:
		return out.Answer, nil
	}
}

func (o *Operator) rollBackLocally(ctx context.Context, order relayedRollback) (answer api.RollbackAnswer, err error) {
	do := (*converge.Versions).RollBack
	if order.Preview {
		do = (*converge.Versions).Preview
	}
	err = o.runChange(ctx, func(short context.Context, s *session.Session) error {
		newest, err := s.Group.AskCommitIndex(short)
		if err == nil {
			answer, err = do(s.Versions, ctx, order.Request, newest)
		}
		if errors.As(err, new(converge.RefusedError)) {
			return refusedError{err}
		}
		return err
	})
	return answer, err
}
