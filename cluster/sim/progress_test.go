// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/loadtest/seeded"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestProgressHistories lets one member cluster have a fault, in a group of three or of nine with six that have no
// vote. Changes must keep arriving, nothing may go back, and the other clusters must not notice.
func TestProgressHistories(t *testing.T) { runSeeds(t, len(setbacks), playProgress) }

// TestMeasureSeededProgressFaults checks the checker, as TestMeasureSeededFaults does.
func TestMeasureSeededProgressFaults(t *testing.T) {
	findSeeded(t, []seeded.Fault{
		{Name: "one kind that is behind holds all records", File: "shard/watermark.go",
			Right: "place == allObjectsOfSource || c.compiler", Wrong: "place != allObjectsOfSource || c.compiler"},
		{Name: "a pause holds endpoints", File: "shard/pause.go",
			Right: "return c.db.IsReferenced(op.Key) || c.known(op.Key)", Wrong: "return false"},
		{Name: "a pause holds nothing", File: "shard/controller.go",
			Right: "case c.paused && !c.passesPause(op):", Wrong: "case c.paused && false:"},
		{Name: "a new owner always lists", File: "shard/watermark.go",
			Right: "case len(w.stored) > 0:", Wrong: "case false:"},
		{Name: "an owner that lags keeps its shards", File: "shard/reach.go",
			Right: "since[s][c], unread[s][c] = at, true", Wrong: "since[s][c] = at"},
	}, "TestProgressHistories", 4*len(setbacks))
}

const (
	struck       = "struck" // the cluster that has the fault
	setbackTime  = 35 * time.Second
	promptChange = 3 * time.Second
)

// setback is a fault that concerns one cluster.
type setback struct {
	name     string
	limit    time.Duration // for its changes
	restarts bool          // replicas restart too, which concerns all clusters
	still    bool          // none of its shards may move
	upgrade  bool          // the group begins with the previous release
	run      func(ctx context.Context, p *progress)
}

// setbacks has an odd number of entries, so that further seeds give each of them both sizes of group.
var setbacks = []setback{
	{name: "its API server is slow for all", limit: promptChange, still: true,
		run: func(_ context.Context, p *progress) { p.clusters[struck].slow.Store(true) }},
	{name: "it is slow, and an owner stops", limit: promptChange, restarts: true,
		run: func(_ context.Context, p *progress) {
			p.clusters[struck].slow.Store(true)
			p.shutDown(p.owner(), setbackTime)
		}},
	{name: "a kind cannot be listed, and an upgrade rolls", limit: changeLimit, restarts: true, upgrade: true,
		run: func(ctx context.Context, p *progress) {
			p.clusters[struck].broken.Store(true)
			p.roll(ctx)
		}},
	{name: "it is paused, and all replicas restart", limit: changeLimit, restarts: true,
		run: func(ctx context.Context, p *progress) {
			p.pause(ctx, true)
			p.roll(ctx)
			sleep(ctx, changeLimit+2*time.Second)
			p.pause(ctx, false)
		}},
	{name: "the leader and an owner lose it for three seconds", limit: changeLimit, still: true,
		run: func(ctx context.Context, p *progress) {
			both := []*replica{p.leading(), p.owner()}
			for _, cut := range []bool{true, false} {
				for _, a := range both {
					p.clusters[struck].uplinks[a.n].set(cut, 0)
				}
				sleep(ctx, 3*time.Second)
			}
		}},
	{name: "the leader loses it", limit: changeLimit,
		run: func(_ context.Context, p *progress) { p.clusters[struck].uplinks[p.leading().n].set(true, 0) }},
	{name: "an owner loses it", limit: changeLimit,
		run: func(_ context.Context, p *progress) { p.clusters[struck].uplinks[p.owner().n].set(true, 0) }},
	{name: "an owner's watch of slices stands still", limit: changeLimit,
		run: func(_ context.Context, p *progress) { p.clusters[struck].uplinks[p.owner().n].stall("EndpointSlice") }},
	{name: "no replica reaches it", limit: time.Hour, still: true,
		run: func(_ context.Context, p *progress) {
			for i := range p.replicas {
				p.clusters[struck].uplinks[i].set(true, 0)
			}
		}},
}

