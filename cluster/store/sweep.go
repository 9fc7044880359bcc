package store

import (
	"cmp"
	"slices"
)

// sweep records that a shard's first sweep is committed, and marks its cluster as complete if nothing else was missing.
func (st *step) sweep(p *PutCommand) error {
	shard := st.m.shards[p.Shard]
	if shard.Complete || !shard.Swept && !p.Swept {
		return nil
	}
	if !shard.Swept {
		shard.Swept = true
		if err := st.writeFlags(shard); err != nil {
			return err
		}
	}
	if err := st.needIndex(shard.Cluster); err != nil {
		return err
	}
	shards := st.m.shardsOf(shard.Cluster)
	if slices.ContainsFunc(shards, func(r Shard) bool { return !r.Swept }) || st.m.unresolved(shard.Cluster) {
		return nil
	}
	st.event.Completed = shard.Cluster
	for _, r := range shards {
		r.Complete = true
		if err := st.writeFlags(r); err != nil {
			return err
		}
	}
	return nil
}

// writeFlags writes a shard of which only Swept, Complete or Compiler changed. The table keeps its version, since
// plans do not read these fields.
func (st *step) writeFlags(r Shard) error {
	old, known := st.m.shards[r.ID]
	st.m.shards[r.ID] = r
	if !known || old.Cluster != r.Cluster { // as in a copy
		st.m.orderShards()
	}
	st.event.TableMoved = true
	return st.write(bucketShards, seqKey(r.ID), r)
}

// unresolved reports whether any record refers to a record of the cluster that does not exist. It caches the missing
// record that it found, so that the next full search is only needed after that one appeared.
func (m *memory) unresolved(cluster string) bool {
	missing := func(k Key) bool { return m.referrers[cluster][k].Len() > 0 && !m.exists.Has(k) }
	if missing(m.awaited[cluster]) {
		return true
	}
	delete(m.awaited, cluster)
	for k := range m.referrers[cluster] {
		if missing(k) {
			m.awaited[cluster] = k
			return true
		}
	}
	return false
}

// inherited returns Swept and Complete for a new or changed shard: true if they were true for its whole range.
// before has the shards of its cluster until now.
func inherited(before []Shard, r Shard) (swept, complete bool) {
	before = slices.SortedFunc(slices.Values(before), func(a, b Shard) int { return cmp.Compare(a.From, b.From) })
	swept, complete = true, true
	at, covered := r.From, false
	for _, old := range before {
		if covered || old.From > at || old.To != 0 && old.To <= at {
			continue
		}
		swept, complete = swept && old.Swept, complete && old.Complete
		at, covered = old.To, old.To == 0 || r.To != 0 && old.To >= r.To
	}
	return covered && swept, covered && complete
}

// inheritedCompiler returns Compiler for a new or changed shard: that of the shard in which its range began.
func inheritedCompiler(before []Shard, r Shard) int {
	for _, old := range before { // they do not overlap, so the order does not matter
		if old.From <= r.From && (old.To == 0 || r.From < old.To) {
			return old.Compiler
		}
	}
	return 0
}
