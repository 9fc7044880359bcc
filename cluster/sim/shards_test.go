package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestShardHistories runs the shard table and the compilers of all replicas while the objects of a member cluster
// change.
func TestShardHistories(t *testing.T) { runSeeds(t, shardSeeds, playShards) }

// shardSeeds is the number of histories that `make test` runs.
const shardSeeds = 32

// shards extends a world by a member cluster and the sessions that compile it.
type shards struct {
	*world
	cluster  *member
	rand     *rand.Rand
	sessions []atomic.Pointer[session] // by replica
	uplinks  []uplink                  // by replica
	// sendEndpoints, if set, receives the endpoints that run ahead of the log.
	sendEndpoints func(*process, []shard.EndpointUpdate)
	sentAhead     func(*process, store.Shard) []shard.EndpointUpdate // see shard.Config.SentAhead
	timeline      timeline
	// identifies makes the cluster a directory: it has no marks, and changes wait until their replica has applied
	// the log.
	identifies bool

	mu     sync.Mutex
	ledger *ledger
}

// session is the part of a process that runs package shard, wired as in the command serve.
type session struct {
	*process
	ctx      context.Context // ends when the process leaves
	work     *sync.WaitGroup
	timeline *timeline
	manager  *shard.Manager
	leader   *shard.Leader
	sick     atomic.Bool // a defect makes its compilers panic
	late     atomic.Bool // the next write of a shard is delayed until another session owns the shard
	silent   atomic.Bool // its heartbeats are lost
}

func playShards(ctx context.Context, w *world) {
	w.add()
	w.add()
	s := newShards(w)
	w.kinds = append(w.kinds, scaling, scaling, longAbsence)
	s.play(ctx, s.unrest)
}

func newShards(w *world) *shards {
	r := rand.New(rand.NewPCG(w.seed, 3))
	s := &shards{world: w, rand: r, cluster: newMember(r), sessions: make([]atomic.Pointer[session], len(w.replicas)),
		uplinks: make([]uplink, len(w.replicas))}
	s.sentAhead = func(*process, store.Shard) []shard.EndpointUpdate { return nil }
	w.joined, w.accepted = s.join, s.accept
	w.kinds = append(slices.Clone(faults), s.faults()...)
	return s
}

// play runs a history until unrest returns "".
func (s *shards) play(ctx context.Context, unrest func() string) {
	w, r := s.world, s.rand
	w.run(ctx)
	cctx, quiet := context.WithCancel(ctx)
	w.clients.Go(func() {
		for cctx.Err() == nil {
			s.cluster.change(r)
			sleep(cctx, upTo(r, 300*time.Millisecond))
		}
	})
	if *owners {
		w.clients.Go(func() { s.watchOwners(cctx) })
	}
	sleep(ctx, 2*time.Second)
	w.injectFaults(ctx, *each)
	w.faults.Wait()
	quiet()
	w.clients.Wait()
	lost := r.IntN(2 * len(s.uplinks)) // one replica may never reach the member cluster again; the others do
	for i := range s.uplinks {
		s.uplinks[i].set(i == lost, 0)
	}
	for _, ns := range namespaces { // change every object, so that a compiler that has stopped is detected
		s.cluster.putRoute(ns, r)
		s.cluster.putEndpoints(ns)
	}
	w.rest(ctx, unrest)
}

