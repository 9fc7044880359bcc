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

// rollbackCall passes a rollback to a replica that has read the cluster, and so knows today's grants and policies.
const rollbackCall call.Call[rollbackOrder, rollbackOutcome] = "rollback"

// passOnTimeout is longer than the other replica takes to give up.
const passOnTimeout = 30 * time.Second

type rollbackOrder struct {
	Request api.RollbackRequest
	Preview bool
}

type rollbackOutcome struct {
	Answer api.RollbackAnswer
	Status int // of HTTP, if there is an Error
	Error  string
}

// Handle registers the handlers for the rollbacks and plans that other replicas pass on.
func (o *Operator) Handle(m call.Mux) {
	planCall.Handle(m, o.answerPlan)
	rollbackCall.Handle(m, func(ctx context.Context, order rollbackOrder) (out rollbackOutcome, err error) {
		if out.Answer, err = o.askVersions(ctx, order); err != nil {
			out.Status, out.Error = http.StatusServiceUnavailable, err.Error()
		}
		if errors.As(err, new(unknownName)) {
			out.Status = http.StatusConflict
		}
		return out, nil
	})
}

// RollBack carries out an operator's request to begin or end a rollback.
func (o *Operator) RollBack(ctx context.Context, q api.RollbackRequest) (api.RollbackAnswer, error) {
	// A preview has the earlier backends compiled, and drops them again.
	return o.askReader(group.WithDryRun(ctx, false), rollbackOrder{q, group.IsDryRun(ctx)})
}

// PreviewRollback returns what RollBack would do.
func (o *Operator) PreviewRollback(ctx context.Context, q api.RollbackRequest) (api.RollbackAnswer, error) {
	return o.askReader(ctx, rollbackOrder{q, true})
}

// askReader has an order carried out by a replica that has read its cluster, or else by this one. If the other one
// does not answer, it may have done the work, so this one does not.
func (o *Operator) askReader(ctx context.Context, order rollbackOrder) (api.RollbackAnswer, error) {
	q, s := &order.Request, o.Membership.Session()
	q.By = admin.User(ctx, q.By)
	if o.Store.Level() < format.Resolving {
		q.By = ""
	}
	if s == nil || o.Registry.Get(q.Cluster) == nil || s.Relay.Reader(q.Cluster) == s.Relay.Self {
		return o.askVersions(ctx, order)
	}
	limited, cancel := context.WithTimeout(ctx, passOnTimeout)
	defer cancel()
	switch out, err := relay.Ask(limited, s.Relay, rollbackCall, q.Cluster, order); {
	case group.IsUnknownCall(err):
		return o.askVersions(ctx, order)
	case err != nil:
		return out.Answer, admin.Errorf(http.StatusServiceUnavailable, "%w", err)
	case out.Error != "":
		return out.Answer, admin.Errorf(out.Status, "%s", out.Error)
	default:
		return out.Answer, nil
	}
}

func (o *Operator) askVersions(ctx context.Context, order rollbackOrder) (answer api.RollbackAnswer, err error) {
	do := (*converge.Versions).RollBack
	if order.Preview {
		do = (*converge.Versions).Preview
	}
	err = o.accept(ctx, func(short context.Context, s *session.Session) error {
		newest, err := s.Group.AskCommitIndex(short)
		if err == nil {
			answer, err = do(s.Versions, ctx, order.Request, newest)
		}
		if errors.As(err, new(converge.Refusal)) {
			return unknownName{err}
		}
		return err
	})
	return answer, err
}
