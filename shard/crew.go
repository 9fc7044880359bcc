// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// In a group of more than three replicas, only some replicas read each member cluster. These assigned readers are the
// cluster's crew: the replicas that own its shards, and the standbys that can take over from them.
//
// When a crew changes, its shards follow, but only to a replica that has already read the cluster. A move therefore
// never waits for a list request.
//
// A reader that loses access to its cluster stays in the crew, and another replica probes the cluster in its place (see
// scout). Replacing the reader would change the loads, and with them the crews of other clusters.

const (
	// readersPerCluster is the number of replicas assigned to read a cluster, unless the cluster needs more owners.
	readersPerCluster = 2
	// maxSmallGroupSize is the largest group size at which all replicas read all clusters.
	maxSmallGroupSize = 3
	// singleOwnerLoad is the load of 2,000 objects. A cluster up to this load has a single owner, even if other
	// replicas are idle.
	singleOwnerLoad = 2000 * perObject
)

// A crew lists the replicas that are assigned to read a member cluster. It holds replica IDs rather than sessions, so
// that a restart does not change the assignment.
type crew struct{ owners, standbys []string }

func (c crew) has(replica string) bool {
	return slices.Contains(c.owners, replica) || slices.Contains(c.standbys, replica)
}

// crewView holds the extra fields that a View has in a large group, where each cluster has assigned readers.
type crewView struct {
	crews map[string]crew // the assigned readers, by cluster; all replicas read a cluster that has no entry
	// hasCopy holds, for each replica, the clusters that it has fully read and whose changes it receives.
	hasCopy map[string]map[string]bool
	// leader is the leader's replica ID if the leader writes the statuses of all clusters, and therefore reads them
	// all. In that case the leader is never chosen as a standby.
	leader string
	// frozen holds the clusters that no replica can read, or whose deletions are held. They are not rebalanced, because
	// a new reader would not know their state.
	frozen map[string]bool
	// steady means that all members are live, and that the leader knows the weights of all clusters.
	steady bool
}

// readerPlanner computes the next crews, that is, the replicas that will read each cluster.
type readerPlanner struct {
	*planner
	next       map[string]crew
	clusters   []string // sorted by weight, heaviest first
	weights    map[string]uint64
	candidates []string // the IDs of the replicas that may be assigned
}

// formCrews returns the assigned readers of each cluster. It changes the view's current assignment as little as
// possible.
func formCrews(v View) map[string]crew {
	f := &readerPlanner{planner: newPlanner(v), next: map[string]crew{}, weights: map[string]uint64{}}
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

// filterCandidates returns the given replicas without any that cannot be assigned to read a cluster.
func (f *readerPlanner) filterCandidates(replicas []string) []string {
	return slices.DeleteFunc(slices.Clone(replicas), func(r string) bool { return !slices.Contains(f.candidates, r) })
}

func (f *readerPlanner) chooseOwners() {
	held := f.shardCounts()
	for _, cluster := range f.clusters {
		owners := f.view.crews[cluster].owners
		if owners == nil { // This leader has not chosen owners yet, so start from the shard table.
			owners = slices.SortedFunc(maps.Keys(held[cluster]), func(a, b string) int {
				return cmp.Or(held[cluster][b]-held[cluster][a], cmp.Compare(a, b))
			})
		}
		f.next[cluster] = crew{owners: f.filterCandidates(owners)}
	}
	for _, cluster := range f.clusters {
		c, want := f.next[cluster], f.ownersNeeded(cluster, held[cluster] == nil)
		f.next[cluster] = crew{owners: f.resizeReplicas(cluster, c.owners, want, f.ownerLoads(), nil)}
	}
	if f.view.steady {
		f.balanceRole(f.candidates, f.ownerLoads(), func(c crew) []string { return c.owners }, f.loadPerOwner)
	}
}

// shardCounts counts the shards by cluster and by owning replica. A shard that is moving counts for its next owner.
func (f *readerPlanner) shardCounts() map[string]map[string]int {
	out := map[string]map[string]int{}
	for _, r := range f.shards {
		if out[r.Cluster] == nil {
			out[r.Cluster] = map[string]int{}
		}
		out[r.Cluster][ReplicaOf(cmp.Or(r.Next, r.Owner))]++
	}
	return out
}

// ownersNeeded returns how many owners a cluster needs. It keeps the current number as long as each owner's load is
// close to one replica's fair share.
func (f *readerPlanner) ownersNeeded(cluster string, isNew bool) int {
	n := max(len(f.next[cluster].owners), 1)
	if !f.view.steady && !isNew || f.view.frozen[cluster] {
		return n
	}
	var total uint64
	for _, w := range f.weights {
		total += w
	}
	room := max(total/uint64(len(f.candidates)), singleOwnerLoad)
	needed := func(room uint64) int { return int((f.weights[cluster] + room - 1) / room) }
	if n < needed(room+room/4) || n > needed(room-room/5) {
		return needed(room)
	}
	return n
}

// loadPerOwner returns the load that a cluster puts on each of its owners.
func (f *readerPlanner) loadPerOwner(cluster string) uint64 {
	return f.weights[cluster] / uint64(max(len(f.next[cluster].owners), 1))
}

// ownerLoads returns, for each replica, the total load from the clusters that it owns.
func (f *readerPlanner) ownerLoads() map[string]uint64 {
	out := map[string]uint64{}
	for cluster, c := range f.next {
		for _, r := range c.owners {
			out[r] += f.loadPerOwner(cluster)
		}
	}
	return out
}

// readerLoads returns, for each replica, the total weight of the clusters that it is assigned to read.
func (f *readerPlanner) readerLoads() map[string]uint64 {
	out := map[string]uint64{}
	for cluster, c := range f.next {
		for _, r := range slices.Concat(c.owners, c.standbys) {
			out[r] += f.weights[cluster]
		}
	}
	return out
}

func (f *readerPlanner) chooseStandbys() {
	// busy returns the replicas that read a cluster anyway. The list always has an entry for view.leader, even if that
	// is "".
	busy := func(cluster string) []string {
		return slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(f.next[cluster].owners), f.view.leader))))
	}
	for _, cluster := range f.clusters {
		c := f.next[cluster]
		c.standbys = slices.DeleteFunc(f.filterCandidates(f.view.crews[cluster].standbys),
			func(r string) bool { return slices.Contains(busy(cluster), r) })
		f.next[cluster] = c
	}
	for _, cluster := range f.clusters {
		c, taken := f.next[cluster], busy(cluster)
		c.standbys = f.resizeReplicas(cluster, c.standbys, max(readersPerCluster+1-len(taken), 0), f.readerLoads(), taken)
		f.next[cluster] = c
	}
	if f.view.steady {
		others := slices.DeleteFunc(slices.Clone(f.candidates), func(r string) bool { return r == f.view.leader })
		f.balanceRole(others, f.readerLoads(), func(c crew) []string { return c.standbys },
			func(cluster string) uint64 { return f.weights[cluster] })
	}
}

