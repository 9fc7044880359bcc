package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/internal/backup"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
)

// A Restorer accepts one backup archive on the admin port, if the installation is new. The replica must then restart.
type Restorer struct {
	// InHomeCluster means that this replica runs in the home cluster. Replicas elsewhere refuse archives.
	InHomeCluster bool
	Key           *seal.Key
	Config        func() group.Config
	Marker        func() (group.Marker, error)
	// ScheduleRestore makes the replica load the given store file at its next start.
	ScheduleRestore func(store io.Reader) error
	Log             *slog.Logger

	restoreMu sync.Mutex // restoreMu stays locked once a backup is accepted.
}

// Restore checks a backup archive, and schedules it to be restored when the replica restarts.
func (r *Restorer) Restore(ctx context.Context, archive io.Reader) error {
	if !r.InHomeCluster {
		return admin.Errorf(http.StatusConflict,
			"only replicas in a home cluster accept a backup; elsewhere, use restore --data-dir")
	}
	if !r.restoreMu.TryLock() {
		return admin.Errorf(http.StatusServiceUnavailable, "another backup is being restored")
	}
	if status, err := r.acceptBackup(ctx, archive); err != nil {
		r.restoreMu.Unlock()
		return admin.Errorf(status, "%w", err)
	}
	if group.IsDryRun(ctx) {
		r.restoreMu.Unlock()
		return nil
	}
	r.Log.Warn("this replica restarts to restore a backup")
	return nil
}

// acceptBackup checks an archive and schedules its restore. The HTTP status is meaningful only together with an error;
// it is 503 if a retry may succeed.
func (r *Restorer) acceptBackup(ctx context.Context, archive io.Reader) (status int, err error) {
	if err := group.CheckRestore(ctx, r.Config()); errors.Is(err, group.ErrHasState) {
		return http.StatusConflict, err
	} else if err != nil {
		return http.StatusServiceUnavailable, err
	}
	b, err := backup.Open(archive)
	if err != nil {
		return http.StatusUnprocessableEntity, err
	}
	defer func() { _ = b.Close() }()
	for _, c := range b.Summary.Clusters {
		if _, err := registry.UnsealAccess(r.Key, c); err != nil && c.Registered() {
			return http.StatusConflict, fmt.Errorf("this replica was started with other keys than the backup's: "+
				"delete its pod (%w)", err)
		}
	}
	marker, err := r.Marker()
	if err != nil || group.IsDryRun(ctx) {
		return http.StatusServiceUnavailable, err
	}
	_, existing, err := marker.Create(ctx, b.Summary.Group)
	if err != nil {
		return http.StatusServiceUnavailable, err
	}
	if of, _, _ := strings.Cut(existing, "/"); of != b.Summary.Group {
		return http.StatusConflict, fmt.Errorf("this installation belongs to group %q, and the backup to group %q", of,
			b.Summary.Group)
	}
	return http.StatusServiceUnavailable, r.ScheduleRestore(b.Store())
}
