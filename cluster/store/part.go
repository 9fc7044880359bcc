package store

import (
	"bytes"
	"maps"
	"slices"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The keys of records and of pins (stored rejections by proxies) begin with their member cluster, and a record refers
// only to records of its own cluster. So each cluster's part of the store can be checked, decoded and indexed
// independently.

// perClusterBuckets lists the buckets whose keys begin with a member cluster.
var perClusterBuckets = [][]byte{bucketRecords, bucketEndpoints, bucketPins}

// partSum is the sum of the hashes of one member cluster's entries in perClusterBuckets. It is computed once the opened
// file has passed its audit, and every later write updates it.
type partSum struct {
	now uint64
	// ID of the last transaction that changed the sum; older read transactions do not see that change
	changedInTx uint64
	previous    uint64 // the sum before that transaction
}

// visibleTo returns the sum as tx sees it. The result is wrong if two or more later transactions have changed the sum.
func (p partSum) visibleTo(tx *bolt.Tx) uint64 {
	if txID(tx) < p.changedInTx {
		return p.previous
	}
	return p.now
}

// countParts computes the partSum of every member cluster by scanning the file. It decodes no value.
func (m *memory) countParts(tx *bolt.Tx) {
	for _, name := range perClusterBuckets {
		at, cursor := bucketIndex(name), tx.Bucket(name).Cursor()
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

// put writes a value, or deletes it if it is nil. It updates the checksums of both the bucket and the member cluster
// that the key belongs to.
func (m *memory) put(tx *bolt.Tx, bucket, key, value []byte) error {
	at := bucketIndex(bucket)
	was := m.sums[at]
	err := m.sums.put(tx, bucket, key, value)
	if includes(perClusterBuckets, string(bucket)) {
		cluster := firstPart(key)
		p := m.parts[cluster]
		if p.changedInTx != txID(tx) {
			p.changedInTx, p.previous = txID(tx), p.now
		}
		p.now += m.sums[at] - was
		m.parts[cluster] = p
	}
	return err
}

// isClusterIntact reports whether all values of a cluster match their checksums and add up to the expected sum.
func isClusterIntact(tx *bolt.Tx, cluster string, want partSum) bool {
	prefix, sum := appendPart(nil, cluster), uint64(0)
	for _, name := range perClusterBuckets {
		at, cursor := bucketIndex(name), tx.Bucket(name).Cursor()
		for k, v := cursor.Seek(prefix); bytes.HasPrefix(k, prefix); k, v = cursor.Next() {
			if !intact(v) {
				return false
			}
			sum += hashEntry(at, k, v)
		}
	}
	return sum == want.visibleTo(tx)
}

// readClusterRecords returns the records of a cluster.
func readClusterRecords(tx *bolt.Tx, cluster string) (all []*Record, err error) {
	for _, b := range [][]byte{bucketRecords, bucketEndpoints} {
		err := eachFrom(tx, b, appendPart(nil, cluster), recordKey, func(_ []byte, r *Record) { all = append(all, r) })
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// indexCluster adds a member cluster's records to the in-memory index, unless the cluster is already indexed. It is
// safe to pass records from an older read transaction: if a later write had affected the index, that write would have
// indexed the cluster, and this call would do nothing.
func (m *memory) indexCluster(cluster string, all []*Record) {
	if !m.unindexed[cluster] {
		return
	}
	delete(m.unindexed, cluster)
	for _, r := range all {
		m.exists.Add(r.Key)
		m.index(r)
	}
}

// needIndex ensures that a member cluster's records are in the in-memory index. It must be called before a log entry
// reads or changes them.
func (st *step) needIndex(cluster string) error {
	if !st.m.unindexed[cluster] {
		return nil
	}
	if !isClusterIntact(st.tx, cluster, st.m.parts[cluster]) {
		return corrupt("the records of member cluster " + cluster)
	}
	all, err := readClusterRecords(st.tx, cluster)
	if err == nil {
		st.m.indexCluster(cluster, all)
	}
	return err
}

// canApplyWithoutIndex reports whether an operation can be applied without the in-memory index of its cluster's
// records, judging by the operation alone. That is true for a write of endpoints that refer to no other record.
func canApplyWithoutIndex(op Op) bool {
	return op.Key.Kind == record.KindEndpoints && op.Content != nil && len(op.Content.Refs) == 0
}

// spareIndex caches the endpoints record that an operation replaces in st.seen, so that applying the operation does not
// add the whole member cluster to the in-memory index. A restarted replica replays endpoint changes for most clusters,
// and would otherwise decode all their records before it has caught up.
func (st *step) spareIndex(op Op) {
	if _, seen := st.seen[op.Key]; seen || !st.m.unindexed[op.Key.Cluster] || !canApplyWithoutIndex(op) {
		return
	}
	if r, err := readRecord(st.tx, op.Key); err == nil && r != nil && len(slices.Collect(r.Refs())) == 0 {
		st.seen[op.Key] = r
	}
}

// Prepare builds the in-memory index for the member clusters whose records the given log entries change. Apply would
// build it too, but would block readers while doing so.
func (s *Store) Prepare(entries []Entry) {
	for _, e := range entries {
		s.mu.RLock()
		done := len(s.mem.unindexed) == 0
		s.mu.RUnlock()
		if done {
			return
		}
		c, err := DecodeCommand(e.Data)
		if err == nil && c.Put != nil && slices.ContainsFunc(c.Put.Ops,
			func(op Op) bool { return !canApplyWithoutIndex(op) }) {
			s.needIndex(c.Put.Ops[0].Key.Cluster)
		}
	}
}

// needIndex ensures that a member cluster's records are in the in-memory index. Call it before reading that index. If
// the records are damaged, they stay out of the index. Watch then reports the damage, and no change to the cluster is
// applied.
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

// SnapshotCluster is like Snapshot, but covers only the records of one member cluster and the records that belong to no
// cluster. It neither checks nor reads other records.
func (s *Store) SnapshotCluster(cluster string, f func(Change) error) (index uint64, err error) {
	clusters := slices.Compact([]string{"", cluster})
	err = s.withHandle(func(h *handle) error {
		return h.view(func(tx *bolt.Tx) error {
			// The in-memory checksums may be newer than tx, so a mismatch does not prove damage. After a mismatch,
			// check the whole file to be sure.
			if !s.areClustersIntact(h, tx, clusters) {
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
				if err := s.visitClusterRecords(tx, cluster, f); err != nil {
					return err
				}
			}
			return nil
		})
	})
	return index, err
}

// areClustersIntact reports whether the meta bucket passes its audit, and the values of the given clusters match their
// checksums and in-memory sums.
func (s *Store) areClustersIntact(h *handle, tx *bolt.Tx, clusters []string) bool {
	var want []partSum
	s.mu.RLock()
	for _, cluster := range clusters {
		want = append(want, s.mem.parts[cluster])
	}
	s.mu.RUnlock()
	ok := audit(h.treeAtStartOf(tx), [][]byte{bucketMeta}) == nil
	for i, cluster := range clusters {
		ok = ok && isClusterIntact(tx, cluster, want[i])
	}
	return ok
}

// visitClusterRecords calls f for each record of a cluster, and indexes the cluster. The caller must have checked the
// cluster's values for damage.
func (s *Store) visitClusterRecords(tx *bolt.Tx, cluster string, f func(Change) error) error {
	pinned := newMemory()
	err := eachFrom(tx, bucketPins, appendPart(nil, cluster), nil, func(_ []byte, p *Pin) { pinned.setPin(*p, true) })
	if err != nil {
		return err
	}
	all, err := readClusterRecords(tx, cluster)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.mem.indexCluster(cluster, all)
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
