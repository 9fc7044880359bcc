package replica

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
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
