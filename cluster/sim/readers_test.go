// SPDX-License-Identifier: Apache-2.0

package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// estate extends a world by several member clusters, each of which a replica reads only while the leader wants that.
type estate struct {
	*world
	clusters map[string]*site
	readers  []atomic.Pointer[reader] // by replica
}

// site is a member cluster with the ways to it.
type site struct {
	*member
	uplinks []uplink     // by replica
	lists   atomic.Int64 // of the whole cluster
}

func newEstate(w *world, names ...string) *estate {
	e := &estate{world: w, clusters: map[string]*site{}, readers: make([]atomic.Pointer[reader], len(w.replicas))}
	for i, name := range names {
		e.clusters[name] = &site{member: newMember(rand.New(rand.NewPCG(w.seed, uint64(10+i)))),
			uplinks: make([]uplink, len(w.replicas))}
	}
	w.joined = e.join
	return e
}

func (e *estate) names() []string { return slices.Sorted(maps.Keys(e.clusters)) }

// reader is the session of a process in an estate, wired as in the command serve.
type reader struct {
	*process
	estate  *estate
	id      string
	manager *shard.Manager
	leader  *shard.Leader
	sources map[string]*source

	// Only its loop of heartbeats uses these.
	orders  *shard.Orders
	needed  map[string]time.Time // when it last had to read each cluster
	reading map[string]func()    // ends the reading of a cluster
}

// linger is how long a replica goes on reading a cluster that it no longer needs.
const linger = 20 * time.Second

func (e *estate) join(p *process) (leave func()) {
	ctx, stop := context.WithCancel(e.ctx)
	log := e.log.With("on", p.r.pod)
	n := &reader{process: p, estate: e, id: fmt.Sprintf("%s@%d", p.ID(), time.Now().UnixNano()),
		sources: map[string]*source{}, orders: &shard.Orders{}, needed: map[string]time.Time{},
		reading: map[string]func(){}}
	for name, s := range e.clusters {
		n.sources[name] = newSource(&s.uplinks[p.r.n], s.member, false)
	}
	n.manager = shard.NewManager(shard.Config{Session: n.id, Store: p.db, Proposer: p.Group, Logger: log,
		Revision: 3 + p.revision(), Translate: compiler((&session{process: p}).last),
		Hears:  func(name string) bool { return n.sources[name].seemsWell() },
		Paused: func(name string) bool { entry, _ := p.db.Cluster(name); return entry.Paused },
		Relist: func(ctx context.Context, name string, place record.Place) error {
			return n.sources[name].relist(ctx, name, place)
		}})
	n.leader = &shard.Leader{Store: p.db, Proposer: p.Group, Weights: e.weights, Logger: log, Now: time.Now,
		Session: n.id, Expect: func() int { return len(p.Members()) }, Voters: p.Voters, Timeout: p.Timeout,
		Members: n.memberIDs, Watched: e.names, HandOver: p.TransferLeadershipTo, Guarded: func() bool { return true }}
	p.Handle("beat", func(_ context.Context, _ string, body []byte) ([]byte, error) {
		var b shard.Heartbeat
		if err := json.Unmarshal(body, &b); err != nil {
			return nil, err
		}
		n.leader.Beat(b)
		return json.Marshal(n.leader.Orders(b.Session))
	})
	var work sync.WaitGroup
	work.Go(func() { n.manager.Run(ctx) })
	work.Go(func() {
		for ; ctx.Err() == nil; sleep(ctx, 500*time.Millisecond) {
			if orders, ok := n.send(ctx, n.heartbeat()); ok && (orders == nil || !orders.Unchanged) {
				n.orders = orders
			}
			n.review(ctx)
		}
		for _, end := range n.reading {
			end()
		}
	})
	p.OnLeadership(func(ctx context.Context) {
		n.leader.Begin()
		n.leader.Run(ctx)
	})
	e.readers[p.r.n].Store(n)
	return func() {
		e.readers[p.r.n].Store(nil)
		stop()
		work.Wait()
	}
}

func (e *estate) weights() map[string]map[string]uint64 {
	out := map[string]map[string]uint64{}
	for name := range e.clusters {
		out[name] = map[string]uint64{}
		for _, ns := range namespaces {
			out[name][ns] = 2
		}
	}
	return out
}

func (n *reader) memberIDs() (ids []string) {
	for _, m := range n.Members() {
		ids = append(ids, m.ID)
	}
	return ids
}

func (n *reader) heartbeat() shard.Heartbeat {
	b := n.manager.Heartbeat()
	b.Report, b.Level, b.NoVote = &shard.Report{}, format.Newest, n.ServesWithoutVote()
	for _, name := range n.estate.names() {
		c := shard.ClusterReport{Name: name, Idle: n.reading[name] == nil, Synced: n.manager.Synced(name)}
		if c.Idle {
			b.Idle = append(b.Idle, name)
			b.Lost = slices.DeleteFunc(b.Lost, func(lost string) bool { return lost == name })
		} else if !n.sources[name].seemsWell() && !slices.Contains(slices.Concat(b.Lost, b.Reads), name) {
			b.Lost = append(b.Lost, name) // The Manager does not know a cluster that was never reached.
		}
		c.Disconnected = slices.Contains(b.Lost, name)
		b.Report.Clusters = append(b.Report.Clusters, c)
	}
	return b
}

func (n *reader) send(ctx context.Context, b shard.Heartbeat) (orders *shard.Orders, ok bool) {
	body, err := json.Marshal(b)
	if err != nil {
		n.r.w.t.Error(err)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	answer, err := n.CallLeader(ctx, "beat", body)
	return orders, err == nil && json.Unmarshal(answer, &orders) == nil
}

// review starts and stops reading clusters.
func (n *reader) review(ctx context.Context) {
	_, table := n.db.Table()
	all := n.orders == nil || n.IsLeader() && n.db.Level() < format.Writers
	for name, s := range n.estate.clusters {
		concerns := func(r store.Shard) bool { return r.Cluster == name && shard.Concerns(r, n.ID()) }
		if all || slices.Contains(n.orders.Read, name) || slices.ContainsFunc(table, concerns) {
			n.needed[name] = time.Now()
		}
		switch end, wanted := n.reading[name], time.Since(n.needed[name]) < linger; {
		case wanted && end == nil:
			s.lists.Add(1)
			n.reading[name] = n.read(ctx, name)
		case !wanted && end != nil:
			end()
			n.manager.ForgetUnowned(name)
			delete(n.reading, name)
		}
	}
}

func (n *reader) read(ctx context.Context, name string) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.sources[name].follow(ctx, rand.New(rand.NewPCG(n.estate.seed, uint64(n.r.n))),
			func(events []event.Event, synced bool, marks record.Marks) {
				n.manager.ObserveMarked(name, events, synced, marks)
			})
	}()
	return func() { cancel(); <-done }
}

// shutDown ends a replica as SIGTERM does, and prevents a restart for a time.
func (e *estate) shutDown(a *replica, down time.Duration) {
	if n := e.readers[a.n].Load(); n != nil {
		ctx, cancel := context.WithTimeout(e.ctx, time.Second)
		defer cancel()
		if n.IsLeader() && n.TransferLeadership(ctx) == nil {
			_ = n.WaitLeader(ctx)
		}
		n.send(ctx, shard.Heartbeat{Session: n.id, Leaving: true})
	}
	a.stop(down, false)
}
