package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/fleetgate/fleetgate/translate/parallel"
	"github.com/fleetgate/fleetgate/translate/record"
)

var (
	bucketMeta       = []byte("meta")
	bucketRecords    = []byte("records")
	bucketEndpoints  = []byte("endpoints") // separate, because only endpoints may run ahead of the log
	bucketShards     = []byte("rows")      // its name in files of format 1
	bucketSeqs       = []byte("seqs")
	bucketReplicas   = []byte("replicas")
	bucketFleets     = []byte("fleets")
	bucketPins       = []byte("pins")
	bucketIdentities = []byte("identities")
	bucketMembers    = []byte("members")
	bucketHistory    = []byte("history")

	// dataBuckets are the buckets that the full hash covers.
	dataBuckets = [][]byte{bucketRecords, bucketEndpoints, bucketShards, bucketSeqs, bucketReplicas, bucketFleets,
		bucketPins, bucketIdentities, bucketMembers, bucketHistory}

	metaState  = []byte("state")
	metaConfig = []byte("config")
	metaFormat = []byte("format")
)

// metaValue holds the applied index and related state. Every transaction writes it.
type metaValue struct {
	Applied      uint64
	Hash         []byte
	TableVersion uint64
	Epoch        uint64
	ClusterID    string
}

type seqValue struct {
	Epoch, Seq uint64
	Marks      record.Marks `cbor:",omitempty" level:"10"` // see Store.Watermarks
}

type identityValue struct {
	Key   identityKey
	Value Identity
}

// Options configure a store.
type Options struct {
	Logger *slog.Logger // nil = silent
	// Visit, if set, is called by Open with each record that it reads. It saves callers that need all records a second
	// scan.
	Visit func(*Record)
	// Lazy makes Open decode no record, unless Visit is set. The records of a member cluster are then decoded when they
	// are first needed. Open still checks the whole file against its inventory.
	Lazy bool
}

// errClosed is returned to readers after Close.
var errClosed = errors.New("the store is closed")

// Store is a replica's copy of the replicated state. All methods are safe for concurrent use.
//
// No lock that readers need is held during disk I/O: a slow or hung disk blocks the log, but never the readers. So
// during a commit the state in memory may be ahead of the file. Applied, WaitApplied and events only report what is in
// the file.
type Store struct {
	path string
	log  *slog.Logger

	suspect chan struct{} // tells Watch that a reader has met damage

	writing sync.Mutex // held by writers of the file; acquired before mu
	failed  error      // guarded by writing; the memory may be ahead of the file for good, so nothing more is applied

	open    sync.RWMutex // guards handle and closed, which change only under writing too; held only briefly
	handle  *handle
	closed  bool
	closing sync.WaitGroup // replaced files that still have readers

	indexing sync.Mutex // held by the reader that indexes a cluster; acquired before mu

	mu      sync.RWMutex // guards the fields below
	mem     *memory
	applied uint64 // the newest index in the file
	subs    map[*subscription]bool
	change  chan struct{} // closed and replaced whenever events are published
}

// Open opens or creates the store in dir. It may return ErrInUse, ErrNewer or ErrCorrupt.
func Open(dir string, opts Options) (*Store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the store directory: %w", err)
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Store{path: filepath.Join(dir, "store.db"), log: opts.Logger, subs: map[*subscription]bool{},
		change: make(chan struct{}), suspect: make(chan struct{}, 1)}
	h, err := openFile(s.path)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(s.restorePath()); err != nil && !errors.Is(err, os.ErrNotExist) {
		// a crash during Restore leaves it behind
		return nil, errors.Join(fmt.Errorf("removing an unfinished snapshot: %w", err), h.db.Close())
	}
	if s.mem, err = h.load(opts); err != nil {
		return nil, errors.Join(err, h.db.Close())
	}
	s.handle, s.applied = h, s.mem.applied
	return s, nil
}

func (s *Store) restorePath() string { return s.path + ".restore" }

