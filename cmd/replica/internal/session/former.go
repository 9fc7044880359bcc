// SPDX-License-Identifier: Apache-2.0

package session

import (
	"sync"
	"time"
)

// formerLeader remembers the most recent leader other than this replica.
type formerLeader struct {
	mu        sync.Mutex
	name      string
	lastHeard time.Time
}

// set records that the replica id is the leader, and was last heard from the duration quiet ago.
func (f *formerLeader) set(id string, quiet time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.name, f.lastHeard = id, time.Now().Add(-quiet)
}

// id implements shard.Leader.Former.
func (f *formerLeader) id() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.name
}

// lastContact implements shard.Leader.FormerHeard.
func (f *formerLeader) lastContact() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lastHeard
}