// progress is a history with one setback.
type progress struct {
	*estate
	setback

	mu      sync.Mutex
	written map[store.Key]int // the newest version of each record
	paused  time.Time         // when the pause was committed, zero = there is none
	resumed time.Time
}

func playProgress(ctx context.Context, w *world) {
	for i := 0; i < 6 && w.seed%2 == 0; i++ {
		more := w.add()
		more.noVote.Store(true)
		more.wanted.Store(true)
		w.peers = append(w.peers, more.address())
	}
	p := &progress{estate: newEstate(w, struck, "a", "b", "d"), written: map[store.Key]int{},
		setback: setbacks[w.seed%uint64(len(setbacks))]}
	w.accepted, w.oldReads, w.backsOff = p.accept, func(string, store.Entry) {}, false
	for _, r := range w.replicas {
		r.old.Store(p.upgrade)
	}
	w.run(ctx)
	w.rest(ctx, p.unrest)
	sleep(ctx, linger+5*time.Second) // Shards are balanced, and those who need not read have stopped.

	w.journal.note("%d replicas: %s", len(w.replicas), p.name)
	before := p.count()
	during, end := context.WithCancel(ctx)
	w.clients.Go(func() { p.change(during) })
	w.clients.Go(func() { p.watch(during) })
	sleep(ctx, time.Second+upTo(w.rand, probeEvery))
	lasts := time.After(setbackTime)
	p.setback.run(ctx, p)
	<-lasts
	end()
	w.clients.Wait()
	p.compare(before, p.count())

	s := p.clusters[struck]
	s.slow.Store(false)
	s.broken.Store(false)
	for i := range s.uplinks {
		s.uplinks[i].set(false, 0)
	}
	w.rest(ctx, p.unrest)
}

// table returns the shards as the most advanced replica has them, with its store.
func (p *progress) table() (db *store.Store, shards []store.Shard) {
	for _, r := range p.replicas {
		if n := r.process.Load(); n != nil && (db == nil || n.db.Applied() > db.Applied()) {
			db = n.db
		}
	}
	if db != nil {
		_, shards = db.Table()
	}
	return db, shards
}

// owner returns the replica that compiles a random namespace of the struck cluster.
func (p *progress) owner() *replica {
	k := store.Key{Cluster: struck, Namespace: namespaces[p.rand.IntN(keys)]}
	_, shards := p.table()
	s := shards[slices.IndexFunc(shards, func(s store.Shard) bool { return s.Covers(k) })]
	return p.replicas[slices.IndexFunc(p.replicas, func(r *replica) bool {
		return r.process.Load().ID() == shard.ReplicaOf(s.Owner)
	})]
}

// roll restarts all replicas with the new release, the last one first, as a StatefulSet does.
func (p *progress) roll(ctx context.Context) {
	for _, a := range slices.Backward(p.replicas) {
		a.old.Store(false)
		p.shutDown(a, time.Second)
		p.await(restTime, func() bool { _, why := p.settled(); return why == "" })
		sleep(ctx, time.Second)
		_, shards := p.table()
		owned := map[string]int{}
		for _, s := range shards {
			owned[s.Owner]++
			if len(p.replicas) > 3 && owned[s.Owner] == len(shards)/2+1 {
				p.journal.violation("after the restart of %s, %s has more than half of all shards", a.pod, s.Owner)
			}
		}
	}
}

