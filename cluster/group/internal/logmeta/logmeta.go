// Package logmeta stores the list of log segments, and Raft's term and vote, in raft-wal's file wal-meta.db.
//
// raft-wal's own store for that file has no checksum: it panics on a damaged page, and returns a damaged term or vote
// as if it were valid. This package uses the same layout, and adds a checksum and the ID of the transaction that wrote
// the checksum. Both are stored in the sequence numbers of the two bbolt buckets. Earlier Fleetgate releases write the
// file without updating either value, so the checksum is verified only if the stored ID is that of the newest
// transaction.
package logmeta

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/cluster/internal/boltfile"
)

// bucketNames lists the bbolt buckets of wal-meta.db. The sequence number of the first bucket holds the checksum. That
// of the second holds the ID of the transaction that wrote the checksum.
var bucketNames = []string{metadb.StableBucket, metadb.MetaBucket}

// Store implements types.MetaStore. It returns boltfile.ErrDamaged for a damaged file.
type Store struct {
	mu   sync.Mutex // held during each use of db
	db   *bolt.DB   // nil unless the file is open
	file *os.File   // the file of db; db closes it
}

// Check verifies wal-meta.db in a directory that no process is using. A missing file is an error only if the directory
// has log segments.
func Check(dir string) error {
	f, err := os.Open(filepath.Join(dir, metadb.FileName))
	if errors.Is(err, fs.ErrNotExist) {
		return checkNoLogSegments(dir)
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return checkFile(f)
}

// checkNoLogSegments returns an error if a directory has log segments. It is called when wal-meta.db is missing: the
// Raft term and vote that belong to those segments are then lost.
func checkNoLogSegments(dir string) error {
	entries, _ := os.ReadDir(dir) // An unreadable directory is reported when the log is opened.
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return filepath.Ext(e.Name()) == ".wal" }) {
		return boltfile.Damagef("%s is missing", filepath.Join(dir, metadb.FileName))
	}
	return nil
}

func checkFile(f *os.File) error {
	if err := checkContents(f); err != nil {
		return fmt.Errorf("%s: %w", f.Name(), err)
	}
	return nil
}

func checkContents(f io.ReaderAt) error {
	tree, err := boltfile.Read(f)
	if err != nil {
		return err
	}
	var names []string
	var sequences []uint64
	sum := fnv.New64a()
	err = tree.Walk(func(name string, sequence uint64) boltfile.Visitor {
		names, sequences = append(names, name), append(sequences, sequence)
		return checksumVisitor(sum, name)
	})
	switch {
	case err != nil:
		return err
	case !slices.Equal(names, bucketNames):
		return boltfile.Damagef("it has the buckets %q", names)
	case sequences[1] == tree.Tx && sequences[0] != sum.Sum64():
		return boltfile.Damagef("it does not match its checksum")
	}
	return nil
}

// checksumVisitor returns a function that adds a bucket's keys and values to a checksum.
func checksumVisitor(sum io.Writer, bucket string) func(key, value []byte) error {
	return func(key, value []byte) error {
		_, err := fmt.Fprintf(sum, "%s %x %x\n", bucket, key, value)
		return err
	}
}

// Verify checks the open file for damage.
func (s *Store) Verify() error { return s.withIntactDB(func() error { return nil }) }

// withIntactDB calls f if the database file is open and passes verification, and otherwise returns an error. Without
// the check, a write would compute a new, valid checksum over damaged values.
func (s *Store) withIntactDB(f func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db == nil {
		return metadb.ErrUnintialized
	}
	if err := checkFile(s.file); err != nil {
		return err
	}
	return f()
}

// Load implements types.MetaStore.
func (s *Store) Load(dir string) (state types.PersistentState, err error) {
	if err := s.open(dir); err != nil {
		return state, err
	}
	raw, err := s.get(metadb.MetaBucket, []byte(metadb.MetaKey))
	if err != nil || raw == nil {
		return state, err
	}
	if err := json.Unmarshal(raw, &state); err != nil {
		return state, boltfile.Damagef("%s: %v", s.file.Name(), err)
	}
	return state, nil
}

func (s *Store) open(dir string) (err error) {
	path := filepath.Join(dir, metadb.FileName)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if err := checkNoLogSegments(dir); err != nil {
			return err
		}
		var creator metadb.BoltMetaDB // it creates the file atomically
		_, err := creator.Load(dir)
		if err := errors.Join(err, creator.Close()); err != nil {
			return err
		}
	}
	if err := Check(dir); err != nil {
		return err
	}
	options := *bolt.DefaultOptions
	options.OpenFile = func(name string, flag int, mode os.FileMode) (f *os.File, err error) {
		s.file, err = os.OpenFile(name, flag, mode)
		return s.file, err
	}
	s.db, err = bolt.Open(path, 0o600, &options)
	return err
}

// CommitState implements types.MetaStore.
func (s *Store) CommitState(state types.PersistentState) error {
	raw, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return s.put(metadb.MetaBucket, []byte(metadb.MetaKey), raw)
}

// GetStable implements types.MetaStore.
func (s *Store) GetStable(key []byte) ([]byte, error) { return s.get(metadb.StableBucket, key) }

// SetStable implements types.MetaStore.
func (s *Store) SetStable(key, value []byte) error { return s.put(metadb.StableBucket, key, value) }

func (s *Store) get(bucket string, key []byte) (value []byte, err error) {
	err = s.withIntactDB(func() error {
		return s.db.View(func(tx *bolt.Tx) error {
			value = bytes.Clone(tx.Bucket([]byte(bucket)).Get(key))
			return nil
		})
	})
	return value, err
}

// put writes a value, or deletes it if it is nil.
func (s *Store) put(bucket string, key, value []byte) error {
	return s.withIntactDB(func() error {
		return s.db.Update(func(tx *bolt.Tx) error {
			b := tx.Bucket([]byte(bucket))
			if value == nil {
				return cmp.Or(b.Delete(key), writeChecksum(tx))
			}
			return cmp.Or(b.Put(key, value), writeChecksum(tx))
		})
	})
}

// writeChecksum stores the checksum and the transaction ID. It must be the last change in a transaction.
func writeChecksum(tx *bolt.Tx) error {
	sum := fnv.New64a()
	for _, name := range bucketNames {
		if err := tx.Bucket([]byte(name)).ForEach(checksumVisitor(sum, name)); err != nil {
			return err
		}
	}
	return cmp.Or(tx.Bucket([]byte(bucketNames[0])).SetSequence(sum.Sum64()),
		tx.Bucket([]byte(bucketNames[1])).SetSequence(uint64(tx.ID()))) //nolint:gosec // it is positive
}

// Close implements io.Closer.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	db := s.db
	s.db = nil
	if db == nil {
		return nil
	}
	return db.Close()
}
