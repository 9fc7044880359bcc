package converge

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

// Versions decides when proxies run an older version of a record, which happens in two ways. A pin makes a fleet keep
// the last good version of a record whose newest version its proxies reject. A rollback serves an earlier version of a
// route at an operator's request, or in place of a failing edit. Edge replicas have no Versions.
type Versions struct {
	Store    *store.Store
	Pipeline *serving.Pipeline
	Acks     *Acks
	Group    shard.Proposer
	Shards   Resolver
	Log      *slog.Logger
	// Exists reports whether a member cluster has an object. known is false if this replica does not read the cluster.
	Exists func(cluster, kind, namespace, name string) (exists, known bool)

	dryRun bool // see Preview
}

// Resolver compiles earlier contents of routes against the current objects. shard.Manager implements it.
type Resolver interface {
	Resolve(route store.Key, earlier store.Content) (_ store.Content, known bool)
	Protection(route store.Key, earlier store.Content) string
	Foresee(route store.Key, earlier store.Content, known []store.Content) store.Content
}

// Maintain runs on the leader until ctx is done. It pins each record that proxies reject, which makes the fleet serve a
// fallback version, and removes the pin once the record has changed. If proxies reject the fallback too, Maintain pins
// the fallback, so that the next fallback is served. Maintain also ends expired and outdated rollbacks.
func (v *Versions) Maintain(ctx context.Context) {
	var prepared map[store.Key]time.Time // when each prepared rollback was first seen
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.Acks.rejectionSignal:
		case <-loop.After(time.Second): // Retry failed proposals, and check for stale pins.
		}
		v.removeStalePins(ctx)
		contain.Do(v.Log, "ending rollbacks", func() { prepared = v.endObsoleteRollbacks(ctx, prepared) })
		for _, pin := range v.Acks.pinsForRejections() {
			contain.Do(v.Log, "pinning "+pin.Key.String(), func() { v.handleRejection(ctx, pin) })
		}
	}
}

// handleRejection reacts to proxies rejecting a record. If the rejected version is the one that a rollback serves, it
// ends the rollback. Otherwise it proposes the given pin, which makes the fleet keep the record's last good version.
func (v *Versions) handleRejection(ctx context.Context, pin store.Pin) {
	if !v.endRejectedRollback(ctx, pin) && v.canPin(pin) {
		v.Log.Warn("proxies rejected a record: its previous version stays in use", "record", pin.Key, "form",
			pin.Hash, "reason", pin.Reason)
		v.propose(ctx, store.Command{Pin: &pin})
	}
}

// removeStalePins removes pins of content that is no longer the newest.
func (v *Versions) removeStalePins(ctx context.Context) {
	for _, p := range v.Store.Pins() {
		if rec, err := v.Store.Get(p.Key); err == nil && (rec == nil || !strings.HasPrefix(p.Hash, rec.Cur.Hash)) {
			v.propose(ctx, store.Command{Unpin: &p})
		}
	}
}

// canPin reports whether a pin concerns the newest content of its record, and is not covered by an existing pin.
func (v *Versions) canPin(pin store.Pin) bool {
	rec, err := v.Store.Get(pin.Key)
	if err != nil || rec == nil || !strings.HasPrefix(pin.Hash, rec.Cur.Hash) {
		return false
	}
	return !slices.ContainsFunc(v.Store.Pins(), func(p store.Pin) bool {
		return p.Key == pin.Key && p.Fleet == pin.Fleet && strings.HasPrefix(p.Hash, rec.Cur.Hash) &&
			assemble.Rank(p.Hash) >= assemble.Rank(pin.Hash)
	})
}

func (v *Versions) propose(ctx context.Context, cmd store.Command) {
	if _, err := v.Group.Propose(ctx, cmd); err != nil && ctx.Err() == nil {
		v.Log.Warn("a proposal was not accepted, retrying", "err", err)
	}
}
