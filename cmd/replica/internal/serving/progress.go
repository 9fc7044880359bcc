// SPDX-License-Identifier: Apache-2.0

package serving

import (
	"sync/atomic"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// progress tells the age of a replica how far its pipeline is. It takes no lock, since a stuck step holds them.
type progress struct {
	index   atomic.Uint64 // of the last event whose step has ended
	loading atomic.Int32  // number of first assemblies in progress
}

// whileLoading runs the first assembly of something that was on the disk at the start. Steps may wait for it, which
// does not make the replica older.
func (p *progress) whileLoading(assemble func()) {
	p.loading.Add(1)
	defer p.loading.Add(-1)
	assemble()
}

// served implements standing.Monitor.Served.
func (p *progress) served(db *store.Store) uint64 {
	if p.loading.Load() > 0 {
		return db.Applied()
	}
	return p.index.Load()
}