// resizeReplicas truncates or extends the list have to the length want, as far as there are candidates outside of
// taken. It prefers replicas that have already read the cluster. This preference does not apply to a leader that reads
// all clusters.
func (f *readerPlanner) resizeReplicas(cluster string, have []string, want int, load map[string]uint64,
	taken []string) []string {
	free := slices.DeleteFunc(slices.Clone(f.candidates),
		func(r string) bool { return slices.Contains(have, r) || slices.Contains(taken, r) })
	cold := func(r string) int {
		if f.view.hasCopy[r][cluster] && r != f.view.leader {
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

// balanceRole reassigns clusters between replicas in one role, owner or standby. It stops when all loads are within a
// tenth of the mean, or when no reassignment helps.
func (f *readerPlanner) balanceRole(replicas []string, load map[string]uint64, role func(crew) []string,
	cost func(string) uint64) {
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
				if cluster := f.bestClusterToMove(heavy, light, load[heavy]-load[light], role, cost); cluster != "" {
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

// bestClusterToMove returns the cluster whose move best closes the gap between the loads of two replicas, or "" if no
// move helps. The cluster's cost must be clearly smaller than the gap, so that a small change in the weights does not
// move it back.
func (f *readerPlanner) bestClusterToMove(from, to string, gap uint64, role func(crew) []string,
	cost func(string) uint64) string {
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

// remoteness ranks a session as the next owner of a shard. A lower rank is better. For a shard that has had an owner,
// it prefers sessions that do not have to list the cluster first.
func (p *planner) remoteness(session string, r store.Shard) int {
	c, crewed := p.view.crews[r.Cluster]
	replica := ReplicaOf(session)
	owner, warm := slices.Contains(c.owners, replica), p.view.hasCopy[replica][r.Cluster]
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

// belongs reports whether load balancing may move a shard to a session.
func (p *planner) belongs(r store.Shard, session string) bool {
	return p.remoteness(session, r) == 0 && !p.view.frozen[r.Cluster]
}

// strays reports whether a shard's owner is not one of the owners assigned to the shard's cluster.
func (p *planner) strays(r store.Shard) bool {
	c, crewed := p.view.crews[r.Cluster]
	return crewed && !slices.Contains(c.owners, ReplicaOf(r.Owner))
}

// wouldWait reports whether moving a shard to a session would stall the shard until that session has listed the
// cluster.
func (p *planner) wouldWait(r store.Shard, session string) bool {
	_, crewed := p.view.crews[r.Cluster]
	return crewed && p.view.hasCopy[ReplicaOf(r.Owner)][r.Cluster] && !p.view.hasCopy[ReplicaOf(session)][r.Cluster]
}
