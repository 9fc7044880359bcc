// Package boltfile reads a bbolt file that may be damaged.
//
// bbolt has checksums only for its two meta pages, and trusts all others. On a damaged page it omits keys, follows a
// cycle of pages for ever, or panics in a goroutine of its own, which ends the process. Its Tx.Check does the same. So
// a file passes this package before bbolt reads it. The layout is version 2 of bbolt's format, in the byte order of
// the machine, with one level of buckets.
package boltfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
)

// ErrDamaged means that a file is not what bbolt wrote.
var ErrDamaged = errors.New("the file is damaged")

type damage string

func (d damage) Error() string      { return string(d) }
func (damage) Is(target error) bool { return target == ErrDamaged }

// Damagef returns an ErrDamaged with the given text.
func Damagef(format string, args ...any) error { return damage(fmt.Sprintf(format, args...)) }

// Sizes in bytes.
const (
	pageHeader   = 16
	elementSize  = 16
	bucketHeader = 16
	metaSize     = 64
	smallestPage = 1 << 10
	largestPage  = 1 << 16
)

const (
	magic      = 0xED0CDAED
	version    = 2
	noFreelist = math.MaxUint64
)

var order = binary.NativeEndian

// Tree is the state of a file as of one transaction.
type Tree struct {
	File     io.ReaderAt
	PageSize uint64
	Pages    uint64 // number of pages that the file has used so far
	Root     uint64 // the page that lists the buckets
	Freelist uint64 // the page that lists the free pages; 0 = there is none
	Tx       uint64 // ID of the transaction
	Parallel bool   // see Walk
}

// Read returns the newest tree of a file that is not being written. If only one meta page is intact, it returns that
// page's tree together with ErrDamaged: bbolt would use it without a word, although it may be the older one.
func Read(f io.ReaderAt) (Tree, error) {
	first, err := readMeta(f, 0)
	if err != nil {
		for at := uint64(smallestPage); at <= largestPage; at *= 2 {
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
	page := make([]byte, pageHeader+metaSize)
	if err := readAt(f, page, at); err != nil {
		return Tree{}, err
	}
	m, sum := page[pageHeader:], fnv.New64a()
	_, _ = sum.Write(m[:56])
	t := Tree{File: f, PageSize: uint64(order.Uint32(m[8:])), Root: order.Uint64(m[16:]),
		Freelist: order.Uint64(m[32:]), Pages: order.Uint64(m[40:]), Tx: order.Uint64(m[48:])}
	if order.Uint32(m) != magic || order.Uint32(m[4:]) != version || order.Uint64(m[56:]) != sum.Sum64() ||
		order.Uint64(page) != min(at, 1) || order.Uint16(page[8:]) != metaPage ||
		t.PageSize < smallestPage || t.PageSize > largestPage || t.Pages > math.MaxUint32 {
		return Tree{}, damage("the file is not a store, or its first pages are overwritten")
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
		return damage("the file is truncated, or not a store")
	}
	return err
}
