package xds

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/mem"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// fleet holds the resources that the streams of one fleet are served from. Writers (Apply, Endpoints) hold mu only for
// the duration of an update. Streams hold it to read, but never while they send.
type fleet struct {
	name string

	mu           sync.RWMutex
	index        uint64 // the highest store index that Apply was called with
	seq          uint64 // number of updates in this process; orders changes for streams
	known        bool   // Apply has been called; until then, it is unknown which resources the fleet has
	gone         bool
	tables       [resource.NumTypes]table
	lastAccepted [resource.NumTypes]map[uint32]*item // the newest version of a listener or route that some proxy ACKed
	streams      []*stream                           // oldest first: neighbours in memory are woken together
	trials       trials
	// closed when a renumbered copy has replaced this fleet: its streams end, and clients reconnect without being sent
	// anything again
	rebuilt chan struct{}
}

// trials caches the resources that were offered to proxies in place of a rejected version. All proxies of a fleet need
// the same ones, so each is built only once.
type trials struct {
	mu    sync.Mutex
	of    *item // the rejected version
	items map[string]*item
}

// trial returns a rejected version without some of its parts. It returns nil if there is no such resource, or if parts
// that were not refused have changed since.
// exists is false if there is no such resource without the refused parts.
func (f *fleet) trial(make TrialFunc, t resource.Type, bad *item, refuse map[string]string) (_ *item, exists bool) {
	f.trials.mu.Lock()
	defer f.trials.mu.Unlock()
	if f.trials.of != bad {
		f.trials.of, f.trials.items = bad, map[string]*item{}
	}
	key := fmt.Sprint(refuse) // fmt prints maps sorted by key
	if it, ok := f.trials.items[key]; ok {
		return it, true
	}
	r, exists := make(f.name, t, bad.name, refuse)
	tried, ok := r.Parts.All(), exists
	for part, hash := range bad.parts.All() {
		_, refused := refuse[part]
		ok = ok && (refused || tried[part] == hash)
	}
	if !ok {
		return nil, exists
	}
	it := prepare([]resource.Resource{r})[0]
	it.id, it.seq = bad.id, bad.seq
	f.mu.Lock()
	for _, name := range r.Uses {
		it.uses.add(f.tables[resource.Cluster].intern(name))
	}
	f.mu.Unlock()
	f.trials.items[key] = it
	return it, true
}

// table holds the resources of one type. An id refers to the same name for as long as the fleet object exists.
type table struct {
	ids     map[string]uint32
	items   []*item // by id; never nil
	log     []change
	logFrom uint64 // changes up to this seq are no longer in log
	live    int    // items that exist
	named   int    // ids that were given only because Uses named them, when the fleet was renumbered
	census

	credentials uint64 // seq of the last change of a resource for agents; 0 = there was none
}

// change is one entry of a table's log.
type change struct {
	seq   uint64
	id    uint32
	floor uint64 // a client that lacks this change is up to date with this index at most
}

// item is one version of one resource. It is immutable except for accepted, so streams can keep pointers to the
// versions that their clients hold.
type item struct {
	id       uint32
	name     string
	version  string
	entry    mem.BufferSlice // nil: does not exist
	seq      uint64
	fresh    uint64 // seq of the last update that delivered this version past the log; 0 = none did
	index    uint64
	absent   uint64 // the index before the update that added the resource on this replica
	uses     bitset // cluster ids
	parts    resource.Parts
	listener *listener // nil = it is none, or it does not exist
	after    *resource.After
	// accepted is set once some proxy has ACKed this version.
	accepted atomic.Bool
	initial  bool // as in resource.Resource
	lingers  bool // as in resource.Resource
	hinted   bool // its endpoints may have hints: see nearby.go
	opaque   bool // the client reported a version that this replica does not know: it may refer to any cluster
}

func (i *item) exists() bool { return i.entry != nil }

func newFleet(name string) *fleet {
	f := &fleet{name: name, rebuilt: make(chan struct{})}
	for t := range f.tables {
		f.tables[t] = table{ids: map[string]uint32{}}
		f.lastAccepted[t] = map[uint32]*item{}
	}
	return f
}

func (t *table) intern(name string) uint32 {
	id, ok := t.ids[name]
	if !ok {
		id = uint32(len(t.items))
		t.ids[name] = id
		t.items = append(t.items, &item{id: id, name: name})
	}
	return id
}

func (t *table) lookup(name string) *item {
	if id, ok := t.ids[name]; ok {
		return t.items[id]
	}
	return nil
}

// put stores an item as the newest version of its id.
func (t *table) put(it *item, floor uint64) {
	old := t.items[it.id]
	if it.exists() != old.exists() {
		if it.exists() {
			t.live++
		} else {
			t.live--
		}
	}
	t.replace(old, it)
	t.items[it.id] = it
	t.log = append(t.log, change{it.seq, it.id, floor})
	if resource.IsCredentials(it.name) {
		t.credentials = it.seq
	}
	if limit := max(1024, 2*len(t.items)); len(t.log) > limit {
		cut := len(t.log) - limit/2
		t.logFrom = t.log[cut-1].seq
		t.log = append([]change(nil), t.log[cut:]...)
	}
}

