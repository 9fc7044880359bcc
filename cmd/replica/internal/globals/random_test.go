package globals

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

var seeds = flag.Uint64("globals.seeds", 20, "number of histories in TestRandomRollouts")

// history is a world with what a plain reading of its edits expects.
type history struct {
	*world
	*rand.Rand
	path      string // that the last valid version blocks, "" = the policy does not exist
	selective bool   // that version selects only the Gateways and clusters with a label
	emergency bool
	labelled  map[string]bool // by cluster or fleet
	harmed    map[string]bool // fleets that have ever crashed or rejected something
}

var invalidSpecs = []string{"global: {}, addresses: {deny: [nonsense]}", "addresses: {deny: [nonsense]}",
	"global: {}, rules: [{action: Deny, match: {methods: [PUT]}}]", "global: {}, public: true",
	"addresses: {deny: [192.0.2.1]}",
	blocking("/invalid", "gatewaySelector: {matchExpressions: [{key: a, operator: Is}]}")}

func pick[T any](h *history, all ...T) T { return all[h.IntN(len(all))] }

func (h *history) edit() {
	h.path, h.selective, h.emergency = fmt.Sprintf("/v%d.", h.generation), h.IntN(4) == 0, h.IntN(5) == 0
	global := fmt.Sprint("emergency: ", h.emergency)
	if h.selective {
		global += ", clusterSelector: {matchLabels: {chosen: 'true'}}, gatewaySelector: {matchLabels: {chosen: 'true'}}"
	}
	h.save(home, "p", blocking(h.path, global))
}

func (h *history) label(name string) map[string]string {
	h.labelled[name] = h.IntN(3) > 0
	return map[string]string{"chosen": fmt.Sprint(h.labelled[name])}
}

// isCurrent reports whether a fleet is served what the last valid version asks for.
func (h *history) isCurrent(fleet string) bool {
	if h.path == "" || h.selective && (!h.labelled[fleet] || !h.labelled[h.proxies[fleet].gateway.Cluster]) {
		return h.served(fleet) == ""
	}
	return strings.Contains(h.served(fleet), h.path)
}

// act lets something other than the leader act.
func (h *history) act() {
	fleet, cluster := pick(h, h.fleets()...), pick(h, "a", "b", "c", "d", "staging-1")
	switch h.IntN(40) {
	case 0, 1, 2:
		h.edit()
	case 3:
		h.save(home, "p", pick(h, invalidSpecs...))
	case 4:
		h.path = ""
		h.serve(home.keyOf("p"), nil)
	case 5, 6:
		at := pick(h, Home{cluster, home.Namespace}, Home{home.Cluster, "tenant"})
		h.save(at, "p", blocking("/member", "emergency: true"))
		if h.programmed(at.keyOf("p")).Reason != reasonNotAllowed {
			h.t.Fatalf("a member's policy says %+v", h.programmed(at.keyOf("p")))
		}
	case 7, 8, 9:
		name, joins := pick(h, "gw", "other"), !strings.Contains(" "+strings.Join(h.fleets(), " "), " "+cluster+"/")
		fleet = record.FleetName(cluster, "default", name)
		h.gateway(cluster, name, "HTTP", h.label(fleet))
		if joins && !h.isCurrent(fleet) {
			h.t.Fatalf("the new cluster %s is served %q", cluster, h.served(fleet))
		}
	case 10, 11:
		h.changeCluster(cluster, func(c *store.Cluster) { c.Labels = h.label(cluster) })
	case 12:
		h.harmed[fleet] = true
		h.crash(fleet)
	case 13, 14:
		h.harmed[fleet] = true
		h.answer(fleet, false)
	case 15, 16:
		h.elect()
	default:
		h.answer(fleet, true)
		h.answer(pick(h, h.fleets()...), true)
	}
}

