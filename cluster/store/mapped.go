package store

import (
	"io"
	"os"
	"runtime/debug"
	"syscall"
)

// mapped reads a file through a memory map. The audit at a start reads every page, and a system call for each would take
// most of its time.
type mapped struct {
	file *os.File
	data []byte
}

// withMap calls read with a reader of a file that is not being written.
func withMap(f *os.File, size int64, read func(io.ReaderAt) error) error {
	data, err := syscall.Mmap(int(f.Fd()), 0, int(size), syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return read(f)
	}
	defer func() { _ = syscall.Munmap(data) }()
	return read(mapped{f, data})
}

// ReadAt implements io.ReaderAt. What the map cannot deliver is read from the file, which tells the reason.
func (m mapped) ReadAt(b []byte, at int64) (int, error) {
	if m.copy(b, at) {
		return len(b), nil
	}
	return m.file.ReadAt(b, at)
}

func (m mapped) copy(b []byte, at int64) (ok bool) {
	if at < 0 || at > int64(len(m.data)) {
		return false
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }()
	return copy(b, m.data[at:]) == len(b)
}
