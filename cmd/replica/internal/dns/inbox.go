// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/translate/record"
)

// changes holds the store records and the DNSEndpoints that have changed since the Publisher's last round of writes,
// and the answers of name servers that have arrived.
type changes struct {
	records    map[record.Key]bool
	objects    map[string]*endpoint.Object
	isFullList bool // isFullList means that objects is a complete list of the DNSEndpoints.
	replies    []zoneReply
}

// inbox collects changes between two rounds of the Publisher. It calls no other code while it holds its lock, so the
// serving pipeline can add changes in the middle of its own work without a deadlock.
type inbox struct {
	mu           sync.Mutex
	changes                      // The maps are nil unless this replica is the leader.
	seenClusters map[string]bool // every cluster that has had a record since this process started
	readErr      error           // why the DNSEndpoints cannot be read
}

func (in *inbox) addRecords(keys []record.Key) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, k := range keys {
		in.seenClusters[k.Cluster] = true
		if in.records != nil {
			in.records[k] = true
		}
	}
}

func (in *inbox) addObjects(objects map[string]*endpoint.Object, all bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if all {
		in.isFullList = true
		clear(in.objects)
	}
	maps.Copy(in.objects, objects)
}

func (in *inbox) addReplies(replies []zoneReply) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.replies = append(in.replies, replies...)
}

func (in *inbox) setReadError(err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.readErr = err
}

func (in *inbox) readError() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.readErr
}

// hasSeenCluster reports whether this process has ever seen a record of the cluster.
func (in *inbox) hasSeenCluster(cluster string) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.seenClusters[cluster]
}

// takeChanges returns the collected changes, and starts a new collection.
func (in *inbox) takeChanges() changes {
	in.mu.Lock()
	defer in.mu.Unlock()
	out := in.changes
	in.changes = changes{records: map[record.Key]bool{}, objects: map[string]*endpoint.Object{}}
	return out
}

// close discards the collected changes and the read error. No changes are collected until the next takeChanges.
func (in *inbox) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.changes, in.readErr = changes{}, nil
}
