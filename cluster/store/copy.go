package store

import (
	"errors"
	"fmt"
	"slices"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Copy is an update for a store that mirrors the records of one member cluster from a group's store, instead of
// applying a log. See package cluster/edge.
type Copy struct {
	Group   string // ID of the group
	Index   uint64 // of the group's log, up to which the mirror is complete after this update
	Cluster string
	Changes []Change       // the records as they are in the group's store, with all their pins
	Drains  []record.Drain // all that concern the cluster, sorted by cluster
	Level   int            // the format level that the copy has at least
}

// copyShard is the only shard of a copy. It covers the whole cluster.
const copyShard = 1

// ApplyCopy applies an update in one transaction. Unlike the index of a log, that of a copy can go back, because the
// group may have been bootstrapped again. Subscribers then receive an event with Reset.
func (s *Store) ApplyCopy(c Copy) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.failed != nil {
		return s.failed
	}
	event := Event{Index: c.Index}
	err := s.handle.update(s.mem, func(tx *bolt.Tx) error {
		s.mu.Lock() // released before the commit: see Store
		defer s.mu.Unlock()
		event.Reset = s.mem.clusterID != c.Group || s.mem.applied > c.Index
		st := &step{tx: tx, m: s.mem, index: c.Index, event: &event, seen: map[Key]*Record{}}
		return st.copy(c)
	})
	if err != nil {
		return s.undoCopy(fmt.Errorf("copying the records of member cluster %s: %w", c.Cluster, err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = s.mem.applied
	s.publish([]Event{event})
	return nil
}

// undoCopy reloads the memory from the file after an update has failed, for example because the disk is full. Unlike a
// log entry, an update can be skipped: the next one is computed from what the file contains.
func (s *Store) undoCopy(reason error) error {
	var m *memory
	err := s.viewVerified(func(*bolt.Tx) error { return nil })
	if err == nil {
		m, err = s.handle.load(Options{})
	}
	if err != nil {
		s.failed = errors.Join(reason, err)
		return s.failed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mem = m
	return reason
}

func (st *step) copy(c Copy) error {
	for _, change := range c.Changes {
		if err := st.copyRecord(change); err != nil {
			return err
		}
	}
	if err := errors.Join(st.raise(c.Level), st.copyDrains(c.Drains)); err != nil {
		return err
	}
	whole := Shard{ID: copyShard, Cluster: c.Cluster, Epoch: 1, Swept: true, Complete: true}
	if st.m.shards[copyShard] != whole && c.Index != 0 { // only a group can complete a salvaged copy
		st.event.Completed = c.Cluster
		if err := st.writeFlags(whole); err != nil {
			return err
		}
	}
	st.m.clusterID, st.m.applied = c.Group, c.Index
	return putMeta(st.tx, st.m)
}

func (st *step) copyRecord(c Change) error {
	old, err := st.get(c.Key)
	if err != nil {
		return err
	}
	if old != nil && c.Record == nil {
		return st.drop(old)
	}
	if c.Record == nil {
		return nil
	}
	for _, p := range st.m.pinsOf(c.Key) {
		if !slices.Contains(c.Pins, p) {
			st.m.setPin(p, false)
			if err := st.write(bucketPins, p.encode(), nil); err != nil {
				return err
			}
		}
	}
	for _, p := range c.Pins {
		st.m.setPin(p, true)
		if err := st.write(bucketPins, p.encode(), p); err != nil {
			return err
		}
	}
	if old != nil {
		st.m.unindex(old)
	}
	if err := st.raise(c.Record.Needs()); err != nil { // a copy has the level that its records need
		return err
	}
	return st.save(c.Record)
}

// Current returns a record with its pins. The Record of the result is nil if there is none.
func (s *Store) Current(k Key) (Change, error) {
	r, err := s.Get(k)
	if err != nil || r == nil {
		return Change{Key: k}, err
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return Change{Index: r.Modified, Key: k, Record: r, Pins: s.mem.pinsOf(k)}, nil
}

// IsComplete reports whether the configuration of a member cluster is complete (Shard.Complete). It reads the file, so
// that a later Snapshot contains that configuration: the shards in memory may be ahead of it.
func (s *Store) IsComplete(cluster string) (complete bool, err error) {
	known := s.Shards(cluster)
	err = s.view(func(tx *bolt.Tx) error {
		complete = len(known) > 0 && !slices.ContainsFunc(known, func(r Shard) bool {
			var stored Shard
			return unframe("", tx.Bucket(bucketShards).Get(seqKey(r.ID)), &stored) != nil || !stored.Complete
		})
		if complete {
			return nil
		}
		shards, swept := 0, 0
		err := each(tx, bucketShards, nil, func(_ []byte, r *Shard) {
			if r.Cluster == cluster {
				shards++
				if r.Complete {
					swept++
				}
			}
		})
		complete = shards > 0 && shards == swept
		return err
	})
	return complete, err
}