// join runs a session in a process until leave is called.
func (s *shards) join(p *process) (leave func()) {
	s.begin()
	ctx, stop := context.WithCancel(s.ctx)
	log := s.log.With("on", p.r.pod)
	n := &session{process: p, timeline: &s.timeline}
	view := newSource(&s.uplinks[p.r.n], s.cluster, s.identifies)
	n.manager = shard.NewManager(shard.Config{Session: fmt.Sprintf("%s@%d", p.ID(), time.Now().UnixNano()),
		Store: p.db, Proposer: n, Logger: log, Revision: p.revision(),
		Guard: shard.Guard{Share: 0.5, Min: 10}, Corrupt: p.ReplaceState,
		SendEndpoints: func(all []shard.EndpointUpdate) {
			n.ahead(all)
			if s.sendEndpoints != nil {
				s.sendEndpoints(p, all)
			}
		},
		Translate: compiler(n.last),
		Hears:     func(string) bool { return view.seemsWell() }, CatchUp: view.catchUp, Relist: view.relist,
		SentAhead: func(of store.Shard) []shard.EndpointUpdate { return s.sentAhead(p, of) },
		Paused:    func(name string) bool { entry, _ := p.db.Cluster(name); return entry.Paused }})
	n.leader = &shard.Leader{Store: p.db, Proposer: p.Group, Weights: n.manager.Weights, Logger: log, Now: time.Now,
		Expect: func() int { return len(p.Members()) }, ChangeRates: n.manager.ChangeRates, Voters: p.Voters,
		Timeout: p.Timeout}
	p.Handle("beat", func(_ context.Context, _ string, body []byte) ([]byte, error) {
		var b shard.Heartbeat
		err := json.Unmarshal(body, &b)
		n.leader.Beat(b)
		return nil, err
	})
	var work sync.WaitGroup
	n.ctx, n.work = ctx, &work
	work.Go(func() { n.manager.Run(ctx) })
	work.Go(func() {
		for ctx.Err() == nil {
			n.sendHeartbeat(ctx, false)
			sleep(ctx, 300*time.Millisecond)
		}
	})
	r := rand.New(rand.NewPCG(s.seed, uint64(1000+p.r.rand.IntN(1000))))
	work.Go(func() {
		view.follow(ctx, r, func(events []event.Event, synced bool, marks record.Marks) {
			for last := s.era.Load().newest(); s.identifies && p.db.Applied() < last && ctx.Err() == nil; {
				sleep(ctx, 100*time.Millisecond)
			}
			n.manager.ObserveMarked(cluster, events, synced, marks)
		})
	})
	p.OnLeadership(func(ctx context.Context) {
		n.leader.Begin()
		n.leader.Run(ctx)
	})
	s.sessions[p.r.n].Store(n)
	return func() {
		s.sessions[p.r.n].Store(nil)
		stop()
		work.Wait()
	}
}

// compiler returns the compiler configuration, which is the same on all replicas.
func compiler(last func(record.Key) []byte) translate.Config {
	return translate.Config{Cluster: cluster, ControllerNames: []string{controller}, Committed: last,
		Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }, Version: record.Hash}
}

func (n *session) last(k record.Key) []byte {
	r, err := n.db.Get(k)
	if err != nil || r == nil {
		return nil
	}
	return r.Cur.Payload
}

// Propose implements shard.Proposer.
func (n *session) Propose(ctx context.Context, cmd store.Command) (store.Result, error) {
	n.timeline.proposed(cmd.Put)
	if cmd.Put == nil || !n.late.CompareAndSwap(true, false) {
		res, err := n.process.Propose(ctx, cmd)
		if errors.Is(err, store.ErrLevel) {
			n.r.w.journal.violation("%s proposed a change before its level: %v", n.r.pod, err)
		}
		return res, err
	}
	type answer struct {
		store.Result
		error
	}
	got := make(chan answer, 1)
	n.work.Go(func() {
		n.awaitMove(cmd.Put)
		res, err := n.process.Propose(n.ctx, cmd) // even if the caller has given up
		got <- answer{res, err}
	})
	select {
	case a := <-got:
		return a.Result, a.error
	case <-ctx.Done():
		return store.Result{}, ctx.Err()
	}
}

// awaitMove waits until another session owns the shard of a write, with a time limit.
func (n *session) awaitMove(p *store.PutCommand) {
	n.r.w.await(5*time.Second, func() bool {
		_, shards := n.db.Table()
		return n.ctx.Err() != nil || !slices.ContainsFunc(shards, func(r store.Shard) bool {
			return r.ID == p.Shard && r.Epoch == p.Epoch
		})
	})
}

