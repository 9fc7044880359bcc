package store

import "strings"

// RewriteCommand replaces the payloads of records with equivalent payloads, such as secrets that are encrypted with
// another seal key. Unlike a PutCommand, it is not tied to a shard, keeps the records' pins (stored rejections), and
// adds no history entry.
type RewriteCommand struct {
	Records []Rewrite
}

// Rewrite holds the new payloads of one record. It has no effect unless the record's Modified index equals Expect.
type Rewrite struct {
	Key       Key
	Expect    uint64 // the expected Record.Modified
	Cur, Prev []byte
}

func (st *step) rewrite(c *RewriteCommand) error {
	for _, w := range c.Records {
		old, err := st.get(w.Key)
		if err == nil && old != nil && old.Modified == w.Expect {
			err = st.rewriteRecord(old, w)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (st *step) rewriteRecord(old *Record, w Rewrite) error {
	next := *old
	next.Modified, next.Cur.Payload, next.Cur.Hash = st.index, w.Cur, contentHash(w.Cur)
	if old.Prev != nil {
		prev := *old.Prev
		prev.Payload, prev.Hash = w.Prev, contentHash(w.Prev)
		next.Prev = &prev
	}
	st.m.unindex(old)
	if err := st.save(&next); err != nil {
		return err
	}
	for _, p := range st.m.pinsOf(w.Key) {
		if form, ok := strings.CutPrefix(p.Hash, old.Cur.Hash); ok {
			p.Hash = next.Cur.Hash + form
			if err := st.pin(p, true); err != nil {
				return err
			}
		}
	}
	return nil
}

// Epoch returns the highest epoch that any shard has had. A shard gets a new epoch when its owner changes.
func (s *Store) Epoch() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.epoch
}
