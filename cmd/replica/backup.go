package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/backup"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
)

// currentTimeout limits the wait of a backup until this replica is current.
const currentTimeout = 10 * time.Second

// openBackup returns a backup for the admin port.
func (r *replica) openBackup(ctx context.Context, q api.BackupRequest) (*backup.Backup, error) {
	if r.cfg.EdgeOf != "" {
		return nil, admin.Errorf(http.StatusConflict,
			"an edge replica has only a part of the state: ask a replica of the group")
	}
	b, err := r.takeBackup(ctx, q)
	if err != nil {
		return nil, admin.Errorf(http.StatusServiceUnavailable, "%w", err)
	}
	return b, nil
}

func (r *replica) takeBackup(ctx context.Context, q api.BackupRequest) (*backup.Backup, error) {
	if err := r.awaitCurrent(ctx); err != nil && !q.Stale {
		return nil, fmt.Errorf("this replica may lack the newest changes (--stale accepts that): %w", err)
	}
	if r.db.ClusterID() == "" {
		return nil, errors.New("this replica has no state yet")
	}
	keys, err := r.cfg.keys(r.log).Shared(ctx)
	if err != nil {
		return nil, err
	}
	b, err := backup.Take(r.db)
	if err != nil {
		return nil, err
	}
	b.Header = backup.Header{Created: time.Now().UTC().Truncate(time.Second), Version: api.BuildVersion(), Keys: keys}
	now, err := r.cfg.keys(r.log).Shared(ctx)
	if err == nil && !maps.EqualFunc(keys, now, bytes.Equal) {
		err = errors.New("the keys of the group have changed during the backup: try again")
	}
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// awaitCurrent waits until the store has everything that the group has committed by now.
func (r *replica) awaitCurrent(ctx context.Context) error {
	if !r.joined() {
		return errors.New("it is not a member of the group yet")
	}
	if err := r.group.Trouble(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, currentTimeout)
	defer cancel()
	index, err := r.group.AskCommitIndex(ctx)
	if err != nil {
		return err
	}
	return r.db.WaitApplied(ctx, index)
}
