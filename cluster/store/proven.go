package store

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A record's previous content (Prev) is served instead of its newest content (Cur) in two cases:
//
//   - Cur refers to records that do not exist yet. Prev must then be the content that was served last, or proxies would
//     regress to older configuration.
//
//   - Proxies have rejected Cur. Prev must then be a content that they have accepted.
//
// After rapid edits these can be two different contents. So a record also keeps the last accepted content, as Proven.
// When a rejection is stored (as a Pin), Proven becomes Prev.
//
// Only the leader knows which contents proxies have accepted. It adds this to each command as Command.Accepted, so all
// replicas reach the same decision without extra log entries.

// KeepsProven reports whether records of a kind keep the last content that proxies accepted (Record.Proven). That is
// safe only for kinds whose earlier contents are recompiled when a permission, such as a ReferenceGrant, is revoked.
// Secrets keep no such content, because an older secret could restore a revoked password.
func KeepsProven(kind record.Kind) bool {
	return kind == record.KindRoute || kind == record.KindGateway || kind == record.KindListenerSet
}

// acceptedAt returns the log index up to which proxies have accepted the command's i-th record (see Command.Accepted),
// or 0 if it is unknown.
func (st *step) acceptedAt(i int) uint64 {
	if i < len(st.accepted) {
		return st.accepted[i]
	}
	return 0
}

// succeed sets the fallback contents of a record that replaces an old one: Prev, the content served last, and Proven,
// the last content that proxies accepted. The last argument is the log index up to which proxies have accepted the old
// record.
func (st *step) succeed(next, old *Record, accepted uint64) error {
	next.Prev, next.PrevAt = old.Prev, old.PrevAt
	if b := old.Rollback; b != nil { // An operator has rolled back old.Cur, so it must not become Prev.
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
		if ok, err := st.wasServableAt(accepted, &old.Cur, old.Modified); ok || err != nil {
			return err
		}
	}
	proven, at, err := st.lastProvenContent(old, accepted)
	next.Unproven = live || proven != old.Prev
	if next.Unproven {
		next.Proven, next.ProvenAt = proven, at
	}
	return err
}

// lastProvenContent returns the newest content before Cur that proxies have accepted, and the index at which it was
// written. It returns nil if there is none.
func (st *step) lastProvenContent(r *Record, accepted uint64) (_ *Content, at uint64, err error) {
	if !r.Unproven {
		return r.Prev, r.PrevAt, nil
	}
	// A proxy that has received Cur may never have received Prev, so its ACK says nothing about Prev.
	skipped, err := st.wasServableAt(accepted, &r.Cur, r.Modified)
	if err != nil {
		return nil, 0, err
	}
	if !skipped || slices.ContainsFunc(st.m.pinsOf(r.Key), func(p Pin) bool { return p.Hash == r.Cur.Hash }) {
		if ok, err := st.wasServableAt(accepted, r.Prev, r.PrevAt); ok || err != nil {
			return r.Prev, r.PrevAt, err
		}
	}
	return r.Proven, r.ProvenAt, nil
}

// wasServableAt reports whether a content could be served at the given index: it had been written, and all records that
// it refers to existed.
func (st *step) wasServableAt(index uint64, c *Content, writtenAt uint64) (bool, error) {
	if index < writtenAt {
		return false, nil
	}
	for _, ref := range c.Refs {
		if r, err := st.get(ref); err != nil || r == nil || r.Created > index {
			return false, err
		}
	}
	return true, nil
}

// reject stores a pin, which records that proxies have rejected a record's content. It also makes the last content that
// proxies accepted (Proven) the record's previous content (Prev), which is served instead.
//
// If the leader does not know which contents proxies have accepted, Prev is kept, because proxies may have run it for
// months. If they then reject Prev too, Proven replaces it. Without Proven, the next fallback would be a reduced form
// of the record.
func (st *step) reject(p Pin) error {
	r, err := st.get(p.Key)
	if err != nil {
		return err
	}
	if r == nil || !r.Unproven || r.Rollback != nil || !strings.HasPrefix(p.Hash, r.Cur.Hash) {
		return st.pin(p, true)
	}
	if p.Hash != r.Cur.Hash && r.Proven != nil && st.m.pins[p.Key][p.Fleet].Hash == r.Cur.Hash {
		return st.promoteToPrev(r, r.Proven, r.ProvenAt)
	}
	if accepted := st.acceptedAt(0); accepted > 0 {
		proven, at, err := st.lastProvenContent(r, accepted)
		if err == nil && proven != nil {
			err = st.promoteToPrev(r, proven, at)
		}
		if err != nil {
			return err
		}
	}
	return st.pin(p, true)
}

// promoteToPrev stores c as the previous content of a record.
func (st *step) promoteToPrev(r *Record, c *Content, at uint64) error {
	st.m.unindex(r)
	return st.save(r.withPrev(c, at))
}

// withPrev returns a copy of a record with c as Prev and with no Proven content. Rollbacks are kept. c may be nil.
func (r Record) withPrev(c *Content, at uint64) *Record {
	r.Prev, r.PrevAt, r.Unproven, r.Proven, r.ProvenAt = c, at, false, nil, 0
	return &r
}

// without returns a copy of the record without those of its fallback contents (Prev and Proven) that refer to the
// record with the given key.
func (r Record) without(k Key) *Record {
	if r.Proven != nil && slices.Contains(r.Proven.Refs, k) {
		r.Proven, r.ProvenAt = nil, 0
	}
	if r.Prev != nil && slices.Contains(r.Prev.Refs, k) {
		return r.withPrev(r.Proven, r.ProvenAt)
	}
	return &r
}
