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

// A ticket is a logical timestamp, starting at 1, from a counter that a session keeps for each member cluster. The
// session increments the counter when it sees a new ownership epoch of a shard, and reads the counter before it starts
// a Kubernetes list request. Comparing the two values tells whether the request started after the session saw the
// epoch.
type ticket uint64

// relisting is a pending request to list the objects of one record.Place (a kind, possibly in one namespace) again.
// Controllers wait for the result. cache.mu guards the fields.
type relisting struct {
	earliestStart ticket // the list request must start at or after this logical time
	lastErr       error  // error of the last attempt
	stop          func()
}

// nextTicket increments and returns the cluster's logical time. The session calls it when it sees a new epoch of a
// shard.
func (c *cache) nextTicket() ticket {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tickets++
	return c.tickets
}

// requestRelist ensures that a list request for the objects of a record.Place starts at or after the given logical
// time. It starts no new request if a suitable one has finished or is pending. So when several shards of a cluster move
// to this session together, one request serves them all.
func (m *Manager) requestRelist(c *cache, cluster string, place record.Place, after ticket) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.relistings[place]; r != nil {
		r.earliestStart = max(r.earliestStart, after)
		return
	}
	if c.listed[place] >= after || place != allObjectsOfSource && m.cfg.Relist == nil {
		return
	}
	ctx, stop := context.WithCancel(m.life)
	c.relistings[place] = &relisting{earliestStart: after, stop: stop}
	m.listing.Go(func() {
		defer stop()
		m.relistLoop(ctx, c, cluster, place)
	})
}

// relistLoop lists the objects of one kind, possibly in one namespace, until a request succeeds that started late
// enough for every waiting controller. It keeps retrying even after the shards have moved to other sessions. This
// session thus keeps reporting the failure, and the leader does not give the shards back to it.
func (m *Manager) relistLoop(ctx context.Context, c *cache, cluster string, place record.Place) {
	backoff := retry.Backoff{First: 100 * time.Millisecond, Longest: 2 * time.Second}
	for {
		c.mu.Lock()
		covers := c.tickets
		c.mu.Unlock()
		var err error
		if place == allObjectsOfSource {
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

// recordListResult records the result of a list request, and reports whether another request must follow. covers is the
// logical time at which the request started.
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
	if stopped || c.listed[place] >= r.earliestStart {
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

// failure returns the error of the last failed Config.CatchUp call while that call is being retried, and nil otherwise.
// Only sources that provide no record.Marks, such as directories, use the call.
func (c *cache) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.relistings[allObjectsOfSource]; r != nil {
		return r.lastErr
	}
	return nil
}

// IsUnproven reports whether this replica cannot confirm that it has the newest objects of a cluster: the cluster's
// source provides no record.Marks, and Config.CatchUp has failed.
func (m *Manager) IsUnproven(cluster string) bool { return m.peek(cluster).failure() != nil }

// waiting records the kinds whose watermarks a controller is waiting for, and when the wait began.
type waiting struct {
	kinds []string
	since time.Time
}

func (c *Controller) setAwaitedKinds(kinds []string, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting.kinds) == 0 {
		c.waiting.since = now
	}
	c.waiting.kinds = kinds
	c.followsMarks.Store(len(kinds) > 0)
}

// waits returns a problem for each cluster in which a controller has been waiting for a watermark for at least
// worseFor, or whose source has failed to catch up. The caller must hold mu.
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
		case what == string(allObjectsOfSource):
			what = "objects, so it changes nothing"
		default:
			what = "objects of the kinds " + what + ", so the changes that depend on them wait"
		}
		out = append(out, Problem{Cluster: name, File: "cluster " + name,
			Message: "this replica may not have the newest " + what + ". Check its access to the cluster"})
	}
	return out
}
