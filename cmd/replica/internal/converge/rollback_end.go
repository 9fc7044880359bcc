package converge

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// endRollbacks ends the rollbacks whose time is over, or whose routes have changed. It also ends preparations that a
// replica has left behind. before and after are the preparations in progress, with the times at which they were first
// seen.
func (v *Versions) endRollbacks(ctx context.Context, before map[store.Key]time.Time) (after map[store.Key]time.Time) {
	const longest = 2 * rollbackTimeout
	now := time.Now()
	after = map[store.Key]time.Time{}
	for _, k := range v.Store.Rollbacks() {
		rec, err := v.Store.Get(k)
		if err != nil || rec == nil {
			continue
		}
		if rec.Prepared != nil {
			after[k] = cmp.Or(before[k], now)
			if now.Sub(after[k]) > longest {
				v.forgetPrepared(ctx, k)
			}
		}
		switch {
		case rec.Rollback == nil:
		case rec.Rollback.Replaces != objectVersion(&rec.Cur):
			_, _ = v.endRollback(ctx, rec, "", "the rollback ended, because the route has changed")
		case rec.Rollback.Until != 0 && now.Unix() >= rec.Rollback.Until:
			_, _ = v.endRollback(ctx, rec, "", "the rollback ended, because its time was over")
		}
	}
	return after
}

// endRollback ends the rollback that a record has, unless another one has replaced it.
func (v *Versions) endRollback(ctx context.Context, rec *store.Record, by, why string) (store.Result, error) {
	return v.Group.Propose(ctx, store.Command{Rollback: &store.RollbackCommand{Key: rec.Key, At: rec.Rollback.At,
		Time: time.Now().Unix(), By: by, Why: why}})
}

// rejectedRollback ends a rollback to a version that proxies reject, and reports whether a pin is about one.
func (v *Versions) rejectedRollback(ctx context.Context, pin store.Pin) bool {
	rec, err := v.Store.Get(pin.Key)
	if err != nil || rec == nil || rec.Rollback == nil || !strings.HasPrefix(pin.Hash, rec.Rollback.Content.Hash) {
		return false
	}
	v.Log.Warn("proxies rejected the version that a route was rolled back to: its newest version is served",
		"record", pin.Key, "reason", pin.Reason)
	_, _ = v.endRollback(ctx, rec, "", "the rollback ended, because proxies rejected that version: "+pin.Reason)
	return true
}

// forgetPrepared ends the preparation of a rollback.
func (v *Versions) forgetPrepared(ctx context.Context, k store.Key) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, _ = v.Group.Propose(ctx, store.Command{Rollback: &store.RollbackCommand{Key: k, Prepare: true}})
}
