// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"maps"

	"github.com/fleetgate/fleetgate/translate/format"
)

// A Writer is the session that writes to a member cluster: statuses, fleets and events.
type Writer struct {
	Session string
	// Epoch is that of the cluster's first shard, whose owner writes. Such a writer outlasts a change of leader.
	Epoch uint64
	// Leads means that the leader has named itself, for as long as it leads. Epoch then counts these occasions.
	Leads bool `json:",omitempty"`
}

// writers holds the writers that a Leader has named.
type writers struct {
	named   map[string]Writer // by cluster; it is replaced, and never changed
	own     uint64            // the last epoch under which this session has named itself
	changed chan struct{}     // nil = nobody waits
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

// nameWriters names the owner of the first shard for each cluster that has a crew, or that the leader reads worse than
// another replica (unread). For all other clusters, and below format.Writers, the leader names itself.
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
		case delegates && crewed[cluster] && owner.Session == "": // Nothing of it is compiled yet.
		case delegates && (crewed[cluster] || unread[cluster] && owner.Session != "" && owner.Session != l.Session):
			next[cluster] = owner
		case before.Leads:
			next[cluster] = before
		default:
			l.writers.own++
			next[cluster] = Writer{Session: l.Session, Epoch: l.writers.own, Leads: true}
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
