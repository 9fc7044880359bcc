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

// Rescue checks whether a Raft group can continue with the store in the source directory, and returns a Summary with
// only Group and Index set. The boolean result reports whether the whole store is intact. A store in which only the
// history is damaged is still usable, provided that all other buckets match their stored checksums.
//
// Rescue also writes a copy of the store to the target directory, unless that name is empty. The copy omits a damaged
// history entirely, because decoding an entry needs the later entries. The store may be open, but must not be written
// in the meantime. If Rescue returns ErrNewer or ErrCorrupt, it still returns Group and Index if they are readable.
func Rescue(sourceDir, targetDir string) (s Summary, whole bool, err error) {
	f, err := os.Open(filepath.Join(sourceDir, FileName))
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
	if err == nil && targetDir != "" {
		err = copyBuckets(tree, kept, targetDir)
	}
	return Summary{Group: state.ClusterID, Index: state.Applied}, whole && err == nil, err
}

// copyBuckets copies the given buckets of a file to a new store in the target directory, which it empties first.
func copyBuckets(tree boltfile.Tree, buckets [][]byte, targetDir string) error {
	if err := errors.Join(os.RemoveAll(targetDir), os.MkdirAll(targetDir, 0o700)); err != nil {
		return fmt.Errorf("rescuing the store: %w", err)
	}
	h, err := openFile(filepath.Join(targetDir, FileName))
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
