// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// In a group of more than three replicas, not all of them read each API server. A cluster has a crew: the replicas that
// own its shards, and those that stand by for them. Shards follow their crews, but only to a replica that has read
// the cluster, so a move waits for no list. A reader that loses its cluster stays in the crew, and a scout stands in
// for it: otherwise the loads would change, and with them the crews of other clusters.

const (
	// readers is the number of replicas in a crew, unless the cluster needs more owners.
	readers = 2
	// smallGroup is the size up to which all replicas read all clusters.
	smallGroup = 3
	// undivided is the load of 2,000 objects. One replica compiles a cluster up to that, however idle the others are.
	undivided = 2000 * perObject
)

// crew names replicas by their IDs, so that a restart changes nothing.
type crew struct{ owners, standbys []string }

func (c crew) has(replica string) bool {
	return slices.Contains(c.owners, replica) || slices.Contains(c.standbys, replica)
}

// crewView is what a View has in addition if clusters have crews.
type crewView struct {
	crews map[string]crew            // by cluster; all replicas read one that has no entry
	warm  map[string]map[string]bool // by replica: the clusters that it has read, and hears
	// leader is the leader's replica if that writes, and so reads, all clusters. It is then no standby.
	leader string
	// frozen has the clusters that nobody reads, or whose deletions are held. A new reader would not know their state.
	frozen map[string]bool
	// steady means that all members are live, and that the leader knows the weights of all clusters.
	steady bool
}

// former computes crews.
type former struct {
	*planner
	next       map[string]crew
	clusters   []string // the heaviest first
	weights    map[string]uint64
	candidates []string // replicas
}

// formCrews returns the crews for a view. It changes those of the view only as far as necessary.
func formCrews(v View) map[string]crew {
	f := &former{planner: newPlanner(v), next: map[string]crew{}, weights: map[string]uint64{}}
	for cluster := range v.crews {
		f.weights[cluster] = f.weight(store.Shard{Cluster: cluster}) + ShardsPerCluster
	}
	f.clusters = slices.SortedFunc(maps.Keys(v.crews), func(a, b string) int {
		return cmp.Or(cmp.Compare(f.weights[b], f.weights[a]), cmp.Compare(a, b))
	})
	for _, s := range v.Sessions {
		if !v.Vacated[s] && !v.Sick[s] {
			f.candidates = append(f.candidates, ReplicaOf(s))
		}
	}
	if len(f.candidates) == 0 {
		return v.crews
	}
	f.chooseOwners()
	f.chooseStandbys()
	return f.next
}

// fit returns those of some replicas that can serve in a crew.
func (f *former) fit(replicas []string) []string {
	return slices.DeleteFunc(slices.Clone(replicas), func(r string) bool { return !slices.Contains(f.candidates, r) })
}

func (f *former) chooseOwners() {
	held := f.holdings()
	for _, cluster := range f.clusters {
		owners := f.view.crews[cluster].owners
		if owners == nil { // This leader has not chosen any yet.
			owners = slices.SortedFunc(maps.Keys(held[cluster]), func(a, b string) int {
				return cmp.Or(held[cluster][b]-held[cluster][a], cmp.Compare(a, b))
			})
		}
		f.next[cluster] = crew{owners: f.fit(owners)}
	}
	for _, cluster := range f.clusters {
		c, want := f.next[cluster], f.ownersFor(cluster, held[cluster] == nil)
		f.next[cluster] = crew{owners: f.fill(cluster, c.owners, want, f.owned(), nil)}
	}
	if f.view.steady {
		f.level(f.candidates, f.owned(), func(c crew) []string { return c.owners }, f.portion)
	}
}

// holdings counts the shards of each cluster by the replica that has them, or is about to.
func (f *former) holdings() map[string]map[string]int {
	out := map[string]map[string]int{}
	for _, r := range f.shards {
		if out[r.Cluster] == nil {
			out[r.Cluster] = map[string]int{}
		}
		out[r.Cluster][ReplicaOf(cmp.Or(r.Next, r.Owner))]++
	}
	return out
}

// ownersFor returns how many owners a cluster needs. Their number stays while each has about a replica's share.
func (f *former) ownersFor(cluster string, isNew bool) int {
	n := max(len(f.next[cluster].owners), 1)
	if !f.view.steady && !isNew || f.view.frozen[cluster] {
		return n
	}
	var total uint64
	for _, w := range f.weights {
		total += w
	}
	room := max(total/uint64(len(f.candidates)), undivided)
	needed := func(room uint64) int { return int((f.weights[cluster] + room - 1) / room) }
	if n < needed(room+room/4) || n > needed(room-room/5) {
		return needed(room)
	}
	return n
}

// portion returns the load that each owner of a cluster has from it.
func (f *former) portion(cluster string) uint64 {
	return f.weights[cluster] / uint64(max(len(f.next[cluster].owners), 1))
}

// owned returns the load of each replica as an owner.
func (f *former) owned() map[string]uint64 {
	out := map[string]uint64{}
	for cluster, c := range f.next {
		for _, r := range c.owners {
			out[r] += f.portion(cluster)
		}
	}
	return out
}

// read returns the weight of the clusters that each replica reads for its crews.
func (f *former) read() map[string]uint64 {
	out := map[string]uint64{}
	for cluster, c := range f.next {
		for _, r := range slices.Concat(c.owners, c.standbys) {
			out[r] += f.weights[cluster]
		}
	}
	return out
}

