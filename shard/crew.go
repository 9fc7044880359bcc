// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// In a Raft group of more than three replicas, only some replicas read each member cluster. These assigned readers
// (type crew) are the replicas that own the cluster's shards, and the standbys that can take over from them.
//
// When a cluster gets a new owner, shards move to that owner only after it has read the cluster. A shard therefore
// never waits for its new owner to list the cluster's objects.
//
// A reader that loses access to its cluster stays assigned, and an additional replica tries to read the cluster (see
// scout). Replacing the reader would change the replicas' loads, and rebalancing would then change the readers of other
// clusters too.

const (
	// readersPerCluster is the number of replicas assigned to read a cluster, unless the cluster needs more owners.
	readersPerCluster = 2
	// maxSmallGroupSize is the largest number of replicas at which every replica still reads every member cluster.
	maxSmallGroupSize = 3
	// minLoadToSplitCluster is the load of 2,000 objects. A cluster up to this load is not split among several owners,
	// even if other replicas are idle.
	minLoadToSplitCluster = 2000 * perObject
)

// A crew lists the replicas that are assigned to read a member cluster. It holds replica IDs rather than sessions,
// because a replica gets a new session when it restarts, and should keep its assignment.
type crew struct{ owners, standbys []string }

func (c crew) has(replica string) bool {
	return slices.Contains(c.owners, replica) || slices.Contains(c.standbys, replica)
}

// crewView holds the extra fields that a View has in a large group, where each cluster has assigned readers.
type crewView struct {
	crews map[string]crew // the assigned readers, by cluster; all replicas read a cluster that has no entry
	// hasReadCluster holds, by replica ID and then by cluster, whether the replica has fully read the cluster and
	// receives its changes. If no replica receives a cluster's changes, the value is also true for replicas with an
	// outdated cache of that cluster.
	hasReadCluster map[string]map[string]bool
	// leaderReadingAll is the Raft leader's replica ID if that replica writes the statuses of all clusters, and ""
	// otherwise. Such a replica reads every cluster anyway, so it is never chosen as a standby.
	leaderReadingAll string
	// frozenClusters holds the clusters whose readers must not be rebalanced, because a new reader would not know the
	// cluster's state. These are the clusters that no replica can read, and those for which a replica is holding back
	// deletions.
	frozenClusters map[string]bool
	// steady means that readers may be rebalanced. That requires that shards may move, that all replicas are live, and
	// that the leader knows the load of every cluster that is being read, apart from frozenClusters.
	steady bool
}

// readerPlanner computes which replicas will be assigned to read each cluster next.
type readerPlanner struct {
	*planner
	nextReaders    map[string]crew
	clusters       []string // sorted by weight, heaviest first
	clusterWeights map[string]uint64
	candidates     []string // the IDs of the replicas that may be assigned to read a cluster
}

// planReaderAssignments returns the next assigned readers of each cluster. It changes the current assignment, v.crews,
// as little as possible.
func planReaderAssignments(v View) map[string]crew {
	f := &readerPlanner{planner: newPlanner(v), nextReaders: map[string]crew{}, clusterWeights: map[string]uint64{}}
	for cluster := range v.crews {
		f.clusterWeights[cluster] = f.weight(store.Shard{Cluster: cluster}) + ShardsPerCluster
	}
	f.clusters = slices.SortedFunc(maps.Keys(v.crews), func(a, b string) int {
		return cmp.Or(cmp.Compare(f.clusterWeights[b], f.clusterWeights[a]), cmp.Compare(a, b))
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
	return f.nextReaders
}

// filterCandidates returns the given replicas without any that cannot be assigned to read a cluster.
func (f *readerPlanner) filterCandidates(replicas []string) []string {
	return slices.DeleteFunc(slices.Clone(replicas), func(r string) bool { return !slices.Contains(f.candidates, r) })
}

func (f *readerPlanner) chooseOwners() {
	held := f.shardCounts()
	for _, cluster := range f.clusters {
		owners := f.view.crews[cluster].owners
		if owners == nil { // The current Raft leader has not chosen owners yet, so start from the shard table.
			owners = slices.SortedFunc(maps.Keys(held[cluster]), func(a, b string) int {
				return cmp.Or(held[cluster][b]-held[cluster][a], cmp.Compare(a, b))
			})
		}
		f.nextReaders[cluster] = crew{owners: f.filterCandidates(owners)}
	}
	for _, cluster := range f.clusters {
		c, want := f.nextReaders[cluster], f.ownersNeeded(cluster, held[cluster] == nil)
		f.nextReaders[cluster] = crew{owners: f.resizeReaderList(cluster, c.owners, want, f.ownerLoads(), nil)}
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

// ownersNeeded returns among how many replicas a cluster's shards should be divided. It keeps the current number as
// long as each owner's part of the cluster's load is close to the mean load per replica. The last argument is true if
// the cluster has no shards yet.
func (f *readerPlanner) ownersNeeded(cluster string, isNew bool) int {
	n := max(len(f.nextReaders[cluster].owners), 1)
	if !f.view.steady && !isNew || f.view.frozenClusters[cluster] {
		return n
	}
	var total uint64
	for _, w := range f.clusterWeights {
		total += w
	}
	room := max(total/uint64(len(f.candidates)), minLoadToSplitCluster)
	needed := func(room uint64) int { return int((f.clusterWeights[cluster] + room - 1) / room) }
	if n < needed(room+room/4) || n > needed(room-room/5) {
		return needed(room)
	}
	return n
}

// loadPerOwner returns the load that a cluster puts on each of its owners.
func (f *readerPlanner) loadPerOwner(cluster string) uint64 {
	return f.clusterWeights[cluster] / uint64(max(len(f.nextReaders[cluster].owners), 1))
}

// ownerLoads returns, for each replica, the total load from the clusters that it owns.
func (f *readerPlanner) ownerLoads() map[string]uint64 {
	out := map[string]uint64{}
	for cluster, c := range f.nextReaders {
		for _, r := range c.owners {
			out[r] += f.loadPerOwner(cluster)
		}
	}
	return out
}

// readerLoads returns, for each replica, the total weight of the clusters that it is assigned to read.
func (f *readerPlanner) readerLoads() map[string]uint64 {
	out := map[string]uint64{}
	for cluster, c := range f.nextReaders {
		for _, r := range slices.Concat(c.owners, c.standbys) {
			out[r] += f.clusterWeights[cluster]
		}
	}
	return out
}

func (f *readerPlanner) chooseStandbys() {
	// otherReaders returns the replicas that read a cluster without being standbys: its owners, and the leader if the
	// leader reads all clusters. Otherwise the list holds "" in place of the leader, so that the number of standbys
	// below can be computed in the same way in both cases.
	otherReaders := func(cluster string) []string {
		return slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(f.nextReaders[cluster].owners),
			f.view.leaderReadingAll))))
	}
	for _, cluster := range f.clusters {
		c := f.nextReaders[cluster]
		c.standbys = slices.DeleteFunc(f.filterCandidates(f.view.crews[cluster].standbys),
			func(r string) bool { return slices.Contains(otherReaders(cluster), r) })
		f.nextReaders[cluster] = c
	}
	for _, cluster := range f.clusters {
		c, taken := f.nextReaders[cluster], otherReaders(cluster)
		c.standbys = f.resizeReaderList(cluster, c.standbys, max(readersPerCluster+1-len(taken), 0), f.readerLoads(), taken)
		f.nextReaders[cluster] = c
	}
	if f.view.steady {
		others := slices.DeleteFunc(slices.Clone(f.candidates), func(r string) bool { return r == f.view.leaderReadingAll })
		f.balanceRole(others, f.readerLoads(), func(c crew) []string { return c.standbys },
			func(cluster string) uint64 { return f.clusterWeights[cluster] })
	}
}

