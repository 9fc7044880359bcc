package store

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// A page that the system cannot deliver is a fault in a memory map. It must become the error of a read.
func TestFaultOfAMappedFileIsAnError(t *testing.T) {
	const size = 1 << 20
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	err = withMmap(f, size, func(r io.ReaderAt) error {
		if _, err := r.ReadAt(make([]byte, 8), size-8); err != nil {
			t.Errorf("the last bytes: %v", err)
		}
		if err := f.Truncate(0); err != nil {
			t.Fatal(err)
		}
		_, err := r.ReadAt(make([]byte, 8), size/2)
		return err
	})
	if !errors.Is(err, io.EOF) {
		t.Errorf("a page that is gone: %v", err)
	}
}
