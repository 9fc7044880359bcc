package converge

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// endObsoleteRollbacks ends the rollbacks that have expired, or whose routes have changed. It also drops rollbacks that
// were prepared long ago but never begun. To measure their age, it returns the time at which it first saw each prepared
// rollback, and the caller passes that map to the next call.
func (v *Versions) endObsoleteRollbacks(ctx context.Context,
	oldFirstSeen map[store.Key]time.Time) (firstSeen map[store.Key]time.Time) {
	const longest = 2 * rollbackTimeout
	now := time.Now()
	firstSeen = map[store.Key]time.Time{}
	for _, k := range v.Store.Rollbacks() {
		rec, err := v.Store.Get(k)
		if err != nil || rec == nil {
			continue
		}
		if rec.Prepared != nil {
			firstSeen[k] = cmp.Or(oldFirstSeen[k], now)
			if now.Sub(firstSeen[k]) > longest {
				v.dropPreparedRollback(ctx, k)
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
	return firstSeen
}

// endRollback ends a record's rollback, unless a newer rollback has replaced it.
func (v *Versions) endRollback(ctx context.Context, rec *store.Record, by, why string) (store.Result, error) {
	return v.Group.Propose(ctx, store.Command{Rollback: &store.RollbackCommand{Key: rec.Key, At: rec.Rollback.At,
		Time: time.Now().Unix(), By: by, Why: why}})
}

// endRejectedRollback ends a route's rollback if proxies reject the version that the rollback serves, and reports
// whether that is the case. The argument pin identifies the rejected version.
func (v *Versions) endRejectedRollback(ctx context.Context, pin store.Pin) bool {
	rec, err := v.Store.Get(pin.Key)
	if err != nil || rec == nil || rec.Rollback == nil || !strings.HasPrefix(pin.Hash, rec.Rollback.Content.Hash) {
		return false
	}
	v.Log.Warn("proxies rejected the version that a route was rolled back to: its newest version is served",
		"record", pin.Key, "reason", pin.Reason)
	_, _ = v.endRollback(ctx, rec, "", "the rollback ended, because proxies rejected that version: "+pin.Reason)
	return true
}

// dropPreparedRollback discards a record's prepared rollback.
func (v *Versions) dropPreparedRollback(ctx context.Context, k store.Key) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, _ = v.Group.Propose(ctx, store.Command{Rollback: &store.RollbackCommand{Key: k, Prepare: true}})
}
