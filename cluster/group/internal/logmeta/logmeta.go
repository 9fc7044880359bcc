// Package logmeta keeps the list of the log's files, and Raft's term and vote, in raft-wal's file wal-meta.db.
//
// raft-wal's own store for that file has no checksum: it panics on a damaged page, and returns a damaged term or vote
// as if it were right. This one has the same layout, and keeps a checksum and the ID of its transaction in the
// sequences of the two buckets. Earlier releases leave both as they are, so the checksum is binding only while that
// transaction is the newest.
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

// The sequence of the first bucket is the checksum, and that of the second one is the transaction.
var buckets = []string{metadb.StableBucket, metadb.MetaBucket}

// Store implements types.MetaStore. It returns boltfile.ErrDamaged for a damaged file.
type Store struct {
	mu   sync.Mutex // held during each use of db
	db   *bolt.DB   // nil unless the file is open
	file *os.File   // the file of db; db closes it
}

// Check inspects the file in a directory that no process is using. It may be missing only with the log.
func Check(dir string) error {
	f, err := os.Open(filepath.Join(dir, metadb.FileName))
	if errors.Is(err, fs.ErrNotExist) {
		return checkNoLog(dir)
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return check(f)
}

// checkNoLog returns an error if a directory without the file has a part of a log, whose term and vote are then lost.
func checkNoLog(dir string) error {
	entries, _ := os.ReadDir(dir) // Whoever opens the log reports why it cannot.
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return filepath.Ext(e.Name()) == ".wal" }) {
		return boltfile.Damagef("%s is missing", filepath.Join(dir, metadb.FileName))
	}
	return nil
}

func check(f *os.File) error {
	if err := audit(f); err != nil {
		return fmt.Errorf("%s: %w", f.Name(), err)
	}
	return nil
}

func audit(f io.ReaderAt) error {
	tree, err := boltfile.Read(f)
	if err != nil {
		return err
	}
	var names []string
	var sequences []uint64
	sum := fnv.New64a()
	err = tree.Walk(func(name string, sequence uint64) boltfile.Visitor {
		names, sequences = append(names, name), append(sequences, sequence)
		return adder(sum, name)
	})
	switch {
	case err != nil:
		return err
	case !slices.Equal(names, buckets):
		return boltfile.Damagef("it has the buckets %q", names)
	case sequences[1] == tree.Tx && sequences[0] != sum.Sum64():
		return boltfile.Damagef("it does not match its checksum")
	}
	return nil
}

// adder returns a function that adds the values of a bucket to a checksum.
func adder(sum io.Writer, bucket string) func(key, value []byte) error {
	return func(key, value []byte) error {
		_, err := fmt.Fprintf(sum, "%s %x %x\n", bucket, key, value)
		return err
	}
}

// Verify inspects the open file.
func (s *Store) Verify() error { return s.use(func() error { return nil }) }

// use calls f if the file is open and intact. So no write gives damaged values a new checksum.
func (s *Store) use(f func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db == nil {
		return metadb.ErrUnintialized
	}
	if err := check(s.file); err != nil {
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
		if err := checkNoLog(dir); err != nil {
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
	err = s.use(func() error {
		return s.db.View(func(tx *bolt.Tx) error {
			value = bytes.Clone(tx.Bucket([]byte(bucket)).Get(key))
			return nil
		})
	})
	return value, err
}

// put writes a value, or deletes it if it is nil.
func (s *Store) put(bucket string, key, value []byte) error {
	return s.use(func() error {
		return s.db.Update(func(tx *bolt.Tx) error {
			b := tx.Bucket([]byte(bucket))
			if value == nil {
				return cmp.Or(b.Delete(key), stamp(tx))
			}
			return cmp.Or(b.Put(key, value), stamp(tx))
		})
	})
}

// stamp writes the checksum. It is the last change of a transaction.
func stamp(tx *bolt.Tx) error {
	sum := fnv.New64a()
	for _, name := range buckets {
		if err := tx.Bucket([]byte(name)).ForEach(adder(sum, name)); err != nil {
			return err
		}
	}
	return cmp.Or(tx.Bucket([]byte(buckets[0])).SetSequence(sum.Sum64()),
		tx.Bucket([]byte(buckets[1])).SetSequence(uint64(tx.ID()))) //nolint:gosec // it is positive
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
