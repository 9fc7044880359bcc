package store

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/translate/smallset"
)

// memory is the part of the state that is also held in memory. Store.mu guards it. The records of a cluster
// are indexed when they are first needed; see part.go.
type memory struct {
	exists smallset.Set[Key]
	// referrers has, by cluster and record, those that refer to it, in their current or previous content.
	referrers map[string]smallset.Index[Key, Key]
	unindexed map[string]bool    // clusters whose records are not in exists, referrers and rollbacks yet
	parts     map[string]partSum // by cluster

	shardIDs      []uint64            // sorted; see orderShards
	clusterShards map[string][]uint64 // shardIDs by cluster

	version   uint64 // of the table
	shards    map[uint64]Shard
	epoch     uint64              // highest epoch ever assigned
	lastSeq   map[uint64]seqValue // shard -> its last epoch with a write, and the last sequence of that
	replicas  map[string]Replica
	fleets    map[string]Fleet
	pins      map[Key]map[string]Pin // by fleet
	clusters  map[string]Cluster
	clusterID string
	level     int // see package format
	hash      [32]byte
	sums      sums // of the file as of applied
	applied   uint64
	journal   journal
	recent    []hashedIndex     // the newest state hashes, oldest first
	rollbacks smallset.Set[Key] // records with a rollback, in force or being prepared
	awaited   map[string]Key    // by cluster: a referenced record that did not exist when last checked; see unresolved
}

// hashedIndex is the state hash at an index.
type hashedIndex struct {
	index    uint64
	hash     string
	contents string // see Store.ContentsAt
}

// recentHashes is how many state hashes are kept for checks that arrive late.
const recentHashes = 256

type identityKey struct{ Cluster, Kind, Namespace, Name string }

func (k identityKey) asKey() Key {
	return Key{Cluster: k.Cluster, Namespace: k.Namespace, Kind: record.Kind(k.Kind), Name: k.Name}
}

func (k identityKey) stored() []byte { return encodeKey(k.asKey()) }

func newMemory() *memory {
	return &memory{referrers: map[string]smallset.Index[Key, Key]{}, shards: map[uint64]Shard{},
		lastSeq: map[uint64]seqValue{}, unindexed: map[string]bool{}, parts: map[string]partSum{},
		replicas: map[string]Replica{}, fleets: map[string]Fleet{}, pins: map[Key]map[string]Pin{},
		clusters: map[string]Cluster{}, awaited: map[string]Key{}}
}

// index adds a record's references to the index.
func (m *memory) index(r *Record) {
	for ref := range r.Refs() {
		if m.referrers[ref.Cluster] == nil {
			m.referrers[ref.Cluster] = smallset.Index[Key, Key]{}
		}
		m.referrers[ref.Cluster].Add(ref, r.Key)
	}
	if len(r.earlier()) > 0 {
		m.rollbacks.Add(r.Key)
	}
}

// unindex removes a record's references from the index.
func (m *memory) unindex(r *Record) {
	for ref := range r.Refs() {
		m.referrers[ref.Cluster].Remove(ref, r.Key)
		if len(m.referrers[ref.Cluster]) == 0 {
			delete(m.referrers, ref.Cluster)
		}
	}
	if len(r.earlier()) > 0 {
		m.rollbacks.Remove(r.Key)
	}
}

// Contents iterates over all contents of a record, the newest one first.
func (r *Record) Contents() iter.Seq[*Content] {
	return func(yield func(*Content) bool) {
		if !yield(&r.Cur) || r.Prev != nil && !yield(r.Prev) || r.Proven != nil && !yield(r.Proven) {
			return
		}
		for _, c := range r.earlier() {
			if !yield(c) {
				return
			}
		}
	}
}

// Refs iterates over the references of all contents of a record.
func (r *Record) Refs() iter.Seq[Key] {
	return func(yield func(Key) bool) {
		for c := range r.Contents() {
			for _, ref := range c.Refs {
				if !yield(ref) {
					return
				}
			}
		}
	}
}

