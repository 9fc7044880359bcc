package replica

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// salvageDelay is how long a replica with a damaged store waits before it serves proxies from the readable part. If
// other replicas are up, they serve its proxies, and the store can be replaced before the delay is over. Without the
// delay, a proxy that starts could become ready here without the unreadable part of its configuration.
const salvageDelay = 5 * time.Second

// awaitState waits until this replica's damaged store can be replaced by the group's state. That may take as long as
// other replicas are down, so after salvageDelay it serves proxies from the readable part.
func (r *replica) awaitState(ctx context.Context, config group.Config, damage error) error {
	first, cancel := context.WithTimeout(ctx, salvageDelay)
	defer cancel()
	if err := group.AwaitReplacement(first, config, damage); !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	stop, err := r.serveReadable(ctx, config.StoreDir)
	if err != nil {
		r.log.Error("no part of the damaged store can be served", "err", err)
	}
	defer stop()
	return group.AwaitReplacement(ctx, config, damage)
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
	}
	r.log.Warn("serving proxies from the readable part of a damaged store", "records", len(records))
	return func() {
		stopXDS()
		_ = r.db.Close()
		r.db = nil
		remove()
	}, err
}
