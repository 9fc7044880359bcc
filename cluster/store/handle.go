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

// initialMap is the initial size of the memory map. It uses address space, not memory. While the file fits, it can grow
// without waiting for readers to finish.
const initialMap = 1 << 30

// handle is an open file with its readers. It is closed after the last of them, so that a restore blocks no reader.
// (bbolt's own Close waits for readers, and blocks new ones meanwhile.)
type handle struct {
	db        *bolt.DB
	file      *os.File // the file of db; db closes it
	pageSize  uint64
	committed atomic.Uint64 // the newest transaction that this process knows of
	readers   sync.WaitGroup
}

// openFile audits a file and opens it, or creates it.
func openFile(path string) (*handle, error) {
	if err := confirmed(path, func() error { return auditPath(path) }); err != nil {
		return nil, withAdvice(path, err)
	}
	h := &handle{}
	open := func(name string, flag int, mode os.FileMode) (f *os.File, err error) {
		h.file, err = os.OpenFile(name, flag, mode)
		return h.file, err
	}
	var err error
	h.db, err = bolt.Open(path, 0o600, &bolt.Options{Timeout: time.Second, NoFreelistSync: true,
		FreelistType: bolt.FreelistMapType, InitialMmapSize: initialMap, OpenFile: open})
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
		return nil // the file does not exist yet, or opening it returns the error
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return whileLocked(f, func() error { return withMap(f, info.Size(), auditFile) })
}

// createBuckets creates the buckets that a new or older file lacks. It writes nothing to other files.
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
	committed := h.committed.Load()
	return h.db.View(func(tx *bolt.Tx) error { return h.guard(tx, committed, f) })
}

// update runs a transaction in which f changes the file and m alike, and ends it with the inventory.
func (h *handle) update(m *memory, f func(*bolt.Tx) error) error {
	var id uint64
	err := h.db.Update(func(tx *bolt.Tx) error {
		id = idOf(tx)
		return h.guard(tx, h.committed.Load(), func(tx *bolt.Tx) error {
			if err := f(tx); err != nil {
				return err
			}
			return m.sums.stamp(tx, m.level)
		})
	})
	if err == nil {
		h.committed.Store(id)
	}
	return err
}

// guard runs f, and turns bbolt's reactions to damage into errors. On a damaged meta page, bbolt goes back to before
// the transaction committed. On other pages it panics, but so does a bug, which no other copy of the state would cure.
func (h *handle) guard(tx *bolt.Tx, committed uint64, f func(*bolt.Tx) error) (err error) {
	tree := h.treeOf(tx)
	if tree.Tx < committed {
		return corrupt(h.file.Name() + ": the last transaction is lost")
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			if err = withAdvice(h.file.Name(), audit(tree, allBuckets)); err == nil {
				panic(p)
			}
		}
	}()
	return f(tx)
}

// treeOf returns the state of the file that a transaction began with. Its pages stay as they are until the transaction
// ends.
func (h *handle) treeOf(tx *bolt.Tx) boltfile.Tree {
	size := h.pageSize
	t := boltfile.Tree{File: h.file, PageSize: size, Tx: idOf(tx), Root: uint64(tx.Cursor().Bucket().Root()),
		Pages: uint64(tx.Size()) / size} //nolint:gosec // it is positive
	if tx.Writable() {
		t.Tx--
	}
	return t
}

// verify audits the file as a transaction sees it.
func (h *handle) verify(tx *bolt.Tx) error {
	path := filepath.Join(filepath.Dir(h.file.Name()), FileName) // a received snapshot has been renamed
	return withAdvice(path, confirmed(path, func() error { return audit(h.treeOf(tx), allBuckets) }))
}

// load rebuilds the memory by one scan. A file of an earlier release gets its inventory.
func (h *handle) load(opts Options) (*memory, error) {
	m, stamped := newMemory(), false
	err := h.view(func(tx *bolt.Tx) error {
		h.committed.Store(idOf(tx))
		stamped = hasInventory(tx)
		return m.read(tx, opts)
	})
	if err == nil && !stamped {
		// A full disk must not prevent the start, and the next transaction writes the inventory as well.
		_ = h.update(m, func(*bolt.Tx) error { return nil })
	}
	return m, err
}
