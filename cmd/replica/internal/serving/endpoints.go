package serving

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// EndpointKinds are the kinds of objects from which endpoints are compiled.
var EndpointKinds = append(kinds.Names(kinds.OwnEndpoints), "EndpointSlice")

// EdgeEndpoints keeps the endpoints of an edge replica's cluster up to date, whether or not the group is reachable. It
// recompiles each endpoints record in the store from the cluster's current objects. It serves the result in place of
// the stored version, in the same way as uncommitted endpoints (ahead.go). While the replica's own watches are down, it
// serves the endpoints that the group has sent since the watches last delivered a change.
type EdgeEndpoints struct {
	// IsConnected reports whether the cluster's changes reach this replica. Nil means that they always do. It must be
	// set before Run.
	IsConnected func() bool
	// LastContact is like Config.Heard, for this cluster. It must be set before Run.
	LastContact func(context.Context) time.Time

	cluster string
	db      *store.Store
	pipe    *Pipeline

	mu       sync.Mutex
	compiler *translate.Compiler
	// synced is true once the cluster has been read completely. Until then, an object that was not seen may still
	// exist.
	synced            bool
	comparedWithStore bool                // all endpoints in the store were compared with the cluster
	overriddenKeys    map[record.Key]bool // endpoints that differ, or once differed, from the stored version
	// newerInStore holds the endpoints records that the Raft group changed after this replica last saw a change to them
	// in the cluster.
	newerInStore    map[record.Key]bool
	servedFromStore map[record.Key]bool // endpoints served from the store until this replica has caught up
	disconnectedAt  time.Time           // when updateFallbackToStore last found this replica disconnected
	needsProbe      bool                // newerInStore has grown since the last updateFallbackToStore
	lastUpdateSeq   uint64
}

// NewEdgeEndpoints returns the EdgeEndpoints for an edge replica's cluster and pipeline.
func NewEdgeEndpoints(cluster string, pipe *Pipeline) *EdgeEndpoints {
	o := &EdgeEndpoints{cluster: cluster, db: pipe.db, pipe: pipe, overriddenKeys: map[record.Key]bool{},
		newerInStore: map[record.Key]bool{}, servedFromStore: map[record.Key]bool{},
		compiler: translate.New(translate.Config{Cluster: cluster, SlicesFollow: true, Level: edgeFormatLevel(pipe.db),
			Owns: func(string) bool { return true }})}
	pipe.confirmState.edgeEndpoints.Store(o)
	return o
}

// edgeFormatLevel returns the format level at which an edge replica compiles endpoints. Below format.Overflowing, an
// edge replica's store does not record the group's level.
func edgeFormatLevel(db *store.Store) int { return max(db.Level(), format.Overflowing-1) }

// recompileAtStoreLevel recompiles the endpoints at the store's format level, which may have risen.
func (o *EdgeEndpoints) recompileAtStoreLevel() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.serveLocalEndpoints(writtenRecordKeys(o.compiler.SetLevel(edgeFormatLevel(o.db))))
}

// isCurrent reports whether the served endpoints reflect the cluster's current objects.
func (o *EdgeEndpoints) isCurrent() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.synced && o.comparedWithStore
}

// Observe applies the cluster's events, and serves the endpoints that they change.
func (o *EdgeEndpoints) Observe(events []event.Event, synced bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	changed := writtenRecordKeys(o.compiler.Apply(events))
	if synced && !o.synced {
		o.synced, changed = true, slices.Collect(maps.Keys(o.compiler.Records()))
	}
	for _, k := range changed {
		delete(o.newerInStore, k)
		delete(o.servedFromStore, k)
	}
	o.serveLocalEndpoints(changed)
}

func writtenRecordKeys(out translate.Output) (keys []record.Key) {
	for _, put := range out.Puts {
		keys = append(keys, put.Key)
	}
	return keys
}

// Run follows the store until ctx is done. A change in the store may require different endpoints records, or may bring
// newer endpoints from the group.
func (o *EdgeEndpoints) Run(ctx context.Context) error {
	events, cancel := o.db.Subscribe()
	defer cancel()
	tick := loop.After(time.Second)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
			o.updateFallbackToStore()
			tick = loop.After(time.Second)
		case <-o.pipe.rebuilt: // This also fires at startup.
			o.recompileAtStoreLevel()
			if err := o.compareAllStoredEndpoints(); err != nil {
				return err
			}
		case e, ok := <-events:
			if !ok {
				return nil
			}
			if err := o.pipe.Await(ctx, e.Index); err != nil {
				return nil // ctx is done
			}
			if e.LevelRaised {
				o.recompileAtStoreLevel()
			}
			o.compareChanges(e.Changes)
		}
	}
}

