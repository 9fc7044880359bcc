package store

import (
	"encoding/binary"
	"fmt"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Past is an entry of the history: one change of a record, with the content that it replaced.
type Past struct {
	Index   uint64 // of the log entry
	Time    int64  // Unix seconds: the clock of the replica that compiled the change; 0 = unknown
	By      string `cbor:",omitempty"` // who changed the object; "" = unknown, or another object changed
	Key     Key
	Was     *Content // nil = the record was created. The payloads of secrets are not kept
	Deleted bool     `cbor:",omitempty"`
	Became  *Content `cbor:",omitempty"` // only of backends and rollbacks, whose later entries may not tell it
	Note    string   `cbor:",omitempty"` // the record did not change: it was rolled back, or that ended
	End     uint64   // total size of all entries up to this one, including those that have been dropped
	// Rollback is the one that was in force before a note or a deletion.
	Rollback *Rollback `cbor:",omitempty" level:"3"`
	// Action is set if the entry is about no record, but about what an operator has done. Note then says what.
	Action *Action `cbor:",omitempty" level:"5"`
}

// historySize is the approximate total size of the entries that are kept, in bytes: some 14,000 edits of a route. Each
// start of a replica scans them, so more would delay it.
const historySize = 16 << 20

// journal locates the entries. Each has the next number as its key.
type journal struct {
	last       uint64 // number of the newest entry
	start, end uint64 // total size of the entries before the oldest one, and up to the newest one
}

func (p *Past) size() uint64 {
	n := 64 + p.Key.LogSize() + len(p.By) + len(p.Note)
	for _, c := range []*Content{p.Was, p.Became} {
		if c != nil {
			n += c.LogSize()
		}
	}
	if p.Rollback != nil {
		n += p.Rollback.Content.LogSize() + len(p.Rollback.Reason)
	}
	if a := p.Action; a != nil {
		n += len(a.ID) + len(a.Operation) + len(a.Kind) + len(a.Name)
	}
	return uint64(n) //nolint:gosec // it is positive
}

// read restores the position from the oldest and the newest entry.
func (j *journal) read(tx *bolt.Tx) error {
	var first, last Past
	c := tx.Bucket(bucketHistory).Cursor()
	k, v := c.First()
	if k == nil {
		return nil
	}
	if err := unframe("oldest entry of the history", v, &first); err != nil {
		return err
	}
	k, v = c.Last()
	if err := unframe("newest entry of the history", v, &last); err != nil {
		return err
	}
	j.last, j.start, j.end = binary.BigEndian.Uint64(k), first.End-first.size(), last.End
	return nil
}

// remember adds the change of one operation to the history, if it belongs there: endpoints follow the pods, and
// backends appear and vanish with the routes that refer to them. The export of a pool repeats the pool's own record.
func (st *step) remember(p *PutCommand, at int, old *Record) error {
	op := p.Ops[at]
	created, deleted := old == nil || old.Absent, op.Content == nil
	if op.Key.Kind == record.KindEndpoints || op.Key.Kind == record.KindBackend && (created || deleted) {
		return nil
	}
	if op.Key.IsPoolExport() || at < len(p.Recompiled) && p.Recompiled[at] {
		return nil
	}
	past := Past{Index: st.index, Time: p.Time, Key: op.Key, Deleted: deleted}
	if op.Key.Kind == record.KindBackend {
		past.Became = op.Content
	}
	if at < len(p.By) {
		past.By = p.By[at]
	}
	if !created {
		was := old.Cur
		if op.Key.Kind == record.KindSecret {
			was.Payload = nil
		}
		past.Was = &was
	}
	if deleted {
		past.Rollback = st.remembered(old.Rollback)
	}
	return st.append(past)
}

func (st *step) append(past Past) error {
	j := &st.m.journal
	j.last++
	j.end += past.size()
	past.End = j.end
	st.tx.Bucket(bucketHistory).FillPercent = 1 // entries are only appended
	if err := st.write(bucketHistory, seqKey(j.last), past); err != nil {
		return err
	}
	return st.trimHistory()
}

// trimHistory drops the oldest entries. It drops many at once, so that most changes do not touch the oldest page.
func (st *step) trimHistory() error {
	j := &st.m.journal
	if j.end-j.start <= historySize {
		return nil
	}
	var drop [][]byte
	c := st.tx.Bucket(bucketHistory).Cursor()
	for k, v := c.First(); k != nil && j.end-j.start > historySize/16*15; k, v = c.Next() {
		var p Past
		if err := unframe(fmt.Sprintf("entry %x of the history", k), v, &p); err != nil {
			return err
		}
		j.start = p.End
		drop = append(drop, append([]byte(nil), k...))
	}
	for _, k := range drop {
		if err := st.write(bucketHistory, k, nil); err != nil {
			return err
		}
	}
	return nil
}

// History calls f for the changes in the history, newest first, until f returns false. became is the content that the
// change wrote, nil if it deleted the record.
func (s *Store) History(f func(p Past, became *Content) bool) error {
	return s.view(func(tx *bolt.Tx) error {
		later := map[Key]*Content{} // what the next newer change of the record replaced
		c := tx.Bucket(bucketHistory).Cursor()
		for k, v := c.Last(); k != nil; k, v = c.Prev() {
			var p Past
			if err := unframe(fmt.Sprintf("entry %x of the history", k), v, &p); err != nil {
				return err
			}
			became, known := later[p.Key]
			if p.Became != nil {
				became, known = p.Became, true
			}
			if !known && !p.Deleted && p.Note == "" {
				r, err := readRecord(tx, p.Key)
				if err != nil {
					return err
				}
				if r != nil {
					became = &r.Cur
				}
			}
			if p.Note == "" {
				later[p.Key] = p.Was
			}
			if !f(p, became) {
				return nil
			}
		}
		return nil
	})
}
