package store

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Prev stands in for Cur in two cases. While Cur waits for other records, it must be the content that was served last,
// or proxies would go back in time. Once proxies reject Cur, it must be one that they have accepted. After quick edits
// these are two different contents, so a record keeps the second as Proven, and a pin makes it Prev.
//
// Only the leader knows what proxies have accepted. It writes that into the commands (Command.Accepted), so all
// replicas decide alike without further entries in the log.

// KeepsProven reports whether the records of a kind keep a proven content. These are the kinds whose earlier contents
// lose what no grant allows any more. An older secret could bring back a revoked password.
func KeepsProven(kind record.Kind) bool {
	return kind == record.KindRoute || kind == record.KindGateway || kind == record.KindListenerSet
}

// acceptedAt returns Command.Accepted for one of the command's records, 0 = nothing is known.
func (st *step) acceptedAt(i int) uint64 {
	if i < len(st.accepted) {
		return st.accepted[i]
	}
	return 0
}

// succeed sets the earlier contents of next, which replaces old. Proxies have accepted the index accepted.
func (st *step) succeed(next, old *Record, accepted uint64) error {
	next.Prev, next.PrevAt = old.Prev, old.PrevAt
	if b := old.Rollback; b != nil { // Cur is what an operator does not want
		if b.Resolved == 0 || st.m.live(old.Key, &b.Content) {
			next.Prev, next.PrevAt = new(b.Content), b.Index()
		}
		return nil
	}
	live := st.m.live(old.Key, &old.Cur)
	if live {
		next.Prev, next.PrevAt = new(old.Cur), old.Modified
	}
	if st.m.level < format.Proven || !KeepsProven(old.Key.Kind) {
		return nil
	}
	if live {
		if ok, err := st.servedAt(accepted, &old.Cur, old.Modified); ok || err != nil {
			return err
		}
	}
	proven, at, err := st.provenBefore(old, accepted)
	next.Unproven = live || proven != old.Prev
	if next.Unproven {
		next.Proven, next.ProvenAt = proven, at
	}
	return err
}

// provenBefore returns the newest content before Cur that proxies have accepted, and the index at which it was
// written. It returns nil if there is none.
func (st *step) provenBefore(r *Record, accepted uint64) (_ *Content, at uint64, err error) {
	if !r.Unproven {
		return r.Prev, r.PrevAt, nil
	}
	// A proxy that has been served Cur may have skipped Prev.
	skipped, err := st.servedAt(accepted, &r.Cur, r.Modified)
	if err != nil {
		return nil, 0, err
	}
	if !skipped || slices.ContainsFunc(st.m.pinsOf(r.Key), func(p Pin) bool { return p.Hash == r.Cur.Hash }) {
		if ok, err := st.servedAt(accepted, r.Prev, r.PrevAt); ok || err != nil {
			return r.Prev, r.PrevAt, err
		}
	}
	return r.Proven, r.ProvenAt, nil
}

// servedAt reports whether a content had been written by an index, and waited for no other record any more.
func (st *step) servedAt(index uint64, c *Content, written uint64) (bool, error) {
	if index < written {
		return false, nil
	}
	for _, ref := range c.Refs {
		if r, err := st.get(ref); err != nil || r == nil || r.Created > index {
			return false, err
		}
	}
	return true, nil
}

// reject pins a record, and makes its proven content the one that stands in for the rejected one.
//
// If the leader knows nothing of what proxies have accepted, Prev stays, because they may have run it for months. If
// they then reject Prev too, Proven takes its place instead of a reduced form.
func (st *step) reject(p Pin) error {
	r, err := st.get(p.Key)
	if err != nil {
		return err
	}
	if r == nil || !r.Unproven || r.Rollback != nil || !strings.HasPrefix(p.Hash, r.Cur.Hash) {
		return st.pin(p, true)
	}
	if p.Hash != r.Cur.Hash && r.Proven != nil && st.m.pins[p.Key][p.Fleet].Hash == r.Cur.Hash {
		return st.promote(r, r.Proven, r.ProvenAt)
	}
	if accepted := st.acceptedAt(0); accepted > 0 {
		proven, at, err := st.provenBefore(r, accepted)
		if err == nil && proven != nil {
			err = st.promote(r, proven, at)
		}
		if err != nil {
			return err
		}
	}
	return st.pin(p, true)
}

// promote stores a content as the previous version of a record.
func (st *step) promote(r *Record, c *Content, at uint64) error {
	st.m.unindex(r)
	return st.save(r.withPrev(c, at))
}

// withPrev returns a copy of a record whose only earlier content, apart from rollbacks, is c. c may be nil.
func (r Record) withPrev(c *Content, at uint64) *Record {
	r.Prev, r.PrevAt, r.Unproven, r.Proven, r.ProvenAt = c, at, false, nil, 0
	return &r
}

// without returns a copy of a record that lacks the earlier contents that refer to k.
func (r Record) without(k Key) *Record {
	if r.Proven != nil && slices.Contains(r.Proven.Refs, k) {
		r.Proven, r.ProvenAt = nil, 0
	}
	if r.Prev != nil && slices.Contains(r.Prev.Refs, k) {
		return r.withPrev(r.Proven, r.ProvenAt)
	}
	return &r
}
