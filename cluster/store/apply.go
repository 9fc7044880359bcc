package store

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Entry is a committed log entry. Config, if set, is an opaque configuration of the replication layer, stored in the
// same transaction as the index.
type Entry struct {
	Index  uint64
	Term   uint64
	Data   []byte
	Config []byte
}

// step applies one entry inside a transaction.
type step struct {
	tx     *bolt.Tx
	m      *memory
	index  uint64
	digest []byte // of what this entry changed
	event  *Event
	seen   map[Key]*Record // records as this transaction sees them

	accepted []uint64 // see Command.Accepted
}

// Apply applies entries in one transaction, which also writes the applied index. It skips entries at or below the
// applied index. After an error this replica must stop, since its state would diverge from the others: every later call
// returns the same error.
func (s *Store) Apply(entries []Entry) ([]Result, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.failed != nil {
		return nil, s.failed
	}
	if err := checkOrder(entries); err != nil {
		return nil, err
	}
	var results []Result
	var events []Event
	err := s.handle.update(s.mem, func(tx *bolt.Tx) (err error) {
		s.mu.Lock() // released before the commit: see Store
		defer s.mu.Unlock()
		results, events, err = s.mem.apply(tx, entries)
		return err
	})
	if err != nil {
		s.failed = err
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.applied = s.mem.applied
	s.publish(events)
	return results, nil
}

// checkOrder returns an error if the entries are not in log order.
func checkOrder(entries []Entry) error {
	for i := 1; i < len(entries); i++ {
		if entries[i].Index <= entries[i-1].Index {
			return fmt.Errorf("applying entry %d after entry %d: indices must increase", entries[i].Index,
				entries[i-1].Index)
		}
	}
	return nil
}

// apply applies entries inside one transaction, and writes the applied index last.
func (m *memory) apply(tx *bolt.Tx, entries []Entry) ([]Result, []Event, error) {
	results := make([]Result, len(entries))
	var events []Event
	for i, e := range entries {
		if e.Index <= m.applied {
			continue
		}
		event := Event{Index: e.Index}
		st := &step{tx: tx, m: m, index: e.Index, event: &event, seen: map[Key]*Record{}}
		res, err := st.entry(e)
		if err != nil {
			return nil, nil, fmt.Errorf("applying entry %d: %w", e.Index, err)
		}
		res.Index = e.Index
		results[i] = res
		events = append(events, event)
	}
	return results, events, putMeta(tx, m)
}

// entry applies one entry and updates the rolling state hash.
func (st *step) entry(e Entry) (Result, error) {
	var res Result
	if e.Config != nil {
		if err := st.m.sums.put(st.tx, bucketMeta, metaConfig, e.Config); err != nil {
			return res, fmt.Errorf("storing the configuration: %w", err)
		}
	}
	if e.Data != nil {
		cmd, err := DecodeCommand(e.Data)
		if err != nil {
			return res, err
		}
		if res, err = st.command(cmd); err != nil {
			return res, err
		}
	}
	h := sha256.New()
	h.Write(st.m.hash[:])
	h.Write(binary.BigEndian.AppendUint64(nil, e.Index))
	h.Write(st.digest)
	h.Sum(st.m.hash[:0])
	st.m.applied = e.Index
	st.m.recordHash()
	return res, nil
}

func (st *step) command(c Command) (Result, error) {
	st.accepted = c.Accepted
	switch {
	case c.Put != nil:
		return st.put(c.Put)
	case c.Table != nil:
		return st.table(c.Table)
	case c.Replica != nil:
		return Result{}, st.replica(*c.Replica)
	case c.Identity != nil:
		return st.identity(c.Identity)
	case c.Fleet != nil:
		return Result{}, st.fleet(*c.Fleet)
	case c.Pin != nil:
		return Result{}, st.reject(*c.Pin)
	case c.Unpin != nil:
		return Result{}, st.pin(*c.Unpin, false)
	case c.Bootstrap != nil:
		return st.bootstrap(c.Bootstrap)
	case c.Check != nil:
		return st.check(c.Check), nil
	case c.RemoveCluster != nil:
		return st.removeCluster(c.RemoveCluster)
	case c.Cluster != nil:
		return st.cluster(c.Cluster)
	case c.Drain != nil:
		return st.drain(c.Drain)
	case c.Rollback != nil:
		return st.rollback(c.Rollback)
	case c.Rewrite != nil:
		return Result{}, st.rewrite(c.Rewrite)
	case c.Action != nil:
		return Result{}, st.act(c.Action)
	case c.Global != nil:
		return st.global(c.Global)
	case c.Level != nil:
		return Result{}, st.raise(c.Level.Level)
	}
	return Result{}, ErrUnknownCommand
}

// write puts or deletes one value and adds the change to the digest.
func (st *step) write(bucket, key []byte, v any) error {
	st.digest = append(append(st.digest, bucket...), key...)
	if v == nil {
		return st.m.put(st.tx, bucket, key, nil)
	}
	data, err := frame(v)
	if err != nil {
		return err
	}
	st.digest = append(st.digest, data[:4]...)
	return st.m.put(st.tx, bucket, key, data)
}

// fence returns why a put must be rejected, or "" if it may be applied.
func (st *step) fence(p *PutCommand) (code, why string) {
	shard, ok := st.m.shards[p.Shard]
	switch {
	case !ok:
		return CodeFenced, fmt.Sprintf("shard %d is not in the shard table", p.Shard)
	case shard.Epoch != p.Epoch || shard.Owner != p.Proposer:
		return CodeFenced, fmt.Sprintf("shard %d belongs to %q under epoch %d", p.Shard, shard.Owner, shard.Epoch)
	case st.m.lastSeq[p.Shard].Epoch == p.Epoch && p.Seq <= st.m.lastSeq[p.Shard].Seq:
		return CodeDuplicate, fmt.Sprintf("sequence %d has already been applied", p.Seq)
	}
	for _, op := range p.Ops {
		if !shard.Covers(op.Key) {
			return CodeFenced, fmt.Sprintf("%s is outside shard %d", op.Key, p.Shard)
		}
	}
	return "", ""
}

func (st *step) put(p *PutCommand) (Result, error) {
	if code, why := st.fence(p); code != "" {
		return Result{Code: code, Message: why}, nil
	}
	st.event.Put = p
	last := seqValue{p.Epoch, p.Seq, withMarks(st.m.lastSeq[p.Shard].Marks, p.Marks)}
	st.m.lastSeq[p.Shard] = last
	if err := st.write(bucketSeqs, seqKey(p.Shard), last); err != nil {
		return Result{}, err
	}
	var res Result
	for i, op := range p.Ops {
		if op.Key.Kind == record.KindEarlier {
			if err := st.replaceEarlier(p, op); err != nil {
				return res, err
			}
			continue
		}
		st.spareIndex(op)
		old, err := st.get(op.Key)
		if err != nil {
			return res, err
		}
		switch {
		case op.Content == nil:
			var refused bool
			if refused, err = st.remove(op.Key); refused {
				res.Refused = append(res.Refused, op.Key)
			}
		case len(op.Content.Payload) > MaxRecord: // reject it alone: the rest of the batch may be unrelated
			res.TooLarge = append(res.TooLarge, op.Key)
		default:
			err = st.set(p, op, st.acceptedAt(i))
		}
		if err == nil && st.seen[op.Key] != old {
			err = st.remember(p, i, old)
		}
		if err != nil {
			return res, err
		}
	}
	if shard := st.m.shards[p.Shard]; p.Compiler != 0 {
		shard.Compiler = p.Compiler
		if err := st.writeFlags(shard); err != nil {
			return res, err
		}
	}
	return res, st.sweep(p)
}

// get returns a record as this transaction sees it, or nil if there is none.
func (st *step) get(k Key) (*Record, error) {
	if r, ok := st.seen[k]; ok {
		return r, nil
	}
	if err := st.needIndex(k.Cluster); err != nil {
		return nil, err
	}
	r, err := readRecord(st.tx, k)
	if err == nil && r == nil && st.m.exists.Has(k) {
		return nil, corrupt(k.String() + " is lost")
	}
	if err == nil {
		st.seen[k] = r
	}
	return r, err
}

func (st *step) save(r *Record) error {
	st.m.exists.Add(r.Key)
	st.m.index(r)
	st.event.Changes = append(st.event.Changes, Change{Index: st.index, Key: r.Key, Record: r, Was: st.seen[r.Key],
		Pins: st.m.pinsOf(r.Key)})
	st.seen[r.Key] = r
	return st.write(bucketOf(r.Key.Kind), encodeKey(r.Key), r)
}

// set writes the content of one record. The last content that was live is kept as Prev until the new one is live.
func (st *step) set(p *PutCommand, op Op, accepted uint64) error {
	old, err := st.get(op.Key)
	if err != nil {
		return err
	}
	c := *op.Content
	c.Hash = contentHash(c.Payload)
	next := &Record{Key: op.Key, Shard: p.Shard, Epoch: p.Epoch, Created: st.index, Modified: st.index, Cur: c}
	if old != nil {
		if old.Cur.Hash == c.Hash && slices.Equal(old.Cur.Refs, c.Refs) {
			return nil
		}
		next.Created, next.Rollback = old.Created, old.Rollback
		if err := st.succeed(next, old, accepted); err != nil {
			return err
		}
		st.m.unindex(old)
	}
	return st.save(next)
}

// remove deletes a record, unless another record refers to it. A reference in a previous content does not count if its
// successor is live: that content is dropped, since it will never be served again.
func (st *step) remove(k Key) (refused bool, err error) {
	r, err := st.get(k)
	if err != nil || r == nil || r.Absent {
		return false, err
	}
	by := slices.SortedFunc(st.m.referrers[k.Cluster][k].All(), Key.Compare)
	by = slices.DeleteFunc(by, func(referrer Key) bool { return referrer == k }) // it does not prevent its own deletion
	var stale []*Record
	for _, referrer := range by {
		rr, err := st.get(referrer)
		if err != nil {
			return false, err
		}
		if rr == nil || slices.Contains(rr.Cur.Refs, k) || rr.rollsBackTo(k) || !st.m.live(rr.Key, &rr.Cur) {
			return true, nil
		}
		stale = append(stale, rr)
	}
	for _, rr := range stale {
		st.m.unindex(rr)
		if err := st.save(rr.without(k)); err != nil {
			return false, err
		}
	}
	return false, st.drop(r)
}

// drop deletes a record, even if others refer to it.
func (st *step) drop(r *Record) error {
	k := r.Key
	st.m.unindex(r)
	st.m.exists.Remove(k)
	st.seen[k] = nil
	st.event.Changes = append(st.event.Changes, Change{Index: st.index, Key: k, Was: r})
	for _, p := range st.m.pinsOf(k) {
		if err := st.pin(p, false); err != nil {
			return err
		}
	}
	return st.write(bucketOf(k.Kind), encodeKey(k), nil)
}

// table replaces shards by compare-and-set. It rejects changes that would corrupt the table: overlapping shards, or a
// new owner without a higher epoch.
func (st *step) table(c *TableCommand) (Result, error) {
	if c.Expect != st.m.version {
		return Result{Code: CodeConflict, Message: fmt.Sprintf("the shard table has version %d, the plan was made "+
			"for version %d",
			st.m.version, c.Expect), Table: st.m.version}, nil
	}
	next := map[uint64]Shard{}
	for id, r := range st.m.shards {
		next[id] = r
	}
	for _, id := range c.Delete {
		delete(next, id)
	}
	highest := st.m.epoch
	for _, r := range c.Shards {
		if r.To != 0 && r.To <= r.From {
			return Result{Code: CodeConflict, Message: fmt.Sprintf("shard %d has an empty range",
				r.ID), Table: st.m.version}, nil
		}
		old, known := st.m.shards[r.ID]
		if same := known && old.Epoch == r.Epoch && old.Owner == r.Owner && old.Cluster == r.Cluster &&
			old.From == r.From && old.To == r.To; !same && r.Epoch <= st.m.epoch {
			return Result{Code: CodeConflict, Message: fmt.Sprintf("shard %d needs an epoch above %d", r.ID, st.m.epoch),
				Table: st.m.version}, nil
		}
		highest = max(highest, r.Epoch)
		before := st.m.shardsOf(r.Cluster)
		r.Swept, r.Complete = inherited(before, r)
		r.Compiler = inheritedCompiler(before, r)
		next[r.ID] = r
	}
	if why := overlap(next); why != "" {
		return Result{Code: CodeConflict, Message: why, Table: st.m.version}, nil
	}
	marks := st.m.inheritedMarks(c.Shards)
	if err := errors.Join(st.writeShards(next), st.writeMarks(marks)); err != nil {
		return Result{}, err
	}
	st.m.shards, st.m.epoch = next, highest
	st.m.orderShards()
	st.m.version++
	st.event.TableMoved = true
	return Result{Table: st.m.version}, nil
}

func (st *step) writeShards(next map[uint64]Shard) error {
	var ids []uint64
	for id := range st.m.shards {
		if _, stays := next[id]; !stays {
			ids = append(ids, id)
		}
	}
	for id := range next {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		r, stays := next[id]
		var err error
		switch old, known := st.m.shards[id]; {
		case !stays:
			err = st.dropShard(id)
		case !known || old != r:
			err = st.write(bucketShards, seqKey(id), r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dropShard deletes a shard with its sequence. Epochs only grow, so a later shard with the same ID cannot be confused
// with it.
func (st *step) dropShard(id uint64) error {
	delete(st.m.lastSeq, id)
	if err := st.write(bucketSeqs, seqKey(id), nil); err != nil {
		return err
	}
	return st.write(bucketShards, seqKey(id), nil)
}

// overlap describes two shards that cover the same hash, or returns "" if there are none.
func overlap(shards map[uint64]Shard) string {
	all := make([]Shard, 0, len(shards))
	for _, r := range shards {
		all = append(all, r)
	}
	sort.Slice(all, func(i, j int) bool {
		a, b := all[i], all[j]
		return a.Cluster < b.Cluster || a.Cluster == b.Cluster && (a.From < b.From || a.From == b.From && a.ID < b.ID)
	})
	for i := 1; i < len(all); i++ {
		a, b := all[i-1], all[i]
		if a.Cluster == b.Cluster && (a.To == 0 || a.To > b.From) {
			return fmt.Sprintf("shards %d and %d overlap", a.ID, b.ID)
		}
	}
	return ""
}

func (st *step) replica(r Replica) error {
	if r.Raft == "" {
		delete(st.m.replicas, r.ID)
		return st.write(bucketReplicas, []byte(r.ID), nil)
	}
	r.Drained = st.m.replicas[r.ID].Drained
	st.m.replicas[r.ID] = r
	return st.write(bucketReplicas, []byte(r.ID), r)
}

func (st *step) drain(c *DrainCommand) (Result, error) {
	r, known := st.m.replicas[c.Replica]
	if !known {
		return Result{Code: CodeConflict, Message: "there is no replica " + c.Replica}, nil
	}
	r.Drained = c.Drained
	st.m.replicas[r.ID] = r
	return Result{}, st.write(bucketReplicas, []byte(r.ID), r)
}

func (st *step) fleet(f Fleet) error {
	st.event.FleetMoved = true
	if len(f.Proxies) == 0 && !f.Provisioned {
		delete(st.m.fleets, f.Name)
		return st.write(bucketFleets, []byte(f.Name), nil)
	}
	st.m.fleets[f.Name] = f
	return st.write(bucketFleets, []byte(f.Name), f)
}

func (st *step) pin(p Pin, on bool) error {
	r, err := st.get(p.Key)
	if err != nil {
		return err
	}
	st.m.setPin(p, on)
	// pass the record as of this entry: it may change before a subscriber reads it
	st.event.Changes = append(st.event.Changes, Change{Index: st.index, Key: p.Key, Record: r,
		Pins: st.m.pinsOf(p.Key)})
	if !on {
		return st.write(bucketPins, p.encode(), nil)
	}
	return st.write(bucketPins, p.encode(), p)
}

// identity assigns UID, order and generation to the objects of a directory cluster. A UID depends on the index at which
// the object was first seen, so an object that is deleted and recreated gets another one.
func (st *step) identity(c *IdentityCommand) (Result, error) {
	var res Result
	for i, o := range c.Objects {
		k := identityKey{c.Cluster, o.Kind, o.Namespace, o.Name}
		key := k.stored()
		id, known, err := readIdentity(st.tx, k)
		if err != nil {
			return res, err
		}
		switch {
		case o.SpecHash == "":
			if err := st.write(bucketIdentities, key, nil); err != nil {
				return res, err
			}
			res.Identities = append(res.Identities, Identity{})
			continue
		case !known:
			id = Identity{UID: uidOf(k, st.index), Created: c.Now, Order: st.index*1000 + uint64(i), Generation: 1,
				SpecHash: o.SpecHash}
		case id.SpecHash != o.SpecHash:
			id.Generation++
			id.SpecHash = o.SpecHash
		}
		res.Identities = append(res.Identities, id)
		if err := st.write(bucketIdentities, key, identityValue{k, id}); err != nil {
			return res, err
		}
	}
	return res, nil
}

// uidOf derives a UUID (RFC 9562 version 8) from committed data, so that all replicas compute the same one.
func uidOf(k identityKey, index uint64) string {
	s := sha256.Sum256(binary.BigEndian.AppendUint64(k.stored(), index))
	s[6], s[8] = s[6]&0x0f|0x80, s[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", s[0:4], s[4:6], s[6:8], s[8:10], s[10:16])
}

func (st *step) bootstrap(c *BootstrapCommand) (Result, error) {
	if st.m.clusterID != "" && st.m.clusterID != c.ClusterID {
		return Result{Code: CodeConflict, Message: "the group already has the ID " + st.m.clusterID}, nil
	}
	st.m.clusterID = c.ClusterID
	st.digest = append(st.digest, c.ClusterID...)
	return Result{}, st.raise(c.Level)
}

// check compares the leader's state hash with this replica's at the same index. It ignores an index whose hash is no
// longer known. A check never changes the state, and each replica computes its own answer. If two replicas differ, the
// group determines which of them is right.
func (st *step) check(c *CheckCommand) Result {
	if ours, known := st.m.hashAt(c.Index); known && c.Hash != ours {
		return Result{Code: CodeDiverged, Message: fmt.Sprintf("the leader's state hash at index %d is %s, this "+
			"replica's is %s",
			c.Index, c.Hash, ours)}
	}
	return Result{}
}
