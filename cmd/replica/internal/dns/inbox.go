// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/translate/record"
)

// changes holds the records and DNSEndpoints that have changed since the last round.
type changes struct {
	records map[record.Key]bool
	objects map[string]*endpoint.Object
	listed  bool // listed means that objects is a complete list of the DNSEndpoints.
}

// inbox collects changes between rounds. It calls no other code while it holds its lock, so the pipeline may use it in
// the middle of a step.
type inbox struct {
	mu       sync.Mutex
	changes                  // The maps are nil unless this replica leads.
	clusters map[string]bool // every cluster that has had a record since this process started
	err      error           // why the DNSEndpoints cannot be read
}

func (in *inbox) addRecords(keys []record.Key) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, k := range keys {
		in.clusters[k.Cluster] = true
		if in.records != nil {
			in.records[k] = true
		}
	}
}

func (in *inbox) addObjects(objects map[string]*endpoint.Object, all bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if all {
		in.listed = true
		clear(in.objects)
	}
	maps.Copy(in.objects, objects)
}

func (in *inbox) setReadError(err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.err = err
}

func (in *inbox) readError() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.err
}

// wasMember reports whether this process has ever seen a record of the cluster.
func (in *inbox) wasMember(cluster string) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.clusters[cluster]
}

// takeChanges returns the collected changes, and starts a new collection.
func (in *inbox) takeChanges() changes {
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