// read fills an empty memory from a transaction.
func (m *memory) read(tx *bolt.Tx, opts Options) error {
	meta, err := readMeta(tx)
	if err != nil {
		return err
	}
	if m.level, err = readLevel(tx); err != nil {
		return err
	}
	m.applied, m.version, m.epoch, m.clusterID = meta.Applied, meta.TableVersion, meta.Epoch, meta.ClusterID
	copy(m.hash[:], meta.Hash)
	if err := m.sums.read(tx); err != nil {
		return err
	}
	m.recordHash()
	if err := m.readRecords(tx, opts); err != nil {
		return err
	}
	defer m.orderShards()
	return errors.Join(
		m.journal.read(tx),
		each(tx, bucketShards, func(r *Shard) []byte { return seqKey(r.ID) },
			func(_ []byte, r *Shard) { m.shards[r.ID] = *r }),
		each(tx, bucketSeqs, nil, func(k []byte, v *seqValue) { m.lastSeq[binary.BigEndian.Uint64(k)] = *v }),
		each(tx, bucketReplicas, func(r *Replica) []byte { return []byte(r.ID) },
			func(_ []byte, r *Replica) { m.replicas[r.ID] = *r }),
		each(tx, bucketFleets, func(f *Fleet) []byte { return []byte(f.Name) },
			func(_ []byte, f *Fleet) { m.fleets[f.Name] = *f }),
		each(tx, bucketPins, func(p *Pin) []byte { return p.encode() }, func(_ []byte, p *Pin) { m.setPin(*p, true) }),
		each(tx, bucketMembers, func(c *Cluster) []byte { return []byte(c.Name) },
			func(_ []byte, c *Cluster) { m.clusters[c.Name] = *c }),
	)
}

// readRecords indexes the records, or notes which clusters have yet to be indexed. Without an inventory, only decoding
// shows that each value is under its own key.
func (m *memory) readRecords(tx *bolt.Tx, opts Options) error {
	m.countParts(tx)
	if opts.Lazy && opts.Visit == nil && hasInventory(tx) {
		for cluster := range m.parts {
			m.unindexed[cluster] = true
		}
		return nil
	}
	return scan(tx, func(r *Record) error {
		m.exists.Add(r.Key)
		m.index(r)
		if opts.Visit != nil {
			opts.Visit(r)
		}
		return nil
	})
}

func recordKey(r *Record) []byte { return encodeKey(r.Key) }

// each decodes every value of a bucket, in key order. at returns the key that a value belongs under, since the checksum
// covers only the value. It is nil for buckets whose values do not contain their key.
//
// Values are decoded in batches on all cores, and passed to f in order. This goroutine copies them first, because only
// it recovers from a fault while reading the file (handle.guard).
func each[T any](tx *bolt.Tx, bucket []byte, at func(*T) []byte, f func(key []byte, v *T)) error {
	return eachFrom(tx, bucket, nil, at, f)
}

// eachFrom is like each, but only for the keys that begin with a prefix.
func eachFrom[T any](tx *bolt.Tx, bucket, prefix []byte, at func(*T) []byte, f func(key []byte, v *T)) error {
	const atOnce = 1 << 20 // bytes
	type entry struct {
		key      []byte
		from, to int // in copied
		value    *T
		err      error
	}
	var entries []entry
	var copied []byte
	flush := func() error {
		parallel.For(len(entries), func(i int) {
			e := &entries[i]
			e.value, e.err = decodeAt(bucket, e.key, copied[e.from:e.to], at)
		})
		for _, e := range entries {
			if e.err != nil {
				return e.err
			}
			f(e.key, e.value)
		}
		entries, copied = entries[:0], copied[:0]
		return nil
	}
	cursor := tx.Bucket(bucket).Cursor()
	for k, b := cursor.Seek(prefix); k != nil && bytes.HasPrefix(k, prefix); k, b = cursor.Next() {
		from := len(copied)
		copied = append(copied, b...)
		entries = append(entries, entry{key: bytes.Clone(k), from: from, to: len(copied)})
		if len(copied) < atOnce {
			continue
		}
		if err := flush(); err != nil {
			return err
		}
	}
	return flush()
}

func decodeAt[T any](bucket, k, b []byte, at func(*T) []byte) (*T, error) {
	v, name := new(T), fmt.Sprintf("%s %q", bucket, k)
	err := unframe(name, b, v)
	// a value of another bucket has unknown fields too, but is not newer
	if !errors.Is(err, ErrCorrupt) && at != nil && !bytes.Equal(at(v), k) {
		err = corrupt(name)
	}
	if err != nil {
		return nil, err
	}
	return v, nil
}

// readMeta returns the applied index and related state, or zero if nothing has been applied.
func readMeta(tx *bolt.Tx) (metaValue, error) {
	var meta metaValue
	v := tx.Bucket(bucketMeta).Get(metaState)
	if v == nil {
		return meta, nil
	}
	return meta, unframe("applied index", v, &meta)
}