// resizeReaderList returns the given list of a cluster's readers, cut or extended to the wanted length. It never adds a
// replica that the last argument lists, so the result may be shorter than wanted.
//
// When it adds replicas, it prefers healthy replicas, then those that have already read the cluster (except a leader
// that reads all clusters), and then those with the lowest load.
func (f *readerPlanner) resizeReaderList(cluster string, have []string, want int, load map[string]uint64,
	taken []string) []string {
	free := slices.DeleteFunc(slices.Clone(f.candidates),
		func(r string) bool { return slices.Contains(have, r) || slices.Contains(taken, r) })
	cold := func(r string) int {
		if f.view.hasReadCluster[r][cluster] && r != f.view.leaderReadingAll {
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

// balanceRole evens out the replicas' loads. It repeatedly replaces a heavily loaded replica with a lightly loaded one,
// as an owner or as a standby of some cluster; the role function selects which of the two lists is changed. It stops
// when all loads are within a tenth of the mean, or when no replacement helps.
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
					list := role(f.nextReaders[cluster])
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
// move helps. The load that moves, cost(cluster), must be at most four fifths of the gap. Otherwise a small change in
// the clusters' weights could move the cluster back.
func (f *readerPlanner) bestClusterToMove(from, to string, gap uint64, role func(crew) []string,
	cost func(string) uint64) string {
	best, least, session := "", gap, f.sessionOf(to)
	if f.view.Outdated[session] && !f.view.Outdated[f.sessionOf(from)] {
		return ""
	}
	for _, cluster := range f.clusters {
		c, w := f.nextReaders[cluster], cost(cluster)
		if !slices.Contains(role(c), from) || c.has(to) || f.view.frozenClusters[cluster] || w > gap-gap/5 ||
			f.trouble(session, cluster) > rankWell {
			continue
		}
		if left := max(gap, 2*w) - min(gap, 2*w); left < least {
			best, least = cluster, left
		}
	}
	return best
}

// remoteness ranks a session as the next owner of a shard; a lower rank is better. The best rank goes to a replica that
// is assigned as an owner of the shard's cluster. If the shard already has an owner, a session that has read the
// cluster ranks better than one that would first have to list the cluster's objects.
func (p *planner) remoteness(session string, r store.Shard) int {
	c, crewed := p.view.crews[r.Cluster]
	replica := ReplicaOf(session)
	owner, warm := slices.Contains(c.owners, replica), p.view.hasReadCluster[replica][r.Cluster]
	switch {
	case !crewed && p.isCold(session, r):
		return 1
	case !crewed, owner && (warm || r.Owner == ""):
		return 0
	case warm && replica != p.view.leaderReadingAll:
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

// belongs reports whether load balancing may move a shard to a session. The session must have the best rank as the
// shard's next owner, and the shard's cluster must not be excluded from rebalancing.
func (p *planner) belongs(r store.Shard, session string) bool {
	return p.remoteness(session, r) == 0 && !p.view.frozenClusters[r.Cluster]
}

// strays reports whether a shard is on the wrong replica: its cluster has assigned owners, and the replica that runs
// the shard is not among them.
func (p *planner) strays(r store.Shard) bool {
	c, crewed := p.view.crews[r.Cluster]
	return crewed && !slices.Contains(c.owners, ReplicaOf(r.Owner))
}

// wouldWait reports whether moving a shard to a session would stall the shard until that session has listed the
// cluster.
func (p *planner) wouldWait(r store.Shard, session string) bool {
	_, crewed := p.view.crews[r.Cluster]
	return crewed && p.view.hasReadCluster[ReplicaOf(r.Owner)][r.Cluster] &&
		!p.view.hasReadCluster[ReplicaOf(session)][r.Cluster]
}
