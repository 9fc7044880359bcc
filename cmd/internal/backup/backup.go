package backup

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// Backup is an unpacked backup. Its store is in an unlinked temporary file, so nothing is left on disk even if the
// process crashes.
type Backup struct {
	Header
	Summary store.Summary // set only by Open

	storeCopy *os.File
	storeSize int64
}

func newBackup() (*Backup, error) {
	f, err := os.CreateTemp("", "fleetgate-backup-")
	if err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to a directory with room for the store", err)
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Backup{storeCopy: f}, nil
}

// Take creates a backup by copying a consistent snapshot of an open store to a temporary file. Downloads read that
// file, so a slow download does not hold a store transaction open.
func Take(db *store.Store) (*Backup, error) {
	b, err := newBackup()
	if err != nil {
		return nil, err
	}
	w := bufio.NewWriterSize(b.storeCopy, 1<<20)
	if _, err = db.WriteSnapshot(w); err == nil {
		err = w.Flush()
	}
	if err == nil {
		b.storeSize, err = b.storeCopy.Seek(-sha256.Size,
			io.SeekEnd) // Drop the snapshot's checksum: the archive has its own.
	}
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// Open unpacks an archive, and verifies the archive and every value in its store.
func Open(archive io.Reader) (*Backup, error) {
	b, err := newBackup()
	if err != nil {
		return nil, err
	}
	err = Read(archive, func(h Header, store io.Reader, size int64) error {
		b.Header, b.storeSize = h, size
		_, err := io.Copy(b.storeCopy, store)
		return err
	})
	if err == nil {
		b.Summary, err = store.Inspect(b.storeCopy)
	}
	if err == nil && b.Summary.Group == "" {
		err = fmt.Errorf("%w: its store belongs to no group", ErrNotBackup)
	}
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// Store returns a new reader of the store's file.
func (b *Backup) Store() io.Reader { return io.NewSectionReader(b.storeCopy, 0, b.storeSize) }

// Archive writes the backup as an archive.
func (b *Backup) Archive(w io.Writer) error { return Write(w, b.Header, b.Store(), b.storeSize) }

// Close deletes the temporary file.
func (b *Backup) Close() error { return b.storeCopy.Close() }
