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

// Identity describes the Kubernetes objects with which a new installation takes over an existing Raft group: the Secret
// with the group's keys, and the ConfigMap that holds the group's name. Both objects must exist in the installation's
// namespace before the replicas start.
func Identity(group string, entries map[string][]byte) installation.Identity {
	return installation.Identity{Secret: keys.SecretName, Keys: entries, Marker: groupMap, Group: group}
}

// DataDir is the data directory of a replica that is not running.
type DataDir string

func (d DataDir) storePath() string { return filepath.Join(string(d), "store") }

func (d DataDir) actions() string { return filepath.Join(string(d), "actions.json") }

// Check verifies the store and the Raft state in the directory without changing them, and returns a summary of the
// store.
func (d DataDir) Check() (store.Summary, error) {
	s, err := group.CheckStore(d.storePath())
	if err != nil {
		return s, err
	}
	return s, group.CheckDirectory(filepath.Join(string(d), "raft"), s.Group)
}

// RequestRestore makes the replica load its store from file at its next start.
func (d DataDir) RequestRestore(file io.Reader) error {
	return group.RequestRestore(d.storePath(), file)
}

// RecordRestore records that the given user has restored a backup. The replica adds the entry to the history at its
// next start.
func (d DataDir) RecordRestore(user string) error {
	return admin.WriteJournalFile(d.actions(), "restore", user, admin.RestoreAction)
}

// unfinishedRestoreFile is the name of the file that RequestRestore leaves behind if its process is killed. The next
// restore replaces the file.
const unfinishedRestoreFile = "store.restore.new"

// RestoreInterrupted reports whether the directory holds an unfinished restore, and nothing else.
func (d DataDir) RestoreInterrupted() bool {
	_, err := os.Stat(filepath.Join(string(d), unfinishedRestoreFile))
	return err == nil && CheckUnused(string(d)) == nil
}

// CheckUnused returns an error unless a directory is missing or empty, apart from an unfinished restore.
func CheckUnused(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		// Ignore lost+found, which the root of a new volume contains.
		if e.Name() != "lost+found" && e.Name() != unfinishedRestoreFile {
			return fmt.Errorf("%w: %s is not empty; name a new directory", group.ErrHasState, dir)
		}
	}
	return nil
}
