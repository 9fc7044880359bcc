// SPDX-License-Identifier: Apache-2.0

// Package damage locates entries in bbolt files and Raft log files, and corrupts them. It parses the files itself,
// because their libraries do not expose file offsets.
package damage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
)

var littleEndian = binary.LittleEndian

// FlipBits inverts the bits selected by mask in one byte of a file, and verifies that the byte has changed.
func FlipBits(file string, offset int, mask byte) error {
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

// Entry locates a key and its value in a bbolt file. All offsets count from the start of the file.
type Entry struct {
	Bucket, Key  string // Bucket is "" if Key is the name of a top-level bucket
	KeyOffset    int
	ValueOffset  int
	ValueSize    int
	PageOffset   int // the offset of the leaf page that holds the entry
	Index, Count int // the entry's index in the page, and the number of entries in the page
}

// CountOffset is the offset of the entry count in a page header.
const CountOffset = 10

// The sizes of bbolt's structures.
const pageHeaderSize, elementSize, bucketHeaderSize = 16, 16, 16

// Entries returns the entries of the newest transaction of an intact bbolt file.
func Entries(file string) ([]Entry, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	const magic, sizeAt, rootAt, transactionAt = 0xED0CDAED, 8, 16, 48
	if len(data) < 4096 || littleEndian.Uint32(data[pageHeaderSize:]) != magic {
		return nil, fmt.Errorf("%s is not a bbolt file", file)
	}
	w := pageWalker{data: data, pageSize: int(littleEndian.Uint32(data[pageHeaderSize+sizeAt:]))}
	meta := data[pageHeaderSize:]
	other := data[w.pageSize+pageHeaderSize:]
	if littleEndian.Uint64(other[transactionAt:]) > littleEndian.Uint64(meta[transactionAt:]) {
		meta = other
	}
	w.walkPage("", int(littleEndian.Uint64(meta[rootAt:]))*w.pageSize)
	return w.entries, nil
}

type pageWalker struct {
	data     []byte
	pageSize int
	entries  []Entry
}

func (w *pageWalker) walkPage(bucket string, at int) {
	const branch = 1
	count := int(littleEndian.Uint16(w.data[at+CountOffset:]))
	for i := range count {
		e := at + pageHeaderSize + i*elementSize
		if littleEndian.Uint16(w.data[at+8:]) == branch {
			w.walkPage(bucket, int(littleEndian.Uint64(w.data[e+8:]))*w.pageSize)
			continue
		}
		key := e + int(littleEndian.Uint32(w.data[e+4:]))
		value := key + int(littleEndian.Uint32(w.data[e+8:]))
		entry := Entry{Bucket: bucket, Key: string(w.data[key:value]), KeyOffset: key, ValueOffset: value,
			ValueSize: int(littleEndian.Uint32(w.data[e+12:])), PageOffset: at, Index: i, Count: count}
		w.entries = append(w.entries, entry)
		if isBucket := littleEndian.Uint32(w.data[e:]) == 1; !isBucket {
			continue
		}
		root := int(littleEndian.Uint64(w.data[value:])) * w.pageSize
		if root == 0 { // A small bucket stores its page inline, in the value.
			root = value + bucketHeaderSize
		}
		w.walkPage(entry.Key, root)
	}
}

// Frame locates an entry in a Raft log file.
type Frame struct{ HeaderOffset, PayloadOffset, Size int }

// Frames returns the entries in a segment of raft-wal.
func Frames(file string) (frames []Frame, err error) {
	data, err := os.ReadFile(file)
	const fileHeader, header, entry, commit = 32, 8, 1, 3
	for at := fileHeader; at+header <= len(data) && data[at] != 0; {
		size := int(littleEndian.Uint32(data[at+4:]))
		switch data[at] {
		case commit: // A commit frame has a checksum in place of a size.
			size = 0
		case entry:
			frames = append(frames, Frame{HeaderOffset: at, PayloadOffset: at + header, Size: size})
		}
		at += header + (size+7)/8*8
	}
	return frames, err
}
