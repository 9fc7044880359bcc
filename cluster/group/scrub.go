package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cluster/internal/boltfile"
)

// checkedStore is a StateMachine that knows what it holds. *store.Store implements it.
type checkedStore interface {
	// Watch returns an error as soon as it finds damage, or nil when ctx ends.
	Watch(ctx context.Context) error
	// ContentsAt returns a hash of the values that the state had at an index, "" if it is not known.
	ContentsAt(index uint64) string
}

// watchStore has the state replaced if the store finds damage.
func (g *Group) watchStore(ctx context.Context) {
	if s, ok := g.cfg.Store.(checkedStore); ok {
		if err := s.Watch(ctx); err != nil {
			g.ReplaceState(err)
		}
	}
}

// scrubInterval is how often a replica checks its small files, and compareEvery after how many of these checks it
// compares its state with that of the others.
const (
	scrubInterval = 10 * time.Second
	compareEvery  = 6
)

// scrub looks for damage outside of the store while this replica runs, so that it is repaired before a start needs
// the files.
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
		if round%compareEvery == 0 && g.ready.Load() {
			g.compareSoon(g.cfg.Store.Applied())
		}
	}
}

// asDamaged turns damage of a bbolt file into ErrDamaged.
func asDamaged(err error) error {
	if errors.Is(err, boltfile.ErrDamaged) {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return err
}