func putMeta(tx *bolt.Tx, m *memory) error {
	b, err := frame(metaValue{Applied: m.applied, Hash: m.hash[:], TableVersion: m.version, Epoch: m.epoch,
		ClusterID: m.clusterID})
	if err != nil {
		return err
	}
	return m.sums.put(tx, bucketMeta, metaState, b)
}

func seqKey(id uint64) []byte { return binary.BigEndian.AppendUint64(nil, id) }

func bucketOf(kind record.Kind) []byte {
	if kind == record.KindEndpoints {
		return bucketEndpoints
	}
	return bucketRecords
}

func readRecord(tx *bolt.Tx, k Key) (*Record, error) {
	b := tx.Bucket(bucketOf(k.Kind)).Get(encodeKey(k))
	if b == nil {
		return nil, nil
	}
	r := &Record{}
	if err := unframe(k.String(), b, r); err != nil {
		return nil, err
	}
	if r.Key != k {
		return nil, corrupt(k.String())
	}
	return r, nil
}

// view runs a read transaction on the current file.
func (s *Store) view(f func(*bolt.Tx) error) error {
	return s.withHandle(func(h *handle) error { return h.view(f) })
}

// withHandle calls f with the current file, and keeps the file open until f returns.
func (s *Store) withHandle(f func(*handle) error) error {
	s.open.RLock()
	if s.closed {
		s.open.RUnlock()
		return errClosed
	}
	h := s.handle
	h.readers.Add(1)
	s.open.RUnlock()
	defer h.readers.Done()
	err := f(h)
	if errors.Is(err, ErrCorrupt) {
		select {
		case s.suspect <- struct{}{}:
		default:
		}
	}
	return err
}

// Close ends all subscriptions, and closes the file after its last reader. Closing the store again is a no-op.
func (s *Store) Close() error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.open.Lock()
	h, again := s.handle, s.closed
	s.closed = true
	s.open.Unlock()
	if again {
		return nil
	}
	s.failed = errClosed
	s.mu.Lock()
	for sub := range s.subs {
		sub.close()
	}
	s.subs = nil
	s.mu.Unlock()
	h.readers.Wait()
	s.closing.Wait()
	if err := h.db.Close(); err != nil {
		return fmt.Errorf("closing the store: %w", err)
	}
	return nil
}

// Get returns a record, or nil if there is none.
func (s *Store) Get(k Key) (*Record, error) {
	var r *Record
	err := s.view(func(tx *bolt.Tx) (err error) { r, err = readRecord(tx, k); return err })
	return r, err
}

// Scan calls f for every record, in key order, all as of one index. It returns ErrCorrupt for a value that fails its
// checksum.
func (s *Store) Scan(f func(*Record) error) error {
	return s.view(func(tx *bolt.Tx) error { return scan(tx, f) })
}

func scan(tx *bolt.Tx, f func(*Record) error) error {
	var failed error
	for _, b := range [][]byte{bucketRecords, bucketEndpoints} {
		if err := each(tx, b, recordKey, func(_ []byte, r *Record) {
			if failed == nil {
				failed = f(r)
			}
		}); err != nil {
			return err
		}
	}
	return failed
}

// ScanNamespaces is like Scan, but only for the records of those namespaces of a cluster for which want returns true.
// The others are not even decoded.
func (s *Store) ScanNamespaces(cluster string, want func(namespace string) bool, f func(*Record) error) error {
	return s.view(func(tx *bolt.Tx) error { return scanNamespaces(tx, cluster, want, f) })
}

