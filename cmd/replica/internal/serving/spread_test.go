package serving

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// spreadFor plays intervals in which each proxy that is sent away goes to a random one of the first reachable replicas,
// as behind a load balancer. It returns how many were sent away.
func spreadFor(r *rand.Rand, all []proxyBalancer, counts []int, reachable, intervals int) (moved int) {
	for range intervals {
		for i := range all {
			for range all[i].proxiesToDisconnect(counts[i], slices.Delete(slices.Clone(counts), i, i+1)) {
				counts[i]--
				counts[r.IntN(reachable)]++
				moved++
			}
		}
	}
	return moved
}

func TestProxiesSpreadOutAndThenStay(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		counts, total := make([]int, 2+r.IntN(8)), 0
		for i := range 1 + r.IntN(len(counts)-1) {
			counts[i] = r.IntN(500)
			total += counts[i]
		}
		all, mean := make([]proxyBalancer, len(counts)), total/len(counts)
		moved := spreadFor(r, all, counts, len(counts), 30)
		if slices.Max(counts) > mean+mean/5+toleratedExtraProxies || moved > 2*total {
			t.Errorf("seed %d: %v after %d moves", seed, counts, moved)
		}
		if more := spreadFor(r, all, counts, len(counts), 100); more > 0 {
			t.Errorf("seed %d: %d moves at rest", seed, more)
		}
	}
}

func TestProxiesThatReachNoOtherReplicaAreRarelyDisturbed(t *testing.T) {
	const day = int(24 * time.Hour / proxyBalancingInterval)
	r := rand.New(rand.NewPCG(1, 0))
	if moved := spreadFor(r, make([]proxyBalancer, 1), []int{30}, 1, day); moved > 0 {
		t.Errorf("the only replica has sent %d proxies away", moved)
	}
	if moved := spreadFor(r, make([]proxyBalancer, 3), []int{30, 0, 0}, 1, day); moved > 30*24 {
		t.Errorf("%d moves in a day: more than one an hour for each proxy", moved)
	}
}
