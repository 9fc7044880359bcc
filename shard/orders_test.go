package shard

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"
)

// large is a real Leader with six replicas and the cluster c, which only some of them can reach.
type large struct {
	*Leader
	t       *testing.T
	now     time.Time
	members []string
	cutOff  map[string]bool
	synced  map[string]bool
	needed  map[string]time.Time // when each was last ordered to read c
	dead    map[string]bool
}

func newLarge(t *testing.T) *large {
	s := newSingle(t)
	g := &large{t: t, now: time.Now(), cutOff: map[string]bool{}, synced: map[string]bool{}, dead: map[string]bool{},
		needed: map[string]time.Time{}}
	for i := range 6 {
		g.members = append(g.members, fmt.Sprintf("r%d-disk", i))
	}
	g.Leader = &Leader{Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler), Session: "r0-disk@1",
		Now: func() time.Time { return g.now }, Members: func() []string { return g.members },
		Watched: func() []string { return []string{"c"} }, Expect: func() int { return 6 },
		Weights: func() map[string]map[string]uint64 { return map[string]map[string]uint64{"c": {"ns": 10}} }}
	g.Begin()
	g.run(5)
	if got := g.readers(); len(got) != readers || g.owner() == "" {
		t.Fatalf("c is read by %v, and owned by %q", got, g.owner())
	}
	return g
}

func (g *large) readers() []string {
	return slices.DeleteFunc(slices.Clone(g.members), func(r string) bool {
		return g.dead[r] || r != "r0-disk" && g.now.Sub(g.needed[r]) > 20*time.Second
	})
}

func (g *large) owner() string {
	if _, shards := g.Store.Table(); len(shards) > 0 {
		return ReplicaOf(shards[0].Owner)
	}
	return ""
}

// run lets some seconds pass, and returns the most replicas that have tried to read c at once.
func (g *large) run(seconds int) (most int) {
	for range 2 * seconds {
		g.now = g.now.Add(time.Second / 2)
		live := map[string]Heartbeat{}
		for _, r := range g.members {
			if !g.dead[r] {
				live[r+"@1"] = g.heartbeat(r)
			}
		}
		g.step(g.t.Context(), live)
		for _, r := range g.members {
			if o := g.Orders(r + "@1"); o == nil || slices.Contains(o.Read, "c") || g.owner() == r {
				g.needed[r] = g.now
			}
		}
		most = max(most, len(g.readers()))
	}
	return most
}

func (g *large) heartbeat(r string) Heartbeat {
	reads := slices.Contains(g.readers(), r)
	g.synced[r] = reads && (g.synced[r] || !g.cutOff[r])
	c := ClusterReport{Name: "c", Idle: !reads, Synced: g.synced[r], Disconnected: reads && g.cutOff[r]}
	b := Heartbeat{Session: r + "@1", Taken: g.now, Applied: g.Store.Applied(), Drained: map[uint64]uint64{},
		Running: map[uint64]uint64{}, Report: &Report{Clusters: []ClusterReport{c}}}
	_, shards := g.Store.Table()
	for _, s := range shards {
		if s.Owner == b.Session {
			if b.Running[s.ID] = s.Epoch; s.Next != "" {
				b.Drained[s.ID] = s.Epoch
			}
		}
	}
	switch {
	case c.Idle:
		b.Idle = []string{"c"}
	case c.Disconnected:
		b.Lost = []string{"c"}
	default:
		b.Reads = []string{"c"}
	}
	return b
}

func TestAClusterGoesToTheOnlyReplicaThatReachesIt(t *testing.T) {
	for i := range 6 - readers {
		g := newLarge(t)
		idle := slices.DeleteFunc(slices.Clone(g.members), func(r string) bool { return slices.Contains(g.readers(), r) })
		for _, r := range g.members {
			g.cutOff[r] = r != idle[i]
		}
		if g.run(60); g.owner() != idle[i] {
			t.Errorf("only %s reaches the cluster, but %s owns it", idle[i], g.owner())
		}
	}
}

func TestAnOutageLeavesAClusterWithThoseThatHaveReadIt(t *testing.T) {
	g := newLarge(t)
	before, owner := g.readers(), g.owner()
	for _, r := range g.members {
		g.cutOff[r] = true
	}
	if g.run(100); g.owner() != owner {
		t.Fatalf("the outage has moved the cluster from %s to %s", owner, g.owner())
	}
	g.dead[owner] = owner != "r0-disk"
	if g.run(10); g.dead[g.owner()] || !slices.Contains(before, g.owner()) {
		t.Errorf("%v have read the cluster, but %s has got it", before, g.owner())
	}
	clear(g.cutOff)
	if g.run(60); len(g.readers()) != readers {
		t.Errorf("after the outage, %v read the cluster", g.readers())
	}
}

func TestAReplicaReadsAClusterThatTheLeaderDoesNotHave(t *testing.T) {
	g := newLarge(t)
	g.Beat(Heartbeat{Session: "r5-disk@1", Taken: g.now, Report: &Report{Clusters: []ClusterReport{
		{Name: "own", Fixed: true, Idle: true}, {Name: "just-registered", Idle: true}}}})
	if got := g.Orders("r5-disk@1").Read; !slices.Contains(got, "own") || slices.Contains(got, "just-registered") {
		t.Errorf("its orders are %v", got)
	}
}

func TestAListThatNeverEndsHoldsUpScoutsOnlyForAWhile(t *testing.T) {
	live := map[string]Heartbeat{"a@1": {Report: &Report{Clusters: []ClusterReport{{Name: "c"}}}},
		"b@1": {Report: &Report{Clusters: []ClusterReport{{Name: "c", Idle: true}}}}}
	began := time.Now()
	scouts := nextScouts(nil, []string{"c"}, live, began)
	for after, want := range map[time.Duration]string{listPatience: "", listPatience + lostFor: "b"} {
		if got := nextScouts(scouts, []string{"c"}, live, began.Add(after))["c"].replica; got != want {
			t.Errorf("after %v, the scout is %q, want %q", after, got, want)
		}
	}
}
