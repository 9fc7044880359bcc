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

// A ticket orders the epochs that a session sees, and the lists that it begins, of one cluster. The first is 1.
type ticket uint64

// relisting is a list of a place that controllers wait for. The mutex of its cache guards it.
type relisting struct {
	wanted  ticket // it must begin after this one was given out
	failure error  // of the last attempt
	stop    func()
}

// nextTicket returns the ticket of an epoch that the session has just seen.
func (c *cache) nextTicket() ticket {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tickets++
	return c.tickets
}

// relist has a place listed after a ticket was given out, unless that has happened or is about to. One list serves all
// shards of a cluster that move together.
func (m *Manager) relist(c *cache, cluster string, place record.Place, after ticket) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.relistings[place]; r != nil {
		r.wanted = max(r.wanted, after)
		return
	}
	if c.listed[place] >= after || place != whole && m.cfg.Relist == nil {
		return
	}
	ctx, stop := context.WithCancel(m.life)
	c.relistings[place] = &relisting{wanted: after, stop: stop}
	m.listing.Go(func() {
		defer stop()
		m.keepListing(ctx, c, cluster, place)
	})
}

// keepListing lists a place until no controller needs a newer list. It goes on if the shards have left, so that they do
// not return to a session that would fail again.
func (m *Manager) keepListing(ctx context.Context, c *cache, cluster string, place record.Place) {
	backoff := retry.Backoff{First: 100 * time.Millisecond, Longest: 2 * time.Second}
	for {
		c.mu.Lock()
		covers := c.tickets
		c.mu.Unlock()
		var err error
		if place == whole {
			err = m.cfg.CatchUp(ctx, cluster, nil)
		} else {
			err = m.cfg.Relist(ctx, cluster, place)
		}
		if !c.recordList(place, covers, err, ctx.Err() != nil) {
			return
		}
		if err != nil {
			sleep(ctx, backoff.Next())
		}
	}
}

// recordList notes the result of a list, and reports whether another one must follow.
func (c *cache) recordList(place record.Place, covers ticket, err error, stopped bool) (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.relistings[place]
	r.failure = err
	if err == nil {
		c.listed = maps.Clone(c.listed)
		c.listed[place] = covers
		for s := range c.subs {
			s.signal()
		}
	}
	if stopped || c.listed[place] >= r.wanted {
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

// failure returns why a source without marks cannot catch up, or nil.
func (c *cache) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.relistings[whole]; r != nil {
		return r.failure
	}
	return nil
}

// IsUnproven reports whether the source of a cluster has no marks, and has failed to catch up (Config.CatchUp).
func (m *Manager) IsUnproven(cluster string) bool { return m.peek(cluster).failure() != nil }

// waiting says for which kinds a controller has been holding records.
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

// waits returns a problem for each cluster in which changes have been waiting for a watermark. The caller holds mu.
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
		case what == string(whole):
			what = "objects, so it changes nothing"
		default:
			what = "objects of the kinds " + what + ", so the changes that depend on them wait"
		}
		out = append(out, Problem{Cluster: name, File: "cluster " + name,
			Message: "this replica may not have the newest " + what + ". Check its access to the cluster"})
	}
	return out
}