func (p *progress) pause(ctx context.Context, on bool) {
	leader := p.leading().process.Load()
	entry, _ := leader.db.Cluster(struck)
	p.mu.Lock()
	p.paused, p.resumed = time.Time{}, time.Now()
	p.mu.Unlock()
	res, err := leader.Propose(ctx, store.Command{Cluster: &store.ClusterCommand{Expect: entry.Modified,
		Cluster: store.Cluster{Name: struck, UID: struck, Paused: on}}})
	if err != nil || res.Code != "" {
		p.journal.violation("the pause was not changed: %v, %+v", err, res)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if on {
		p.paused = time.Now()
	}
}

// change changes routes and endpoints of all clusters, until ctx ends.
func (p *progress) change(ctx context.Context) {
	for r := rand.New(rand.NewPCG(p.seed, 4)); ctx.Err() == nil; sleep(ctx, upTo(r, time.Second)) {
		for _, name := range []string{struck, struck, p.names()[r.IntN(len(p.clusters))]} {
			p.clusters[name].putRoute(namespaces[r.IntN(keys)], r)
			p.clusters[name].putEndpoints(namespaces[r.IntN(keys)])
		}
	}
}

// versionOf returns the version of the object that a route or endpoints were compiled from, 0 for other records.
func versionOf(k store.Key, payload []byte) int {
	switch k.Kind {
	case record.KindRoute:
		return int(record.ObjectIn(payload).Generation)
	case record.KindEndpoints:
		return versionIn(payload)
	}
	return 0
}

// accept checks that no record goes back, and that no route changes during a pause.
func (p *progress) accept(_ *machine, index uint64, cmd store.Command) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := 0; cmd.Put != nil && i < len(cmd.Put.Ops); i++ {
		op := cmd.Put.Ops[i]
		if op.Content == nil {
			continue
		}
		version := versionOf(op.Key, op.Content.Payload)
		if version < p.written[op.Key] {
			p.journal.violation("entry %d: %s goes back from %d to %d", index, op.Key, p.written[op.Key], version)
		}
		paused := op.Key.Cluster == struck && !p.paused.IsZero() && time.Since(p.paused) > time.Second
		p.written[op.Key] = version
		if paused && op.Key.Kind == record.KindRoute {
			p.journal.violation("entry %d: %s has changed during a pause", index, op.Key)
		}
	}
}

// watch checks that the log has all changes in time, until ctx ends.
func (p *progress) watch(ctx context.Context) {
	for ; ctx.Err() == nil; sleep(ctx, 500*time.Millisecond) {
		for name := range p.clusters {
			limit := p.limit
			if name != struck && !p.restarts {
				limit = promptChange
			}
			if why := p.late(name, limit); why != "" {
				p.journal.violation("%s: after %s, %s", time.Now().Format("04:05.000"), limit, why)
				return
			}
		}
	}
}

// late describes a record of a cluster that lacks a change which is older than limit, or returns "".
func (p *progress) late(name string, limit time.Duration) string {
	s := p.clusters[name]
	objects, _ := s.list(s.countAt(time.Now().Add(-limit)))
	db, _ := p.table()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range objects {
		k, want := store.Key{Cluster: name, Namespace: e.Namespace}, 0
		switch {
		case e.Kind == "EndpointSlice":
			k.Kind, k.Name, want = record.KindEndpoints, "x/80/auto", int(e.Object.GetGeneration())
			if r, err := db.Get(k); err != nil || r == nil || !db.IsReferenced(k) {
				continue
			}
		case e.Kind == "HTTPRoute" && (name != struck || p.paused.IsZero() && time.Since(p.resumed) >= limit):
			k.Kind, k.Name, want = record.KindRoute, "HTTPRoute/x", int(e.Object.GetGeneration())
		}
		if p.written[k] < want {
			return fmt.Sprintf("the log has version %d of %s instead of %d", p.written[k], k, want)
		}
	}
	return ""
}

func (p *progress) unrest() string {
	why := p.world.unrest()
	for name := range p.clusters {
		if why == "" {
			why = p.late(name, 0)
		}
	}
	return why
}

// counts is what a fault of one cluster may not cause in another.
type counts struct {
	term   uint64
	epochs map[uint64]store.Shard // by ID
	lists  map[string]int64       // of whole clusters
}

func (p *progress) count() counts {
	out := counts{epochs: map[uint64]store.Shard{}, lists: map[string]int64{}}
	if leader := p.leading(); leader != nil {
		out.term = leader.process.Load().Term()
	}
	_, shards := p.table()
	for _, s := range shards {
		out.epochs[s.ID] = s
	}
	for name, s := range p.clusters {
		out.lists[name] = s.lists.Load()
	}
	return out
}

func (p *progress) compare(before, after counts) {
	if p.restarts {
		return
	}
	if after.term != before.term {
		p.journal.violation("the group has gone from term %d to %d", before.term, after.term)
	}
	for id, was := range before.epochs {
		if now := after.epochs[id]; now.Epoch != was.Epoch && (was.Cluster != struck || p.still) {
			p.journal.violation("a shard has moved: from %+v to %+v", was, now)
			break
		}
	}
	for name, n := range after.lists {
		if n != before.lists[name] && name != struck {
			p.journal.violation("cluster %s was listed %d times", name, n-before.lists[name])
		}
	}
}
