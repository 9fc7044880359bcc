package shard

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// crewWorld is a large group in which a replica needs some rounds to read a cluster.
type crewWorld struct {
	*testing.T
	v       View
	all     []string          // replicas
	listing map[[2]string]int // by replica and cluster: the rounds for which it has read the cluster
	boots   int
	leader  string
	// readsAll means that the leader reads all clusters, as it does below format.Writers.
	readsAll bool
}

func newCrewWorld(t *testing.T, replicas int, objects []int) *crewWorld {
	w := &crewWorld{T: t, listing: map[[2]string]int{}, v: View{Weights: map[string]map[string]uint64{}, Rested: true,
		Vacated: map[string]bool{}, crewView: crewView{crews: map[string]crew{}, frozenClusters: map[string]bool{}}}}
	for i := range replicas {
		w.all = append(w.all, fmt.Sprintf("r%d-disk", i))
		w.start(w.all[i])
	}
	for i, n := range objects {
		w.resize(fmt.Sprint("c", i), n)
		w.v.crews[fmt.Sprint("c", i)] = crew{}
	}
	w.leader = w.all[0]
	return w
}

func (w *crewWorld) resize(cluster string, objects int) {
	w.v.Weights[cluster] = map[string]uint64{}
	for i := range 40 {
		w.v.Weights[cluster][fmt.Sprint("n", i)] = uint64(1 + objects/40)
	}
}

func (w *crewWorld) start(replica string) {
	w.boots++
	w.v.Sessions = slices.Sorted(slices.Values(append(w.v.Sessions, fmt.Sprint(replica, "@", w.boots))))
}

func (w *crewWorld) kill(replica string) {
	w.v.Sessions = slices.DeleteFunc(w.v.Sessions, func(s string) bool { return ReplicaOf(s) == replica })
	maps.DeleteFunc(w.listing, func(at [2]string, _ int) bool { return at[0] == replica })
	if replica == w.leader {
		w.elect(ReplicaOf(w.v.Sessions[0]))
	}
}

// elect makes replica the leader. It clears the crews, which a new leader must compute again.
func (w *crewWorld) elect(replica string) {
	w.leader = replica
	if w.readsAll {
		w.v.leaderReadingAll = replica
	}
	for cluster := range w.v.crews {
		w.v.crews[cluster] = crew{}
	}
}

func (w *crewWorld) reads(replica, cluster string) bool {
	return replica == w.v.leaderReadingAll || w.v.crews[cluster].has(replica) ||
		slices.ContainsFunc(w.v.Shards, func(r store.Shard) bool { return r.Cluster == cluster && Concerns(r, replica) })
}

// round lets the replicas read and the leader plan once, and reports whether anything has changed.
func (w *crewWorld) round() (busy bool) {
	w.v.hasReadCluster = map[string]map[string]bool{}
	w.v.MayMove = len(w.v.Sessions) == len(w.all)
	w.v.steady = w.v.MayMove
	for _, s := range w.v.Sessions {
		replica := ReplicaOf(s)
		w.v.hasReadCluster[replica] = map[string]bool{}
		for cluster := range w.v.crews {
			at, warm := [2]string{replica, cluster}, w.listing[[2]string{replica, cluster}] > 2
			w.v.hasReadCluster[replica][cluster] = warm
			w.v.steady = w.v.steady && (warm || replica != w.v.leaderReadingAll)
			if w.reads(replica, cluster) {
				w.listing[at]++
				busy = busy || !warm
			} else if w.v.crews[cluster].owners != nil { // Orders hold until a new leader has formed crews.
				delete(w.listing, at)
			}
		}
	}
	before := fmt.Sprint(w.v.crews)
	w.v.crews = planReaderAssignments(w.v)
	cmd := Plan(w.v)
	if cmd != nil {
		w.judge(cmd)
		w.v = drainAll(apply(w.T, w.v, cmd))
	}
	return busy || cmd != nil || before != fmt.Sprint(w.v.crews)
}

// judge fails if a command makes a shard wait for a list although it need not, or moves one of a frozen cluster.
func (w *crewWorld) judge(cmd *store.TableCommand) {
	w.Helper()
	for _, r := range cmd.Shards {
		old, known := shardAt(w.v.Shards, r)
		to := r.Next
		if to == "" && r.Owner != old.Next && ReplicaOf(r.Owner) != ReplicaOf(old.Owner) {
			to = r.Owner
		}
		if !known || to == "" {
			continue
		}
		live := slices.Contains(w.v.Sessions, old.Owner)
		if live && w.v.frozenClusters[r.Cluster] && !w.v.Vacated[old.Owner] {
			w.Fatalf("shard %d of the frozen cluster %s moves to %s", r.ID, r.Cluster, to)
		}
		ready := func(s string) bool { return w.v.hasReadCluster[ReplicaOf(s)][r.Cluster] && !w.v.Vacated[s] }
		if !ready(to) && (ready(old.Owner) || !live && slices.ContainsFunc(w.v.Sessions, ready)) {
			w.Fatalf("shard %d of %s goes from %s to %s, which has not read it", r.ID, r.Cluster, old.Owner, to)
		}
	}
}

