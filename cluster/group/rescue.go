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

// A recovery on a damaged replica cannot rely on its log or its small files. It makes a backup of what remains, which
// is the store with the sound entries after it, and restores that.

func rescuedDir(storeDir string) string { return storeDir + ".rescued" }

// isRescuing reports whether a recovery was interrupted after it had made its copy.
func (c Config) isRescuing() bool {
	_, err := os.Stat(rescuedDir(c.StoreDir))
	return c.StoreDir != "" && err == nil
}

// isOvertaken reports whether an interrupted recovery may not be finished any more: the group was recovered elsewhere,
// or this replica has got another store, as it does under an earlier release.
func (c Config) isOvertaken(answers []hello) bool {
	copied, err := os.Stat(rescuedDir(c.StoreDir))
	if err != nil || recoveryRequested(c.Dir) {
		return false
	}
	_, err = os.Stat(filepath.Join(c.StoreDir, store.FileName))
	return err == nil || slices.ContainsFunc(answers, func(h hello) bool {
		return h.Generation > uint64(copied.ModTime().UnixMilli()) //nolint:gosec // It is after 1970.
	})
}

// rescueIfRequested carries out a requested recovery, and reports whether it did. It drops a request that would do
// harm.
func (c Config) rescueIfRequested(d *directory, answers []hello) (bool, error) {
	if !recoveryRequested(c.Dir) && !c.isRescuing() {
		return false, nil
	}
	led := c.liveLeader(answers) != ""
	if led || c.isOvertaken(answers) || !c.isRescuing() && c.describeDamaged(d).keeps().Index == 0 {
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
		if err := c.copyRemains(d); err != nil {
			return err
		}
	}
	if damage(c.Dir) != nil { // Otherwise an earlier attempt has moved it.
		if err := c.moveStateAside(); err != nil {
			return err
		}
	}
	fresh, err := openDirectory(c.Dir)
	if err != nil {
		return err
	}
	defer func() { _ = fresh.close() }()
	return adopt(c, fresh, rescuedDir(c.StoreDir), nextGeneration(answers))
}

// copyRemains writes a store with all that remains. As in every recovery, the last entries count as committed.
func (c Config) copyRemains(d *directory) error {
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

// nextGeneration returns a generation after that of every replica.
func nextGeneration(answers []hello) uint64 {
	generation := uint64(time.Now().UnixMilli())
	for _, h := range answers {
		generation = max(generation, h.Generation+1)
	}
	return generation
}