// compareAllStoredEndpoints compares all endpoints in the store with the cluster's endpoints.
func (o *EdgeEndpoints) compareAllStoredEndpoints() error {
	var all []store.Change
	_, err := o.db.SnapshotCluster(o.cluster, func(c store.Change) error {
		if c.Key.Kind == record.KindEndpoints {
			all = append(all, store.Change{Key: c.Key, Record: c.Record})
		}
		return nil
	})
	// Pass false: the stored endpoints are not known to be recent, because the Raft group may not have read the cluster
	// for days.
	o.compareWithCluster(all, false)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.comparedWithStore = true
	return err
}

// compareChanges compares the endpoints records among changes with the cluster's endpoints.
func (o *EdgeEndpoints) compareChanges(changes []store.Change) { o.compareWithCluster(changes, true) }

// compareWithCluster implements compareAllStoredEndpoints and compareChanges. The last argument is true if the group
// has just changed the records, so that they may be newer than this replica's view of the cluster.
func (o *EdgeEndpoints) compareWithCluster(changes []store.Change, justChanged bool) {
	needed := map[record.Key]bool{}
	for _, c := range changes {
		if c.Key.Kind == record.KindEndpoints && c.Key.Cluster == o.cluster {
			needed[c.Key] = c.Record != nil
		}
	}
	if len(needed) == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.compiler.UpdateReferenced(needed)
	for k, exists := range needed {
		delete(o.newerInStore, k)
		if justChanged && exists && o.synced && o.comparedWithStore {
			o.newerInStore[k], o.needsProbe = true, true
		}
	}
	o.serveLocalEndpoints(slices.Collect(maps.Keys(needed)))
}

func (o *EdgeEndpoints) isDisconnected() bool { return o.IsConnected != nil && !o.IsConnected() }

// updateFallbackToStore serves the group's version of the endpoints in newerInStore while this replica is disconnected
// from its cluster. The watches resume a moment after the replica has reconnected. So it serves the locally compiled
// version again once they deliver a change of it, or else after handBackAfter.
func (o *EdgeEndpoints) updateFallbackToStore() {
	deaf := o.isDisconnected()
	o.mu.Lock()
	defer o.mu.Unlock()
	// The group has seen changes that this replica has not, so its watches may be dead. Calling LastContact makes the
	// source probe them at once; the canceled context avoids waiting for the result.
	if o.needsProbe && len(o.newerInStore) > 0 && o.LastContact != nil {
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		o.LastContact(ended)
	}
	o.needsProbe = false
	var keys map[record.Key]bool
	if deaf {
		keys, o.disconnectedAt = o.newerInStore, time.Now()
	} else if time.Since(o.disconnectedAt) >= handBackAfter {
		keys, o.servedFromStore = o.servedFromStore, map[record.Key]bool{}
	}
	o.serveLocalEndpoints(slices.Collect(maps.Keys(keys)))
}

// serveLocalEndpoints serves the locally compiled version of each endpoints record in keys, if it differs from the
// stored version. While this replica is disconnected from its cluster, the records in newerInStore are served from the
// store instead. The caller holds mu.
func (o *EdgeEndpoints) serveLocalEndpoints(keys []record.Key) {
	if !o.synced {
		return
	}
	var out []shard.EndpointUpdate
	deaf := o.isDisconnected()
	for _, k := range keys {
		put, ok := o.compiler.Record(k)
		if k.Kind != record.KindEndpoints || !ok {
			continue
		}
		stored, err := o.db.Get(k)
		if err != nil || stored == nil {
			delete(o.overriddenKeys, k)
			continue
		}
		if o.compiler.Unknown(k) { // This replica may lack the permission to read an optional kind.
			put.Payload = stored.Cur.Payload
		}
		if o.newerInStore[k] && (deaf || o.servedFromStore[k]) {
			put.Payload, o.servedFromStore[k] = stored.Cur.Payload, true
		}
		if record.Equal(stored.Cur.Payload, put.Payload) {
			delete(o.newerInStore, k)
			if !o.overriddenKeys[k] {
				continue
			}
		}
		o.overriddenKeys[k] = true
		o.lastUpdateSeq++
		out = append(out, shard.EndpointUpdate{Key: k, Epoch: o.pipe.shardEpochOf(k), Seq: o.lastUpdateSeq,
			After:   math.MaxUint64,
			Payload: put.Payload})
	}
	if len(out) > 0 {
		o.pipe.TakeUncommitted(out)
	}
}
