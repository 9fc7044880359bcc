package shard

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/retry"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A ticket is a logical timestamp, starting at 1. For one cluster, tickets tell whether a session started a list
// request before or after it saw a shard's epoch.
type ticket uint64

// relisting is a pending request to list one record.Place again. Controllers wait for the list. The mutex of the cache
// guards the fields.
type relisting struct {
	minTicket ticket // the list must start after this ticket was issued
	lastErr   error  // error of the last attempt
	stop      func()
}

// nextTicket issues a ticket for a shard epoch that the session has just seen.
func (c *cache) nextTicket() ticket {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tickets++
	return c.tickets
}

// requestRelist ensures that a place is listed after the given ticket was issued. It starts no new list if a suitable
// list has finished or is pending. So one list serves all shards of a cluster that move together.
func (m *Manager) requestRelist(c *cache, cluster string, place record.Place, after ticket) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.relistings[place]; r != nil {
		r.minTicket = max(r.minTicket, after)
		return
	}
	if c.listed[place] >= after || place != wholeSource && m.cfg.Relist == nil {
		return
	}
	ctx, stop := context.WithCancel(m.life)
	c.relistings[place] = &relisting{minTicket: after, stop: stop}
	m.listing.Go(func() {
		defer stop()
		m.relistLoop(ctx, c, cluster, place)
	})
}

// relistLoop lists a place until no controller needs a newer list. It continues even if the shards have moved away, so
// that they do not return to a session that would fail again.
func (m *Manager) relistLoop(ctx context.Context, c *cache, cluster string, place record.Place) {
	backoff := retry.Backoff{First: 100 * time.Millisecond, Longest: 2 * time.Second}
	for {
		c.mu.Lock()
		covers := c.tickets
		c.mu.Unlock()
		var err error
		if place == wholeSource {
			err = m.cfg.CatchUp(ctx, cluster, nil)
		} else {
			err = m.cfg.Relist(ctx, cluster, place)
		}
		if !c.recordListResult(place, covers, err, ctx.Err() != nil) {
			return
		}
		if err != nil {
			sleep(ctx, backoff.Next())
		}
	}
}

// recordListResult records the result of a list request, and reports whether another request must follow.
func (c *cache) recordListResult(place record.Place, covers ticket, err error, stopped bool) (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.relistings[place]
	r.lastErr = err
	if err == nil {
		c.listed = maps.Clone(c.listed)
		c.listed[place] = covers
		for s := range c.subs {
			s.signal()
		}
	}
	if stopped || c.listed[place] >= r.minTicket {
		delete(c.relistings, place)
		return false
	}
	return true
}

func (c *cache) stopListing() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.relistings {
		r.stop()
	}
}

// failure returns the error that keeps a source without marks from catching up, or nil.
func (c *cache) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.relistings[wholeSource]; r != nil {
		return r.lastErr
	}
	return nil
}

// IsUnproven reports whether the source of a cluster provides no marks and has failed to catch up (Config.CatchUp).
func (m *Manager) IsUnproven(cluster string) bool { return m.peek(cluster).failure() != nil }

// waiting records the kinds whose watermarks a controller is waiting for, and when the wait began.
type waiting struct {
	kinds []string
	since time.Time
}

func (c *Controller) setWaiting(kinds []string, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting.kinds) == 0 {
		c.waiting.since = now
	}
	c.waiting.kinds = kinds
	c.followsMarks.Store(len(kinds) > 0)
}

// waits returns a problem for each cluster in which changes have been waiting for a watermark. The caller must hold mu.
func (m *Manager) waits() (out []Problem) {
	kinds := map[string][]string{}
	for _, r := range m.running {
		r.ctl.mu.Lock()
		if w := r.ctl.waiting; len(w.kinds) > 0 && time.Since(w.since) >= worseFor {
			kinds[r.shard.Cluster] = append(kinds[r.shard.Cluster], w.kinds...)
		}
		r.ctl.mu.Unlock()
	}
	for _, name := range slices.Sorted(maps.Keys(m.caches)) {
		what := strings.Join(slices.Compact(slices.Sorted(slices.Values(kinds[name]))), ", ")
		switch err := m.caches[name].failure(); {
		case err != nil:
			what = fmt.Sprintf("objects, so it changes nothing: %v", err)
		case kinds[name] == nil:
			continue
		case what == string(wholeSource):
			what = "objects, so it changes nothing"
		default:
			what = "objects of the kinds " + what + ", so the changes that depend on them wait"
		}
		out = append(out, Problem{Cluster: name, File: "cluster " + name,
			Message: "this replica may not have the newest " + what + ". Check its access to the cluster"})
	}
	return out
}
