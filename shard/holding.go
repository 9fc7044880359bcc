// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"maps"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A source that holds back deletions still reaches watermarks by revision, although it keeps objects that the cluster
// no longer has. That is correct if the shard's last writer also had those objects. But a session that was cut off may
// hold deletions that the writer saw one by one, and has committed. Such a copy is outdated: it stays behind the
// watermark until the hold ends, and the leader moves the shards to a reader that is up to date.
//
// The hold is not released, because marks cannot tell whether the changes that the session missed were those deletions.

// withExact returns the last mark with a Sum for each place, given the new marks of a source.
func withExact(exact, marks record.Marks) record.Marks {
	out := make(record.Marks, len(exact))
	maps.Copy(out, exact)
	for place, m := range marks {
		if m.Sum != 0 {
			out[place] = m
		}
	}
	return out
}

// isOutdated reports whether the cache may keep objects whose deletion the writer of a watermark has committed.
func (e extent) isOutdated(place record.Place, want record.Mark) bool {
	own := e.marks[place]
	before, known := e.exact[place]
	// Deletions of EndpointSlices are never held. Their mark lacks a Sum only when the cluster is at its size limit.
	kind, _ := place.Split()
	holds := known && own.Sum == 0 && own.Revision != 0 && kind != "EndpointSlice"
	// With Ahead, the writer may have committed some deletions while it was still checking others.
	writerHeld := want.Sum == 0 && want.Ahead == 0
	return holds && !writerHeld && want != unknownWatermark && !before.Covers(want)
}

// noteOutdated records a watermark that shows the cache to be outdated. The record outlasts the ownership of the shard,
// so that the leader does not give the shard back.
func (c *cache) noteOutdated(place record.Place, want record.Mark) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outdatedBy[place] = want
}

// marksForLeader returns the marks of a view. Where the view is outdated, it returns the marks from before the hold, so
// that the leader sees the session lag.
func (c *cache) marksForLeader(view extent) record.Marks {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.outdatedBy, func(place record.Place, want record.Mark) bool {
		return !view.isOutdated(place, want)
	})
	out := maps.Clone(view.marks)
	for place := range c.outdatedBy {
		out[place] = view.exact[place]
	}
	return out
}
