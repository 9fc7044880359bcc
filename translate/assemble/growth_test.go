package assemble_test

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate"
)

// many is something that a user can have many of: the items.
type many struct {
	name   string
	n      int                    // n and 10 n are on the same side of every threshold, such as that for scoped routes
	shared []template             // objects that exist once
	list   func(n int) []template // objects that name all n items, nil = none
	item   []template
	add    growth // of adding or removing an item
	edits  []edit

	overruled bool // all items but one are overruled, and so add nothing to the configuration
}

// edit is a new version of one object: a shared one, or one of an item.
type edit struct {
	name   string
	object template
	growth growth
}

// growth says which costs of a step may be proportional to the number of items, and why. All others must be constant.
type growth struct {
	linear []int
	why    string
}

var constant = growth{}

// whole is the growth of a step that changes a resource in which every item has a part. Its bytes are copied and sent,
// but nothing is built again for the other items.
func whole(resource string) growth {
	return growth{[]int{bytesSent, bytesAllocated}, "Envoy takes " + resource + " only whole"}
}

// each is the growth of a step that has to do something for every item.
func each(why string) growth {
	return growth{[]int{bytesSent, bytesAllocated, allocations, recordsWritten, statusesComputed}, why}
}

// The factors by which a cost may rise from n to 10 n. They leave room for slices and maps, which grow in steps.
const (
	maxConstant = 1.5
	maxLinear   = 15
)

// exceeded describes the costs that rose faster than they may.
func (g growth) exceeded(small, large cost) (out []string) {
	for i, name := range costNames {
		factor, want := maxConstant, "constant"
		if slices.Contains(g.linear, i) {
			factor, want = maxLinear, "linear, because "+g.why
		}
		if large[i] > factor*small[i] && (i != bytesAllocated || !raceDetector()) {
			out = append(out, fmt.Sprintf("%s rose from %.0f to %.0f, want %s", name, small[i], large[i], want))
		}
	}
	return out
}

// raceDetector reports whether the race detector is on. Pools then drop buffers at random, among them the large ones of
// regular expressions, so the bytes allocated cannot be compared.
func raceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// TestGrowth compares n items with 10 n, from Kubernetes objects to resources and statuses. The bytes sent at the start
// are the size of the configuration. -v prints all counts.
func TestGrowth(t *testing.T) {
	for _, m := range everything {
		t.Run(m.name, func(t *testing.T) {
			small, large := m.costs(t, m.n), m.costs(t, 10*m.n)
			if from, to := small[0][bytesSent], large[0][bytesSent]; to < 3*from && !m.overruled {
				t.Errorf("the configuration grew only from %.0f to %.0f bytes: the items are not in it", from, to)
			}
			for i, step := range m.steps() {
				t.Logf("%-12s %8.0f -> %8.0f", step.name, small[i], large[i])
				if small[i][recordsWritten] == 0 {
					t.Errorf("%s: nothing changed", step.name)
				}
				for _, complaint := range step.growth.exceeded(small[i], large[i]) {
					t.Errorf("%s: %s", step.name, complaint)
				}
			}
		})
	}
}

// TestTenantsShareTheGatewaysPolicies counts the bytes of the resources, and each piece of memory once.
func TestTenantsShareTheGatewaysPolicies(t *testing.T) {
	held := func(m many) (size int) {
		seen := map[*byte]bool{}
		for _, r := range newSite(translate.Limits{}, 0).apply(m.start(t, 100)).delta.Fleets[0].Resources {
			for _, piece := range r.Bytes {
				if len(piece) > 0 && !seen[&piece[0]] {
					seen[&piece[0]], size = true, size+len(piece)
				}
			}
		}
		return size
	}
	more := held(tenantsBelowPolicies()) - held(tenants("tenants", "t$N.example.com", nil))
	if more < pageSize || more > 5*pageSize {
		t.Errorf("with a page of %d bytes, 100 tenants take %d bytes more", pageSize, more)
	}
}

