package converge

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Preview returns the response that RollBack would give, without changing the served configuration. As a side effect,
// the earlier version's backends are compiled temporarily, which is the only way to tell whether requests would fail.
func (v *Versions) Preview(ctx context.Context, q api.RollbackRequest, committed uint64) (api.RollbackAnswer, error) {
	dry := *v
	dry.dryRun = true
	return dry.RollBack(ctx, q, committed)
}

// completePreview adds the differences and problems to the response of a dry run, and drops the prepared rollback. The
// argument next is the content that the route would have afterwards, or nil if it would have none.
func (v *Versions) completePreview(ctx context.Context, key record.Key, next *store.Content,
	answer api.RollbackAnswer) (api.RollbackAnswer, error) {
	rec, err := v.Store.Get(key)
	if served := ServedContent(rec); err == nil && served != nil && next != nil {
		answer.Differences, err = changes.Between(record.KindRoute, served.Payload, next.Payload)
	}
	answer.Problems = v.problemsOf(key, next)
	if rec != nil && rec.Prepared != nil {
		v.dropPreparedRollback(context.WithoutCancel(ctx), key)
	}
	return answer, err
}
