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

// Recovering the Raft group from a damaged replica (a rescue) cannot rely on the log or the metadata files. A rescue
// builds a backup from the store and the intact log entries after the store's applied index, and then restores that
// backup.

func rescuedDir(storeDir string) string { return storeDir + ".rescued" }

// isRescuing reports whether a recovery was interrupted after it had copied the usable state.
func (c Config) isRescuing() bool {
	_, err := os.Stat(rescuedDir(c.StoreDir))
	return c.StoreDir != "" && err == nil
}

// isRescueObsolete reports whether an interrupted recovery must be abandoned, for one of two reasons. The Raft group
// may have been recovered on another replica. Or this replica may have a new store by now, which happens if it ran an
// earlier release after the interruption.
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

// rescueIfRequested recovers the Raft group from this damaged replica if an operator has requested that, and reports
// whether it did. It discards the request if the group has a leader, the request is obsolete, or this replica has no
// usable store.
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
	if err := c.recoverFromDamagedState(d, answers); err != nil {
		return false, fmt.Errorf("recovering the group: %w", err)
	}
	c.Logger.Warn("the group was recovered from what remains of this damaged replica; the other replicas join it")
	return true, nil
}

// recoverFromDamagedState recovers the group on this damaged replica.
func (c Config) recoverFromDamagedState(d *directory, answers []hello) error {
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
	return installStoreAsOnlyVoter(c, fresh, rescuedDir(c.StoreDir), nextGeneration(answers))
}

// copyUsableState writes a new store from the readable part of the old store and the intact log entries after its
// applied index. As in every recovery, those entries are treated as committed, although some may not be.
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
		readLogAfterApplied(d, logs, db.Applied(), func(l *raft.Log) {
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

// nextGeneration returns the generation number for a recovered or restored Raft group: the current time in
// milliseconds, or more if that is needed to exceed the generation of every given replica.
func nextGeneration(answers []hello) uint64 {
	generation := uint64(time.Now().UnixMilli())
	for _, h := range answers {
		generation = max(generation, h.Generation+1)
	}
	return generation
}
