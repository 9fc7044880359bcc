// SPDX-License-Identifier: Apache-2.0

// Package damage finds the parts of bbolt files and of Raft's log, and flips their bits. It reads the files itself,
// since their libraries do not tell where in a file something is.
package damage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
)

var le = binary.LittleEndian

// Flip inverts the bits of a mask in one byte of a file, and reads the byte back.
func Flip(file string, offset int, mask byte) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	before, after := make([]byte, 1), make([]byte, 1)
	if _, err := f.ReadAt(before, int64(offset)); err != nil {
		return err
	}
	if _, err := f.WriteAt([]byte{before[0] ^ mask}, int64(offset)); err != nil {
		return err
	}
	if _, err := f.ReadAt(after, int64(offset)); err != nil || after[0] == before[0] {
		return errors.Join(err, fmt.Errorf("byte %d of %s has not changed", offset, file))
	}
	return nil
}

// Truncate shortens a file.
func Truncate(file string, size int) error {
	if info, err := os.Stat(file); err != nil || info.Size() <= int64(size) {
		return errors.Join(err, fmt.Errorf("%s is not longer than %d bytes", file, size))
	}
	return os.Truncate(file, int64(size))
}

// Entry is a key of a bbolt file. All positions are offsets in the file.
type Entry struct {
	Bucket, Key  string // Bucket is "" for the name of a bucket
	KeyAt        int
	ValueAt      int
	ValueSize    int
	PageAt       int // of the leaf page
	Index, Count int // its place among the entries of the page, and their number
}

// CountOffset is the position of the number of entries in a page.
const CountOffset = 10

// The sizes of bbolt's structures.
const pageHeader, element, bucketHeader = 16, 16, 16

// Entries returns the entries of the newest transaction of an intact bbolt file.
func Entries(file string) ([]Entry, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	const magic, sizeAt, rootAt, transactionAt = 0xED0CDAED, 8, 16, 48
	if len(data) < 4096 || le.Uint32(data[pageHeader:]) != magic {
		return nil, fmt.Errorf("%s is not a bbolt file", file)
	}
	w := walker{data: data, pageSize: int(le.Uint32(data[pageHeader+sizeAt:]))}
	meta := data[pageHeader:]
	if other := data[w.pageSize+pageHeader:]; le.Uint64(other[transactionAt:]) > le.Uint64(meta[transactionAt:]) {
		meta = other
	}
	w.page("", int(le.Uint64(meta[rootAt:]))*w.pageSize)
	return w.entries, nil
}

type walker struct {
	data     []byte
	pageSize int
	entries  []Entry
}

func (w *walker) page(bucket string, at int) {
	const branch = 1
	count := int(le.Uint16(w.data[at+CountOffset:]))
	for i := range count {
		e := at + pageHeader + i*element
		if le.Uint16(w.data[at+8:]) == branch {
			w.page(bucket, int(le.Uint64(w.data[e+8:]))*w.pageSize)
			continue
		}
		key := e + int(le.Uint32(w.data[e+4:]))
		value := key + int(le.Uint32(w.data[e+8:]))
		entry := Entry{Bucket: bucket, Key: string(w.data[key:value]), KeyAt: key, ValueAt: value,
			ValueSize: int(le.Uint32(w.data[e+12:])), PageAt: at, Index: i, Count: count}
		w.entries = append(w.entries, entry)
		if isBucket := le.Uint32(w.data[e:]) == 1; !isBucket {
			continue
		}
		root := int(le.Uint64(w.data[value:])) * w.pageSize
		if root == 0 { // a small bucket has its page in the value
			root = value + bucketHeader
		}
		w.page(entry.Key, root)
	}
}

// Frame is an entry in a file of the log.
type Frame struct{ HeaderAt, PayloadAt, Size int }

// Frames returns the entries in a segment of raft-wal.
func Frames(file string) (frames []Frame, err error) {
	data, err := os.ReadFile(file)
	const fileHeader, header, entry, commit = 32, 8, 1, 3
	for at := fileHeader; at+header <= len(data) && data[at] != 0; {
		size := int(le.Uint32(data[at+4:]))
		switch data[at] {
		case commit: // it has a checksum in place of a size
			size = 0
		case entry:
			frames = append(frames, Frame{HeaderAt: at, PayloadAt: at + header, Size: size})
		}
		at += header + (size+7)/8*8
	}
	return frames, err
}
