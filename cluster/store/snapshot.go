package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
)

// WriteSnapshot streams the whole file as of one index, followed by its SHA-256 sum, and returns that index. It returns
// ErrCorrupt before it writes the first byte if the store is damaged. It does not block the log.
func (s *Store) WriteSnapshot(w io.Writer) (index uint64, err error) {
	err = s.viewVerified(func(tx *bolt.Tx) error {
		meta, err := readMeta(tx)
		if err != nil {
			return err
		}
		index = meta.Applied
		h := sha256.New()
		if _, err := tx.WriteTo(io.MultiWriter(w, h)); err != nil {
			return fmt.Errorf("streaming the store: %w", err)
		}
		if _, err := w.Write(h.Sum(nil)); err != nil {
			return fmt.Errorf("streaming the store: %w", err)
		}
		return nil
	})
	return index, err
}

// Restore replaces the state by a snapshot. It writes and verifies the new file next to the current one, and then
// renames it into place. Readers of the old file are neither blocked nor interrupted; it is closed after the last of
// them. Subscribers receive one event with Reset.
func (s *Store) Restore(r io.Reader) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.failed != nil {
		return s.failed
	}
	tmp := s.restorePath()
	if err := receive(tmp, r); err != nil {
		return errors.Join(err, os.Remove(tmp))
	}
	h, m, err := openSnapshot(tmp)
	if err != nil {
		return errors.Join(fmt.Errorf("checking the received snapshot: %w", err), os.Remove(tmp))
	}
	if err := atomicfile.Rename(tmp, s.path); err != nil {
		s.failed = err // it is unknown which file the next start will find, so nothing may be applied to either
		return errors.Join(err, h.db.Close())
	}
	s.swap(h, m)
	return nil
}

func openSnapshot(path string) (*handle, *memory, error) {
	h, err := openFile(path)
	if err != nil {
		return nil, nil, err
	}
	m, err := h.load(Options{})
	if err != nil {
		return nil, nil, errors.Join(err, h.db.Close())
	}
	return h, m, nil
}

// swap installs another file and its memory, and closes the old file after its last reader.
func (s *Store) swap(h *handle, m *memory) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open.Lock()
	old := s.handle
	s.handle = h
	s.open.Unlock()
	s.closing.Go(func() {
		old.readers.Wait()
		if err := old.db.Close(); err != nil {
			s.log.Warn("cannot close the replaced store", "err", err)
		}
	})
	s.mem, s.applied = m, m.applied
	s.publish([]Event{{Index: m.applied, Reset: true, TableMoved: true, FleetMoved: true,
		ClustersMoved: true}})
}

// receive writes a snapshot without its trailing checksum to file, and verifies it.
func receive(file string, r io.Reader) (err error) {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("receiving a snapshot: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	n, err := io.Copy(f, r)
	if err != nil {
		return fmt.Errorf("receiving a snapshot: %w", err)
	}
	body := n - sha256.Size
	if body <= 0 {
		return fmt.Errorf("receiving a snapshot: %w: it has only %d bytes", ErrCorrupt, n)
	}
	h := sha256.New()
	if _, err := io.Copy(h, io.NewSectionReader(f, 0, body)); err != nil {
		return fmt.Errorf("checking a snapshot: %w", err)
	}
	sum := make([]byte, sha256.Size)
	if _, err := f.ReadAt(sum, body); err != nil {
		return fmt.Errorf("checking a snapshot: %w", err)
	}
	if string(sum) != string(h.Sum(nil)) {
		return fmt.Errorf("checking the received snapshot: %w", ErrCorrupt)
	}
	if err := f.Truncate(body); err != nil {
		return fmt.Errorf("receiving a snapshot: %w", err)
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("receiving a snapshot: %w", err)
	}
	return nil
}
