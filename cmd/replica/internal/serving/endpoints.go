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

// OwnEndpoints keeps the endpoints of an edge replica's cluster up to date, whether or not the group can be reached. It
// compiles the endpoints that the store contains from the current objects of the cluster, and serves the result instead
// of the stored version, in the same way as uncommitted endpoints (ahead.go). While its own watches deliver nothing,
// it serves the endpoints that the group has sent since they last did.
type OwnEndpoints struct {
	// Hears reports whether the changes of the cluster reach this replica; nil = they always do. It must be set before
	// Run.
	Hears func() bool
	// Heard is Config.Heard for the cluster. It must be set before Run.
	Heard func(context.Context) time.Time

	cluster string
	db      *store.Store
	pipe    *Pipeline

	mu       sync.Mutex
	compiler *translate.Compiler
	synced   bool                // the cluster was read completely: before that, unknown is not absent
	compared bool                // all endpoints of the store were compared with it
	served   map[record.Key]bool // endpoints that differ from those of the store, or did
	disputed map[record.Key]bool // the group has sent other endpoints after the last change that this replica saw
	yielded  map[record.Key]bool // the group's endpoints are served, until this replica hears again
	news     bool                // endpoints were disputed since the last call of yield
	seq      uint64
}

// NewOwnEndpoints returns the OwnEndpoints of the edge replica that has this pipeline.
func NewOwnEndpoints(cluster string, pipe *Pipeline) *OwnEndpoints {
	o := &OwnEndpoints{cluster: cluster, db: pipe.db, pipe: pipe, served: map[record.Key]bool{},
		disputed: map[record.Key]bool{}, yielded: map[record.Key]bool{},
		compiler: translate.New(translate.Config{Cluster: cluster, SlicesFollow: true, Level: ownLevel(pipe.db),
			Owns: func(string) bool { return true }})}
	pipe.confirming.own.Store(o)
	return o
}

// ownLevel returns the format level at which an edge replica compiles endpoints. Below format.Overflowing, its store
// does not tell the level of the group.
func ownLevel(db *store.Store) int { return max(db.Level(), format.Overflowing-1) }

// followLevel compiles the endpoints again at the level of the store, which may have risen.
func (o *OwnEndpoints) followLevel() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.serve(keysOf(o.compiler.SetLevel(ownLevel(o.db))))
}

// isCurrent reports whether the endpoints that are served are those of the cluster.
func (o *OwnEndpoints) isCurrent() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.synced && o.compared
}

// Observe applies events of the cluster.
func (o *OwnEndpoints) Observe(events []event.Event, synced bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	changed := keysOf(o.compiler.Apply(events))
	if synced && !o.synced {
		o.synced, changed = true, slices.Collect(maps.Keys(o.compiler.Records()))
	}
	for _, k := range changed {
		delete(o.disputed, k)
	}
	o.serve(changed)
}

func keysOf(out translate.Output) (keys []record.Key) {
	for _, put := range out.Puts {
		keys = append(keys, put.Key)
	}
	return keys
}

// Run follows the store until ctx is done. Changed records may need other endpoints, or contain newer ones from the
// group.
func (o *OwnEndpoints) Run(ctx context.Context) error {
	events, cancel := o.db.Subscribe()
	defer cancel()
	tick := loop.After(time.Second)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
			o.yield()
			tick = loop.After(time.Second)
		case <-o.pipe.rebuilt: // also at the start
			o.followLevel()
			if err := o.readAll(); err != nil {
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
				o.followLevel()
			}
			o.follow(e.Changes)
		}
	}
}

// readAll compares all endpoints in the store with those of the cluster.
func (o *OwnEndpoints) readAll() error {
	var all []store.Change
	_, err := o.db.SnapshotCluster(o.cluster, func(c store.Change) error {
		if c.Key.Kind == record.KindEndpoints {
			all = append(all, store.Change{Key: c.Key, Record: c.Record})
		}
		return nil
	})
	o.compare(all, false) // they may be from a group that has not read the cluster for days
	o.mu.Lock()
	defer o.mu.Unlock()
	o.compared = true
	return err
}

// follow compares the endpoints among changed records with those of the cluster.
func (o *OwnEndpoints) follow(changes []store.Change) { o.compare(changes, true) }

// compare implements follow. news means that the group has just changed the records.
func (o *OwnEndpoints) compare(changes []store.Change, news bool) {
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
		delete(o.disputed, k)
		if news && exists && o.synced && o.compared {
			o.disputed[k], o.news = true, true
		}
	}
	o.serve(slices.Collect(maps.Keys(needed)))
}

func (o *OwnEndpoints) isDeaf() bool { return o.Hears != nil && !o.Hears() }

// yield serves the group's version of the disputed endpoints, if this replica may have missed changes, and its own
// again afterwards.
func (o *OwnEndpoints) yield() {
	deaf := o.isDeaf()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.news && len(o.disputed) > 0 && o.Heard != nil { // The source then checks its watches at once.
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		o.Heard(ended)
	}
	o.news = false
	keys := o.disputed
	if !deaf {
		keys, o.yielded = o.yielded, map[record.Key]bool{}
	}
	o.serve(slices.Collect(maps.Keys(keys)))
}

// serve serves the compiled endpoints among the records keys, if they differ from the store. The caller holds mu.
func (o *OwnEndpoints) serve(keys []record.Key) {
	if !o.synced {
		return
	}
	var out []shard.EndpointUpdate
	deaf := o.isDeaf()
	for _, k := range keys {
		put, ok := o.compiler.Record(k)
		if k.Kind != record.KindEndpoints || !ok {
			continue
		}
		stored, err := o.db.Get(k)
		if err != nil || stored == nil {
			delete(o.served, k)
			continue
		}
		if deaf && o.disputed[k] {
			put.Payload, o.yielded[k] = stored.Cur.Payload, true
		}
		if record.Equal(stored.Cur.Payload, put.Payload) {
			delete(o.disputed, k)
			if !o.served[k] {
				continue
			}
		}
		o.served[k] = true
		o.seq++
		out = append(out, shard.EndpointUpdate{Key: k, Epoch: o.pipe.epoch(k), Seq: o.seq, After: math.MaxUint64,
			Payload: put.Payload})
	}
	if len(out) > 0 {
		o.pipe.TakeUncommitted(out)
	}
}