// lead lets the leader take a step, and checks what that changes.
func (h *history) lead() {
	before, behind := map[string]string{}, map[string]bool{}
	for fleet, p := range h.proxies {
		before[fleet] = h.served(fleet)
		behind[p.gateway.Cluster] = behind[p.gateway.Cluster] ||
			before[fleet] != "" && h.isCurrent(fleet) && p.runs != extensionIn(h.state, fleet)
	}
	old, _, _ := h.state.GlobalRollout("p")
	h.step(pick(h, 0, 10*time.Second))
	reached := map[string]bool{}
	for fleet, p := range h.proxies {
		switch now := h.served(fleet); {
		case strings.Contains(now, "/member") || strings.Contains(now, "/invalid"),
			(h.path == "" || now != before[fleet] && !h.harmed[fleet] || h.emergency && !h.harmed[fleet]) &&
				!h.isCurrent(fleet):
			h.t.Fatalf("%s goes from %q to %q, but the policy blocks %q", fleet, before[fleet], now, h.path)
		case now != before[fleet] && h.isCurrent(fleet) && h.path != "" && !h.emergency:
			reached[p.gateway.Cluster] = true
		}
	}
	if len(reached) > 1 || len(reached) == 1 && (len(old.Failed) > 0 || behind[currentCluster(old)]) {
		h.t.Fatalf("the rollout reaches %v after %v, with the failures %v", reached, old.Reached, old.Failed)
	}
}

// checkStatus checks that Programmed is true only if every proxy runs the policy.
func (h *history) checkStatus() {
	if h.path == "" || h.programmed(home.keyOf("p")).Status != "True" {
		return
	}
	for fleet, p := range h.proxies {
		if !h.isCurrent(fleet) || h.served(fleet) != "" && p.runs != extensionIn(h.state, fleet) {
			h.t.Fatalf("%s is not protected, but the status is %+v", fleet, h.programmed(home.keyOf("p")))
		}
	}
}

// checkCopies checks that a replica that starts, and an edge replica, serve a cluster the same.
func (h *history) checkCopies() {
	fleet := pick(h, h.fleets()...)
	cluster, started, edge := h.proxies[fleet].gateway.Cluster, newState(), newState()
	for _, part := range assemble.Parts(slices.Collect(maps.Values(h.records))) {
		if slices.Contains(part.Clusters, cluster) {
			started.Apply(part.Changes)
			edge.Apply(slices.DeleteFunc(part.Changes, func(c assemble.Change) bool { return c.Key.Cluster == "" }))
		}
	}
	entry, _ := h.DB.Cluster(cluster)
	if r, _, _ := h.state.GlobalRollout("p"); r != nil && assemble.RolloutWithin(r, cluster, entry.Labels) != nil {
		edge.Apply([]assemble.Change{{Key: record.Key{Kind: record.KindGlobal, Name: "p"},
			Cur: &assemble.Content{Content: *replicatest.EncodeContent(h.t,
				assemble.RolloutWithin(r, cluster, entry.Labels))}}})
	}
	if want := extensionIn(h.state, fleet); extensionIn(started, fleet) != want || extensionIn(edge, fleet) != want {
		h.t.Fatalf("the copies of %s differ", fleet)
	}
}

// TestRandomRollouts mixes edits, mistakes, policies of members, labels, new clusters, crashes, rejections and
// elections. A healthy fleet never moves to anything but the last valid version, clusters get that one at a time and
// not past a failure, the status never claims too much, and a last edit reaches all.
func TestRandomRollouts(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{world: newWorld(t, "a", "b"), Rand: rand.New(rand.NewPCG(seed, 0)),
				labelled: map[string]bool{}, harmed: map[string]bool{}}
			for step := range 150 {
				h.act()
				h.checkStatus()
				h.lead()
				h.checkStatus()
				if step%5 == 0 {
					h.checkCopies()
				}
			}
			h.save(home, "p", blocking("/last", ""))
			h.settle()
			h.says("p", reasonProgrammed, fmt.Sprintf("by %d of %[1]d Envoys", len(h.proxies)))
		})
	}
}
