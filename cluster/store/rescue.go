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

// Rescue checks whether a group can continue with the store in the directory from, and returns the store's Group and
// Index. The group can continue if the store is intact, in which case whole is true, or if the inventory confirms every
// bucket except the history.
//
// Unless to is empty, Rescue writes a copy of the store to that directory. The copy omits a damaged history entirely,
// because decoding an entry needs the later entries. The store may be open, but must not be written in the meantime. If
// Rescue returns ErrNewer or ErrCorrupt, it still returns Group and Index if they are readable.
func Rescue(from, to string) (s Summary, whole bool, err error) {
	f, err := os.Open(filepath.Join(from, FileName))
	if err != nil {
		return s, false, fmt.Errorf("rescuing the store: %w", err)
	}
	defer func() { _ = f.Close() }()
	tree, err := boltfile.Read(f)
	if err != nil {
		return s, false, asDamageError(err)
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

// copyBuckets copies the given buckets of a file to a new store in the directory to.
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
