package replica

import (
	"context"
	"errors"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/translate/format"
)

// requestRollback carries out an operator's request to begin or end a rollback.
func (r *replica) requestRollback(ctx context.Context, q api.RollbackRequest) (api.RollbackAnswer, error) {
	if group.IsDryRun(ctx) { // a preview has the backends of the earlier version compiled, and drops them again
		return r.previewRollback(group.WithDryRun(ctx, false), q)
	}
	return r.askVersions(ctx, q, (*converge.Versions).RollBack)
}

// previewRollback returns what requestRollback would do.
func (r *replica) previewRollback(ctx context.Context, q api.RollbackRequest) (api.RollbackAnswer, error) {
	return r.askVersions(ctx, q, (*converge.Versions).Preview)
}

// rollbackMethod is RollBack or Preview.
type rollbackMethod func(*converge.Versions, context.Context, api.RollbackRequest, uint64) (api.RollbackAnswer, error)

func (r *replica) askVersions(ctx context.Context, q api.RollbackRequest, do rollbackMethod) (answer api.RollbackAnswer,
	err error) {
	if q.By = admin.User(ctx, q.By); r.db.Level() < format.Resolving {
		q.By = ""
	}
	err = r.accept(ctx, func(short context.Context) error {
		newest, err := r.group.AskCommitIndex(short)
		if err == nil {
			answer, err = do(r.versions, ctx, q, newest)
		}
		if errors.As(err, new(converge.Refusal)) {
			return unknownName{err}
		}
		return err
	})
	return answer, err
}
