package group

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/cluster/group/internal/logmeta"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// CheckStore verifies the store file in a directory, and returns a summary of its contents.
func CheckStore(storeDir string) (store.Summary, error) {
	f, err := os.Open(filepath.Join(storeDir, store.FileName))
	if err != nil {
		return store.Summary{}, err
	}
	defer func() { _ = f.Close() }()
	return store.Inspect(f)
}

// CheckDirectory checks that the files in a stopped replica's Config.Dir are intact and belong to the Raft group with
// the given ID. It may return ErrNewer or ErrDamaged. The entries of the Raft log are not checked, because opening the
// log could write to the directory.
func CheckDirectory(dir, group string) error {
	d := &directory{path: dir}
	if err := cmp.Or(d.check(), asDamaged(logmeta.Check(d.file("raft")))); err != nil {
		return err
	}
	m, err := d.membership()
	if err != nil {
		return err
	}
	if reason := damage(dir); reason != nil {
		return fmt.Errorf("%w: its replica has found: %q", ErrDamaged, reason.Error())
	}
	// An edge replica has a store with the group's ID, but no raft directory.
	if _, err := os.Stat(d.file("raft")); err == nil && m.ClusterID == "" && group != "" {
		return fmt.Errorf("%w: its store belongs to a group, but %s is missing: %s", ErrDamaged, membershipFile,
			rejoinAdvice)
	}
	if m.ClusterID != "" && group != "" && m.ClusterID != group {
		return fmt.Errorf("%w: its log belongs to group %q, and its store to group %q", ErrDamaged, m.ClusterID, group)
	}
	return nil
}
