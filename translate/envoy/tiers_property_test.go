package envoy

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func randomSites(r *rand.Rand, drains ...int) []site {
	sites := make([]site, 2+r.IntN(3))
	for i := range sites {
		sites[i] = site{pods: r.IntN(3) * r.IntN(8), drained: drains[r.IntN(len(drains))], notReady: r.IntN(2) * r.IntN(60)}
	}
	return sites
}

// TestTheLastPlaceServes: whatever is drained or ejected, all requests go to pods while there are any. A completely
// drained cluster gets none while another is healthy, and none gets more than a wait expects.
func TestTheLastPlaceServes(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 2000 {
		sites := randomSites(r, 0, 0, 100, 100, 1+r.IntN(99), 1+r.IntN(99))
		members := membersOf(t, sites)
		requests := ImportAssignment("s", members)
		for ejected := range sites {
			allAreServed(t, sites, sharesOf(t, requests, ejected), ejected)
		}
		others := slices.ContainsFunc(sites, func(s site) bool { return s.pods > 0 && s.drained < 100 })
		for _, assignment := range [][]byte{requests, StreamOfImport(members)} {
			shares := sharesOf(t, assignment, -1)
			allAreServed(t, sites, shares, -1)
			for n, got := range shares {
				if most := ShareOf(members[n].Cluster, members); got > most || others && sites[n].drained == 100 {
					t.Fatalf("%v: member %d gets %d%%, and a wait expects %d%%", sites, n, got, most)
				}
			}
		}
	}
}

// TestDrainedMembersGetNoRetry: whichever priorities were tried, and whichever member is ejected, a completely drained
// member gets nothing while another has a pod. The exception is a retry after the proxy's own cluster is ejected and
// the other clusters have failed the request.
func TestDrainedMembersGetNoRetry(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	for range 2000 {
		sites := randomSites(r, 0, 0, 100, 100, 1+r.IntN(99))
		ejected := r.IntN(len(sites)+1) - 1
		others := false
		for n, s := range sites {
			others = others || n != ejected && s.pods > 0 && s.drained < 100
		}
		for _, tried := range [][]uint32{nil, {0}, {1}, {0, 1}} {
			if ejected == 0 && sites[0].pods > 0 && sites[0].drained == 0 && slices.Equal(tried, []uint32{1}) {
				continue
			}
			for n := range sharesOf(t, ImportAssignment("s", membersOf(t, sites)), ejected, tried...) {
				if others && sites[n].drained == 100 {
					t.Fatalf("%v without member %d: after the priorities %v, member %d is tried", sites, ejected, tried, n)
				}
			}
		}
	}
}

func allAreServed(t *testing.T, sites []site, shares map[int]int, ejected int) {
	t.Helper()
	pods, sum := 0, 0
	for n, s := range sites {
		if n != ejected {
			pods, sum = pods+s.pods, sum+shares[n]
		}
	}
	if pods > 0 && sum < 100-len(sites)/2 { // Each share is rounded.
		t.Fatalf("%v without member %d: the shares are %v", sites, ejected, shares)
	}
}

// TestOverflowIsBounded: a ready pod gets at most twice its usual share, or else as much as the pods elsewhere. These
// never get more than it does, and nothing while half of the pods are ready.
func TestOverflowIsBounded(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for range 2000 {
		sites := randomSites(r, 0)
		sites[0].pods++
		own, all := sites[0], 0
		for _, s := range sites {
			all += s.pods
		}
		members := membersOf(t, sites)
		for _, assignment := range [][]byte{ImportAssignment("s", members), StreamOfImport(members)} {
			stays := sharesOf(t, assignment, -1)[0]
			aboveTwice := stays*(own.pods+own.notReady) > 200*own.pods
			aboveOthers, belowOthers := stays*all > 100*own.pods, (stays+1)*all < 100*own.pods
			if aboveTwice && aboveOthers || belowOthers || own.pods >= own.notReady && stays < 100 {
				t.Fatalf("%v: %d%% of the requests stay", sites, stays)
			}
		}
	}
}
