// SPDX-License-Identifier: Apache-2.0

package group

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// A recovery on a damaged replica cannot rely on the log or the metadata files. It builds a backup from the store and
// the intact log entries that follow it, and then restores that backup.

func rescuedDir(storeDir string) string { return storeDir + ".rescued" }

// isRescuing reports whether a recovery was interrupted after it had copied the usable state.
func (c Config) isRescuing() bool {
	_, err := os.Stat(rescuedDir(c.StoreDir))
	return c.StoreDir != "" && err == nil
}

// isRescueObsolete reports whether an interrupted recovery must be abandoned. That is the case if the group was
// recovered on another replica, or if this replica has a new store by now, which happens if it ran an earlier release
// in between.
func (c Config) isRescueObsolete(answers []hello) bool {
	copied, err := os.Stat(rescuedDir(c.StoreDir))
	if err != nil || recoveryRequested(c.Dir) {
		return false
	}
	_, err = os.Stat(filepath.Join(c.StoreDir, store.FileName))
	return err == nil || slices.ContainsFunc(answers, func(h hello) bool {
		return h.Generation > uint64(copied.ModTime().UnixMilli()) //nolint:gosec // It is after 1970.
	})
}

// rescueIfRequested carries out a requested recovery, and reports whether it did. It discards the request if a recovery
// would do harm.
func (c Config) rescueIfRequested(d *directory, answers []hello) (bool, error) {
	if !recoveryRequested(c.Dir) && !c.isRescuing() {
		return false, nil
	}
	led := c.liveLeader(answers) != ""
	if led || c.isRescueObsolete(answers) || !c.isRescuing() && c.describeDamaged(d).keeps().Index == 0 {
		c.Logger.Error("the recovery request is ignored: the group has a leader or has gone on, or this replica has " +
			"no usable store")
		return false, errors.Join(os.RemoveAll(rescuedDir(c.StoreDir)), os.RemoveAll(recoveryPath(c.Dir)))
	}
	if err := c.rescue(d, answers); err != nil {
		return false, fmt.Errorf("recovering the group: %w", err)
	}
	c.Logger.Warn("the group was recovered from what remains of this damaged replica; the other replicas join it")
	return true, nil
}

// rescue recovers the group on this damaged replica.
func (c Config) rescue(d *directory, answers []hello) error {
	if !c.isRescuing() {
		if err := c.copyUsableState(d); err != nil {
			return err
		}
	}
	if damage(c.Dir) != nil { // Otherwise an earlier attempt has already moved the state aside.
		if err := c.moveStateAside(); err != nil {
			return err
		}
	}
	fresh, err := openDirectory(c.Dir)
	if err != nil {
		return err
	}
	defer func() { _ = fresh.close() }()
	return adoptStore(c, fresh, rescuedDir(c.StoreDir), nextGeneration(answers))
}

// copyUsableState writes a new store from the readable part of the old store and the intact log entries after it. As in
// every recovery, the last entries are treated as committed.
func (c Config) copyUsableState(d *directory) error {
	unfinished := rescuedDir(c.StoreDir) + ".new"
	defer func() { _ = os.RemoveAll(unfinished) }()
	if _, _, err := store.Rescue(c.StoreDir, unfinished); err != nil {
		return err
	}
	db, err := store.Open(unfinished, store.Options{Logger: c.Logger})
	if err != nil {
		return err
	}
	var tail []store.Entry
	c.withLog(d, func(logs *wal.WAL) {
		readTail(d, logs, db.Applied(), func(l *raft.Log) {
			if l.Type == raft.LogCommand {
				tail = append(tail, store.Entry{Index: l.Index, Term: l.Term, Data: l.Data})
			}
		})
	})
	_, err = db.Apply(tail)
	if err := errors.Join(err, db.Close()); err != nil {
		return fmt.Errorf("applying the end of the log: %w", err)
	}
	return atomicfile.Rename(unfinished, rescuedDir(c.StoreDir))
}

// nextGeneration returns a generation number that is higher than every replica's generation.
func nextGeneration(answers []hello) uint64 {
	generation := uint64(time.Now().UnixMilli())
	for _, h := range answers {
		generation = max(generation, h.Generation+1)
	}
	return generation
}
