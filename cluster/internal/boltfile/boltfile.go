// Package boltfile reads and verifies a bbolt file that may be damaged.
//
// bbolt has checksums only for its two meta pages, and trusts all other pages. On a damaged page it omits keys, follows
// a cycle of pages forever, or panics in its own goroutine, which ends the process. Tx.Check has the same problems. So
// each file is verified with this package before bbolt reads it. The package supports version 2 of bbolt's format, in
// the machine's byte order, without nested buckets.
package boltfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
)

// ErrDamaged means that the content of a file differs from the data that bbolt wrote.
var ErrDamaged = errors.New("the file is damaged")

type damageError string

func (d damageError) Error() string      { return string(d) }
func (damageError) Is(target error) bool { return target == ErrDamaged }

// Damagef returns an ErrDamaged with the given text.
func Damagef(format string, args ...any) error { return damageError(fmt.Sprintf(format, args...)) }

// Sizes in bytes.
const (
	pageHeaderSize   = 16
	elementSize      = 16
	bucketHeaderSize = 16
	metaSize         = 64
	minPageSize      = 1 << 10
	maxPageSize      = 1 << 16
)

const (
	boltMagicNumber = 0xED0CDAED
	formatVersion   = 2
	noFreelist      = math.MaxUint64
)

var byteOrder = binary.NativeEndian

// Tree is the state of a file as of one transaction.
type Tree struct {
	File     io.ReaderAt
	PageSize uint64
	Pages    uint64 // the number of pages allocated so far
	Root     uint64 // the page that lists the buckets
	Freelist uint64 // the page that lists the free pages; 0 if there is none
	Tx       uint64 // ID of the transaction
	Parallel bool   // makes Walk use several goroutines
}

// Read returns the newest tree of a file that is not being written. If only one meta page is intact, Read returns that
// page's tree together with ErrDamaged. bbolt would silently use that page, although it may be the older of the two.
func Read(f io.ReaderAt) (Tree, error) {
	first, err := readMeta(f, 0)
	if err != nil {
		for at := uint64(minPageSize); at <= maxPageSize; at *= 2 {
			if second, failed := readMeta(f, at); failed == nil {
				return second, err
			}
		}
		return Tree{}, err
	}
	newest, err := readMeta(f, first.PageSize)
	if err != nil {
		return first, err
	}
	if first.Tx > newest.Tx {
		newest = first
	}
	return newest, readAt(f, make([]byte, 1), newest.Pages*newest.PageSize-1)
}

func readMeta(f io.ReaderAt, at uint64) (Tree, error) {
	page := make([]byte, pageHeaderSize+metaSize)
	if err := readAt(f, page, at); err != nil {
		return Tree{}, err
	}
	m, sum := page[pageHeaderSize:], fnv.New64a()
	_, _ = sum.Write(m[:56])
	t := Tree{File: f, PageSize: uint64(byteOrder.Uint32(m[8:])), Root: byteOrder.Uint64(m[16:]),
		Freelist: byteOrder.Uint64(m[32:]), Pages: byteOrder.Uint64(m[40:]), Tx: byteOrder.Uint64(m[48:])}
	if byteOrder.Uint32(m) != boltMagicNumber || byteOrder.Uint32(m[4:]) != formatVersion ||
		byteOrder.Uint64(m[56:]) != sum.Sum64() ||
		byteOrder.Uint64(page) != min(at, 1) || byteOrder.Uint16(page[8:]) != metaPage ||
		t.PageSize < minPageSize || t.PageSize > maxPageSize || t.Pages > math.MaxUint32 {
		return Tree{}, damageError("the file is not a store, or its first pages are overwritten")
	}
	if t.Freelist == noFreelist {
		t.Freelist = 0
	}
	return t, nil
}

func readAt(f io.ReaderAt, b []byte, at uint64) error {
	n, err := f.ReadAt(b, int64(at&math.MaxInt64))
	switch {
	case n == len(b):
		return nil
	case errors.Is(err, io.EOF):
		return damageError("the file is truncated, or not a store")
	}
	return err
}
