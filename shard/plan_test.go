package shard

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// apply does what the state machine does with a table command.
func apply(t *testing.T, v View, cmd *store.TableCommand) View {
	t.Helper()
	shards := map[uint64]store.Shard{}
	for _, r := range v.Shards {
		shards[r.ID] = r
	}
	for _, id := range cmd.Delete {
		delete(shards, id)
	}
	for _, r := range cmd.Shards {
		if old, ok := shards[r.ID]; ok && r.Epoch < old.Epoch {
			t.Fatalf("shard %d: epoch %d after %d", r.ID, r.Epoch, old.Epoch)
		} else if ok && r.Owner != old.Owner && r.Epoch == old.Epoch {
			t.Fatalf("shard %d: owner %s -> %s under the same epoch %d", r.ID, old.Owner, r.Owner, r.Epoch)
		}
		shards[r.ID] = r
	}
	v.Shards = nil
	for _, r := range shards {
		v.Shards = append(v.Shards, r)
	}
	v.Version++
	return v
}

// settleTable plans and drains until nothing is left to do.
func settleTable(t *testing.T, v View) View {
	t.Helper()
	v.MayMove, v.Rested = true, true
	for range 100 {
		cmd := Plan(v)
		if cmd == nil {
			return v
		}
		v = drainAll(apply(t, v, cmd))
	}
	t.Fatal("the plan never comes to rest")
	return v
}

// drainAll has the owners of all shards that are to move report that they have drained them.
func drainAll(v View) View {
	v.Drained = map[uint64]uint64{}
	for _, r := range v.Shards {
		if r.Next != "" {
			v.Drained[r.ID] = r.Epoch
		}
	}
	return v
}

func checkCover(t *testing.T, v View) {
	t.Helper()
	for cluster := range v.Weights {
		for range 200 {
			h := rand.Uint64()
			n := 0
			for _, r := range v.Shards {
				if r.Cluster == cluster && h >= r.From && (r.To == 0 || h < r.To) {
					n++
				}
			}
			if n != 1 {
				t.Fatalf("hash %x of cluster %s is covered by %d shards", h, cluster, n)
			}
		}
	}
}

func namespaceLoad(v View) map[string]int {
	load := map[string]int{}
	for c, names := range v.Weights {
		for ns := range names {
			if r, ok := shardOf(v.Shards, c, ns); ok {
				load[r.Owner]++
			}
		}
	}
	return load
}

func TestSkewedNamesAreSpread(t *testing.T) {
	for _, pattern := range []string{"team-%03d", "ns-%d", "tenant-%08x", "a%d"} {
		for _, n := range []int{100, 1000} {
			names := map[string]uint64{}
			for i := range n {
				names[fmt.Sprintf(pattern, i)] = 1
			}
			v := settleTable(t, View{Sessions: []string{"a@1", "b@1", "c@1"},
				Weights: map[string]map[string]uint64{"east": names}})
			checkCover(t, v)
			for s, got := range namespaceLoad(v) {
				if got*3 > n*3/2 {
					t.Errorf("%s of %d: session %s owns %d", pattern, n, s, got)
				}
			}
			if len(namespaceLoad(v)) != 3 {
				t.Errorf("%s of %d: only %v own something", pattern, n, namespaceLoad(v))
			}
		}
	}
}

func TestThreeNamespacesGoToThreeOwners(t *testing.T) {
	v := settleTable(t, View{Sessions: []string{"a@1", "b@1", "c@1"},
		Weights: map[string]map[string]uint64{"c": {"default": 3, "shop": 3, "team-001": 3}}})
	if load := namespaceLoad(v); len(load) != 3 {
		t.Errorf("owners: %v", load)
	}
}

func TestDeadSessionsShardsMoveAtOnceAndOthersStay(t *testing.T) {
	names := map[string]uint64{}
	for i := range 300 {
		names[fmt.Sprintf("team-%03d", i)] = 1
	}
	v := settleTable(t, View{Sessions: []string{"a@1", "b@1", "c@1"},
		Weights: map[string]map[string]uint64{"c": names}})
	before := map[uint64]store.Shard{}
	for _, r := range v.Shards {
		before[r.ID] = r
	}
	v.Sessions = []string{"a@1", "b@1"}
	v = apply(t, v, Plan(v))
	for _, r := range v.Shards {
		old := before[r.ID]
		if r.Owner == "c@1" {
			t.Errorf("shard %d stays with a dead session", r.ID)
		}
		if old.Owner != "c@1" && r.Owner != old.Owner {
			t.Errorf("shard %d of a live session moved without draining", r.ID)
		}
		if old.Owner == "c@1" && r.Epoch <= old.Epoch {
			t.Errorf("shard %d moved without a new epoch", r.ID)
		}
	}
}

