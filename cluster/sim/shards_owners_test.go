package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/fleetgate/fleetgate/shard"
)

// orphanLimit is how long a shard may be without a compiler while the group has a leader.
const orphanLimit = 4 * time.Second

// longAbsence stops a replica for longer than its shards may wait for it.
var longAbsence = fault{"take away", 3, func(w *world, r *rand.Rand) string {
	a, down := w.pick(r), orphanLimit+time.Second+upTo(r, 5*time.Second)
	a.stop(down, false)
	return fmt.Sprint(a.pod, " for ", down.Round(time.Millisecond))
}}

// watchOwners checks that no shard is without an owner that compiles it for longer than orphanLimit, until ctx ends.
// Time without a leader that can commit is not counted, because the table cannot change then, and neither is time
// without a session that could compile. If the next owner of a shard fails too, the time starts again, unless the
// leader could have known about the problem.
func (s *shards) watchOwners(ctx context.Context) {
	var leader *process
	since := map[uint64]time.Time{} // by shard: when it was first seen without an owner
	epochs := map[uint64]uint64{}   // by shard, when it was last seen
	well := map[string]time.Time{}  // by session: when it could last compile any shard
	for ; ctx.Err() == nil; sleep(ctx, 10*time.Millisecond) {
		var now *process
		r := s.leading()
		if r != nil && s.canCommit(r) {
			now = r.process.Load()
		}
		able := s.able(r)
		for _, session := range able {
			well[session] = time.Now()
		}
		if now == nil || now != leader || len(able) == 0 {
			leader = now
			clear(since)
			continue
		}
		_, shards := leader.db.Table()
		compiled := s.compiled()
		for _, entry := range shards {
			moved := entry.Epoch != epochs[entry.ID]
			epochs[entry.ID] = entry.Epoch
			if compiled[entry.ID] == (ownership{entry.Owner, entry.Epoch}) {
				delete(since, entry.ID)
				continue
			}
			if since[entry.ID].IsZero() || moved && time.Since(well[entry.Owner]) < shard.Silence {
				since[entry.ID] = time.Now()
			}
			if d := time.Since(since[entry.ID]); d > s.patient(orphanLimit) {
				s.journal.violation("shard %d has had no compiler for %s: %+v", entry.ID, d, entry)
				return
			}
		}
	}
}

// canCommit reports whether a leader reaches a majority without delay, and whether their disks work.
func (w *world) canCommit(leader *replica) bool {
	all, able := w.members(), 0
	for _, a := range all {
		if w.works(leader, a) {
			able++
		}
	}
	return able > len(all)/2 && leader.isWell()
}

// works reports whether a replica is well, and a leader reaches it without delay.
func (w *world) works(leader, a *replica) bool {
	return a.isWell() && w.net.isWell(link{leader.pod, a.pod}) && w.net.isWell(link{a.pod, leader.pod})
}

// able returns the sessions that could compile any shard.
func (s *shards) able(leader *replica) (out []string) {
	for i := range s.sessions {
		n := s.sessions[i].Load()
		if n != nil && leader != nil && !n.sick.Load() && !n.silent.Load() && s.uplinks[i].isWell() &&
			s.works(leader, n.r) {
			out = append(out, n.manager.Heartbeat().Session)
		}
	}
	return out
}

// isWell reports whether a replica runs, and its disk has no fault.
func (r *replica) isWell() bool {
	select {
	case <-r.life:
	default: // it is being stopped or started
		return false
	}
	defer func() { r.life <- struct{}{} }()
	r.disk.mu.Lock()
	defer r.disk.mu.Unlock()
	return r.process.Load() != nil && !r.disk.hangs && !r.disk.full && r.disk.lag == 0
}

// ownership is a session that compiles a shard, and under which epoch.
type ownership struct {
	session string
	epoch   uint64
}

// compiled returns which sessions compile which shards.
func (s *shards) compiled() map[uint64]ownership {
	out := map[uint64]ownership{}
	for i := range s.sessions {
		n := s.sessions[i].Load()
		if n == nil {
			continue
		}
		b := n.manager.Heartbeat()
		for shard, epoch := range b.Running {
			if epoch > out[shard].epoch { // the former owner may not know yet that it has lost the shard
				out[shard] = ownership{b.Session, epoch}
			}
		}
	}
	return out
}
