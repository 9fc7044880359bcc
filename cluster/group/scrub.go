package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cluster/internal/boltfile"
)

// checkedStore is a StateMachine that can verify and hash its contents. *store.Store implements it.
type checkedStore interface {
	// Watch returns an error as soon as it finds damage, or nil when ctx ends.
	Watch(ctx context.Context) error
	// ContentsAt returns a hash of the state's values at an index, or "" if the hash is unknown.
	ContentsAt(index uint64) string
}

// watchStore waits until the store detects damage, and then marks this replica's state for replacement.
func (g *Group) watchStore(ctx context.Context) {
	if s, ok := g.cfg.Store.(checkedStore); ok {
		if err := s.Watch(ctx); err != nil {
			g.ReplaceState(err)
		}
	}
}

// A replica checks its metadata files every scrubInterval. After every scrubsPerComparison checks, it also compares its
// state with its peers' states.
const (
	scrubInterval       = 10 * time.Second
	scrubsPerComparison = 6
)

// scrub periodically checks the Raft metadata files for damage, so that damage is repaired before the next start. It
// also schedules the comparisons of this replica's state with its peers' states.
func (g *Group) scrub(ctx context.Context) {
	for round := 1; ; round++ {
		select {
		case <-time.After(Tick(scrubInterval)):
		case <-ctx.Done():
			return
		}
		if err := errors.Join(g.dir.check(), asDamaged(g.logMeta.Verify())); errors.Is(err, ErrDamaged) {
			g.ReplaceState(err)
			return
		}
		if round%scrubsPerComparison == 0 && g.ready.Load() {
			g.compareSoon(g.cfg.Store.Applied())
		}
	}
}

// asDamaged wraps err in ErrDamaged if err reports a damaged bbolt file.
func asDamaged(err error) error {
	if errors.Is(err, boltfile.ErrDamaged) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}
