package operate

import (
	"context"
	"errors"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/translate/format"
)

// RollBack carries out an operator's request to begin or end a rollback.
func (o *Operator) RollBack(ctx context.Context, q api.RollbackRequest) (api.RollbackAnswer, error) {
	if group.IsDryRun(ctx) { // A preview has the earlier backends compiled, and drops them again.
		return o.PreviewRollback(group.WithDryRun(ctx, false), q)
	}
	return o.askVersions(ctx, q, (*converge.Versions).RollBack)
}

// PreviewRollback returns what RollBack would do.
func (o *Operator) PreviewRollback(ctx context.Context, q api.RollbackRequest) (api.RollbackAnswer, error) {
	return o.askVersions(ctx, q, (*converge.Versions).Preview)
}

// rollbackMethod is RollBack or Preview.
type rollbackMethod func(*converge.Versions, context.Context, api.RollbackRequest, uint64) (api.RollbackAnswer, error)

func (o *Operator) askVersions(ctx context.Context, q api.RollbackRequest,
	do rollbackMethod) (answer api.RollbackAnswer,
	err error) {
	if q.By = admin.User(ctx, q.By); o.Store.Level() < format.Resolving {
		q.By = ""
	}
	err = o.accept(ctx, func(short context.Context, s *session.Session) error {
		newest, err := s.Group.AskCommitIndex(short)
		if err == nil {
			answer, err = do(s.Versions, ctx, q, newest)
		}
		if errors.As(err, new(converge.Refusal)) {
			return unknownName{err}
		}
		return err
	})
	return answer, err
}