// sendHeartbeat sends a heartbeat to the leader.
func (n *session) sendHeartbeat(ctx context.Context, leaving bool) {
	if n.silent.Load() && !leaving {
		return
	}
	b := n.manager.Heartbeat()
	b.Leaving = leaving
	if err := n.Unfit(); err != nil {
		b.Report = &shard.Report{Trouble: err.Error()}
	}
	body, err := json.Marshal(b)
	if err != nil {
		n.r.w.t.Error(err)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := n.CallLeader(ctx, "beat", body); err != nil {
		n.r.w.log.Debug("heartbeat not delivered", "err", err)
	}
}

// ahead receives the endpoints that run ahead of the log. This is where the compilers of a sick session panic.
func (n *session) ahead([]shard.EndpointUpdate) {
	if n.sick.Load() {
		panic("a defect of this process")
	}
}

// faults returns the faults that affect sessions.
func (s *shards) faults() []fault {
	return []fault{
		{"cut off the member cluster from", 3, func(w *world, r *rand.Rand) string {
			a := w.pick(r)
			s.uplinks[a.n].set(true, 0)
			w.later(r, func() { s.uplinks[a.n].set(false, 0) })
			return a.pod
		}},
		{"delay the watches of", 3, func(w *world, r *rand.Rand) string {
			a, lag := w.pick(r), upTo(r, 3*time.Second)
			s.uplinks[a.n].set(false, lag)
			w.later(r, func() { s.uplinks[a.n].set(false, 0) })
			return fmt.Sprint(a.pod, " by ", lag.Round(time.Millisecond))
		}},
		{"stall the watch of one kind of", 3, func(w *world, r *rand.Rand) string {
			a, kind := w.pick(r), []string{"Service", "EndpointSlice", "HTTPRoute"}[r.IntN(3)]
			s.uplinks[a.n].stall(kind)
			w.later(r, func() { s.uplinks[a.n].stall("") })
			return a.pod + ": " + kind
		}},
		{"compilers fail on", 2, func(w *world, r *rand.Rand) string {
			a := w.pick(r)
			for i := range s.sessions { // at most one at a time, since another session must be able to compile
				if n := s.sessions[i].Load(); n != nil && n.sick.Load() {
					return ""
				}
			}
			if n := s.sessions[a.n].Load(); n != nil {
				n.sick.Store(true)
				return a.pod
			}
			return ""
		}},
		{"delay a write until its shard has moved from", 2, func(w *world, r *rand.Rand) string {
			a := w.pick(r)
			n := s.sessions[a.n].Load()
			if n == nil {
				return ""
			}
			n.late.Store(true)
			n.silent.Store(true)
			w.after(shard.Silence+time.Second, func() { n.silent.Store(false) })
			return a.pod
		}},
		{"restart gracefully", 3, func(w *world, r *rand.Rand) string {
			return s.shutDown(w.pick(r), upTo(r, time.Second))
		}},
	}
}

// shutDown ends a replica as SIGTERM does, and prevents a restart for a time. It returns its pod, "" if it did not run.
func (s *shards) shutDown(a *replica, down time.Duration) string {
	n := s.sessions[a.n].Load()
	if n == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(s.ctx, time.Second)
	defer cancel()
	if n.IsLeader() && n.TransferLeadership(ctx) == nil {
		_ = n.WaitLeader(ctx)
	}
	n.sendHeartbeat(ctx, true)
	a.stop(down, false)
	return a.pod
}

// unrest returns why the world is not at rest, or "". In addition to the group's conditions, every record must be what
// the newest objects compile to.
func (s *shards) unrest() string {
	if why := s.world.unrest(); why != "" {
		return why
	}
	leader, why := s.settled()
	if why != "" {
		return why
	}
	objects, _ := s.cluster.list(-1)
	config := compiler(nil)
	config.Owns = func(string) bool { return true }
	config.Level = leader.db.Level() // Until an upgrade is finished, problems have no causes.
	whole := translate.New(config)
	whole.Apply(objects)
	referenced := map[record.Key]bool{} // including references from previous contents
	for _, k := range leader.db.Referenced(store.Shard{Cluster: cluster}) {
		referenced[k] = true
	}
	whole.UpdateReferenced(referenced)
	want := whole.Records()
	err := leader.db.Scan(func(r *store.Record) error {
		k := r.Key
		p, ok := want[k]
		delete(want, k)
		switch {
		case why != "":
		case !ok:
			why = fmt.Sprintf("%s of shard %d is still there, although its object is gone", r.Key, r.Shard)
		case record.Hash(p.Payload) != r.Cur.Hash:
			why = fmt.Sprintf("%s of shard %d is not compiled from the newest object: %s", r.Key, r.Shard,
				s.owner(leader, r.Key))
		}
		return nil
	})
	if err != nil {
		return err.Error()
	}
	for k := range want {
		if why == "" {
			why = fmt.Sprintf("%s is missing: %s", k, s.owner(leader, k))
		}
	}
	return why
}

// owner describes the session that should compile a record.
func (s *shards) owner(leader *process, k store.Key) string {
	_, shards := leader.db.Table()
	for _, shard := range shards {
		if !shard.Covers(k) {
			continue
		}
		for i := range s.sessions {
			if n := s.sessions[i].Load(); n != nil && n.manager.Heartbeat().Session == shard.Owner {
				return fmt.Sprintf("%+v, whose owner has %+v %+v %+v",
					shard, n.manager.Heartbeat(), n.manager.Problems(), n.manager.Held())
			}
		}
		return fmt.Sprintf("%+v, whose owner is gone", shard)
	}
	return "no shard has it"
}
