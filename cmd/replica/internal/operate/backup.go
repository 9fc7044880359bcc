package operate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/backup"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
)

// backupSyncTimeout limits how long a backup waits for this replica to catch up with the group.
const backupSyncTimeout = 10 * time.Second

// Backups takes backups on a replica that is a member of the group.
type Backups struct {
	Store *store.Store
	Group func() *group.Group // Group returns nil until this replica has joined the Raft group.
	// Keys returns the entries of the Secret with the group's keys, or nil outside of Kubernetes.
	Keys func(context.Context) (map[string][]byte, error)
}

// NoBackup is used instead of Backups.Open in an edge replica, which cannot take backups. It always returns an error.
func NoBackup(context.Context, api.BackupRequest) (*backup.Backup, error) {
	return nil, admin.Errorf(http.StatusConflict,
		"an edge replica has only a part of the state: ask a replica of the group")
}

// Open takes a backup for a request on the admin port.
func (s Backups) Open(ctx context.Context, q api.BackupRequest) (*backup.Backup, error) {
	b, err := s.take(ctx, q)
	if err != nil {
		return nil, admin.Errorf(http.StatusServiceUnavailable, "%w", err)
	}
	return b, nil
}

func (s Backups) take(ctx context.Context, q api.BackupRequest) (*backup.Backup, error) {
	if err := s.awaitCommitted(ctx); err != nil && !q.Stale {
		return nil, fmt.Errorf("this replica may lack the newest changes (--stale accepts that): %w", err)
	}
	if s.Store.ClusterID() == "" {
		return nil, errors.New("this replica has no state yet")
	}
	keys, err := s.Keys(ctx)
	if err != nil {
		return nil, err
	}
	b, err := backup.Take(s.Store)
	if err != nil {
		return nil, err
	}
	b.Header = backup.Header{Created: time.Now().UTC().Truncate(time.Second), Version: api.BuildVersion(), Keys: keys}
	now, err := s.Keys(ctx)
	if err == nil && !maps.EqualFunc(keys, now, bytes.Equal) {
		err = errors.New("the keys of the group have changed during the backup: try again")
	}
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// awaitCommitted waits until the store has applied everything that the group has committed so far.
func (s Backups) awaitCommitted(ctx context.Context) error {
	g := s.Group()
	if g == nil {
		return errors.New("it is not a member of the group yet")
	}
	if err := g.Trouble(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, backupSyncTimeout)
	defer cancel()
	index, err := g.AskCommitIndex(ctx)
	if err != nil {
		return err
	}
	return s.Store.WaitApplied(ctx, index)
}
