package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	bolt "go.etcd.io/bbolt"
)

// The checksum of a value says nothing about which values exist. So every transaction also writes an inventory, which
// sums up the keys and values of each bucket.
//
// Earlier releases ignore the inventory, and leave it behind when they write. It therefore names its transaction, and
// is binding only while that is the file's newest. The sequence of the bucket meta repeats that number on another
// page, so that no single fault makes a binding inventory look absent or left behind.

var metaInventory = []byte("checksums")

// inventory is the value of metaInventory. Readers ignore unknown fields.
type inventory struct {
	Tx    uint64
	Level int // tells a store of a newer release from one whose level is damaged
	Sums  []uint64
}

// allBuckets lists the buckets in the order of their sums.
var allBuckets = append([][]byte{bucketMeta}, dataBuckets...)

// sums holds, for each of allBuckets, the sum of the hashes of its entries. A change costs one subtraction and one
// addition.
type sums [11]uint64

// position returns the index of a bucket in allBuckets, -1 if there is no such bucket.
func position(bucket []byte) int {
	return slices.IndexFunc(allBuckets, func(b []byte) bool { return bytes.Equal(b, bucket) })
}

// hashEntry returns the FNV-1a hash of a key and the checksum of its value, or 0 for an entry that the sums leave out.
// It must never change.
func hashEntry(bucket int, key, value []byte) uint64 {
	if value == nil || bucket == 0 && bytes.Equal(key, metaInventory) {
		return 0
	}
	var sum [4]byte
	copy(sum[:], value)
	if bucket == 0 { // not all values of meta begin with their checksum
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

// put writes a value, or deletes it if it is nil. All changes of a store that is in use go through it.
func (s *sums) put(tx *bolt.Tx, bucket, key, value []byte) error {
	b, at := tx.Bucket(bucket), position(bucket)
	s[at] += hashEntry(at, key, value) - hashEntry(at, key, b.Get(key))
	if value == nil {
		return b.Delete(key)
	}
	return b.Put(key, value)
}

// count computes the sums from the file.
func (s *sums) count(tx *bolt.Tx) {
	*s = sums{}
	for at, name := range allBuckets {
		c := tx.Bucket(name).Cursor()
		for k, v := c.First(); k != nil; k, v = c.Next() {
			s[at] += hashEntry(at, k, v)
		}
	}
}

// read takes the sums from the inventory if that is binding, and counts otherwise.
func (s *sums) read(tx *bolt.Tx) error {
	if !hasInventory(tx) {
		s.count(tx)
		return nil
	}
	inv, err := decodeInventory(tx.Bucket(bucketMeta).Get(metaInventory))
	if err != nil {
		return corrupt(err.Error())
	}
	copy(s[:], inv.Sums)
	return nil
}

// stamp writes the inventory. It is the last change of a transaction.
func (s *sums) stamp(tx *bolt.Tx, level int) error {
	b, err := frame(inventory{Tx: idOf(tx), Level: level, Sums: s[:]})
	if err != nil {
		return err
	}
	meta := tx.Bucket(bucketMeta)
	if err := meta.SetSequence(idOf(tx)); err != nil {
		return err
	}
	return meta.Put(metaInventory, b)
}

// contents returns a short hash of the replicated data and their level. It leaves out meta, which holds local values.
func (s *sums) contents(level int) string { return contentHash(fmt.Append(nil, level, s[1:])) }

// hasInventory reports whether the file has a binding inventory.
func hasInventory(tx *bolt.Tx) bool { return tx.Bucket(bucketMeta).Sequence() == idOf(tx) }

func idOf(tx *bolt.Tx) uint64 { return uint64(tx.ID()) } //nolint:gosec // it is positive

func decodeInventory(b []byte) (inv inventory, err error) {
	if !intact(b) || lenient.Unmarshal(b[4:], &inv) != nil {
		return inv, damage("the inventory is missing, or does not match its checksum")
	}
	return inv, nil
}

// rewriteFile runs a transaction on a file that is not in use, and takes a new inventory after it.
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
		s.count(tx)
		return s.stamp(tx, level)
	})
}

// ContentsAt is like HashAt, but its hash covers the values that the store holds rather than the changes that led to
// them. It differs between replicas if one has lost a value before it had an inventory.
func (s *Store) ContentsAt(index uint64) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if index > s.applied {
		return ""
	}
	h, _ := s.mem.hashesAt(index)
	return h.contents
}