// shardAt returns the shard that has the beginning of another one's range.
func shardAt(shards []store.Shard, r store.Shard) (store.Shard, bool) {
	for _, s := range shards {
		if s.Cluster == r.Cluster && s.From <= r.From && (s.To == 0 || r.From < s.To) {
			return s, true
		}
	}
	return store.Shard{}, false
}

func (w *crewWorld) settle() {
	w.Helper()
	for range 200 {
		if first, second := w.round(), w.round(); !first && !second {
			return
		}
	}
	w.Fatalf("the crews never come to rest: %v", w.v.crews)
}

// checkReaders fails unless each cluster is read by two replicas or by its owners, beside a leader that reads all.
func (w *crewWorld) checkReaders() {
	w.Helper()
	for cluster, c := range w.v.crews {
		all := slices.DeleteFunc(slices.Clone(w.all), func(r string) bool {
			return !w.reads(r, cluster) || r == w.v.leaderReadingAll
		})
		if len(all) < readersPerCluster || len(all) > max(readersPerCluster, len(c.owners)) {
			w.Fatalf("%s is read by %v; its crew is %+v", cluster, all, c)
		}
	}
}

func TestThirtyClustersOnNineReplicas(t *testing.T) {
	w := newCrewWorld(t, 9, slices.Repeat([]int{1000}, 30))
	w.settle()
	w.checkReaders()
	for _, replica := range w.all {
		owned, read := 0, 0
		for _, c := range w.v.crews {
			if c.has(replica) {
				read++
			}
			if slices.Equal(c.owners, []string{replica}) {
				owned++
			}
		}
		if owned < 3 || owned > 4 || read > 8 {
			t.Errorf("%s owns %d clusters, and reads %d", replica, owned, read)
		}
	}
	shards := slices.Clone(w.v.Shards)
	w.elect(w.all[1])
	w.settle()
	w.checkReaders()
	for _, r := range w.v.Shards {
		if old, _ := shardAt(shards, r); old.Epoch != r.Epoch {
			t.Fatalf("an election has moved shard %d", r.ID)
		}
	}
}

func TestOnlyALargeClusterIsSplit(t *testing.T) {
	w := newCrewWorld(t, 6, []int{40_000, 10_000, 5_000, 1_500, 100})
	w.settle()
	owners := map[string]map[string]bool{}
	for _, r := range w.v.Shards {
		if owners[r.Cluster] == nil {
			owners[r.Cluster] = map[string]bool{}
		}
		owners[r.Cluster][r.Owner] = true
	}
	for cluster, want := range map[string][]int{"c0": {4, 5}, "c1": {1}, "c2": {1}, "c3": {1}, "c4": {1}} {
		if !slices.Contains(want, len(owners[cluster])) {
			t.Errorf("%s has the owners %v, want %v of them", cluster, owners[cluster], want)
		}
	}
}

// TestRandomCrews changes replicas, leaders and clusters at random, also while shards move. judge checks each command.
func TestRandomCrews(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		size := func() int { return []int{50, 500, 3000, 3000, 30_000}[r.IntN(5)] }
		objects := make([]int, 1+r.IntN(8))
		for i := range objects {
			objects[i] = size()
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := newCrewWorld(t, 5+r.IntN(5), objects)
			w.readsAll = seed%3 == 0
			w.elect(w.leader)
			for range 25 {
				w.disturb(r, size())
				for range r.IntN(6) {
					w.round()
				}
			}
			clear(w.v.Vacated)
			clear(w.v.frozenClusters)
			w.startAll()
			w.settle()
			w.checkReaders()
			checkCover(t, w.v)
		})
	}
}

func (w *crewWorld) startAll() {
	for _, replica := range w.all {
		if !slices.ContainsFunc(w.v.Sessions, func(s string) bool { return ReplicaOf(s) == replica }) {
			w.start(replica)
		}
	}
}

func (w *crewWorld) disturb(r *rand.Rand, objects int) {
	session, cluster := w.v.Sessions[r.IntN(len(w.v.Sessions))], fmt.Sprint("c", r.IntN(len(w.v.crews)))
	switch r.IntN(7) {
	case 0:
		if len(w.v.Sessions) > 3 {
			delete(w.v.Vacated, session)
			w.kill(ReplicaOf(session))
		}
	case 1, 2:
		w.startAll()
	case 3:
		w.elect(ReplicaOf(session))
	case 4:
		w.resize(cluster, objects)
	case 5:
		w.v.Vacated = map[string]bool{session: true}
	case 6:
		w.v.frozenClusters = map[string]bool{cluster: true}
	}
}
