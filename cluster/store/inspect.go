package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// FileName is the name of the store's file in its directory.
const FileName = "store.db"

// Summary describes the content of a store.
type Summary struct {
	Group     string // "" = it belongs to no group yet
	Level     int    // see package format
	Index     uint64 // of the last applied entry
	Records   int
	History   int // number of entries
	Rollbacks int
	Clusters  []Cluster // sorted by name
}

// damage is ErrCorrupt without the advice for a running replica.
type damage string

func (d damage) Error() string      { return string(d) }
func (damage) Is(target error) bool { return target == ErrCorrupt }

// Inspect reads and decodes every value of a store's file, and never writes to it. It may return ErrInUse, ErrNewer or
// ErrCorrupt. The file need not have a name any more.
func Inspect(f *os.File) (s Summary, err error) {
	info, err := f.Stat()
	if err != nil {
		return s, err
	}
	var found error
	unreadable := recoverDamage("", func() error {
		found = viewFile(f, info.Size(), func(tx *bolt.Tx) error { return s.read(tx, info.Size()) })
		return nil
	})
	if unreadable != nil {
		return s, damage("a page of the store cannot be read")
	}
	return s, found
}

// viewFile runs a read transaction on an open file of the given size.
func viewFile(f *os.File, size int64, read func(*bolt.Tx) error) error {
	if size < 4*4096 { // bbolt begins with four pages, and would try to write them
		return damage(fmt.Sprintf("the file has only %d bytes: it is truncated, or not a store", size))
	}
	duplicate := func(string, int, os.FileMode) (*os.File, error) { // bbolt closes its file
		fd, err := syscall.Dup(int(f.Fd()))
		return os.NewFile(uintptr(fd), f.Name()), err
	}
	db, err := bolt.Open(f.Name(), 0, &bolt.Options{Timeout: time.Second, ReadOnly: true, OpenFile: duplicate})
	switch {
	case errors.Is(err, berrors.ErrTimeout):
		return fmt.Errorf("%w; stop that process first", ErrInUse)
	case errors.Is(err, berrors.ErrInvalid), errors.Is(err, berrors.ErrChecksum),
		errors.Is(err, berrors.ErrVersionMismatch):
		return damage("the file is not a store, or its first pages are overwritten")
	case err != nil:
		return fmt.Errorf("opening the store: %w", err)
	}
	defer func() {
		_ = db.Close()
		_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // f shares the lock of its duplicate
	}()
	return db.View(read)
}

func (s *Summary) read(tx *bolt.Tx, size int64) error {
	if tx.Size() > size {
		return damage(fmt.Sprintf("the store is truncated: it has %d of %d bytes", size, tx.Size()))
	}
	if err := s.readMeta(tx); err != nil {
		return err
	}
	for _, name := range [][]byte{bucketRecords, bucketEndpoints, bucketShards, bucketSeqs, bucketReplicas,
		bucketFleets, bucketPins, bucketIdentities} { // the first release had no others
		if tx.Bucket(name) == nil {
			return damage(fmt.Sprintf("the store has no bucket %q", name))
		}
	}
	return tx.ForEach(func(name []byte, b *bolt.Bucket) error {
		if bytes.Equal(name, bucketMeta) {
			return nil
		}
		if !slices.ContainsFunc(dataBuckets, func(known []byte) bool { return bytes.Equal(known, name) }) {
			return damage(fmt.Sprintf("the store has an unknown bucket %q", name))
		}
		return s.readBucket(name, b)
	})
}

func (s *Summary) readMeta(tx *bolt.Tx) (err error) {
	b := tx.Bucket(bucketMeta)
	if b == nil || b.Get(metaFormat) == nil {
		return damage("the file is not a store of Fleetgate")
	}
	if s.Level, err = readLevel(tx); err != nil {
		return err
	}
	meta, err := readMeta(tx)
	if errors.Is(err, ErrCorrupt) {
		return damage("the applied index does not match its checksum")
	}
	s.Group, s.Index = meta.ClusterID, meta.Applied
	return err
}

func (s *Summary) readBucket(name []byte, b *bolt.Bucket) error {
	var last []byte
	return b.ForEach(func(k, v []byte) error {
		if bytes.Compare(last, k) >= 0 || b.Get(k) == nil { // a search also reads the keys of branch pages
			return damage(fmt.Sprintf("the keys of bucket %q are out of order after %q", name, last))
		}
		last = k
		err := s.readValue(name, k, v)
		if errors.Is(err, ErrCorrupt) {
			return damage(fmt.Sprintf("%q in bucket %q does not match its checksum or its key", k, name))
		}
		return err
	})
}

// readValue decodes a value, and adds it to the summary.
func (s *Summary) readValue(bucket, k, v []byte) (err error) {
	switch string(bucket) {
	case string(bucketRecords), string(bucketEndpoints):
		var r *Record
		if r, err = decodeAt(bucket, k, v, recordKey); err == nil && r.Rollback != nil {
			s.Rollbacks++
		}
		s.Records++
	case string(bucketMembers):
		var c *Cluster
		if c, err = decodeAt(bucket, k, v, func(c *Cluster) []byte { return []byte(c.Name) }); err == nil {
			s.Clusters = append(s.Clusters, *c)
		}
	case string(bucketHistory):
		_, err = decodeAt[Past](bucket, k, v, nil)
		s.History++
	case string(bucketShards):
		_, err = decodeAt(bucket, k, v, func(r *Shard) []byte { return seqKey(r.ID) })
	case string(bucketSeqs):
		_, err = decodeAt[seqValue](bucket, k, v, nil)
	case string(bucketReplicas):
		_, err = decodeAt(bucket, k, v, func(r *Replica) []byte { return []byte(r.ID) })
	case string(bucketFleets):
		_, err = decodeAt(bucket, k, v, func(f *Fleet) []byte { return []byte(f.Name) })
	case string(bucketPins):
		_, err = decodeAt(bucket, k, v, func(p *Pin) []byte { return p.encode() })
	case string(bucketIdentities):
		_, err = decodeAt(bucket, k, v, func(i *identityValue) []byte { return i.Key.stored() })
	default:
		if !intact(v) {
			err = ErrCorrupt
		}
	}
	return err
}
