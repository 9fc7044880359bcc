package envoy

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/proto"
)

// site is a member of an import. The first of a case is the proxy's own cluster, and member n has the port n+1.
type site struct{ pods, drained, notReady int }

func membersOf(t *testing.T, sites []site) (out []ImportMember) {
	for n, s := range sites {
		var pods []Endpoint
		for i := range s.pods {
			pods = append(pods, Endpoint{Address: fmt.Sprintf("10.0.%d.%d", n, i+1), Port: uint32(n + 1)})
		}
		out = append(out, ImportMember{Cluster: fmt.Sprint("c", n), Name: fmt.Sprint(n), Own: n == 0, Drained: s.drained,
			NotReady: s.notReady, Assignment: must(Marshal(LoadAssignment("x", pods)))(t)})
	}
	return out
}

// sharesOf returns the percentage that each member gets by Envoy's rules, without the endpoints of an ejected one. For
// a retry, it leaves out the priorities that were tried.
func sharesOf(t *testing.T, assignment []byte, ejected int, tried ...uint32) map[int]int {
	t.Helper()
	var a endpointv3.ClusterLoadAssignment
	if err := proto.Unmarshal(assignment, &a); err != nil {
		t.Fatal(err)
	}
	factor := 140.0
	if f := a.GetPolicy().GetOverprovisioningFactor(); f != nil {
		factor = float64(f.Value)
	}
	// Envoy uses the healthy endpoints of all priorities (0 to 2), and then their degraded endpoints (3 to 5).
	var hosts [3]float64
	var healthy, weights, health [6]float64
	byMember := [6]map[int]float64{{}, {}, {}, {}, {}, {}}
	for _, group := range a.Endpoints {
		for _, e := range group.LbEndpoints {
			p, member := group.Priority, int(e.GetEndpoint().Address.GetSocketAddress().GetPortValue())-1
			hosts[p]++
			if e.HealthStatus == corev3.HealthStatus_DEGRADED {
				p += 3
			}
			if member != ejected && !slices.Contains(tried, group.Priority) {
				healthy[p], weights[p] = healthy[p]+1, weights[p]+float64(weightOf(e))
				byMember[p][member] += float64(weightOf(e))
			}
		}
	}
	out, left, total := map[int]int{}, 100.0, 0.0
	for p := range health {
		health[p] = min(100, factor*healthy[p]/max(1, hosts[p%3]))
		total = min(100, total+health[p])
	}
	for p, members := range byMember {
		load := min(left, 100*health[p]/total)
		left -= load
		for member, weight := range members {
			if load > 0 {
				out[member] = int(math.Round(load * weight / weights[p]))
			}
		}
	}
	return out
}

func TestSharesOfMembers(t *testing.T) {
	type shares = map[int]int
	for name, c := range map[string]struct {
		sites []site
		want  shares
	}{
		"a little":                   {[]site{{2, 10, 0}, {5, 0, 0}}, shares{0: 90, 1: 10}},
		"most":                       {[]site{{2, 80, 0}, {1, 0, 0}, {3, 0, 0}}, shares{0: 20, 1: 20, 2: 60}},
		"all":                        {[]site{{2, 100, 0}, {1, 0, 0}}, shares{1: 100}},
		"another cluster":            {[]site{{2, 0, 0}, {1, 50, 0}}, shares{0: 100}},
		"one of two others":          {[]site{{}, {2, 50, 0}, {2, 0, 0}}, shares{1: 25, 2: 75}},
		"all of one of two others":   {[]site{{}, {2, 100, 0}, {2, 0, 0}}, shares{2: 100}},
		"two others, unevenly":       {[]site{{}, {2, 25, 0}, {2, 75, 0}}, shares{1: 75, 2: 25}},
		"the last place":             {[]site{{2, 100, 0}, {}}, shares{0: 100}},
		"the last place, elsewhere":  {[]site{{}, {2, 100, 0}}, shares{1: 100}},
		"everything":                 {[]site{{2, 100, 0}, {2, 100, 0}}, shares{0: 100}},
		"only a drained one is left": {[]site{{2, 50, 0}, {2, 100, 0}}, shares{0: 100}},
		"half of the pods":           {[]site{{5, 0, 5}, {10, 0, 0}}, shares{0: 100}},
		"the last of ten pods":       {[]site{{1, 0, 9}, {10, 0, 0}}, shares{0: 20, 1: 80}},
		"the others are small":       {[]site{{3, 0, 27}, {1, 0, 0}}, shares{0: 75, 1: 25}},
		"overflow and a drain":       {[]site{{1, 50, 9}, {10, 0, 0}}, shares{0: 10, 1: 90}},
		"no overflow into a drain":   {[]site{{1, 0, 9}, {10, 100, 0}}, shares{0: 100}},
	} {
		members := membersOf(t, c.sites)
		if got := sharesOf(t, ImportAssignment("s", members), -1); !maps.Equal(got, c.want) {
			t.Errorf("%s: requests are divided as %v, want %v", name, got, c.want)
		}
		if got := sharesOf(t, StreamOfImport(members), -1); !maps.Equal(got, c.want) {
			t.Errorf("%s: connections are divided as %v, want %v", name, got, c.want)
		}
	}
}

func TestEitherMemberServesIfTheOtherIsEjected(t *testing.T) {
	for percent := range 101 {
		assignment := ImportAssignment("s", membersOf(t, []site{{2, percent, 0}, {3, 0, 0}}))
		for ejected := range 2 {
			if got := sharesOf(t, assignment, ejected); got[1-ejected] != 100 {
				t.Errorf("drained by %d%%, without member %d: %v", percent, ejected, got)
			}
		}
	}
}

func TestStreamsFailOverToTheMemberThatIsNotDrained(t *testing.T) {
	got := sharesOf(t, StreamOfImport(membersOf(t, []site{{2, 0, 0}, {1, 0, 0}, {50, 100, 0}})), 0)
	if !maps.Equal(got, map[int]int{1: 100}) {
		t.Errorf("without the proxy's own cluster, the shares are %v", got)
	}
}

func TestADrainedMemberIsTheLastResortBehindTwoPriorities(t *testing.T) {
	assignment := ImportAssignment("s", membersOf(t, []site{{2, 0, 0}, {1, 0, 0}, {50, 100, 0}}))
	for want, got := range []map[int]int{sharesOf(t, assignment, -1), sharesOf(t, assignment, 0),
		sharesOf(t, assignment, 0, 1)} {
		if !maps.Equal(got, map[int]int{want: 100}) {
			t.Errorf("without the members before member %d, the shares are %v", want, got)
		}
	}
}
