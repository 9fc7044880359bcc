package fleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func outdated(name string) Pending {
	return Pending{Gateway: [2]string{"n", name}, Outdated: true, Healthy: true, Proven: Release{Image: "v1"}}
}

func stuck(name, failure string) Pending {
	return Pending{Gateway: [2]string{"n", name}, Awaited: true, Failure: failure, Proven: Release{Image: "v1"}}
}

func with(cluster string, fleets ...Pending) Survey { return Survey{Cluster: cluster, Pending: fleets} }

// said returns each cluster's phase, what it waits for, and the fleets that may be updated.
func said(steps map[string]Step) string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(steps)) {
		words := []string{name, string(steps[name].Phase), steps[name].For}
		for id := range steps[name].Fleets {
			words = append(words, "+"+id[1])
		}
		out = append(out, strings.Join(strings.Fields(strings.Join(words, " ")), " "))
	}
	return strings.Join(out, ", ")
}

func TestPlanRollout(t *testing.T) {
	g, broken, back, fixed := outdated("g"), outdated("broken"), outdated("g"), stuck("g", "")
	broken.Healthy, back.Back, fixed.Outdated = false, true, true
	for _, c := range []struct {
		name     string
		clusters []Survey
		order    string
		differ   bool
		want     string
	}{
		{"by name, one fleet at a time", []Survey{with("b", g), with("a", outdated("h"), g)}, "", false,
			"a Rolling +g, b Queued a"},
		{"named clusters come first", []Survey{with("a", g), with("z", g)}, "z", false, "a Queued z, z Rolling +g"},
		{"globs", []Survey{with("a", g), with("p-2", g), with("p-1"), with("s", g)}, "x p-* s", false,
			"a Queued p-2, p-1, p-2 Rolling +g, s Queued p-2"},
		{"a name beats an earlier glob", []Survey{with("a", g), with("b", g)}, "* a", false, "a Queued b, b Rolling +g"},
		{"a starting fleet holds all others", []Survey{with("a", g, stuck("h", "")), with("b", g)}, "", false,
			"a Rolling, b Queued a"},
		{"a failed fleet holds earlier clusters too", []Survey{with("a", g), with("b", stuck("g", "crashed"))}, "", false,
			"a Queued b, b Stopped"},
		{"a failed fleet gets the next image first", []Survey{with("a", g), with("b", fixed)}, "", false,
			"a Queued b, b Rolling +g"},
		{"a broken fleet comes last", []Survey{with("a", broken, g)}, "", false, "a Rolling +g"},
		{"a pause skips a stop", []Survey{{Cluster: "a", Paused: true, Pending: []Pending{stuck("g", "crashed")}},
			with("b", g)}, "", false, "a Paused, b Rolling +g"},
		{"an unreachable cluster holds later ones", []Survey{{Cluster: "a", Unknown: true}, with("b", g)}, "", false,
			"a, b Waiting a"},
		{"but not earlier ones", []Survey{with("a", g), {Cluster: "b", Unknown: true}}, "", false, "a Rolling +g, b"},
		{"and none if it is paused", []Survey{{Cluster: "a", Unknown: true, Paused: true}, with("b", g)}, "", false,
			"a, b Rolling +g"},
		{"replicas differ", []Survey{with("a", g), with("b", g)}, "", true, "a Waiting, b Queued a"},
		{"going back waits for nothing but a pause", []Survey{{Cluster: "a", Unknown: true}, with("b", back), with("c", back),
			{Cluster: "d", Paused: true, Pending: []Pending{back}}}, "", true,
			"a, b Rolling +g, c Queued b +g, d Paused"},
	} {
		if got := said(PlanRollout(c.clusters, strings.Fields(c.order), c.differ)); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestNewFleetsStartWithAProvenRelease(t *testing.T) {
	steps := PlanRollout([]Survey{{Cluster: "done", Proven: true}, with("empty"), with("stopped", stuck("g", "crashed")),
		with("waits", outdated("g"))}, nil, false)
	for cluster, want := range map[string]string{"done": "", "empty": "v1", "stopped": "v1", "waits": "v1"} {
		if got := steps[cluster].Start.Image; got != want {
			t.Errorf("%s: %q, want %q", cluster, got, want)
		}
	}
}

func TestCheckOrder(t *testing.T) {
	if err := CheckOrder([]string{"home", "prod-*", "eu-[1-3]", "a.b"}); err != nil {
		t.Error(err)
	}
	for _, wrong := range []string{"", "eu-[", " home", "a,b"} {
		if err := CheckOrder([]string{"home", wrong}); !strings.Contains(fmt.Sprint(err), fmt.Sprintf("%q", wrong)) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}
