package sim

import (
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ledger holds what the checks know about the records of one group.
type ledger struct {
	era      *era
	began    int                // number of changes in the member cluster when the group began
	written  map[store.Key]mark // the newest version of each record that has one
	complete bool               // the group has reported that it has read the whole cluster
}

// mark is the version of the object that a record was last written from, under any epoch.
type mark struct {
	version int
	deleted bool // the record of a route was deleted afterwards
}

// begin creates the ledger of the current group, if there is none.
func (s *shards) begin() {
	_, n := s.cluster.list(-1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.era.Load(); s.ledger == nil || s.ledger.era != e {
		s.ledger = &ledger{era: e, began: n, written: map[store.Key]mark{}}
	}
}

// accept checks the writes of owners.
func (s *shards) accept(m *machine, index uint64, cmd store.Command) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cmd.Put == nil || s.ledger.era != m.era {
		return
	}
	for _, op := range cmd.Put.Ops {
		if op.Content == nil {
			s.checkDelete(index, cmd.Put, op.Key)
		} else {
			s.checkPut(index, cmd.Put, op)
		}
	}
	s.checkComplete(m, index)
}

// checkDelete checks that a record is deleted only if its object was, after the version that the record has.
func (s *shards) checkDelete(index uint64, p *store.PutCommand, k store.Key) {
	kind, namespace, n := translate.ObjectOf(k)
	if k.Kind != record.KindRoute && k.Kind != record.KindGateway && k.Kind != record.KindClass {
		return // the records of backends and secrets also end with their last reference
	}
	before := s.ledger.written[k]
	if !s.cluster.deletedAfter(name{kind, namespace, n}, int64(before.version)) {
		s.journal.violation("entry %d: %s deleted %s, whose object has existed since version %d", index, p.Proposer, k,
			before.version)
	}
	s.ledger.written[k] = mark{before.version, true}
}

// checkPut checks that no record goes back to an older object, or to one that is known to be deleted.
func (s *shards) checkPut(index uint64, p *store.PutCommand, op store.Op) {
	version := versionIn(op.Content.Payload)
	switch op.Key.Kind {
	case record.KindRoute:
		version = int(record.ObjectIn(op.Content.Payload).Generation)
	case record.KindEarlier:
		return
	}
	if version == 0 {
		return
	}
	if before := s.ledger.written[op.Key]; version < before.version || version == before.version && before.deleted {
		s.journal.violation("entry %d: %s wrote version %d of %s after %+v", index, p.Proposer, version, op.Key, before)
	}
	s.ledger.written[op.Key] = mark{version: version}
}

// checkComplete checks that a group which reports that it has read the whole cluster has every object that existed when
// the group began.
func (s *shards) checkComplete(m *machine, index uint64) {
	if s.ledger.complete {
		return
	}
	_, shards := m.Table()
	for _, shard := range shards {
		s.ledger.complete = s.ledger.complete || shard.Complete
	}
	if !s.ledger.complete {
		return
	}
	objects, _ := s.cluster.list(s.ledger.began)
	for _, e := range objects {
		k, ok := translate.RecordOf(cluster, e)
		if !ok || !s.cluster.kept(nameOf(e), s.ledger.began) {
			continue
		}
		if r, err := m.Get(k); err != nil || r == nil {
			s.journal.violation("entry %d: the cluster counts as read, but %s is missing (%v)", index,
				k, err)
		}
	}
}
