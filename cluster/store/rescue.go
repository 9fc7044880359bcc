// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/cluster/internal/boltfile"
)

// Rescue checks whether a group can continue with the store in directory from, and returns its Group and Index. That
// is so if the store is intact, which whole reports, or if its inventory confirms everything but the history. Unless to
// is "", Rescue writes a copy there. A damaged history is left out entirely, since each entry is read with the help of
// the later ones. The store may be open, but not being written. Rescue may return ErrNewer or ErrCorrupt,
// with Group and Index as far as they can still be read.
func Rescue(from, to string) (s Summary, whole bool, err error) {
	f, err := os.Open(filepath.Join(from, FileName))
	if err != nil {
		return s, false, fmt.Errorf("rescuing the store: %w", err)
	}
	defer func() { _ = f.Close() }()
	tree, err := boltfile.Read(f)
	if err != nil {
		return s, false, asDamage(err)
	}
	kept := allBuckets
	err = audit(tree, kept)
	whole = err == nil
	if inv, _ := auditMeta(tree); !whole && inv != nil {
		kept = slices.DeleteFunc(slices.Clone(kept), func(b []byte) bool { return bytes.Equal(b, bucketHistory) })
		err = audit(tree, kept)
	}
	var state metaValue
	meta, _, unread := metaOf(tree)
	if raw := meta[string(metaState)]; unread == nil && raw != nil {
		unread = unframe("applied index", raw, &state)
	}
	err = cmp.Or(err, unread)
	if err == nil && to != "" {
		err = copyBuckets(tree, kept, to)
	}
	return Summary{Group: state.ClusterID, Index: state.Applied}, whole && err == nil, err
}

// copyBuckets writes some buckets of a file to a new store in a directory.
func copyBuckets(tree boltfile.Tree, buckets [][]byte, to string) error {
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(to, 0o700)); err != nil {
		return fmt.Errorf("rescuing the store: %w", err)
	}
	h, err := openFile(filepath.Join(to, FileName))
	if err != nil {
		return err
	}
	err = rewriteFile(h.db, func(tx *bolt.Tx) error {
		return tree.Walk(func(name string, _ uint64) boltfile.Visitor {
			if !includes(buckets, name) {
				return nil
			}
			return func(k, v []byte) error { return tx.Bucket([]byte(name)).Put(bytes.Clone(k), bytes.Clone(v)) }
		})
	})
	return errors.Join(err, h.db.Close())
}
