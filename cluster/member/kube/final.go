package kube

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/member"
)

// StatusChange returns the new status of an object, or nil to keep the present status. Both statuses are JSON.
type StatusChange func(kind string, generation int64, present []byte) ([]byte, error)

// maxConcurrentStatusChanges limits the requests that ChangeStatuses sends at the same time.
const maxConcurrentStatusChanges = 16

// ChangeStatuses applies the given function to the status of each object, starting the requests in the given order. It
// reads the objects from the API server, so it works even if Source.Run is not running. The returned error says how
// many statuses were not written.
func (s *Source) ChangeStatuses(ctx context.Context, objects []member.Ref, change StatusChange) error {
	if len(objects) == 0 {
		return nil
	}
	versions, undiscovered := s.api.served(ctx)
	var (
		running errgroup.Group
		mu      sync.Mutex
		failed  int
	)
	running.SetLimit(maxConcurrentStatusChanges)
	for _, o := range objects {
		running.Go(func() (err error) {
			k := kindOf(o.Kind)
			if version, known := versions[k]; !known {
				err = undiscovered
			} else if version != "" {
				err = contain.Call(s.log, "writing a last status", func() error {
					return s.changeStatus(ctx, k, version, o, change)
				})
			}
			if err == nil || errors.Is(err, member.ErrNotFound) {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			failed++
			return fmt.Errorf("%s: %w", o, err)
		})
	}
	if err := running.Wait(); err != nil {
		return fmt.Errorf("%d of %d statuses were not written, such as the status of %w", failed, len(objects), err)
	}
	return nil
}

// changeStatus changes the status of one object, and retries after a conflict.
func (s *Source) changeStatus(ctx context.Context, k *kind, version string, o member.Ref, change StatusChange) error {
	for {
		now, err := s.api.get(ctx, k, version, o.Namespace, o.Name)
		if err != nil {
			return sentinel(err)
		}
		next, err := change(k.name, now.Metadata.Generation, now.Status)
		if err != nil || next == nil {
			return err
		}
		if next, err = overlay(k, now.Status, next); err != nil {
			return err
		}
		_, err = s.api.putStatus(ctx, k, version, now, next)
		// Give up: no later write will follow, so this one cannot wait for a CRD repair.
		if errors.Is(err, member.ErrHidden) {
			s.log.Warn("an object keeps its status", "object", o.String(), "why", err)
			return nil
		}
		if err = sentinel(err); !errors.Is(err, member.ErrConflict) {
			return err
		}
	}
}