func (f *former) chooseStandbys() {
	busy := func(cluster string) []string { // It always has one entry for the leader, which may be empty.
		return slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(f.next[cluster].owners), f.view.leader))))
	}
	for _, cluster := range f.clusters {
		c := f.next[cluster]
		c.standbys = slices.DeleteFunc(f.fit(f.view.crews[cluster].standbys),
			func(r string) bool { return slices.Contains(busy(cluster), r) })
		f.next[cluster] = c
	}
	for _, cluster := range f.clusters {
		c, taken := f.next[cluster], busy(cluster)
		c.standbys = f.fill(cluster, c.standbys, max(readers+1-len(taken), 0), f.read(), taken)
		f.next[cluster] = c
	}
	if f.view.steady {
		others := slices.DeleteFunc(slices.Clone(f.candidates), func(r string) bool { return r == f.view.leader })
		f.level(others, f.read(), func(c crew) []string { return c.standbys },
			func(cluster string) uint64 { return f.weights[cluster] })
	}
}

// fill cuts or extends a list of replicas to a length, as far as there are candidates beside the taken ones. It prefers
// those that have read the cluster. That does not speak for a leader that reads all.
func (f *former) fill(cluster string, have []string, want int, load map[string]uint64, taken []string) []string {
	free := slices.DeleteFunc(slices.Clone(f.candidates),
		func(r string) bool { return slices.Contains(have, r) || slices.Contains(taken, r) })
	cold := func(r string) int {
		if f.view.warm[r][cluster] && r != f.view.leader {
			return 0
		}
		return 1
	}
	slices.SortFunc(free, func(a, b string) int {
		return cmp.Or(f.trouble(f.sessionOf(a), cluster)-f.trouble(f.sessionOf(b), cluster), cold(a)-cold(b),
			cmp.Compare(load[a], load[b]), cmp.Compare(a, b))
	})
	all := slices.Concat(have, free)
	return all[:min(want, len(all))]
}

// level replaces replicas in one role until their loads are within a tenth of the mean, or no replacement helps.
func (f *former) level(replicas []string, load map[string]uint64, role func(crew) []string, cost func(string) uint64) {
	var mean uint64
	for _, r := range replicas {
		mean += load[r] / uint64(len(replicas))
	}
	replaceOne := func() bool {
		order := slices.SortedStableFunc(slices.Values(replicas),
			func(a, b string) int { return cmp.Compare(load[a], load[b]) })
		for i, light := range order {
			for _, heavy := range slices.Backward(order[i+1:]) {
				if load[heavy] <= mean+mean/10 && load[light] >= mean-mean/10 {
					break
				}
				if cluster := f.bestToMove(heavy, light, load[heavy]-load[light], role, cost); cluster != "" {
					list := role(f.next[cluster])
					list[slices.Index(list, heavy)] = light
					load[heavy], load[light] = load[heavy]-cost(cluster), load[light]+cost(cluster)
					return true
				}
			}
		}
		return false
	}
	for replaceOne() {
	}
}

// bestToMove returns the cluster that best closes the gap between the loads of two replicas, "" = none helps. It must
// be clearly smaller than the gap, so that it does not move back when the weights change a little.
func (f *former) bestToMove(from, to string, gap uint64, role func(crew) []string, cost func(string) uint64) string {
	best, least, session := "", gap, f.sessionOf(to)
	if f.view.Outdated[session] && !f.view.Outdated[f.sessionOf(from)] {
		return ""
	}
	for _, cluster := range f.clusters {
		c, w := f.next[cluster], cost(cluster)
		if !slices.Contains(role(c), from) || c.has(to) || f.view.frozen[cluster] || w > gap-gap/5 ||
			f.trouble(session, cluster) > rankWell {
			continue
		}
		if left := max(gap, 2*w) - min(gap, 2*w); left < least {
			best, least = cluster, left
		}
	}
	return best
}

// remoteness ranks a session as the next owner of a shard, the best first. A shard that has had an owner goes where it
// need not wait for a list.
func (p *planner) remoteness(session string, r store.Shard) int {
	c, crewed := p.view.crews[r.Cluster]
	replica := ReplicaOf(session)
	owner, warm := slices.Contains(c.owners, replica), p.view.warm[replica][r.Cluster]
	switch {
	case !crewed && p.isCold(session, r):
		return 1
	case !crewed, owner && (warm || r.Owner == ""):
		return 0
	case warm && replica != p.view.leader:
		return 1
	case warm:
		return 2
	case owner:
		return 3
	case c.has(replica):
		return 4
	}
	return 5
}

// belongs reports whether a shard may move to a session for the sake of the balance.
func (p *planner) belongs(r store.Shard, session string) bool {
	return p.remoteness(session, r) == 0 && !p.view.frozen[r.Cluster]
}

// strays reports whether a shard's owner is not among those of its crew.
func (p *planner) strays(r store.Shard) bool {
	c, crewed := p.view.crews[r.Cluster]
	return crewed && !slices.Contains(c.owners, ReplicaOf(r.Owner))
}

// wouldWait reports whether a shard that moves to a session would have to wait there for a list of its cluster.
func (p *planner) wouldWait(r store.Shard, session string) bool {
	_, crewed := p.view.crews[r.Cluster]
	return crewed && p.view.warm[ReplicaOf(r.Owner)][r.Cluster] && !p.view.warm[ReplicaOf(session)][r.Cluster]
}