// since calls f for each change after seq. It returns false if the log does not reach back that far.
func (t *table) since(seq uint64, f func(change)) (ok bool) {
	if seq < t.logFrom {
		return false
	}
	at := len(t.log)
	for at > 0 && t.log[at-1].seq > seq {
		at--
	}
	for _, c := range t.log[at:] {
		f(c)
	}
	return true
}

const noFloor = ^uint64(0)

// Update is one atomic change of one fleet.
type Update struct {
	Fleet     string
	Index     uint64 // the store index of the fleet after the update
	First     uint64 // the lowest store index whose changes the update contains; 0 = Index
	Resources []resource.Resource
	Deleted   bool // the fleet was deleted: all its other resources are removed
	Full      bool // Resources are all that the fleet has: others are removed
}

// apply applies one update. prepared are its resources with their frames, which are built outside the lock.
func (f *fleet) apply(u Update, prepared []*item) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seq++
	floor := max(u.Index, 1) - 1
	if u.First > 0 {
		floor = u.First - 1
	}
	if u.Deleted || u.Full {
		f.removeOthers(u.Resources, floor)
	}
	f.gone, f.known = u.Deleted && len(prepared) == 0, true
	for n, it := range prepared {
		if u.Resources[n].Issue != resource.None && u.Index <= f.index {
			it.fresh = f.seq // renewed by this replica
		}
		f.put(u.Resources[n].Type, it, u.Resources[n].Uses, floor)
	}
	f.index = max(f.index, u.Index)
}

// ahead stores endpoints that have not gone through the Raft log yet. They have no index, so a client need not ACK them
// to be up to date.
func (f *fleet) ahead(prepared []*item) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seq++
	for _, it := range prepared {
		it.fresh = f.seq
		f.put(resource.Endpoints, it, nil, noFloor)
	}
}

func (f *fleet) put(t resource.Type, it *item, uses []string, floor uint64) {
	table := &f.tables[t]
	it.id, it.seq = table.intern(it.name), f.seq
	old := table.items[it.id]
	it.absent = floor
	if old.exists() {
		it.absent = old.absent
	}
	for _, name := range uses {
		it.uses.add(f.tables[resource.Cluster].intern(name))
	}
	if old.exists() == it.exists() && old.version == it.version && !old.lingers {
		if it.exists() { // same bytes: nothing to send, but their ACK now proves a later index
			it.seq, it.entry, it.fresh = old.seq, old.entry, max(it.fresh, old.fresh)
			table.replace(old, it)
			table.items[it.id] = it
		}
		return
	}
	table.put(it, floor)
}

// names returns the names of resources of one type.
func (f *fleet) names(t resource.Type, ids []uint32) []string {
	f.mu.RLock()
	defer f.mu.RUnlock()
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = f.tables[t].items[id].name
	}
	return out
}

// removeOthers removes all resources except the given ones.
func (f *fleet) removeOthers(resources []resource.Resource, floor uint64) {
	var stay [resource.NumTypes]map[string]bool
	for t := range stay {
		stay[t] = map[string]bool{}
	}
	for _, r := range resources {
		stay[r.Type][r.Name] = true
	}
	for t := range f.tables {
		for _, it := range f.tables[t].items {
			if (it.exists() || it.lingers) && !stay[t][it.name] {
				f.tables[t].put(&item{id: it.id, name: it.name, seq: f.seq}, floor)
			}
		}
	}
}

// wake wakes all streams. It does not hold mu meanwhile, or those that run first would block on it.
func (f *fleet) wake() {
	f.mu.RLock()
	streams := slices.Clone(f.streams)
	f.mu.RUnlock()
	for _, s := range streams {
		s.notify()
	}
}

// sparse reports whether most ids belong to names that no longer exist.
func (f *fleet) sparse() bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	for t := range f.tables {
		if used := f.tables[t].live + f.tables[t].named; len(f.tables[t].items)-used > max(maxDead, 4*used) {
			return true
		}
	}
	return false
}

const maxDead = 16384

// renumbered returns a copy of the fleet with new ids, and ends the streams of the old one. Clients have to reconnect,
// but no resource is sent to them again.
func (f *fleet) renumbered() *fleet {
	f.mu.RLock()
	defer f.mu.RUnlock()
	out := newFleet(f.name)
	out.index, out.seq, out.known, out.gone = f.index, f.seq, f.known, f.gone
	for t := range f.tables {
		table := &out.tables[t]
		for _, it := range f.tables[t].items {
			if !it.exists() {
				continue
			}
			fresh := &item{id: table.intern(it.name), name: it.name, version: it.version, entry: it.entry, seq: it.seq,
				index: it.index, parts: it.parts, initial: it.initial, listener: it.listener, hinted: it.hinted,
				after: it.after}
			it.uses.each(func(c uint32) {
				fresh.uses.add(out.tables[resource.Cluster].intern(f.tables[resource.Cluster].items[c].name))
			})
			table.replace(table.items[fresh.id], fresh)
			table.items[fresh.id] = fresh
			table.live++
		}
		table.logFrom, table.credentials = f.seq, f.tables[t].credentials
	}
	clusters := &out.tables[resource.Cluster]
	clusters.named = len(clusters.items) - clusters.live
	close(f.rebuilt)
	return out
}