// TestGrowthIsNoticed: the comparison reports a cost that is linear but declared constant, and one that is quadratic.
func TestGrowthIsNoticed(t *testing.T) {
	small, large := hosts.costs(t, 10), hosts.costs(t, 100)
	if got := constant.exceeded(small[1], large[1]); len(got) == 0 {
		t.Errorf("adding a host seems to have a constant cost: %v and %v", small[1], large[1])
	}
	everywhere := many{shared: []template{class, service("shop", "web"), slice("shop", "web")},
		item: []template{gateway("shop", "g$N", "defaultScope: All", http),
			route("HTTPRoute", "shop", "r$N", "useDefaultGateways: All, hostnames: [t$N.example.com]", "name: web")}}
	small, large = everywhere.costs(t, 3), everywhere.costs(t, 30)
	if got := each("").exceeded(small[0], large[0]); len(got) == 0 {
		t.Errorf("n routes on each of n Gateways seem to have a linear cost: %v and %v", small[0], large[0])
	}
}

// steps returns the steps in the order of costs.
func (m many) steps() []edit {
	return append([]edit{{name: "start", growth: each("every item is served")}, {name: "add", growth: m.add},
		{name: "remove", growth: m.add}}, m.edits...)
}

// costs returns the cost of each step among n items. It is the least of a few rounds, which leaves out what happens
// only now and then, such as the growth of a map.
func (m many) costs(t *testing.T, n int) []cost {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the number of goroutines does not depend on the machine
	s := newSite(translate.Limits{}, 0)
	out := []cost{s.measure(t, m.start(t, n))}
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection empties pools
	for round := range 3 {
		for i, objects := range m.round(t, n, 2+round) {
			c := s.measure(t, objects)
			if round == 0 {
				out = append(out, c)
			}
			for j := range c {
				out[1+i][j] = min(out[1+i][j], c[j])
			}
		}
	}
	return out
}

// start returns all objects of n items.
func (m many) start(t testing.TB, n int) []object {
	out := append(objectsOf(t, 0, 1, m.shared...), m.lists(t, n)...)
	for i := range n {
		out = append(out, objectsOf(t, i, 1, m.item...)...)
	}
	return out
}

func (m many) lists(t testing.TB, n int) []object {
	if m.list == nil {
		return nil
	}
	return objectsOf(t, 0, 1, m.list(n)...)
}

// round returns the changed objects of each step after the start.
func (m many) round(t testing.TB, n, version int) [][]object {
	item := objectsOf(t, n, 1, m.item...)
	out := [][]object{slices.Concat(item, m.lists(t, n+1)), slices.Concat(deleted(item), m.lists(t, n))}
	for _, e := range m.edits {
		i := n / 2
		if slices.Contains(m.shared, e.object) {
			i = 0
		}
		out = append(out, objectsOf(t, i, version, e.object))
	}
	return out
}

// BenchmarkGrowthOfSteps times the steps of TestGrowth at 10 n and 100 n, to find loops that allocate nothing. An
// operation is a step and its reversal. Select one row, and profile it:
//
//	go test ./translate/assemble -run - -bench 'GrowthOfSteps/^Gateways$' -benchtime 50ms -cpuprofile cpu.out
func BenchmarkGrowthOfSteps(b *testing.B) {
	for _, m := range everything {
		b.Run(m.name, func(b *testing.B) {
			sizes := []int{10 * m.n, 100 * m.n}
			if m.list != nil || m.n >= 1000 { // the API limits lists, and the routes of a namespace have a quota
				sizes = []int{m.n, 10 * m.n}
			}
			for _, n := range sizes {
				b.Run(fmt.Sprint(n), func(b *testing.B) { m.benchmark(b, n) })
			}
		})
	}
}

func (m many) benchmark(b *testing.B, n int) {
	s := newSite(translate.Limits{}, 0)
	s.apply(m.start(b, n))
	one, other := m.round(b, n, 2), m.round(b, n, 3)
	alternate := func(name string, first, second []object) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			fastest := time.Hour // other processes disturb it less than the mean
			for b.Loop() {
				began := time.Now()
				s.apply(first)
				s.apply(second)
				fastest = min(fastest, time.Since(began))
			}
			b.ReportMetric(float64(fastest), "fastest-ns/op")
		})
	}
	alternate("add", one[0], one[1])
	for i, e := range m.edits {
		alternate(e.name, one[2+i], other[2+i])
	}
}
