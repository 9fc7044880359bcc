package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/internal/backup"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
)

// Identity returns the objects that the namespace of a new installation must have before its replicas start, so that
// they can continue a group.
func Identity(group string, entries map[string][]byte) installation.Identity {
	return installation.Identity{Secret: keys.SecretName, Keys: entries, Marker: groupMap, Group: group}
}

// DataDir is the data directory of a replica that does not run.
type DataDir string

func (d DataDir) store() string { return filepath.Join(string(d), "store") }

func (d DataDir) actions() string { return filepath.Join(string(d), "actions.json") }

// Check inspects the directory without changing it.
func (d DataDir) Check() (store.Summary, error) {
	s, err := group.CheckStore(d.store())
	if err != nil {
		return s, err
	}
	return s, group.CheckDirectory(filepath.Join(string(d), "raft"), s.Group)
}

// RequestRestore makes the replica begin with a store's file at its next start.
func (d DataDir) RequestRestore(file io.Reader) error { return group.RequestRestore(d.store(), file) }

// RecordRestore makes the replica add to the history, at its next start, that a user has restored a backup.
func (d DataDir) RecordRestore(user string) error {
	return admin.Leave(d.actions(), "restore", user, admin.Restored)
}

// unfinishedRestore is what RequestRestore leaves behind if its process is killed. The next one replaces it.
const unfinishedRestore = "store.restore.new"

// RestoreInterrupted reports whether the directory holds an unfinished restore, and nothing else.
func (d DataDir) RestoreInterrupted() bool {
	_, err := os.Stat(filepath.Join(string(d), unfinishedRestore))
	return err == nil && CheckUnused(string(d)) == nil
}

// CheckUnused returns an error unless a directory is missing or empty, apart from an unfinished restore.
func CheckUnused(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if e.Name() != "lost+found" && e.Name() != unfinishedRestore { // the root of a new volume has the first
			return fmt.Errorf("%w: %s is not empty; name a new directory", group.ErrHasState, dir)
		}
	}
	return nil
}

// restorer returns the function that accepts one archive on the admin port, if the installation is new. This replica
// must then restart.
func (r *replica) restorer() func(context.Context, io.Reader) error {
	var restoring sync.Mutex // stays locked once a backup is accepted
	return func(ctx context.Context, archive io.Reader) error {
		if r.cfg.HomeNamespace == "" || r.cfg.EdgeOf != "" || r.cfg.VoterIn != "" {
			return admin.Errorf(http.StatusConflict,
				"only replicas in a home cluster accept a backup; elsewhere, use restore --data-dir")
		}
		if !restoring.TryLock() {
			return admin.Errorf(http.StatusServiceUnavailable, "another backup is being restored")
		}
		if status, err := r.acceptBackup(ctx, archive); err != nil {
			restoring.Unlock()
			return admin.Errorf(status, "%w", err)
		}
		if group.IsDryRun(ctx) {
			restoring.Unlock()
			return nil
		}
		r.log.Warn("this replica restarts to restore a backup")
		return nil
	}
}

// acceptBackup requests the restore of an archive. With an error it returns the HTTP status, which is 503 if another
// attempt may succeed.
func (r *replica) acceptBackup(ctx context.Context, archive io.Reader) (status int, err error) {
	if err := group.CheckRestore(ctx, r.groupConfig()); errors.Is(err, group.ErrHasState) {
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
		if _, err := registry.UnsealAccess(r.keys.Key, c); err != nil && c.Registered() {
			return http.StatusConflict, fmt.Errorf("this replica was started with other keys than the backup's: "+
				"delete its pod (%w)", err)
		}
	}
	marker, err := r.cfg.marker()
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
	return http.StatusServiceUnavailable, DataDir(r.cfg.DataDir).RequestRestore(b.Store())
}