func scanNamespaces(tx *bolt.Tx, cluster string, want func(namespace string) bool, f func(*Record) error) error {
	for _, b := range [][]byte{bucketRecords, bucketEndpoints} {
		prefix, cursor := appendPart(nil, cluster), tx.Bucket(b).Cursor()
		last, wanted := "", want("")
		for k, v := cursor.Seek(prefix); bytes.HasPrefix(k, prefix); k, v = cursor.Next() {
			if namespace := firstPart(k[len(prefix):]); namespace != last {
				last, wanted = namespace, want(namespace)
			}
			if !wanted {
				continue
			}
			r, err := decodeAt(b, k, v, recordKey)
			if err != nil {
				return err
			}
			if err := f(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// Snapshot calls f for every record with its pins, as of one index, and returns that index. It returns ErrCorrupt
// before the first call if any part of the store is damaged.
func (s *Store) Snapshot(f func(Change) error) (index uint64, err error) {
	err = s.viewVerified(func(tx *bolt.Tx) error {
		meta, err := readMeta(tx)
		if err != nil {
			return err
		}
		index = meta.Applied
		pinned := newMemory()
		if err := each(tx, bucketPins, nil, func(_ []byte, p *Pin) { pinned.setPin(*p, true) }); err != nil {
			return err
		}
		return scan(tx, func(r *Record) error {
			return f(Change{Index: r.Modified, Key: r.Key, Record: r, Pins: pinned.pinsOf(r.Key)})
		})
	})
	return index, err
}

// List returns the records of one kind, of one cluster or (with "") of all clusters. It decodes no others.
func (s *Store) List(kind record.Kind, cluster string) (out []*Record, err error) {
	var prefix []byte
	if cluster != "" {
		prefix = appendPart(nil, cluster)
	}
	bucket, wanted := bucketOf(kind), appendPart(nil, string(kind))
	err = s.view(func(tx *bolt.Tx) error {
		cursor := tx.Bucket(bucket).Cursor()
		for k, v := cursor.Seek(prefix); k != nil && bytes.HasPrefix(k, prefix); k, v = cursor.Next() {
			if !bytes.HasPrefix(afterPart(afterPart(k)), wanted) {
				continue
			}
			r, err := decodeAt(bucket, k, v, recordKey)
			if err != nil {
				return err
			}
			out = append(out, r)
		}
		return nil
	})
	return out, err
}

// Referrers returns the records that refer to a key, in no particular order.
func (s *Store) Referrers(k Key) []Key {
	s.needIndex(k.Cluster)
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(s.mem.referrers[k.Cluster][k].All())
}

// IsReferenced reports whether any record refers to a key.
func (s *Store) IsReferenced(k Key) bool {
	s.needIndex(k.Cluster)
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.referrers[k.Cluster][k].Len() > 0
}

// Referenced returns the keys in the range of a shard that any record refers to, in no particular order.
func (s *Store) Referenced(r Shard) []Key {
	s.needIndex(r.Cluster)
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out []Key
	for k := range s.mem.referrers[r.Cluster] {
		if r.Covers(k) {
			out = append(out, k)
		}
	}
	return out
}

// Table returns the shard table and its version.
func (s *Store) Table() (version uint64, shards []Shard) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.version, s.mem.sortedShards()
}

// Shards returns the shards of one member cluster, sorted by ID.
func (s *Store) Shards(cluster string) []Shard {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.shardsOf(cluster)
}

// Replicas returns the replicas, sorted by ID.
func (s *Store) Replicas() []Replica {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := slices.Collect(maps.Values(s.mem.replicas))
	sort.Slice(out, func(i, j int) bool { return out[i].ID < out[j].ID })
	return out
}

// Fleets returns the fleets, sorted by name.
func (s *Store) Fleets() []Fleet {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := slices.Collect(maps.Values(s.mem.fleets))
	sort.Slice(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	return out
}

// Fleet returns one fleet.
func (s *Store) Fleet(name string) (Fleet, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f, ok := s.mem.fleets[name]
	return f, ok
}

// Rollbacks returns the records with a rollback that is in force or being prepared, in no particular order.
func (s *Store) Rollbacks() []Key {
	s.mu.RLock()
	unindexed := slices.Collect(maps.Keys(s.mem.unindexed))
	s.mu.RUnlock()
	for _, cluster := range unindexed {
		s.needIndex(cluster)
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(s.mem.rollbacks.All())
}

// Pins returns all pins.
func (s *Store) Pins() []Pin {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out []Pin
	for k := range s.mem.pins {
		out = append(out, s.mem.pinsOf(k)...)
	}
	sort.Slice(out, func(i, j int) bool { return string(out[i].encode()) < string(out[j].encode()) })
	return out
}

// Identity returns the identity that the state machine assigned to an object of a directory cluster.
func (s *Store) Identity(cluster, kind, namespace, name string) (id Identity, known bool, err error) {
	err = s.view(func(tx *bolt.Tx) (err error) {
		id, known, err = readIdentity(tx, identityKey{cluster, kind, namespace, name})
		return err
	})
	return id, known, err
}

// Identities returns the objects of a member cluster that have an identity, in key order.
func (s *Store) Identities(cluster string) (out []Key, err error) {
	return out, s.view(func(tx *bolt.Tx) error {
		for key, value := range identitiesOf(tx, cluster) {
			var v identityValue
			if err := unframe(fmt.Sprintf("identity %q", key), value, &v); err != nil {
				return err
			}
			out = append(out, v.Key.asKey())
		}
		return nil
	})
}

// readIdentity reads an identity from the file. Only directory clusters have identities, and need them only when a
// manifest changes, so the memory does not hold them.
func readIdentity(tx *bolt.Tx, k identityKey) (id Identity, known bool, err error) {
	b := tx.Bucket(bucketIdentities).Get(k.stored())
	if b == nil {
		return id, false, nil
	}
	var v identityValue
	if err := unframe("identity of "+k.asKey().String(), b, &v); err != nil {
		return id, false, err
	}
	if v.Key != k {
		return id, false, corrupt("identity of " + k.asKey().String())
	}
	return v.Value, true, nil
}

// identitiesOf iterates over the identities of a cluster as they are stored, in key order.
func identitiesOf(tx *bolt.Tx, cluster string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		prefix, cursor := appendPart(nil, cluster), tx.Bucket(bucketIdentities).Cursor()
		for k, v := cursor.Seek(prefix); bytes.HasPrefix(k, prefix) && yield(k, v); k, v = cursor.Next() {
		}
	}
}

// ClusterID returns the group's ID, or "" before bootstrap.
func (s *Store) ClusterID() string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.clusterID
}

// Applied returns the index of the last entry in the file.
func (s *Store) Applied() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.applied
}

// Config returns the last configuration stored by an entry or SetConfig, or nil if there is none.
func (s *Store) Config() ([]byte, error) {
	var out []byte
	err := s.view(func(tx *bolt.Tx) error { out = slices.Clone(tx.Bucket(bucketMeta).Get(metaConfig)); return nil })
	return out, err
}

// SetConfig stores a configuration that did not come with an entry.
func (s *Store) SetConfig(b []byte) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.handle.update(s.mem, func(tx *bolt.Tx) error { return s.mem.sums.put(tx, bucketMeta, metaConfig, b) })
}

// StateHash returns the applied index and its rolling hash, which is equal on all replicas at the same index.
func (s *Store) StateHash() (index uint64, hash string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	hash, _ = s.mem.hashAt(s.applied)
	return s.applied, hash
}

// HashAt returns the rolling hash at an earlier index, or "" if it is no longer known, or not yet.
func (s *Store) HashAt(index uint64) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if index > s.applied {
		return ""
	}
	hash, _ := s.mem.hashAt(index)
	return hash
}

