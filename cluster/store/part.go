package store

import (
	"bytes"
	"maps"
	"slices"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The keys of records and pins begin with their member cluster, and a record refers only to records of its own cluster.
// So the part of the store that belongs to one cluster can be checked, decoded and indexed without the others.

// partBuckets lists the buckets that are divided by cluster.
var partBuckets = [][]byte{bucketRecords, bucketEndpoints, bucketPins}

// partSum is the share of one cluster in the inventory. It is counted when the file is opened and has passed its audit,
// and follows every write from then on.
type partSum struct {
	now    uint64
	since  uint64 // the transaction that changed it last, which readers may not see yet
	before uint64 // the sum before that transaction
}

// at returns the sum that a transaction sees, unless two later ones have changed it.
func (p partSum) at(tx *bolt.Tx) uint64 {
	if idOf(tx) < p.since {
		return p.before
	}
	return p.now
}

// countParts computes the sums of all clusters from the file. It decodes no value.
func (m *memory) countParts(tx *bolt.Tx) {
	for _, name := range partBuckets {
		at, cursor := position(name), tx.Bucket(name).Cursor()
		for k, v := cursor.First(); k != nil; {
			cluster := firstPart(k)
			sum, prefix := hashEntry(at, k, v), appendPart(nil, cluster)
			for k, v = cursor.Next(); bytes.HasPrefix(k, prefix); k, v = cursor.Next() {
				sum += hashEntry(at, k, v)
			}
			m.parts[cluster] = partSum{now: m.parts[cluster].now + sum}
		}
	}
}

// put is sums.put, and keeps the sum of the value's cluster up to date.
func (m *memory) put(tx *bolt.Tx, bucket, key, value []byte) error {
	at := position(bucket)
	was := m.sums[at]
	err := m.sums.put(tx, bucket, key, value)
	if includes(partBuckets, string(bucket)) {
		cluster := firstPart(key)
		p := m.parts[cluster]
		if p.since != idOf(tx) {
			p.since, p.before = idOf(tx), p.now
		}
		p.now += m.sums[at] - was
		m.parts[cluster] = p
	}
	return err
}

// holdsPart reports whether all values of a cluster are intact, and add up to its sum.
func holdsPart(tx *bolt.Tx, cluster string, want partSum) bool {
	prefix, sum := appendPart(nil, cluster), uint64(0)
	for _, name := range partBuckets {
		at, cursor := position(name), tx.Bucket(name).Cursor()
		for k, v := cursor.Seek(prefix); bytes.HasPrefix(k, prefix); k, v = cursor.Next() {
			if !intact(v) {
				return false
			}
			sum += hashEntry(at, k, v)
		}
	}
	return sum == want.at(tx)
}

// readPart returns the records of a cluster.
func readPart(tx *bolt.Tx, cluster string) (all []*Record, err error) {
	for _, b := range [][]byte{bucketRecords, bucketEndpoints} {
		err := eachFrom(tx, b, appendPart(nil, cluster), recordKey, func(_ []byte, r *Record) { all = append(all, r) })
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// indexPart adds all records of a cluster to the index, unless it has them. A cluster is indexed before the first
// change of what the index holds, so the records are current however long ago they were read.
func (m *memory) indexPart(cluster string, all []*Record) {
	if !m.unindexed[cluster] {
		return
	}
	delete(m.unindexed, cluster)
	for _, r := range all {
		m.exists.Add(r.Key)
		m.index(r)
	}
}

// needIndex indexes a cluster before the step reads or changes its records.
func (st *step) needIndex(cluster string) error {
	if !st.m.unindexed[cluster] {
		return nil
	}
	if !holdsPart(st.tx, cluster, st.m.parts[cluster]) {
		return corrupt("the records of member cluster " + cluster)
	}
	all, err := readPart(st.tx, cluster)
	if err == nil {
		st.m.indexPart(cluster, all)
	}
	return err
}

// needsNoIndex reports whether an operation replaces endpoints, as far as it tells. They refer to nothing.
func needsNoIndex(op Op) bool {
	return op.Key.Kind == record.KindEndpoints && op.Content != nil && len(op.Content.Refs) == 0
}

// spareIndex lets the step replace endpoints in a cluster that is not indexed. A replica that has restarted finds such
// changes in most clusters, and would otherwise decode them all before it has caught up.
func (st *step) spareIndex(op Op) {
	if _, seen := st.seen[op.Key]; seen || !st.m.unindexed[op.Key.Cluster] || !needsNoIndex(op) {
		return
	}
	if r, err := readRecord(st.tx, op.Key); err == nil && r != nil && len(slices.Collect(r.Refs())) == 0 {
		st.seen[op.Key] = r
	}
}

// Prepare indexes the clusters whose records some entries change. Apply would do so too, but readers wait meanwhile.
func (s *Store) Prepare(entries []Entry) {
	for _, e := range entries {
		s.mu.RLock()
		done := len(s.mem.unindexed) == 0
		s.mu.RUnlock()
		if done {
			return
		}
		c, err := DecodeCommand(e.Data)
		if err == nil && c.Put != nil && slices.ContainsFunc(c.Put.Ops, func(op Op) bool { return !needsNoIndex(op) }) {
			s.needIndex(c.Put.Ops[0].Key.Cluster)
		}
	}
}

// needIndex indexes a cluster for a reader. If that fails, the index lacks the cluster's records: Watch then reports the
// damage, and no change of the cluster is applied.
func (s *Store) needIndex(cluster string) {
	lacks := func() bool {
		s.mu.RLock()
		defer s.mu.RUnlock()
		return s.mem.unindexed[cluster]
	}
	if !lacks() {
		return
	}
	s.indexing.Lock()
	defer s.indexing.Unlock()
	if lacks() {
		_, _ = s.SnapshotCluster(cluster, func(Change) error { return nil })
	}
}

// SnapshotCluster is like Snapshot, but only for the records of one member cluster, and those that belong to none. It
// checks and reads no other records.
func (s *Store) SnapshotCluster(cluster string, f func(Change) error) (index uint64, err error) {
	clusters := slices.Compact([]string{"", cluster})
	err = s.withHandle(func(h *handle) error {
		return h.view(func(tx *bolt.Tx) error {
			if !s.holdsParts(h, tx, clusters) { // The sums may also be those of a later state, so an audit decides.
				if err := h.verify(tx); err != nil {
					return err
				}
			}
			meta, err := readMeta(tx)
			if err != nil {
				return err
			}
			index = meta.Applied
			for _, cluster := range clusters {
				if err := s.visitPart(tx, cluster, f); err != nil {
					return err
				}
			}
			return nil
		})
	})
	return index, err
}

// holdsParts reports whether the bucket meta and the values of some clusters match the inventory.
func (s *Store) holdsParts(h *handle, tx *bolt.Tx, clusters []string) bool {
	var want []partSum
	s.mu.RLock()
	for _, cluster := range clusters {
		want = append(want, s.mem.parts[cluster])
	}
	s.mu.RUnlock()
	ok := audit(h.treeOf(tx), [][]byte{bucketMeta}) == nil
	for i, cluster := range clusters {
		ok = ok && holdsPart(tx, cluster, want[i])
	}
	return ok
}

// visitPart calls f for each record of a cluster whose values have been checked.
func (s *Store) visitPart(tx *bolt.Tx, cluster string, f func(Change) error) error {
	pinned := newMemory()
	err := eachFrom(tx, bucketPins, appendPart(nil, cluster), nil, func(_ []byte, p *Pin) { pinned.setPin(*p, true) })
	if err != nil {
		return err
	}
	all, err := readPart(tx, cluster)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.mem.indexPart(cluster, all)
	s.mu.Unlock()
	for _, r := range all {
		if err := f(Change{Index: r.Modified, Key: r.Key, Record: r, Pins: pinned.pinsOf(r.Key)}); err != nil {
			return err
		}
	}
	return nil
}

// ClustersWithRecords returns the member clusters that have records, sorted.
func (s *Store) ClustersWithRecords() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.mem.parts)),
		func(cluster string) bool { return cluster == "" || s.mem.parts[cluster].now == 0 })
}