// earlier returns the contents of a rollback that is in force or being prepared.
func (r *Record) earlier() (out []*Content) {
	if r.Rollback != nil {
		out = append(out, &r.Rollback.Content)
	}
	if r.Prepared != nil {
		out = append(out, r.Prepared)
	}
	return out
}

// rollsBackTo reports whether a rollback needs another record.
func (r *Record) rollsBackTo(k Key) bool {
	return slices.ContainsFunc(r.earlier(), func(c *Content) bool { return slices.Contains(c.Refs, k) })
}

// recordHash stores the state hash at the applied index.
func (m *memory) recordHash() {
	m.recent = append(m.recent, hashedIndex{m.applied, fmt.Sprintf("%x", m.hash[:8]), m.sums.contents(m.level)})
	if len(m.recent) >= 2*recentHashes {
		m.recent = slices.Clone(m.recent[recentHashes:])
	}
}

// hashAt returns the state hash at an index, if it is still known.
func (m *memory) hashAt(index uint64) (hash string, ok bool) {
	h, ok := m.hashesAt(index)
	return h.hash, ok
}

func (m *memory) hashesAt(index uint64) (hashedIndex, bool) {
	i, ok := slices.BinarySearchFunc(m.recent, index, func(h hashedIndex,
		index uint64) int {
		return cmp.Compare(h.index, index)
	})
	if !ok {
		return hashedIndex{}, false
	}
	return m.recent[i], true
}

// pinsOf returns the pins of a record, sorted by fleet.
func (m *memory) pinsOf(k Key) []Pin {
	if len(m.pins[k]) == 0 {
		return nil
	}
	return slices.SortedFunc(maps.Values(m.pins[k]), func(a, b Pin) int { return strings.Compare(a.Fleet, b.Fleet) })
}

// setPin adds or replaces a pin, or removes it.
func (m *memory) setPin(p Pin, on bool) {
	if !on {
		if delete(m.pins[p.Key], p.Fleet); len(m.pins[p.Key]) == 0 {
			delete(m.pins, p.Key)
		}
		return
	}
	if m.pins[p.Key] == nil {
		m.pins[p.Key] = map[string]Pin{}
	}
	m.pins[p.Key][p.Fleet] = p
}

// live reports whether a content may be served: all records that it refers to exist, and no pin rejects it. A pin's
// hash may have a suffix after "/", which names the rejected form of the content: rejecting one form rejects the
// content.
func (m *memory) live(k Key, c *Content) bool {
	for _, pin := range m.pins[k] {
		if hash, _, _ := strings.Cut(pin.Hash, "/"); hash == c.Hash {
			return false
		}
	}
	return !slices.ContainsFunc(c.Refs, func(ref Key) bool { return !m.exists.Has(ref) })
}

// Covers reports whether a shard covers a key.
func (r Shard) Covers(k Key) bool {
	h := Hash(k.Namespace)
	return r.Cluster == k.Cluster && h >= r.From && (r.To == 0 || h < r.To)
}

// orderShards must be called after shards were added, removed or given to another cluster.
func (m *memory) orderShards() {
	m.shardIDs, m.clusterShards = slices.Sorted(maps.Keys(m.shards)), map[string][]uint64{}
	for _, id := range m.shardIDs {
		cluster := m.shards[id].Cluster
		m.clusterShards[cluster] = append(m.clusterShards[cluster], id)
	}
}

func (m *memory) sortedShards() []Shard { return m.shardsWith(m.shardIDs) }

func (m *memory) shardsOf(cluster string) []Shard { return m.shardsWith(m.clusterShards[cluster]) }

func (m *memory) shardsWith(ids []uint64) (out []Shard) {
	out = slices.Grow(out, len(ids))
	for _, id := range ids {
		out = append(out, m.shards[id])
	}
	return out
}
