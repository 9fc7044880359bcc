package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
)

// FileName is the name of the store's file in its directory.
const FileName = "store.db"

// Summary describes the content of a store.
type Summary struct {
	Group     string // empty if the store belongs to no group yet
	Level     int    // the format level; see package format
	Index     uint64 // index of the last applied entry
	Records   int
	History   int // number of history entries
	Rollbacks int
	Clusters  []Cluster // sorted by name
}

// Inspect verifies a store file by decoding every value, and returns a summary of the contents. It never writes to the
// file, and also works on a file that has been unlinked. It may return ErrInUse, ErrNewer or ErrCorrupt.
func Inspect(f *os.File) (s Summary, err error) {
	err = withSharedFileLock(f, func() error {
		if err := auditFile(f); err != nil {
			return err
		}
		return viewFile(f, s.read)
	})
	return s, err
}

var errLocked = fmt.Errorf("%w; stop that process first, or choose another --data-dir", ErrInUse)

// withSharedFileLock calls read while it holds a shared flock on f, which ensures that no process has the file open for
// writing. Like bbolt, it waits up to a second for the lock.
func withSharedFileLock(f *os.File, read func() error) error {
	const tries = 20
	for try := 0; ; try++ {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
		switch {
		case err == nil:
			defer func() { _ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) }()
			return read()
		case !errors.Is(err, syscall.EWOULDBLOCK):
			return fmt.Errorf("locking the store: %w", err)
		case try == tries:
			return errLocked
		}
		time.Sleep(time.Second / tries)
	}
}

// viewFile runs a read transaction on an open file that has passed auditFile.
func viewFile(f *os.File, read func(*bolt.Tx) error) error {
	duplicate := func(string, int, os.FileMode) (*os.File, error) { // bbolt closes the file that it is given.
		fd, err := syscall.Dup(int(f.Fd()))
		return os.NewFile(uintptr(fd), f.Name()), err
	}
	db, err := bolt.Open(f.Name(), 0, &bolt.Options{Timeout: time.Second, ReadOnly: true, OpenFile: duplicate})
	if err != nil {
		return fmt.Errorf("opening the store: %w", err)
	}
	defer func() { _ = db.Close() }()
	return db.View(read)
}

func (s *Summary) read(tx *bolt.Tx) error {
	if err := s.readMeta(tx); err != nil {
		return err
	}
	return tx.ForEach(func(name []byte, b *bolt.Bucket) error {
		if bytes.Equal(name, bucketMeta) {
			return nil
		}
		return s.readBucket(name, b)
	})
}

func (s *Summary) readMeta(tx *bolt.Tx) (err error) {
	b := tx.Bucket(bucketMeta)
	if b == nil || b.Get(metaFormat) == nil {
		return damageError("the file is not a store of Fleetgate")
	}
	if s.Level, err = readLevel(tx); err != nil {
		return err
	}
	meta, err := readMeta(tx)
	if errors.Is(err, ErrCorrupt) {
		return damageError("the applied index does not match its checksum")
	}
	s.Group, s.Index = meta.ClusterID, meta.Applied
	return err
}

func (s *Summary) readBucket(name []byte, b *bolt.Bucket) error {
	return b.ForEach(func(k, v []byte) error {
		err := s.readValue(name, k, v)
		if errors.Is(err, ErrCorrupt) {
			return damageError(fmt.Sprintf("%q in bucket %q does not match its checksum or its key", k, name))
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
	}
	return err
}
