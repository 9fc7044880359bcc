package store

import (
	"context"
	"errors"
	"time"

	bolt "go.etcd.io/bbolt"
)

// The pause between two checks of a store grows with its size, so that they take under a thousandth of one core.
const (
	shortestPause = 10 * time.Second
	pausePerMiB   = 2 * time.Second
)

// Watch checks the whole file again and again, and at once if a reader has met damage. It returns ErrCorrupt when it
// finds any, or nil when ctx ends. It blocks neither readers nor the log.
func (s *Store) Watch(ctx context.Context) error {
	for pause := shortestPause; ; {
		select {
		case <-time.After(pause):
		case <-s.suspect:
		case <-ctx.Done():
			return nil
		}
		err := s.viewVerified(func(tx *bolt.Tx) error {
			pause = shortestPause + time.Duration(tx.Size()>>20)*pausePerMiB
			return nil
		})
		if errors.Is(err, ErrCorrupt) {
			return err
		}
	}
}

// viewVerified is view for readers whose result leaves this replica, or replaces what it serves. f runs only if the
// whole file is intact.
func (s *Store) viewVerified(f func(*bolt.Tx) error) error {
	return s.withHandle(func(h *handle) error {
		return h.view(func(tx *bolt.Tx) error {
			if err := h.verify(tx); err != nil {
				return err
			}
			return f(tx)
		})
	})
}
