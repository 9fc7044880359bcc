package converge

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Preview returns what RollBack would answer, and changes nothing that is served. The backends of the earlier version
// are compiled and dropped again, because only they tell whether requests would fail.
func (v *Versions) Preview(ctx context.Context, q api.RollbackRequest, committed uint64) (api.RollbackAnswer, error) {
	dry := *v
	dry.dryRun = true
	return dry.RollBack(ctx, q, committed)
}

// previewed completes the answer to a dry run, after which a route would have the given content, nil = none.
func (v *Versions) previewed(ctx context.Context, key record.Key, next *store.Content,
	answer api.RollbackAnswer) (api.RollbackAnswer, error) {
	rec, err := v.Store.Get(key)
	if served := Served(rec); err == nil && served != nil && next != nil {
		answer.Differences, err = changes.Between(record.KindRoute, served.Payload, next.Payload)
	}
	answer.Problems = v.problemsOf(key, next)
	if rec != nil && rec.Prepared != nil {
		v.forgetPrepared(context.WithoutCancel(ctx), key)
	}
	return answer, err
}
