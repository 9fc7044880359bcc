package shard

import (
	"cmp"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// perObject is the weight of one object, or of changes that cost as much. An empty shard has weight 1, so that shards
// without namespaces are spread too.
const perObject = 16

// weight returns the load of a shard.
func (p *planner) weight(r store.Shard) uint64 {
	return 1 + perObject*p.sumsOf(r.Cluster).between(r.From, r.To)
}

// shares returns the share of each shard in the load of all shards.
func shares(v View) map[uint64]float64 {
	p := newPlanner(v)
	out := make(map[uint64]float64, len(p.shards))
	for id, r := range p.shards {
		out[id] = float64(p.weight(r)) / float64(p.total)
	}
	return out
}

func (p *planner) sumsOf(cluster string) sums {
	s, known := p.sums[cluster]
	if !known {
		s = newSums(sortedPoints(p.view.Weights[cluster], p.view.Changes[cluster]))
		p.sums[cluster] = s
	}
	return s
}

// sums holds the weights of a cluster's namespaces so that the weight of a range is a difference.
type sums struct{ hashes, before []uint64 } // before[i] is the weight of all hashes below hashes[i]

func newSums(points []point) sums {
	s := sums{before: []uint64{0}}
	for i, p := range points {
		s.hashes = append(s.hashes, p.hash)
		s.before = append(s.before, s.before[i]+p.weight)
	}
	return s
}

// span returns the index range [first, end) of the hashes in [from, to); to = 0 means the end of the hash space.
func (s sums) span(from, to uint64) (first, end int) {
	first, _ = slices.BinarySearch(s.hashes, from)
	end = len(s.hashes)
	if to != 0 {
		end, _ = slices.BinarySearch(s.hashes, to)
	}
	return first, end
}

// between returns the weight of the hashes in [from, to).
func (s sums) between(from, to uint64) uint64 {
	first, end := s.span(from, to)
	return s.before[end] - s.before[first]
}

// cut returns the boundary below which a range has at most the given weight, but at least one namespace. It returns 0
// if the range has fewer than two namespaces.
func (s sums) cut(from, to, weight uint64) uint64 {
	first, end := s.span(from, to)
	if end-first < 2 {
		return 0
	}
	n, _ := slices.BinarySearch(s.before[first+1:end], s.before[first]+weight+1)
	at := first + max(n, 1)
	return boundary(s.hashes[at-1], s.hashes[at])
}

// boundary returns a boundary that separates two hashes.
func boundary(a, b uint64) uint64 { return b - (b-a)/2 }

// fairShare returns the load that each session should have. A namespace with a higher load takes up a whole session,
// and the other sessions share the rest.
func (p *planner) fairShare() uint64 {
	var large []uint64
	sessions := uint64(max(1, len(p.view.Sessions)-len(p.view.Vacated)))
	left := p.total
	for _, s := range p.sums {
		for i := range s.hashes {
			if w := perObject * (s.before[i+1] - s.before[i]); w > left/sessions {
				large = append(large, w)
			}
		}
	}
	slices.SortFunc(large, func(a, b uint64) int { return cmp.Compare(b, a) })
	for _, w := range large {
		if sessions > 1 && w > left/sessions {
			left -= w
			sessions--
		}
	}
	return left / sessions
}

// grain returns the smallest load that is worth moving to balance the sessions: a sixteenth of a session's share.
// Because nothing smaller is split off a shard, it also limits the number of shards.
func (p *planner) grain() uint64 { return p.share/16 + 1 }

// distribute assigns shards without a live owner to the least loaded sessions, heaviest shard first. It splits a shard
// that would put a session above its share.
func (p *planner) distribute(shards []store.Shard) {
	slices.SortStableFunc(shards, func(a, b store.Shard) int { return cmp.Compare(p.weight(b), p.weight(a)) })
	for _, r := range shards {
		for split := true; split; {
			to := p.lightest(r)
			_, crewed := p.view.crews[r.Cluster] // Its crew takes it, whatever that has already.
			var part, rest store.Shard
			room := max(p.share-min(p.share, p.load[to]), p.grain())
			if split = !crewed && r.Placed == "" && p.weight(r) > room+p.grain() && p.splittable(r); split {
				part, rest = p.split(r, p.cut(r, room))
			} else {
				part = r
			}
			p.assign(part, to)
			r = rest
		}
	}
}

// placed returns the session of the replica that an operator chose for a shard, or "" if there is none or if it cannot
// take the shard.
func (p *planner) placed(r store.Shard) string {
	if s := p.sessionOf(r.Placed); s != "" && !p.unsuitable(s, r.Cluster) && !p.undoes(s, r) {
		return s
	}
	return ""
}

// applyOverrides begins to move shards to the replicas that operators chose for them, back to their homes, away from
// drained replicas, and to their crews.
func (p *planner) applyOverrides() {
	for _, r := range p.sorted() {
		to, home := p.placed(r), p.view.homes[r.ID]
		switch {
		case to != "":
		case home.recovered && !p.undoes(home.session, r):
			to = home.session
		case p.view.Vacated[r.Owner]:
			to = p.lightest(r)
		case p.strays(r):
			if to = p.lightest(r); !p.belongs(r, to) || p.undoes(to, r) {
				continue
			}
		}
		if to == "" || to == r.Owner || p.unsuitable(to, r.Cluster) || !p.movable(r) || p.wouldWait(r, to) {
			continue
		}
		if r.Placed != "" || home.session != "" || p.weight(r) <= p.budget || !p.movePart(r, to, p.budget) {
			p.move(r, to)
		}
	}
}

// movable reports whether a shard may begin to move.
func (p *planner) movable(r store.Shard) bool { return r.Next == "" && !p.changed[r.ID] && !p.full(1) }

// affordable reports whether the budget allows another load to begin to move. A load above the whole allowance may move
// if nothing else does.
func (p *planner) affordable(weight uint64) bool {
	return weight <= p.budget || p.budget == p.allowance
}

// move begins to move a shard, if the budget allows it.
func (p *planner) move(r store.Shard, to string) bool {
	if !p.affordable(p.weight(r)) {
		return false
	}
	p.budget -= min(p.budget, p.weight(r))
	r.Next = to
	p.set(r)
	return true
}

// movePart splits a shard, and moves a part of about the given weight, if the budget allows it. The compilers of both
// parts start from scratch in any case, so there is nothing to drain.
func (p *planner) movePart(r store.Shard, to string, weight uint64) bool {
	if weight < p.grain() || !p.splittable(r) {
		return false
	}
	at := p.cut(r, weight)
	w := p.weight(store.Shard{Cluster: r.Cluster, From: r.From, To: at})
	if !p.affordable(w) {
		return false
	}
	p.budget -= min(p.budget, w)
	part, _ := p.split(r, at)
	p.assign(part, to)
	return true
}

// rest records whether the table has rested since its sessions last changed. Shards that leave a session and return
// because of a cluster's fault do not end that.
type rest struct {
	sessions []string // those that may own shards
	since    time.Time
	reached  bool
}

func (r *rest) update(v View, now time.Time) (reached bool) {
	sessions := slices.DeleteFunc(slices.Clone(v.Sessions), func(s string) bool { return v.Vacated[s] || v.Sick[s] })
	if !slices.Equal(sessions, r.sessions) {
		*r = rest{sessions: sessions, since: now}
	}
	r.reached = r.reached || v.Rested && now.Sub(r.since) >= restTime
	return r.reached
}

// balance moves load until every session is near its share, or until no move helps.
func (p *planner) balance() {
	if p.view.crews != nil && !p.view.steady {
		return
	}
	for range len(p.shards) {
		if !p.moveSome() {
			return
		}
	}
}

func (p *planner) moveSome() bool {
	order := slices.DeleteFunc(slices.Clone(p.view.Sessions), func(s string) bool { return p.view.Vacated[s] })
	slices.SortStableFunc(order, func(a, b string) int { return cmp.Compare(p.load[b], p.load[a]) })
	slack := p.share/10 + perObject
	// A fault distorts its cluster's weight, and a few objects upset a small load. Neither may move other shards.
	if len(p.view.homes) > 0 || p.view.resting && p.total <= smallLoad {
		slack = p.share/2 + perObject
	}
	for _, light := range slices.Backward(order) {
		if p.view.Troubled[light] || p.view.Outdated[light] {
			continue
		}
		for _, heavy := range order {
			if p.load[heavy] <= p.share+slack && p.load[light]+slack >= p.share {
				break
			}
			if p.relieve(heavy, light) {
				return true
			}
		}
		if len(p.view.Unread[light]) == 0 && p.view.crews == nil {
			return false
		}
	}
	return false
}

// relieve moves just enough load from one session to another to bring one of them to its share. It prefers to move a
// whole shard of about that weight rather than split a larger one.
func (p *planner) relieve(from, to string) bool {
	if p.load[from] <= p.load[to]+p.grain() {
		return false
	}
	gap := p.load[from] - p.load[to]
	over, room := p.load[from]-min(p.share, p.load[from]), p.share-min(p.share, p.load[to])
	want := min(max(p.grain(), min(over, room)), p.budget)
	var best store.Shard
	least, part := gap, false
	for _, r := range p.shards {
		if _, away := p.view.homes[r.ID]; away || r.Owner != from || r.Placed != "" || !p.movable(r) ||
			p.view.Unread[to][r.Cluster] || !p.belongs(r, to) {
			continue
		}
		w := p.weight(r)
		off, split := max(w, want)-min(w, want), false
		if w > want+2*p.grain() && p.splittable(r) {
			off, split = 2*p.grain(), true
		} else if w >= gap || !p.affordable(w) {
			continue
		}
		if off < least || off == least && r.ID < best.ID {
			best, least, part = r, off, split
		}
	}
	switch {
	case best.ID == 0:
		return false
	case part:
		return p.movePart(best, to, want)
	}
	return p.move(best, to)
}
