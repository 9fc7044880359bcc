// SPDX-License-Identifier: Apache-2.0

package session

import (
	"sync"
	"time"
)

// formerLeader is the last leader that was another replica.
type formerLeader struct {
	mu   sync.Mutex
	name string
	last time.Time
}

// set records that a replica leads, and has been quiet for some time.
func (f *formerLeader) set(id string, quiet time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.name, f.last = id, time.Now().Add(-quiet)
}

// id implements shard.Leader.Former.
func (f *formerLeader) id() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.name
}

// heard implements shard.Leader.FormerHeard.
func (f *formerLeader) heard() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last
}
