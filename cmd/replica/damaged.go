package replica

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
)

// salvageDelay is how long a replica with a damaged store waits before it serves proxies from the readable part. If
// other replicas are up, they serve its proxies, and the store can be replaced before the delay is over. Without the
// delay, a proxy that starts could become ready here without the unreadable part of its configuration.
const salvageDelay = 5 * time.Second

// awaitState waits until this replica's damaged store can be replaced. That may take as long as other replicas are
// down, or until an operator recovers the group, so after salvageDelay it serves proxies from the readable part.
func (r *replica) awaitState(ctx context.Context, config group.Config, damage error) error {
	delay := salvageDelay
	if len(config.Peers) <= 1 { // No other replica serves its proxies.
		delay = 0
	}
	first, cancel := context.WithTimeout(ctx, delay)
	defer cancel()
	waited := group.AwaitReplacement(first, config, damage)
	if !errors.Is(waited, context.DeadlineExceeded) && !errors.Is(waited, group.ErrAlone) {
		return waited
	}
	stop, err := r.serveReadable(ctx, config.StoreDir)
	if err != nil {
		r.log.Error("no part of the damaged store can be served", "err", err)
	}
	defer stop()
	switch {
	case !errors.Is(waited, group.ErrAlone):
		return group.AwaitReplacement(ctx, config, damage)
	case err != nil:
		return waited
	}
	return r.awaitOperator(ctx, waited)
}

// awaitOperator keeps a damaged replica without others serving what it can, until ctx ends. It returns reason, at once
// if there is nothing to serve.
func (r *replica) awaitOperator(ctx context.Context, reason error) error {
	for ctx.Err() == nil && len(serving.CompleteClusters(r.db)) > 0 {
		r.log.Error("this replica is damaged: it serves proxies from its disk, but no changes", "err", reason)
		select {
		case <-time.After(time.Minute):
		case <-ctx.Done():
		}
	}
	return reason
}

// serveReadable serves proxies from a copy of the readable part of a damaged store. While a replica is not in the
// group, it removes nothing from proxies.
func (r *replica) serveReadable(ctx context.Context, dir string) (stop func(), err error) {
	to := dir + ".readable"
	remove := func() { _ = os.RemoveAll(to) } // otherwise the next start removes it
	if err := store.Salvage(dir, to); err != nil {
		return remove, err
	}
	var records []*store.Record
	visit := func(rec *store.Record) { records = append(records, rec) }
	if r.db, err = store.Open(to, store.Options{Logger: r.log, Visit: visit}); err != nil {
		return remove, err
	}
	stopXDS, err := r.serveXDS(ctx, records)
	if err != nil {
		stopXDS = func() {}
	} else {
		r.pipe.Load()
	}
	r.log.Warn("serving proxies from the readable part of a damaged store", "records", len(records))
	return func() {
		stopXDS()
		_ = r.db.Close()
		r.db = nil
		remove()
	}, err
}

// predatesKeys reports whether records are sealed with a key that the group has dropped, as on a volume from before a
// rotation.
func (r *replica) predatesKeys(ctx context.Context, config group.Config, records []*store.Record) bool {
	unopened := func(rec *store.Record) bool { return r.keys.Checker(r.db)(rec) != nil }
	return slices.ContainsFunc(records, unopened) && group.HoldsKeysOfGroup(ctx, config)
}

// awaitNewerState closes the store, and waits until it can be replaced by the group's state.
func (r *replica) awaitNewerState(ctx context.Context, config group.Config) error {
	err := r.db.Close()
	if r.db = nil; err != nil {
		return err
	}
	return group.AwaitReplacement(ctx, config, errors.New("the volume is from before a rotation of the seal key"))
}
