package store

import (
	"io"
	"os"
	"runtime/debug"
	"syscall"
)

// mmapReader reads a file through a memory map. The audit at startup reads every page, and would otherwise spend most
// of its time in system calls.
type mmapReader struct {
	file *os.File
	data []byte
}

// withMmap calls read with a memory-mapped reader for f, or with f itself if mapping fails. The file must not be
// written in the meantime.
func withMmap(f *os.File, size int64, read func(io.ReaderAt) error) error {
	data, err := syscall.Mmap(int(f.Fd()), 0, int(size), syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return read(f)
	}
	defer func() { _ = syscall.Munmap(data) }()
	return read(mmapReader{f, data})
}

// ReadAt implements io.ReaderAt. If reading the map fails, ReadAt reads the file instead, to get a meaningful error.
func (m mmapReader) ReadAt(b []byte, at int64) (int, error) {
	if m.tryCopy(b, at) {
		return len(b), nil
	}
	return m.file.ReadAt(b, at)
}

func (m mmapReader) tryCopy(b []byte, at int64) (ok bool) {
	if at < 0 || at > int64(len(m.data)) {
		return false
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }()
	return copy(b, m.data[at:]) == len(b)
}
