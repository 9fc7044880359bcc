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
	broken    map[string]int  // fleets with a lasting trouble of their own, each with an index in troubles

	busy     map[string]bool // the first clusters, and whether clients request busyPath there
	mistaken bool            // The last valid version denies busyPath or everything, and does not say that this is meant.
	passed   map[string]bool // the clusters that had passed their wave when the rollout stopped
	meant    bool            // A version has denied busyPath on purpose.
}

const busyPath = "/busy"

// troubles are repeated before each step of the leader.
var troubles = []func(w *world, fleet string){(*world).rejectListener, (*world).crash, (*world).removeEnvoy}

var (
	firstClusters = []string{"a", "b", "c", "d", "e", "staging-1"}
	allClusters   = append([]string{"f", "staging-2"}, firstClusters...)
)

var invalidSpecs = []string{"global: {}, addresses: {deny: [nonsense]}", "addresses: {deny: [nonsense]}",
	"global: {}, rules: [{action: Deny, match: {methods: [PUT]}}]", "global: {}, public: true",
	"addresses: {deny: [192.0.2.1]}",
	blocking("/invalid", "gatewaySelector: {matchExpressions: [{key: a, operator: Is}]}")}

func pick[T any](h *history, all ...T) T { return all[h.IntN(len(all))] }

