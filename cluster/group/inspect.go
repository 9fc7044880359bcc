package group

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/cluster/group/internal/logmeta"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// CheckStore inspects the store in a directory.
func CheckStore(storeDir string) (store.Summary, error) {
	f, err := os.Open(filepath.Join(storeDir, store.FileName))
	if err != nil {
		return store.Summary{}, err
	}
	defer func() { _ = f.Close() }()
	return store.Inspect(f)
}

// CheckDirectory checks that the files in a stopped replica's Config.Dir are consistent with a store of the given
// group. It must not write, so it does not open the log or read its entries. It may return ErrNewer or ErrDamaged.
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
