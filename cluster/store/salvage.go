package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/cluster/internal/boltfile"
)

// salvaged lists the buckets with the data for proxies. Shards record which clusters are complete, and members how to
// reach the API servers that authenticate proxies.
var salvaged = [][]byte{bucketRecords, bucketEndpoints, bucketPins, bucketShards, bucketMembers}

// Salvage copies what is still readable of the data for proxies from a damaged store, in directory from, to a new store
// in directory to. A replica serves proxies from the copy until it has received the group's state. The copy must never
// become the state of a group member, because any part of it may be missing. If the page that lists the buckets is
// damaged, nothing can be read.
//
// Unless the inventory proves that the records are all there, no cluster is complete in the copy (Shard.Complete), so
// no proxy gets its routes. One of them might answer the requests of a lost route that demands a password. Such a copy
// has no applied index either, so that its replica sends proxies elsewhere.
func Salvage(from, to string) error {
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(to, 0o700)); err != nil {
		return fmt.Errorf("salvaging the store: %w", err)
	}
	damaged, err := os.Open(filepath.Join(from, FileName))
	if err != nil {
		return fmt.Errorf("salvaging the store: %w", err)
	}
	defer func() { _ = damaged.Close() }()
	h, err := openFile(filepath.Join(to, FileName))
	if err != nil {
		return err
	}
	tree, err := boltfile.Read(damaged)
	whole := err == nil && hasAllRecords(tree)
	err = rewriteFile(h.db, func(tx *bolt.Tx) error {
		if err := copyIntact(tree, tx); err != nil {
			return err
		}
		if meta, _, _ := metaOf(tree); whole && intact(meta[string(metaState)]) {
			return tx.Bucket(bucketMeta).Put(metaState, meta[string(metaState)])
		}
		return changeAll(tx, bucketShards, func(r *Shard) bool {
			r.Complete = false
			return true
		})
	})
	return errors.Join(err, h.db.Close())
}

// copyIntact copies the intact values on all pages that can be reached.
func copyIntact(tree boltfile.Tree, tx *bolt.Tx) (failed error) {
	_ = tree.Walk(func(name string, _ uint64) boltfile.Visitor { // it is known to be damaged
		if !includes(salvaged, name) {
			return nil
		}
		return func(k, v []byte) error {
			if failed == nil && belongs([]byte(name), k, v) {
				failed = tx.Bucket([]byte(name)).Put(bytes.Clone(k), bytes.Clone(v))
			}
			return nil
		}
	})
	return failed
}

// hasAllRecords reports whether the inventory confirms the buckets that decide what proxies get.
func hasAllRecords(tree boltfile.Tree) bool {
	inv, _ := auditMeta(tree)
	return inv != nil && audit(tree, [][]byte{bucketRecords, bucketPins, bucketShards}) == nil
}

// belongs reports whether a value is intact and was written under this key.
func belongs(bucket, k, v []byte) bool {
	switch string(bucket) {
	case string(bucketPins):
		var p Pin
		return unframe("", v, &p) == nil && bytes.Equal(p.encode(), k)
	case string(bucketShards):
		var r Shard
		return unframe("", v, &r) == nil && bytes.Equal(seqKey(r.ID), k)
	case string(bucketMembers):
		var c Cluster
		return unframe("", v, &c) == nil && c.Name == string(k)
	}
	var r Record
	return unframe("", v, &r) == nil && bytes.Equal(recordKey(&r), k)
}

// intact reports whether the checksum of a framed value is correct.
func intact(framed []byte) bool {
	return len(framed) >= 4 && crc32.Checksum(framed[4:], crcPoly) == binary.BigEndian.Uint32(framed)
}

func checksum(b []byte) []byte {
	sum := crc32.Checksum(b, crcPoly)
	return []byte{byte(sum >> 24), byte(sum >> 16), byte(sum >> 8), byte(sum)}
}
