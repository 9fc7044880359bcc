// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"maps"

	"github.com/fleetgate/fleetgate/translate/format"
)

// A Writer is the session that writes statuses, fleets and events to a member cluster.
type Writer struct {
	Session string
	// Epoch is the epoch of the cluster's first shard, if that shard's owner is the writer. The owner remains the
	// writer when the leader changes.
	Epoch uint64
	// Leads means that the leader has assigned itself, for as long as it leads. Epoch then counts the leader's
	// self-assignments.
	Leads bool `json:",omitempty"`
}

// writers holds the writers that a Leader has assigned.
type writers struct {
	named    map[string]Writer // by cluster; the map is replaced, never modified
	ownEpoch uint64            // the epoch of this session's last self-assignment
	changed  chan struct{}     // closed on a change; nil if nobody is waiting
}

// Writers returns the writers by cluster, and a channel that is closed when they change. The map must not be modified.
func (l *Leader) Writers() (map[string]Writer, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writers.changed == nil {
		l.writers.changed = make(chan struct{})
	}
	return l.writers.named, l.writers.changed
}

// nameWriters assigns a writer to each cluster. The owner of the first shard becomes the writer if the cluster has
// assigned readers, or if another replica reads the cluster better than the leader does (unread). For all other
// clusters, and below format.Writers, the leader assigns itself.
func (l *Leader) nameWriters(unread map[string]bool) {
	owners, crewed := map[string]Writer{}, map[string]bool{}
	if l.Watched != nil {
		large := l.hasCrews()
		for _, cluster := range l.Watched() {
			owners[cluster], crewed[cluster] = Writer{}, large
		}
	}
	_, shards := l.Store.Table()
	for _, r := range shards {
		if r.From == 0 {
			owners[r.Cluster] = Writer{Session: r.Owner, Epoch: r.Epoch}
		}
	}
	delegates := l.Store.Level() >= format.Writers
	l.mu.Lock()
	defer l.mu.Unlock()
	next := make(map[string]Writer, len(owners))
	for cluster, owner := range owners {
		switch before := l.writers.named[cluster]; {
		case delegates && crewed[cluster] && owner.Session == "": // Nothing in the cluster is compiled yet.
		case delegates && (crewed[cluster] || unread[cluster] && owner.Session != "" && owner.Session != l.Session):
			next[cluster] = owner
		case before.Leads:
			next[cluster] = before
		default:
			l.writers.ownEpoch++
			next[cluster] = Writer{Session: l.Session, Epoch: l.writers.ownEpoch, Leads: true}
		}
	}
	if maps.Equal(next, l.writers.named) {
		return
	}
	l.writers.named = next
	if l.writers.changed != nil {
		close(l.writers.changed)
		l.writers.changed = nil
	}
}
