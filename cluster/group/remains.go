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

// remains describes which parts of a damaged replica's disk are still usable. The replica sends it to its peers in its
// status message (hello).
type remains struct {
	Checked bool `json:"checked,omitempty"` // the disk was examined, so the other fields are valid
	// Needs is the lowest index that a replacement store must have applied so that this replica's log can supply all
	// later entries. It is 0 if a replacement store is not needed or would not help.
	Needs uint64 `json:"needs,omitempty"`
	// Keeps is the last log position that can be recovered from the replica's own store and log together. It is zero if
	// the store is unusable. Its term is 0 if the term is unknown.
	Keeps        position `json:"keeps,omitzero"`
	LacksHistory bool     `json:"lacksHistory,omitempty"`
}

// examineDisk determines which parts of a damaged disk are usable. logs is nil if the log cannot be opened.
func (c Config) examineDisk(d *directory, logs *wal.WAL) *remains {
	r := &remains{Checked: true}
	if c.StoreDir == "" || isMarked(c.Dir, divergedFile) {
		return r
	}
	s, whole, unusable := store.Rescue(c.StoreDir, "")
	if m, err := d.membership(); err == nil && m.Joined && cmp.Or(m.Pod, c.Pod) == c.Pod && logs != nil &&
		isMarked(c.Dir, storeMarkFile) {
		r.Needs = minStoreIndex(d, logs, s.Index)
	}
	if unusable == nil && s.Index > 0 {
		r.Keeps = readLogAfterApplied(d, logs, s.Index, func(*raft.Log) {})
		r.LacksHistory = !whole
	}
	return r
}

// withLog opens the log of a replica whose Group is not open, and passes it to f. It passes nil if opening fails.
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

// intactEntry returns the log entry at index, or nil if the entry is missing or damaged.
func intactEntry(logs *wal.WAL, index uint64) *raft.Log {
	var entry raft.Log
	if logs == nil || logs.GetLog(index, &entry) != nil || !intactFrame(index, &entry) ||
		entry.Type == raft.LogCommand && !store.IsIntact(entry.Data) {
		return nil
	}
	return &entry
}

// minStoreIndex returns the lowest index that a replacement store must have reached so that the store and the log
// together hold every entry that the replica has acknowledged. It returns 0 if that index is unknown. For example, the
// log may end before the index that the damaged store has applied, because a zeroed block looks like the end of a log.
func minStoreIndex(d *directory, logs *wal.WAL, applied uint64) uint64 {
	var snapshots []received
	term, err := logs.GetUint64(keyCurrentTerm)
	last, lastErr := logs.LastIndex()
	if cmp.Or(err, lastErr, readJSON(d.file(receivedFile), &snapshots)) != nil || term == 0 ||
		last == 0 && len(snapshots) == 0 {
		return 0
	}
	index := last
	for index > 0 && intactEntry(logs, index) != nil {
		index--
	}
	// Raft cannot start with a damaged last entry, so the replacement store must include every entry of the log.
	if last > 0 && index == last {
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

// readLogAfterApplied calls visit for each intact log entry after the store's applied index. It stops at the first
// missing or damaged entry, and returns the last position that it reached.
func readLogAfterApplied(d *directory, logs *wal.WAL, applied uint64, visit func(*raft.Log)) position {
	term, received := d.receivedTerm(applied)
	if entry := intactEntry(logs, applied); entry != nil && received && entry.Term != term {
		return position{term, applied} // The log predates the snapshot that was received at this index.
	} else if entry != nil {
		term = entry.Term
	}
	for end := (position{term, applied}); ; {
		entry := intactEntry(logs, end.Index+1)
		if entry == nil {
			return end
		}
		visit(entry)
		end = position{entry.Term, entry.Index}
	}
}

// examineRunning checks which parts of the disk are usable on a running replica that is damaged, and stores the result
// in g.remains. Without a leader, it repeats the check whenever the disk has changed, because an operator's recovery
// needs current results. With a leader, it repeats the check only if the store's damage marker has changed.
func (g *Group) examineRunning(hasLeader bool) {
	if g.damage() == nil {
		return
	}
	now := examined{g.cfg.Store.Applied(), g.raft.LastIndex(), isMarked(g.cfg.Dir, storeMarkFile)}
	if g.remains.Load() == nil || now.storeMarkedDamaged != g.examined.storeMarkedDamaged || !hasLeader &&
		now != g.examined {
		g.examined = now
		g.remains.Store(g.cfg.examineDisk(g.dir, g.wal))
	}
}

// examined identifies the state of the disk at the last examination, so that an unchanged disk is not examined again.
type examined struct {
	applied, last      uint64
	storeMarkedDamaged bool
}

// isDamaged reports whether a replica's state must be replaced. Earlier releases do not set Damage, and report only
// that they do not vote.
func (h hello) isDamaged() bool { return h.Damage != nil || !h.Votes && !h.Lends && h.Applied > 0 }

// keeps returns the last log position that would be preserved if the Raft group were recovered from this replica.
func (h hello) keeps() position {
	switch {
	case h.Damage != nil:
		return h.Damage.Keeps
	case h.isDamaged():
		return position{}
	}
	return h.Last
}

// mayOutdo reports whether the replica h is damaged and has no usable log, but its store holds committed entries that
// the other replica has not applied. The other replica's log is no substitute, because it may hold different,
// uncommitted entries at the same indices.
func (h hello) mayOutdo(other hello) bool {
	return h.Damage != nil && h.keeps().Term == 0 && other.Damage == nil && h.keeps().Index > other.Applied &&
		h.Generation >= other.Generation
}

// lenders returns the peers whose store can replace the damaged store of h, the most up to date first.
func (h hello) lenders(answers []hello) []hello {
	all := slices.DeleteFunc(slices.Clone(answers), func(from hello) bool {
		return h.Damage == nil || h.Damage.Needs == 0 || !from.Lends || from.Applied < h.Damage.Needs ||
			from.ClusterID != h.ClusterID || from.Generation != h.Generation
	})
	slices.SortFunc(all, func(a, b hello) int { return cmp.Compare(b.Applied, a.Applied) })
	return all
}

// isRepairing reports whether a damaged replica is about to fetch a store, or has not examined its disk yet.
func (h hello) isRepairing(answers []hello) bool {
	return h.Damage != nil && !h.Damage.Checked || len(h.lenders(answers)) > 0
}

// bestCopy returns the replica from which a recovery of the Raft group would preserve the most data. In a tie, it
// returns the first. A replica that has a store but no log has no known term, so it is chosen only if its index is
// higher.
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
