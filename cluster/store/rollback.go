package store

import (
	"reflect"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Index returns the index at which the content of the rollback was written.
func (b *Rollback) Index() uint64 { return max(b.At, b.Resolved) }

// Earlier returns the earlier contents that are, or may be, served instead of a record's newest content. Either result
// may be nil.
//
// The first result is the content to which an operator has rolled the record back. The second is r.Prev, and is set
// only if the intended content has been rejected by proxies or refers to missing records. The intended content is the
// rollback's if there is one, and otherwise the newest.
func (s *Store) Earlier(r *Record) (rollback, previous *Content) {
	wanted := &r.Cur
	if r.Rollback != nil {
		rollback, wanted = &r.Rollback.Content, &r.Rollback.Content
	}
	s.needIndex(r.Key.Cluster)
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.mem.live(r.Key, wanted) {
		previous = r.Prev
	}
	return rollback, previous
}

// rollback sets or ends the rollback of a record.
func (st *step) rollback(c *RollbackCommand) (Result, error) {
	r, err := st.get(c.Key)
	if err != nil {
		return Result{}, err
	}
	if r == nil && c.Absent != nil {
		r = &Record{Key: c.Key, Created: st.index, Modified: st.index, Cur: record.NewContent(c.Absent, nil), Absent: true}
	}
	if r == nil {
		return Result{Code: CodeConflict, Message: "it has been deleted in the meantime"}, nil
	}
	next, res := st.withRollback(*r, c)
	if next.Rollback != r.Rollback {
		err = st.recordRollbackChange(r, Past{Time: c.Time, By: c.By, Note: c.Why})
	}
	if err != nil || reflect.DeepEqual(&next, r) {
		return res, err
	}
	if next.Absent && len(next.earlier()) == 0 {
		return res, st.drop(r)
	}
	st.m.unindex(r)
	return res, st.save(&next)
}

// withRollback returns the record with a rollback command applied.
func (st *step) withRollback(r Record, c *RollbackCommand) (_ Record, res Result) {
	switch {
	case c.Rollback == nil && c.Prepare:
		r.Prepared = nil
	case r.Rollback == nil && c.Rollback == nil, st.expectsOtherRollback(r, c):
		return r, Result{Code: CodeConflict, Message: "there is no such rollback"}
	case c.Rollback == nil:
		r.Rollback = nil
		if st.m.level >= format.Resolving {
			r.Modified = st.index // Proxies must acknowledge the newest content again.
		}
	default:
		back := *c.Rollback
		back.Content, back.At = record.NewContent(back.Content.Payload, back.Content.Refs), st.index
		for _, ref := range back.Content.Refs {
			if !st.m.exists.Has(ref) {
				res = Result{Code: CodeMissing, Message: ref.String()}
			}
		}
		if c.Prepare || res.Code != "" {
			r.Prepared = &back.Content
		} else {
			r.Rollback, r.Prepared = &back, nil
		}
	}
	return r, res
}

// expectsOtherRollback reports whether a command ends or replaces a rollback that is not in force.
func (st *step) expectsOtherRollback(r Record, c *RollbackCommand) bool {
	return c.At != 0 && (c.Rollback == nil || st.m.level >= format.HeldEdits) &&
		(r.Rollback == nil || r.Rollback.At != c.At)
}

// recordRollbackChange adds a history entry for a rollback that began, changed or ended. r is the record before the
// change.
func (st *step) recordRollbackChange(r *Record, past Past) error {
	past.Index, past.Key, past.Rollback = st.index, r.Key, st.remembered(r.Rollback)
	return st.append(past)
}

// remembered returns the rollback to store in a history entry: the given one, or nil if the format level does not allow
// rollbacks in the history yet.
func (st *step) remembered(b *Rollback) *Rollback {
	if st.m.level < format.Resolving {
		return nil
	}
	return b
}

// replaceEarlier applies an operation of the kind record.KindEarlier, which replaces a record's rolled-back content or
// its previous content (Prev). The operation's key holds the hash of the content to replace. If neither content has
// that hash any more, nothing changes.
func (st *step) replaceEarlier(p *PutCommand, op Op) error {
	k, hash := op.Key.Replaces()
	r, err := st.get(k)
	if err != nil || r == nil || op.Content == nil || len(op.Content.Payload) > MaxRecord {
		return err
	}
	c, next := record.NewContent(op.Content.Payload, op.Content.Refs), *r
	switch b := r.Rollback; {
	case b != nil && b.Content.Hash == hash:
		back := *b
		back.Content, back.Resolved = c, st.index
		next.Rollback = &back
		if !st.m.live(k, &c) && st.m.live(k, &b.Content) {
			next = *next.withPrev(new(b.Content), b.Index())
		}
		err = st.recordRollbackChange(r, Past{Time: p.Time, Note: "still rolled back", Became: &c})
	case r.Prev != nil && r.Prev.Hash == hash:
		next.Prev, next.PrevAt = &c, st.index
	default:
		return nil
	}
	if err != nil {
		return err
	}
	st.m.unindex(r)
	return st.save(&next)
}
