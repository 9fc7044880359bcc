// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/translate/record"
)

// changes are what has happened since the last round.
type changes struct {
	records map[record.Key]bool
	objects map[string]*endpoint.Object
	listed  bool // listed means that objects has all that exist.
}

// inbox collects changes. Nothing else is called under its lock, so the pipeline may use it during a step.
type inbox struct {
	mu       sync.Mutex
	changes                  // The maps are nil unless this replica leads.
	clusters map[string]bool // clusters has all that have had a record since this process began.
	err      error           // err says why the objects cannot be read.
}

func (in *inbox) touch(keys []record.Key) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, k := range keys {
		in.clusters[k.Cluster] = true
		if in.records != nil {
			in.records[k] = true
		}
	}
}

func (in *inbox) observe(objects map[string]*endpoint.Object, all bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if all {
		in.listed = true
		clear(in.objects)
	}
	maps.Copy(in.objects, objects)
}

func (in *inbox) report(err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.err = err
}

func (in *inbox) failure() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.err
}

// wasMember reports whether this process has served a cluster.
func (in *inbox) wasMember(cluster string) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.clusters[cluster]
}

// take returns the changes, and begins to collect the next.
func (in *inbox) take() changes {
	in.mu.Lock()
	defer in.mu.Unlock()
	out := in.changes
	in.changes = changes{records: map[record.Key]bool{}, objects: map[string]*endpoint.Object{}}
	return out
}

// close stops collecting.
func (in *inbox) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.changes, in.err = changes{}, nil
}