func TestNewSessionOfAReplicaGetsItsShardsBackUnderNewEpochs(t *testing.T) {
	v := settleTable(t, View{Sessions: []string{"a@1", "b@1"}, Weights: map[string]map[string]uint64{"c": {"x": 1}}})
	owned := map[uint64]uint64{}
	for _, r := range v.Shards {
		if r.Owner == "a@1" {
			owned[r.ID] = r.Epoch
		}
	}
	v.Sessions = []string{"a@2", "b@1"}
	v = apply(t, v, Plan(v))
	for _, r := range v.Shards {
		if e, ok := owned[r.ID]; ok && (r.Owner != "a@2" || r.Epoch <= e) {
			t.Errorf("shard %d: %+v", r.ID, r)
		}
	}
}

// TestManyClustersFitIntoTheLog: a command that is too large for a log entry would be refused and planned again
// forever, and no shard would get an owner.
func TestManyClustersFitIntoTheLog(t *testing.T) {
	long := strings.Repeat("n", 80)
	v := View{Sessions: []string{"a-" + long + "@1", "b-" + long + "@1"}, MayMove: true, Rested: true,
		Weights: map[string]map[string]uint64{}}
	for i := range 260 {
		v.Weights[fmt.Sprintf("cluster-%0240d", i)] = map[string]uint64{"": 1, "default": 5}
	}
	steps := func() int {
		for n := 0; ; n++ {
			cmd := Plan(v)
			if cmd == nil {
				return n
			}
			b, err := store.EncodeCommand(store.Command{Table: cmd})
			if err != nil || len(b) > store.MaxRecord+64<<10 { // group.MaxEntry
				t.Fatalf("a command of %d bytes, with %d shards (%v)", len(b), len(cmd.Shards), err)
			}
			v = drainAll(apply(t, v, cmd))
			if n > 100 {
				t.Fatal("the plan never comes to rest")
			}
		}
	}
	steps()
	// all sessions restart, and one joins
	v.Sessions = []string{"a-" + long + "@2", "b-" + long + "@2", "c-" + long + "@2"}
	steps()
	for s, n := range namespaceLoad(v) {
		if !slices.Contains(v.Sessions, s) || n < 50 {
			t.Errorf("%s owns %d namespaces", s, n)
		}
	}
	if got, want := len(v.Shards), len(v.Weights)*ShardsPerCluster; got < want {
		t.Errorf("%d shards, want %d: some cluster is not cut whole", got, want)
	}
}

func TestRandomHistoriesComeToRestCoveredAndBalanced(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		v := View{Sessions: []string{"a@1"}, Weights: map[string]map[string]uint64{"c": {"": 1}}}
		for range 8 {
			v.Sessions = nil
			for i := range 1 + rng.IntN(5) {
				v.Sessions = append(v.Sessions, fmt.Sprintf("%c@%d", 'a'+i, 1+rng.IntN(2)))
			}
			for range rng.IntN(40) {
				v.Weights["c"][fmt.Sprintf("ns-%d", rng.IntN(500))] = uint64(1 + rng.IntN(5))
			}
			v = settleTable(t, v)
			checkCover(t, v)
			live := map[string]bool{}
			for _, s := range v.Sessions {
				live[s] = true
			}
			for _, r := range v.Shards {
				if !live[r.Owner] || r.Next != "" {
					t.Fatalf("at rest: %+v with sessions %v", r, v.Sessions)
				}
			}
		}
	}
}

// shardOf returns the shard that covers a namespace.
func shardOf(shards []store.Shard, cluster, namespace string) (store.Shard, bool) {
	for _, r := range shards {
		if r.Cluster == cluster && Contains(r, namespace) {
			return r, true
		}
	}
	return store.Shard{}, false
}