// FullHash hashes the whole replicated state by a full scan; the local configuration is not part of it. It is equal on
// all replicas at the same index.
func (s *Store) FullHash() (hash string, err error) {
	err = s.view(func(tx *bolt.Tx) (err error) { hash, err = fullHash(tx); return err })
	return hash, err
}

func fullHash(tx *bolt.Tx) (string, error) {
	meta, err := readMeta(tx)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	_, _ = fmt.Fprintf(h, "%d %d %q", meta.TableVersion, meta.Epoch, meta.ClusterID)
	for _, b := range dataBuckets {
		h.Write(b)
		err := tx.Bucket(b).ForEach(func(k, v []byte) error {
			h.Write(binary.AppendUvarint(nil, uint64(len(k))))
			h.Write(k)
			h.Write(binary.AppendUvarint(nil, uint64(len(v))))
			h.Write(v)
			return nil
		})
		if err != nil {
			return "", fmt.Errorf("scanning %s: %w", b, err)
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil)), nil
}

// FileHash returns the applied index and the FullHash of a store that no process has open.
func FileHash(path string) (index uint64, hash string, err error) {
	db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: time.Second, ReadOnly: true})
	if errors.Is(err, berrors.ErrTimeout) {
		return 0, "", fmt.Errorf("%s: %w; stop that process first", path, ErrInUse)
	}
	if err != nil {
		return 0, "", fmt.Errorf("opening %s: %w", path, err)
	}
	defer func() { _ = db.Close() }()
	err = db.View(func(tx *bolt.Tx) (err error) {
		if tx.Bucket(bucketMeta) == nil {
			return fmt.Errorf("%s: %w: it is not a Fleetgate store", path, ErrCorrupt)
		}
		meta, err := readMeta(tx)
		if err != nil {
			return err
		}
		index = meta.Applied
		hash, err = fullHash(tx)
		return err
	})
	return index, hash, err
}

// WaitApplied waits until an index has been applied, or ctx ends.
func (s *Store) WaitApplied(ctx context.Context, index uint64) error {
	for {
		s.mu.RLock()
		applied, change := s.applied, s.change
		s.mu.RUnlock()
		if applied >= index {
			return nil
		}
		select {
		case <-change:
		case <-ctx.Done():
			return fmt.Errorf("waiting for index %d (applied so far: %d): %w", index, applied, ctx.Err())
		}
	}
}
