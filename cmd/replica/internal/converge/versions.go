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
	"github.com/fleetgate/fleetgate/translate/record"
)

// Versions decides which version of a record proxies are to run, if not the newest: the last good one of a record that
// they reject (a pin), or an earlier one that an operator has asked for (a rollback). Only members of the group have
// it.
type Versions struct {
	Store    *store.Store
	Pipeline *serving.Pipeline
	Acks     *Acks
	Group    shard.Proposer
	Shards   Resolver
	Log      *slog.Logger

	dryRun bool // see Preview
}

// Resolver compiles earlier contents of routes among today's objects, as shard.Manager does.
type Resolver interface {
	Resolve(route store.Key, earlier store.Content) (_ store.Content, known bool)
	Protection(route store.Key, earlier store.Content) string
	Foresee(route store.Key, earlier store.Content, known []store.Content) store.Content
}

// Maintain pins records that proxies reject, and removes pins of content that has changed. If proxies also reject a
// reduced form of a record, that form is pinned next. It also ends rollbacks, and runs on the leader.
func (v *Versions) Maintain(ctx context.Context) {
	var prepared map[store.Key]time.Time // see endRollbacks
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.Acks.rejected:
		case <-loop.After(time.Second): // for pins that could not be proposed, or are stale
		}
		v.removeStalePins(ctx)
		contain.Do(v.Log, "ending rollbacks", func() { prepared = v.endRollbacks(ctx, prepared) })
		for _, pin := range v.Acks.rejections() {
			contain.Do(v.Log, "pinning "+pin.Key.String(), func() { v.answerRejection(ctx, pin) })
		}
	}
}

// answerRejection ends the rollback that proxies have rejected, or pins the record.
func (v *Versions) answerRejection(ctx context.Context, pin store.Pin) {
	if !v.rejectedRollback(ctx, pin) && v.pinnable(pin) {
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

// pinnable reports whether a pin concerns the newest content of its record, and is not covered by an existing pin.
func (v *Versions) pinnable(pin store.Pin) bool {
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

// committedPayload returns the payload of a record, nil = there is none.
func (v *Versions) committedPayload(k record.Key) []byte {
	rec, err := v.Store.Get(k)
	if err != nil || rec == nil {
		return nil
	}
	return rec.Cur.Payload
}
