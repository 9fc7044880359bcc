package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	bolt "go.etcd.io/bbolt"
)

// A value's checksum cannot reveal that a value is missing. So every transaction also writes an inventory, which holds,
// for each bucket, the sum of the hashes of its entries.
//
// Earlier releases ignore the inventory, so their writes leave it stale. The inventory therefore records the ID of the
// transaction that wrote it, and is current only while that transaction is the file's newest. The same ID is also
// stored as the meta bucket's sequence number, which is on another page. A single damaged page cannot change both
// copies of the ID, so damage cannot make a current inventory look absent or stale.

var metaInventoryKey = []byte("checksums")

// inventory holds a checksum for each bucket, and is stored under the key metaInventoryKey. Unknown fields are ignored
// when it is decoded.
type inventory struct {
	Tx    uint64
	Level int // a second copy of the format level, to tell a newer release's level from a damaged one
	Sums  []uint64
}

// allBuckets lists all buckets. A bucket's position in this list is also its position in the inventory's sums.
var allBuckets = append([][]byte{bucketMeta}, dataBuckets...)

// sums holds, for each bucket in allBuckets, the sum of the hashes of its entries. Changing an entry costs one
// subtraction and one addition.
type sums [11]uint64

// bucketIndex returns the index of a bucket in allBuckets, or -1 if the bucket is unknown.
func bucketIndex(bucket []byte) int {
	return slices.IndexFunc(allBuckets, func(b []byte) bool { return bytes.Equal(b, bucket) })
}

// hashEntry returns the FNV-1a hash of a key and its value's checksum. It returns 0 for a nil value and for the
// inventory itself, so they do not affect a bucket's sum. Store files hold sums of these hashes, so this function must
// never change.
func hashEntry(bucket int, key, value []byte) uint64 {
	if value == nil || bucket == 0 && bytes.Equal(key, metaInventoryKey) {
		return 0
	}
	var sum [4]byte
	copy(sum[:], value)
	if bucket == 0 { // Not all values in the meta bucket begin with a checksum.
		binary.BigEndian.PutUint32(sum[:], crc32.Checksum(value, crcPoly))
	}
	h := uint64(14695981039346656037)
	for _, part := range [][]byte{key, sum[:]} {
		for _, b := range part {
			h = (h ^ uint64(b)) * 1099511628211
		}
	}
	return h
}

// put writes a value and updates the bucket's sum. A nil value deletes the key. All writes to an open store go through
// put.
func (s *sums) put(tx *bolt.Tx, bucket, key, value []byte) error {
	b, at := tx.Bucket(bucket), bucketIndex(bucket)
	s[at] += hashEntry(at, key, value) - hashEntry(at, key, b.Get(key))
	if value == nil {
		return b.Delete(key)
	}
	return b.Put(key, value)
}

// recompute computes the sums by scanning the file.
func (s *sums) recompute(tx *bolt.Tx) {
	*s = sums{}
	for at, name := range allBuckets {
		c := tx.Bucket(name).Cursor()
		for k, v := c.First(); k != nil; k, v = c.Next() {
			s[at] += hashEntry(at, k, v)
		}
	}
}

// read loads the sums from the inventory if it is current, and recomputes them otherwise.
func (s *sums) read(tx *bolt.Tx) error {
	if !hasInventory(tx) {
		s.recompute(tx)
		return nil
	}
	inv, err := decodeInventory(tx.Bucket(bucketMeta).Get(metaInventoryKey))
	if err != nil {
		return corrupt(err.Error())
	}
	copy(s[:], inv.Sums)
	return nil
}

// writeInventory writes the inventory. It must be the last change in a transaction.
func (s *sums) writeInventory(tx *bolt.Tx, level int) error {
	b, err := frame(inventory{Tx: txID(tx), Level: level, Sums: s[:]})
	if err != nil {
		return err
	}
	meta := tx.Bucket(bucketMeta)
	if err := meta.SetSequence(txID(tx)); err != nil {
		return err
	}
	return meta.Put(metaInventoryKey, b)
}

// contents returns a short hash of the format level and of the checksums of the replicated buckets. It excludes the
// meta bucket, which holds values local to the replica.
func (s *sums) contents(level int) string { return contentHash(fmt.Append(nil, level, s[1:])) }

// hasInventory reports whether the file has a current inventory: one that its newest transaction wrote.
func hasInventory(tx *bolt.Tx) bool { return tx.Bucket(bucketMeta).Sequence() == txID(tx) }

func txID(tx *bolt.Tx) uint64 { return uint64(tx.ID()) } //nolint:gosec // it is positive

func decodeInventory(b []byte) (inv inventory, err error) {
	if !intact(b) || lenient.Unmarshal(b[4:], &inv) != nil {
		return inv, damageError("the inventory is missing, or does not match its checksum")
	}
	return inv, nil
}

// rewriteFile runs a write transaction on a file that no Store has open, and recomputes the inventory of bucket
// checksums in the same transaction.
func rewriteFile(db *bolt.DB, change func(*bolt.Tx) error) error {
	return db.Update(func(tx *bolt.Tx) error {
		if err := change(tx); err != nil {
			return err
		}
		level, err := readLevel(tx)
		if err != nil {
			return err
		}
		var s sums
		s.recompute(tx)
		return s.writeInventory(tx, level)
	})
}

// ContentsAt returns a hash of the values that the store held at a log index, or "" if that hash is not known. HashAt,
// in contrast, hashes the changes that produced the values. So only a comparison of ContentsAt between replicas reveals
// a value that was lost before the file had bucket checksums.
func (s *Store) ContentsAt(index uint64) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if index > s.applied {
		return ""
	}
	h, _ := s.mem.hashesAt(index)
	return h.contents
}
