// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"time"
)

// backlog holds the hostnames whose objects differ from the desired ones.
type backlog struct {
	pending map[*host]bool
	failed  map[*host]error     // failed has the pending ones whose last write has failed.
	unread  map[*host]bool      // unread has those whose objects external-dns has not read.
	held    map[*host]time.Time // held has the time before which each is not written.
	// lanes has the new hostnames, and all others. They take turns, so that a drain and new routes do not block each
	// other. They may contain hostnames that are held, or no longer pending.
	lanes  [2][]*host
	queued map[*host]bool // queued has those in lanes.
}

func newBacklog() backlog {
	return backlog{pending: map[*host]bool{}, failed: map[*host]error{}, unread: map[*host]bool{},
		held: map[*host]time.Time{}, queued: map[*host]bool{}}
}

func (b *backlog) setPending(h *host, pending bool) {
	delete(b.unread, h)
	if h.object != nil && !h.object.Read {
		b.unread[h] = true
	}
	if !pending {
		delete(b.pending, h)
		delete(b.failed, h)
		return
	}
	b.pending[h] = true
	b.enqueue(h)
}

func (b *backlog) enqueue(h *host) {
	if b.queued[h] || !b.pending[h] {
		return
	}
	lane := &b.lanes[0]
	if h.object != nil {
		lane = &b.lanes[1]
	}
	*lane, b.queued[h] = append(*lane, h), true
}

// hold puts off the next write of a hostname. It never extends a delay, so that constant changes cannot block a drain.
func (b *backlog) hold(h *host, until time.Time) {
	if _, held := b.held[h]; !held {
		b.held[h] = until
	}
}

// next removes and returns at most n hostnames that are due.
func (b *backlog) next(n int, now time.Time) (out []*host) {
	maps.DeleteFunc(b.held, func(h *host, until time.Time) bool {
		if now.Before(until) {
			return false
		}
		b.enqueue(h)
		return true
	})
	for turn := 0; len(out) < n && len(b.queued) > 0; turn++ {
		lane := &b.lanes[turn%2]
		if len(*lane) == 0 {
			continue
		}
		h := (*lane)[0]
		*lane = (*lane)[1:]
		delete(b.queued, h)
		if _, held := b.held[h]; b.pending[h] && !held {
			out = append(out, h)
		}
	}
	return out
}
