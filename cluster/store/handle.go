package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	bolt "go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/fleetgate/fleetgate/cluster/internal/boltfile"
	"github.com/fleetgate/fleetgate/translate/format"
)

// initialMmapSize is the initial size of the memory map. It uses address space, not memory. As long as the file fits in
// the map, the file can grow without waiting for readers to finish.
const initialMmapSize = 1 << 30

// handle is an open store file and a count of its readers. When a restore replaces the file, the old handle is closed
// only after its last reader finishes, so the restore blocks no reader. (bbolt's own Close waits for readers, and
// blocks new readers in the meantime.)
type handle struct {
	db                *bolt.DB
	file              *os.File // the file of db; db closes it
	pageSize          uint64
	lastCommittedTxID atomic.Uint64 // ID of the newest transaction that this process has seen
	readers           sync.WaitGroup
}

// openFile audits and opens a store file. It creates the file if it does not exist.
func openFile(path string) (*handle, error) {
	if err := checkRetryingEIO(path, func() error { return auditPath(path) }); err != nil {
		return nil, wrapAuditError(path, err)
	}
	h := &handle{}
	open := func(name string, flag int, mode os.FileMode) (f *os.File, err error) {
		h.file, err = os.OpenFile(name, flag, mode)
		return h.file, err
	}
	var err error
	h.db, err = bolt.Open(path, 0o600, &bolt.Options{Timeout: time.Second, NoFreelistSync: true,
		FreelistType: bolt.FreelistMapType, InitialMmapSize: initialMmapSize, OpenFile: open})
	if errors.Is(err, berrors.ErrTimeout) {
		return nil, fmt.Errorf("%s: %w", path, errLocked)
	}
	if err != nil {
		return nil, fmt.Errorf("opening %s: %w", path, err)
	}
	h.pageSize = uint64(h.db.Info().PageSize) //nolint:gosec // it is positive
	if err := createBuckets(h.db); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), h.db.Close())
	}
	return h, nil
}

func auditPath(path string) error {
	info, err := os.Stat(path)
	if err != nil || info.Size() == 0 {
		return nil // Either the file does not exist yet, or opening it will report the error.
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return withSharedFileLock(f, func() error { return withMmap(f, info.Size(), auditFile) })
}

// createBuckets creates the buckets that are missing from a new or older file. It writes nothing if none is missing.
func createBuckets(db *bolt.DB) error {
	var missing [][]byte
	err := db.View(func(tx *bolt.Tx) error {
		for _, b := range allBuckets {
			if tx.Bucket(b) == nil {
				missing = append(missing, b)
			}
		}
		return nil
	})
	if err != nil || len(missing) == 0 {
		return err
	}
	return rewriteFile(db, func(tx *bolt.Tx) error {
		for _, b := range missing {
			if _, err := tx.CreateBucket(b); err != nil {
				return fmt.Errorf("creating bucket %s: %w", b, err)
			}
		}
		if meta := tx.Bucket(bucketMeta); meta.Get(metaFormat) == nil {
			return meta.Put(metaFormat, []byte{format.Oldest})
		}
		return nil
	})
}

// view runs a read transaction.
func (h *handle) view(f func(*bolt.Tx) error) error {
	committed := h.lastCommittedTxID.Load()
	return h.db.View(func(tx *bolt.Tx) error { return h.runDetectingDamage(tx, committed, f) })
}

// update runs f in a write transaction, and then writes the inventory of bucket checksums. The checksums come from the
// in-memory state m, so f must apply each change to both the file and m.
func (h *handle) update(m *memory, f func(*bolt.Tx) error) error {
	var id uint64
	err := h.db.Update(func(tx *bolt.Tx) error {
		id = txID(tx)
		return h.runDetectingDamage(tx, h.lastCommittedTxID.Load(), func(tx *bolt.Tx) error {
			if err := f(tx); err != nil {
				return err
			}
			return m.sums.writeInventory(tx, m.level)
		})
	})
	if err == nil {
		h.lastCommittedTxID.Store(id)
	}
	return err
}

// runDetectingDamage runs f, and returns ErrCorrupt if bbolt meets a damaged page.
//
// If a meta page is damaged, bbolt silently falls back to the previous transaction. runDetectingDamage detects that by
// comparing tx with committedTxID, the newest transaction that is known to be committed.
//
// On other damaged pages, bbolt panics. runDetectingDamage then audits the file. If the audit finds no damage, the
// panic is a bug, which replacing the store would not fix, so runDetectingDamage panics again.
func (h *handle) runDetectingDamage(tx *bolt.Tx, committedTxID uint64, f func(*bolt.Tx) error) (err error) {
	tree := h.treeAtStartOf(tx)
	if tree.Tx < committedTxID {
		return corrupt(h.file.Name() + ": the last transaction is lost")
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			if err = wrapAuditError(h.file.Name(), audit(tree, allBuckets)); err == nil {
				panic(p)
			}
		}
	}()
	return f(tx)
}

// treeAtStartOf returns the state of the file at the start of a transaction. The tree's pages do not change until the
// transaction ends.
func (h *handle) treeAtStartOf(tx *bolt.Tx) boltfile.Tree {
	size := h.pageSize
	t := boltfile.Tree{File: h.file, PageSize: size, Tx: txID(tx), Root: uint64(tx.Cursor().Bucket().Root()),
		Pages: uint64(tx.Size()) / size} //nolint:gosec // it is positive
	if tx.Writable() {
		t.Tx--
	}
	return t
}

// verify checks all buckets of the file for damage, in the state that the given transaction sees.
func (h *handle) verify(tx *bolt.Tx) error {
	// h.file.Name() is outdated if the file came as a snapshot, and was renamed after opening.
	path := filepath.Join(filepath.Dir(h.file.Name()), FileName)
	return wrapAuditError(path, checkRetryingEIO(path, func() error { return audit(h.treeAtStartOf(tx), allBuckets) }))
}

// load rebuilds the in-memory state with one scan of the file. If an earlier release wrote the file last, the inventory
// of bucket checksums is missing or stale, and load writes a new one.
func (h *handle) load(opts Options) (*memory, error) {
	m, stamped := newMemory(), false
	err := h.view(func(tx *bolt.Tx) error {
		h.lastCommittedTxID.Store(txID(tx))
		stamped = hasInventory(tx)
		return m.read(tx, opts)
	})
	if err == nil && !stamped {
		// Ignore the error: a full disk must not prevent startup, and the next transaction also writes the inventory.
		_ = h.update(m, func(*bolt.Tx) error { return nil })
	}
	return m, err
}