func (h *history) edit() {
	h.path, h.selective, h.emergency = fmt.Sprintf("/v%d.", h.generation), h.IntN(4) == 0, h.IntN(5) == 0
	global := fmt.Sprint("emergency: ", h.emergency)
	paths := h.path
	h.mistaken = false
	switch h.IntN(12) {
	case 0:
		h.mistaken = true
		h.save(home, "p", closing(global))
		return
	case 1:
		paths, global, h.meant = paths+" "+busyPath, global+", maxRefusedPercent: 100", true
	case 2, 3, 4, 5:
		paths, global, h.selective, h.emergency, h.mistaken = paths+" "+busyPath, "", false, false, true
	}
	if h.selective {
		global += ", clusterSelector: {matchLabels: {chosen: 'true'}}, gatewaySelector: {matchLabels: {chosen: 'true'}}"
	}
	h.save(home, "p", blocking(paths, global))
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
	fleet, cluster := pick(h, h.fleets()...), pick(h, allClusters...)
	switch h.IntN(60) {
	case 0, 1, 2:
		h.edit()
	case 3:
		h.save(home, "p", pick(h, invalidSpecs...))
	case 4:
		h.path, h.mistaken, h.meant = "", false, false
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
		if joins && !h.isCurrent(fleet) && !h.mistaken {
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
	case 17:
		if _, broken := h.broken[fleet]; !broken && fleet != fleetA {
			h.harmed[fleet], h.broken[fleet] = true, h.IntN(len(troubles))
		}
	default:
		for range 8 {
			h.answer(pick(h, h.fleets()...), true)
		}
	}
}

// pass lets time pass, in which clients send requests and broken Gateways stay broken.
func (h *history) pass(d time.Duration) {
	for fleet, p := range h.proxies {
		if trouble, broken := h.broken[fleet]; broken && d > 0 {
			troubles[trouble](h.world, fleet)
		}
		if h.busy[p.gateway.Cluster] {
			p.requests = map[string]int64{busyPath: 50, "/quiet": 5}
		}
	}
	h.step(d)
}

// lead lets the leader take a step, and checks what that changes.
func (h *history) lead() {
	before, behind, failing := map[string]string{}, map[string]bool{}, map[string]bool{}
	for fleet, p := range h.proxies {
		before[fleet] = h.served(fleet)
		if cluster := p.gateway.Cluster; !h.harmed[fleet] && before[fleet] != "" && h.isCurrent(fleet) {
			behind[cluster] = behind[cluster] || p.runs != extensionIn(h.state, fleet)
			failing[cluster] = failing[cluster] ||
				h.mistaken && !h.meant && h.busy[cluster] && strings.HasSuffix(fleet, "/gw")
		}
	}
	old := h.rollout()
	h.pass(pick(h, 0, 10*time.Second, 10*time.Second))
	r := h.rollout()
	stopped := r != nil && r.Stopped != ""
	neverCrashed := func(fleet string) bool { return h.proxies[fleet].Crashes == nil }
	if (stopped || r != nil && slices.ContainsFunc(r.Refusing, neverCrashed)) && !h.mistaken {
		h.t.Fatalf("a harmless version is taken back: %s %v", r.Stopped, r.Failed)
	}
	h.checkIdleClusters(old, r)
	h.checkLateCrash(old, r)
	reached := map[string]bool{}
	for fleet, p := range h.proxies {
		cluster, wentBack := p.gateway.Cluster, r != nil && slices.Contains(r.Refusing, fleet)
		if stopped && old != nil && old.Newest.ID == r.Newest.ID && old.Stopped == "" {
			h.passed[cluster] = slices.Contains(old.Reached, cluster) && !isInWave(old, cluster) &&
				!slices.Contains(old.Idle, cluster)
		} else if !stopped || old == nil || old.Newest.ID != r.Newest.ID {
			clear(h.passed)
		}
		switch now := h.served(fleet); {
		case strings.Contains(now, "/member") || strings.Contains(now, "/invalid") || strings.Contains(now, "/*"),
			stopped && h.passed[cluster] && now != before[fleet],
			(stopped && !h.passed[cluster] || wentBack) && strings.Contains(now, h.path),
			stopped && !h.meant && h.busy[p.gateway.Cluster] && !h.harmed[fleet] && strings.HasSuffix(fleet, "/gw") &&
				strings.Contains(now, busyPath),
			!stopped && !wentBack && !h.isCurrent(fleet) &&
				(h.path == "" || (now != before[fleet] || h.emergency) && !h.harmed[fleet]):
			h.t.Fatalf("%s goes from %q to %q, but the policy blocks %q", fleet, before[fleet], now, h.path)
		case !stopped && now != before[fleet] && h.isCurrent(fleet) && h.path != "" && !h.emergency:
			reached[p.gateway.Cluster] = true
		}
	}
	if len(reached) > 0 || old != nil && r != nil && old.Newest.ID == r.Newest.ID && isFinished(r) {
		h.checkWave(old, reached, behind, failing)
	}
}

// checkIdleClusters checks that a stop after an edit would leave no idle cluster with the version that was replaced.
func (h *history) checkIdleClusters(old, r *record.GlobalRollout) {
	if old == nil || r == nil || old.Newest.ID == r.Newest.ID || r.Newest.Emergency || !HasRefusalLimit(&old.Newest) {
		return
	}
	for _, cluster := range old.Idle {
		if idOf(stopRollout(r, "a test").VersionOf(cluster, "")) == old.Newest.ID {
			h.t.Fatalf("the idle cluster %s would go back to an unproven version", cluster)
		}
	}
}

// checkLateCrash checks that the crash of a single Gateway whose cluster has passed its wave halts nothing.
func (h *history) checkLateCrash(old, r *record.GlobalRollout) {
	if old == nil || r == nil || len(old.Failed) > 0 || len(r.Failed) != 1 || r.Stopped != "" {
		return
	}
	for fleet := range r.Failed {
		if p := h.proxies[fleet]; p.Rejected == nil && !isInWave(r, p.gateway.Cluster) && len(r.Refusing) == 0 {
			h.t.Fatalf("the rollout is halted by %v", r.Failed)
		}
	}
}

// checkWave checks that a rollout may go on from its state old to the reached clusters, which are none at its end.
func (h *history) checkWave(old *record.GlobalRollout, reached, behind, failing map[string]bool) {
	isStaging := func(cluster string) bool { return strings.HasPrefix(cluster, "staging-") }
	wrong := len(reached) > len(old.Reached)+1 || len(old.Failed) > len(old.Refusing) ||
		slices.ContainsFunc(currentWave(old), func(cluster string) bool { return behind[cluster] || failing[cluster] })
	for cluster := range reached {
		wrong = wrong || !isStaging(cluster) && slices.ContainsFunc(old.Waiting, isStaging)
	}
	if wrong {
		h.t.Fatalf("the rollout reaches %v after %v, with the failures %v, while %v are behind and requests fail in %v",
			reached, old.Reached, old.Failed, behind, failing)
	}
}

// checkStatus checks that Programmed is true only if every proxy runs the policy, or has troubles and is named.
func (h *history) checkStatus() {
	if h.path == "" || h.programmed(home.keyOf("p")).Status != "True" {
		return
	}
	_, apart, _ := strings.Cut(h.programmed(home.keyOf("p")).Message, "Counted apart: ")
	for fleet, p := range h.proxies {
		if h.harmed[fleet] && strings.Contains(apart, fleet+":") {
			continue
		}
		if !h.isCurrent(fleet) || h.served(fleet) != "" && p.runs != extensionIn(h.state, fleet) {
			h.t.Fatalf("%s is not protected, but the status is %+v", fleet, h.programmed(home.keyOf("p")))
		}
	}
}

// finish checks that a harmless version reaches all Gateways, whatever the troubles of the broken ones.
func (h *history) finish() {
	for step := range 80 {
		if step == 20 { // By now, the crashes of the broken Gateways are nothing new.
			h.save(home, "p", blocking("/last", ""))
		}
		for _, fleet := range h.fleets() {
			h.answer(fleet, true)
		}
		h.pass(10 * time.Second)
	}
	h.says("p", reasonProgrammed, "")
	for fleet := range h.proxies {
		if !strings.Contains(h.served(fleet), "/last") {
			h.t.Fatalf("in the end, %s is served %q", fleet, h.served(fleet))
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

// TestRandomRollouts mixes edits, mistakes, policies of members, labels, new clusters, requests, crashes, rejections,
// broken Gateways and elections. A healthy fleet moves only to the last valid version, or back from a mistaken one.
// Waves at most double, keep their order, and go past neither a failure nor a cluster whose clients are refused. A stop
// changes no cluster that has passed its wave with traffic. The status never claims too much, and a last edit reaches
// all.
func TestRandomRollouts(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{world: newWorld(t, firstClusters...), Rand: rand.New(rand.NewPCG(seed, 0)),
				labelled: map[string]bool{}, harmed: map[string]bool{}, broken: map[string]int{},
				busy: map[string]bool{}, passed: map[string]bool{}}
			for _, cluster := range firstClusters {
				h.busy[cluster] = h.IntN(2) == 0
			}
			for step := range 200 {
				h.act()
				h.checkStatus()
				h.lead()
				h.checkStatus()
				if step%10 == 0 {
					h.checkCopies()
				}
			}
			h.finish()
		})
	}
}
