package translate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

func compilerOf(t *testing.T, cluster string, level int, manifests string) *Compiler {
	config := testConfig()
	config.Cluster, config.Level = cluster, level
	c := New(config)
	c.Apply(parseObjects(t, manifests))
	return c
}

// podsWith returns the endpoints of a slice, one with each of some conditions.
func podsWith(conditions ...string) string {
	var pods []string
	for i, c := range conditions {
		pods = append(pods, fmt.Sprintf("{addresses: [10.0.0.%d], conditions: %s}", i+1, c))
	}
	return strings.Join(pods, ", ")
}

func TestOnlyMostPodsThatAreNotReadyCount(t *testing.T) {
	const ready, down, leaving = "{}", "{ready: false}", "{ready: false, terminating: true}"
	for name, c := range map[string]struct {
		pods        string
		level, want int
	}{
		"most":               {podsWith(ready, down, down), format.Overflowing, 2},
		"before the upgrade": {podsWith(ready, down, down), format.Overflowing - 1, 0},
		"a doubling":         {podsWith(ready, ready, down, down), format.Overflowing, 0},
		"a rolling update":   {podsWith(ready, down, leaving, leaving), format.Overflowing, 0},
		"all":                {podsWith(down, down), format.Overflowing, 0},
	} {
		got := -1
		for k, put := range compilerOf(t, "c1", c.level, storeWith(c.pods)).Records() {
			var e record.Endpoints
			if k.Kind == record.KindEndpoints && record.Unmarshal(put.Payload, &e) == nil {
				got = e.NotReady
			}
		}
		if got != c.want {
			t.Errorf("%s: %d pods count as not ready, want %d", name, got, c.want)
		}
	}
}

func TestWhatOnlyOneClusterHas(t *testing.T) {
	named := func(host string) string {
		const at = "  parentRefs:"
		return strings.Replace(importer, at, "  hostnames: [shop.example, "+host+"]\n"+at, 1) + "---"
	}
	own := compilerOf(t, "c1", 0, named("one.example")+storeWith(podsWith("{}")))
	for name, c := range map[string]struct {
		conditions string
		drained    int
		want       []string
	}{
		"another serves":  {"{}", 50, []string{"one.example"}},
		"it is not ready": {"{ready: false}", 0, []string{"one.example", "shop/store"}},
		"it is drained":   {"{}", 100, []string{"*", "one.example", "shop.example", "shop/store"}},
	} {
		state := assembled(own, compilerOf(t, "far", 0, named("far.example")+storeWith(podsWith(c.conditions))))
		state.SetDrains([]record.Drain{{Cluster: "far", Percent: c.drained, Index: 1}})
		hosts, services := state.OnlyIn("c1")
		if got := slices.Concat(hosts, services); !slices.Equal(got, c.want) {
			t.Errorf("%s: only c1 has %q, want %q", name, got, c.want)
		}
		if got := state.Importers("far"); !slices.Equal(got, []string{"c1/shop/gw", "far/shop/gw"}) {
			t.Errorf("%s: the importers are %q", name, got)
		}
	}
}
