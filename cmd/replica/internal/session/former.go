// SPDX-License-Identifier: Apache-2.0

package session

import (
	"sync"
	"time"
)

// formerLeader remembers the most recent leader other than this replica.
type formerLeader struct {
	mu            sync.Mutex
	replicaID     string
	lastContactAt time.Time
}

// set records the ID of the current leader, and how long ago this replica last heard from it.
func (f *formerLeader) set(id string, sinceContact time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.replicaID, f.lastContactAt = id, time.Now().Add(-sinceContact)
}

// id implements shard.Leader.Former.
func (f *formerLeader) id() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.replicaID
}

// lastContact implements shard.Leader.FormerHeard.
func (f *formerLeader) lastContact() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lastContactAt
}
