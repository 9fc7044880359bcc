// SPDX-License-Identifier: Apache-2.0

package group

import (
	"cmp"
	"slices"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// remains describes what is still of use on the disk of a damaged replica. It is part of its hello.
type remains struct {
	Checked bool `json:"checked,omitempty"` // the other fields are known
	// Needs is the oldest index of a store that its log continues, if it needs another store; 0 = none would do.
	Needs uint64 `json:"needs,omitempty"`
	// Keeps is how far its own store and its log reach; zero = the store is of no use. The term is 0 if it is not known.
	Keeps        position `json:"keeps,omitzero"`
	LacksHistory bool     `json:"lacksHistory,omitempty"`
}

// examine finds out what remains on a damaged disk. logs is nil if the log cannot be opened.
func (c Config) examine(d *directory, logs *wal.WAL) *remains {
	r := &remains{Checked: true}
	if c.StoreDir == "" || isMarked(c.Dir, divergedFile) {
		return r
	}
	s, whole, unusable := store.Rescue(c.StoreDir, "")
	if m, err := d.membership(); err == nil && m.Joined && cmp.Or(m.Pod, c.Pod) == c.Pod && logs != nil &&
		isMarked(c.Dir, storeMarkFile) {
		r.Needs = oldestContinued(d, logs, s.Index)
	}
	if unusable == nil && s.Index > 0 {
		r.Keeps = readTail(d, logs, s.Index, func(*raft.Log) {})
		r.LacksHistory = !whole
	}
	return r
}

// withLog calls f with the log of a replica that has not opened its group, or with nil if the log cannot be opened.
func (c Config) withLog(d *directory, f func(*wal.WAL)) {
	files := c.Files
	if files == nil {
		files = fs.New()
	}
	logs, err := OpenLog(d.file("raft"), files, c.SegmentSize, c.Logger)
	if err == nil {
		defer func() { _ = logs.Close() }()
	}
	f(logs)
}

// soundEntry returns an entry of a log, or nil if it is missing or damaged.
func soundEntry(logs *wal.WAL, index uint64) *raft.Log {
	var entry raft.Log
	if logs == nil || logs.GetLog(index, &entry) != nil || !intactFrame(index, &entry) ||
		entry.Type == raft.LogCommand && !store.IsIntact(entry.Data) {
		return nil
	}
	return &entry
}

// oldestContinued returns the oldest index at which a store has, together with a log, all that the replica has ever
// acknowledged. It returns 0 if that is not known, as when the log ends before the index that the damaged store has
// applied: a zeroed block looks like the end of a log.
func oldestContinued(d *directory, logs *wal.WAL, applied uint64) uint64 {
	var snapshots []received
	term, err := logs.GetUint64(keyCurrentTerm)
	last, lastErr := logs.LastIndex()
	if cmp.Or(err, lastErr, readJSON(d.file(receivedFile), &snapshots)) != nil || term == 0 ||
		last == 0 && len(snapshots) == 0 {
		return 0
	}
	index := last
	for index > 0 && soundEntry(logs, index) != nil {
		index--
	}
	if last > 0 && index == last { // Raft does not start without the last entry, so the store must replace the log.
		index++
	}
	for _, s := range snapshots {
		index = max(index, s.Index)
	}
	if max(index, last) < applied {
		return 0
	}
	return max(index, 1)
}

// readTail passes the sound entries that follow a store's index to visit, and returns where they end.
func readTail(d *directory, logs *wal.WAL, applied uint64, visit func(*raft.Log)) position {
	term, received := d.receivedTerm(applied)
	if entry := soundEntry(logs, applied); entry != nil && received && entry.Term != term {
		return position{term, applied} // The log is from before that snapshot.
	} else if entry != nil {
		term = entry.Term
	}
	for end := (position{term, applied}); ; {
		entry := soundEntry(logs, end.Index+1)
		if entry == nil {
			return end
		}
		visit(entry)
		end = position{entry.Term, entry.Index}
	}
}

// examineRunning updates what a running replica knows about its damage. Only a recovery needs current results, so one
// examination is enough while the group has a leader.
func (g *Group) examineRunning(hasLeader bool) {
	if g.damage() == nil {
		return
	}
	now := examined{g.cfg.Store.Applied(), g.raft.LastIndex(), isMarked(g.cfg.Dir, storeMarkFile)}
	if g.remains.Load() == nil || now.storeMarked != g.examined.storeMarked || !hasLeader && now != g.examined {
		g.examined = now
		g.remains.Store(g.cfg.examine(g.dir, g.wal))
	}
}

// examined identifies the state of a disk at an examination.
type examined struct {
	applied, last uint64
	storeMarked   bool
}

// isDamaged reports whether a replica needs another state. Earlier releases only say that it does not vote.
func (h hello) isDamaged() bool { return h.Damage != nil || !h.Votes && !h.Lends && h.Applied > 0 }

// keeps returns how far a recovery on a replica would reach.
func (h hello) keeps() position {
	switch {
	case h.Damage != nil:
		return h.Damage.Keeps
	case h.isDamaged():
		return position{}
	}
	return h.Last
}

// mayOutdo reports whether a store without a log has committed entries that another replica has not applied. The log
// of that one may hold others at the same indices, which were never committed.
func (h hello) mayOutdo(other hello) bool {
	return h.Damage != nil && h.keeps().Term == 0 && other.Damage == nil && h.keeps().Index > other.Applied &&
		h.Generation >= other.Generation
}

// lenders returns the replicas whose store a damaged replica can continue with, the newest first.
func (h hello) lenders(answers []hello) []hello {
	all := slices.DeleteFunc(slices.Clone(answers), func(from hello) bool {
		return h.Damage == nil || h.Damage.Needs == 0 || !from.Lends || from.Applied < h.Damage.Needs ||
			from.ClusterID != h.ClusterID || from.Generation != h.Generation
	})
	slices.SortFunc(all, func(a, b hello) int { return cmp.Compare(b.Applied, a.Applied) })
	return all
}

// isRepairing reports whether a damaged replica is about to get a store, or does not know yet what it has.
func (h hello) isRepairing(answers []hello) bool {
	return h.Damage != nil && !h.Damage.Checked || len(h.lenders(answers)) > 0
}

// bestCopy returns the replica on which a recovery keeps most; of equal ones, the first. A store without a log has no
// term, so it wins only by a higher index.
func bestCopy(all []hello) hello {
	usable := slices.DeleteFunc(slices.Clone(all), func(h hello) bool { return h.keeps().Index == 0 })
	if len(usable) == 0 {
		return all[0]
	}
	usable = newest(usable)
	lacks := func(h hello) bool { return h.Damage != nil && h.Damage.LacksHistory }
	best := usable[0]
	for _, h := range usable {
		if best.keeps().olderThan(h.keeps()) || best.keeps() == h.keeps() && lacks(best) && !lacks(h) {
			best = h
		}
	}
	for _, h := range usable {
		if h.keeps().Term == 0 && h.keeps().Index > best.keeps().Index {
			best = h
		}
	}
	return best
}
