package store

import (
	"context"
	"errors"
	"time"

	bolt "go.etcd.io/bbolt"
)

// The pause between two checks of the whole file grows with the size of the store, so that the checks use less than
// 0.1% of one core.
const (
	minAuditPause    = 10 * time.Second
	auditPausePerMiB = 2 * time.Second
)

// Watch checks the whole store file for damage periodically, and immediately after a reader has met damage. It returns
// ErrCorrupt when it finds damage, or nil when ctx ends. It blocks neither readers nor the application of log entries.
func (s *Store) Watch(ctx context.Context) error {
	for pause := minAuditPause; ; {
		select {
		case <-time.After(pause):
		case <-s.suspect:
		case <-ctx.Done():
			return nil
		}
		err := s.viewVerified(func(tx *bolt.Tx) error {
			pause = minAuditPause + time.Duration(tx.Size()>>20)*auditPausePerMiB
			return nil
		})
		if errors.Is(err, ErrCorrupt) {
			return err
		}
	}
}

// viewVerified is like view, but runs f only if the whole file is intact. It is for reads whose result is sent to other
// processes or replaces the configuration that this replica serves.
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
