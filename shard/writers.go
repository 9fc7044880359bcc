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
	// Leads means that the Raft leader has made itself the writer, for as long as it stays leader. Epoch is then the
	// number of times that the leader has assigned itself.
	Leads bool `json:",omitempty"`
}

// writers holds the writers that a Leader has assigned.
type writers struct {
	named               map[string]Writer // by cluster; the map is replaced, never modified
	selfAssignmentEpoch uint64            // the epoch of this session's last self-assignment
	changed             chan struct{}     // closed on a change; nil if nobody is waiting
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

// nameWriters assigns a writer to each member cluster. The owner of the cluster's first shard becomes the writer in two
// cases: only designated replicas read the cluster, or another replica has a more recent view of the cluster than the
// leader. The argument holds the clusters of the second case. For all other clusters, and at format levels below
// format.Writers, the leader assigns itself.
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
			l.writers.selfAssignmentEpoch++
			next[cluster] = Writer{Session: l.Session, Epoch: l.writers.selfAssignmentEpoch, Leads: true}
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
