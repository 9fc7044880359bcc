package shard

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// reader is a replica and a member cluster.
type reader struct{ replica, cluster string }

// led is a real Leader with simulated replicas, of which the first leads.
type led struct {
	*Leader
	t         *testing.T
	now       time.Time
	members   []string
	clusters  []string
	boots     map[string]int
	compilers map[string]int
	dead      map[string]bool
	cutOff    map[reader]bool
	synced    map[reader]bool
	needed    map[reader]time.Time // when it last had to read the cluster
	lists     map[string]int       // by cluster
	handedTo  string               // The first replica goes on leading nevertheless.
}

func newLed(t *testing.T, replicas, clusters, level int) *led {
	s := newSingle(t)
	if _, err := s.Propose(t.Context(), store.Command{Level: &store.LevelCommand{Level: level}}); err != nil {
		t.Fatal(err)
	}
	g := &led{t: t, now: time.Now(), boots: map[string]int{}, compilers: map[string]int{}, dead: map[string]bool{},
		cutOff: map[reader]bool{}, synced: map[reader]bool{}, needed: map[reader]time.Time{}, lists: map[string]int{}}
	for i := range replicas {
		g.members = append(g.members, fmt.Sprintf("r%d-disk", i))
	}
	weights := map[string]map[string]uint64{}
	for i := range clusters {
		name := fmt.Sprint("c", i)
		g.clusters, weights[name] = append(g.clusters, name), map[string]uint64{}
		for n := range 20 {
			weights[name][fmt.Sprint("n", n)] = 5
		}
	}
	g.Leader = &Leader{Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler), Session: "r0-disk@0",
		Now: func() time.Time { return g.now }, Members: func() []string { return g.members },
		Watched: func() []string { return g.clusters }, Expect: func() int { return replicas },
		Weights: func() map[string]map[string]uint64 { return maps.Clone(weights) },
		Guarded: func() bool { return true },
		HandOver: func(_ context.Context, to string) error {
			if level >= format.Writers || !g.cutOff[reader{"r0-disk", "c0"}] || g.cutOff[reader{to, "c0"}] {
				t.Errorf("the leadership goes to %s", to)
			}
			g.handedTo = to
			return nil
		}}
	g.Begin()
	g.run(30)
	return g
}

func (g *led) session(replica string) string { return fmt.Sprint(replica, "@", g.boots[replica]) }

func (g *led) reads(at reader) bool {
	return !g.dead[at.replica] && g.now.Sub(g.needed[at]) <= 20*time.Second
}

func (g *led) readers(cluster string) []string {
	return slices.DeleteFunc(slices.Clone(g.members), func(r string) bool { return !g.reads(reader{r, cluster}) })
}

// shards returns the shards of a cluster, as text.
func (g *led) shards(cluster string) string {
	_, all := g.Store.Table()
	return fmt.Sprint(slices.DeleteFunc(slices.Clone(all), func(r store.Shard) bool { return r.Cluster != cluster }))
}

// owned counts the shards of a cluster, "" = of all, by replica.
func (g *led) owned(cluster string) map[string]int {
	out := map[string]int{}
	_, shards := g.Store.Table()
	for _, r := range shards {
		if cluster == "" || r.Cluster == cluster {
			out[ReplicaOf(r.Owner)]++
		}
	}
	return out
}

func (g *led) writer(cluster string) Writer {
	all, _ := g.Writers()
	return all[cluster]
}

func (g *led) run(seconds int) {
	for range seconds {
		g.now = g.now.Add(time.Second)
		_, shards := g.Store.Table()
		for _, r := range g.members {
			if !g.dead[r] {
				g.Beat(g.heartbeat(r, shards))
			}
		}
		g.step(g.t.Context(), g.Live())
		for _, r := range g.members {
			read := g.clusters
			if o := g.Orders(g.session(r)); o != nil && (r != g.members[0] || g.Store.Level() >= format.Writers) {
				read = o.Read
			}
			for _, cluster := range read {
				g.needed[reader{r, cluster}] = g.now
			}
		}
		for _, s := range shards {
			g.needed[reader{ReplicaOf(s.Owner), s.Cluster}] = g.now
		}
	}
}

func (g *led) heartbeat(r string, shards []store.Shard) Heartbeat {
	b := Heartbeat{Session: g.session(r), Taken: g.now, Applied: g.Store.Applied(), Drained: map[uint64]uint64{},
		Running: map[uint64]uint64{}, Report: &Report{}, Level: format.Newest, Revision: g.compilers[r]}
	for _, cluster := range g.clusters {
		at := reader{r, cluster}
		reads := g.reads(at)
		if reads && !g.synced[at] && !g.cutOff[at] {
			g.lists[cluster]++
		}
		g.synced[at] = reads && (g.synced[at] || !g.cutOff[at])
		c := ClusterReport{Name: cluster, Idle: !reads, Synced: g.synced[at], Disconnected: reads && g.cutOff[at]}
		b.Report.Clusters = append(b.Report.Clusters, c)
		switch {
		case c.Idle:
			b.Idle = append(b.Idle, cluster)
		case c.Disconnected:
			b.Lost = append(b.Lost, cluster)
		default:
			b.Reads = append(b.Reads, cluster)
		}
	}
	for _, s := range shards {
		if s.Owner == b.Session {
			b.Running[s.ID] = s.Epoch
			if s.Next != "" {
				b.Drained[s.ID] = s.Epoch
			}
		}
	}
	return b
}

func TestAClusterGoesToTheOnlyReplicaThatReachesIt(t *testing.T) {
	for i := range 6 - readersPerCluster {
		g := newLed(t, 6, 1, format.Writers)
		idle := slices.DeleteFunc(slices.Clone(g.members), func(r string) bool { return g.reads(reader{r, "c0"}) })
		for _, r := range g.members {
			g.cutOff[reader{r, "c0"}] = r != idle[i]
		}
		g.run(60)
		if g.owned("c0")[idle[i]] != ShardsPerCluster || ReplicaOf(g.writer("c0").Session) != idle[i] {
			t.Errorf("only %s reaches the cluster, but %v own it, and %v writes", idle[i], g.owned("c0"), g.writer("c0"))
		}
	}
}

func TestAnOutageLeavesAClusterWithThoseThatHaveReadIt(t *testing.T) {
	g := newLed(t, 6, 6, format.Writers)
	cluster := g.clusters[slices.IndexFunc(g.clusters, func(c string) bool { return g.writer(c).Session != g.Session })]
	before, shards, owner := g.readers(cluster), g.shards(cluster), ReplicaOf(g.writer(cluster).Session)
	for _, r := range g.members {
		g.cutOff[reader{r, cluster}] = true
	}
	g.run(100)
	if g.shards(cluster) != shards {
		t.Fatalf("the outage has moved the cluster from %s to %v", owner, g.owned(cluster))
	}
	g.dead[owner] = true
	g.run(10)
	if next := ReplicaOf(g.writer(cluster).Session); next == owner || !slices.Contains(before, next) {
		t.Errorf("%v have read the cluster, but %s has got it", before, next)
	}
	clear(g.cutOff)
	g.run(60)
	if len(g.readers(cluster)) != readersPerCluster {
		t.Errorf("after the outage, %v read the cluster", g.readers(cluster))
	}
}

// TestAFaultOfOneClusterDisturbsNoOther cuts replicas off one cluster at random, and ends the fault. No other cluster
// may be listed, or get other shards or another writer, and the leadership stays.
func TestAFaultOfOneClusterDisturbsNoOther(t *testing.T) {
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 0))
		replicas, level := []int{3, 9}[seed%2], []int{format.Writers, format.Writers, format.Writers - 1}[seed%3]
		g := newLed(t, replicas, 2+r.IntN(11), level)
		g.run(60)
		others := func() (out []string) {
			for _, c := range g.clusters[1:] {
				out = append(out, fmt.Sprint(g.lists[c], g.writer(c), g.shards(c)))
			}
			return out
		}
		before := others()
		for range 5 {
			for _, replica := range g.members {
				g.cutOff[reader{replica, "c0"}] = r.IntN(2) == 0
			}
			seconds := []int{3, 15, 110}[r.IntN(3)]
			g.run(seconds)
			reached := slices.ContainsFunc(g.members, func(m string) bool { return !g.cutOff[reader{m, "c0"}] })
			for _, replica := range g.members {
				writes := level >= format.Writers && g.writer("c0").Session == g.session(replica)
				if seconds > 100 && reached && g.cutOff[reader{replica, "c0"}] && (writes || g.owned("c0")[replica] > 0) {
					t.Errorf("seed %d: %s cannot read the cluster, and still owns or writes it", seed, replica)
				}
			}
		}
		clear(g.cutOff)
		g.run(90)
		if !slices.Equal(others(), before) {
			t.Errorf("seed %d: other clusters were disturbed:\n%v\n%v", seed, before, others())
		}
		if replicas > maxSmallGroupSize && level >= format.Writers && len(g.readers("c0")) != readersPerCluster {
			t.Errorf("seed %d: after the fault, %v read the cluster", seed, g.readers("c0"))
		}
	}
}

func TestWhoWrites(t *testing.T) {
	for _, c := range []struct {
		replicas, level int
		lost, leads     bool
	}{
		{3, format.Writers, false, true},
		{3, format.Writers, true, false},
		{3, format.Writers - 1, true, true},
		{5, format.Writers, false, false},
		{5, format.Writers - 1, false, true},
	} {
		g := newLed(t, c.replicas, 1, c.level)
		g.cutOff[reader{"r0-disk", "c0"}] = c.lost
		g.run(20)
		before := g.writer("c0")
		if before.Leads != c.leads || !c.leads && g.owned("c0")[ReplicaOf(before.Session)] == 0 {
			t.Errorf("%+v: the writer is %+v", c, before)
		}
		g.Begin()
		if (g.writer("c0") == before) != (c.replicas > maxSmallGroupSize && !c.leads) {
			t.Errorf("%+v: in the next term, %+v follows %+v", c, g.writer("c0"), before)
		}
	}
}

func TestALeaderThatAloneCanWriteHandsOverAfterALastingLoss(t *testing.T) {
	g := newLed(t, 3, 2, format.Writers-1)
	g.cutOff[reader{"r0-disk", "c0"}], g.cutOff[reader{"r1-disk", "c1"}] = true, true
	g.run(3)
	if g.handedTo != "" {
		t.Errorf("after three seconds, the leadership goes to %s", g.handedTo)
	}
	g.run(10)
	if g.handedTo != "r2-disk" {
		t.Errorf("the leadership goes to %q, not to the replica that reads both clusters", g.handedTo)
	}
	g.cutOff[reader{"r2-disk", "c1"}], g.handedTo = true, ""
	g.run(20)
	if g.handedTo != "" {
		t.Errorf("the leadership goes to %s, which lacks another cluster", g.handedTo)
	}
}

// TestARollingUpgradeKeepsTheBalance restarts replicas with a newer compiler, while there are AccessPolicies.
func TestARollingUpgradeKeepsTheBalance(t *testing.T) {
	g := newLed(t, 9, 30, format.Writers-1)
	for _, r := range g.members {
		g.compilers[r] = 4
	}
	stamp := func() { // as a controller does with its first sweep
		var entries []store.Entry
		_, shards := g.Store.Table()
		for _, r := range shards {
			if revision := g.compilers[ReplicaOf(r.Owner)]; r.Compiler != revision {
				data, err := store.EncodeCommand(store.Command{Put: &store.PutCommand{Proposer: r.Owner, Shard: r.ID,
					Epoch: r.Epoch, Seq: 1, Compiler: revision}})
				if err != nil {
					t.Fatal(err)
				}
				entries = append(entries, store.Entry{Index: g.Store.Applied() + uint64(len(entries)) + 1, Data: data})
			}
		}
		if _, err := g.Store.Apply(entries); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range slices.Backward(g.members[6:]) {
		for _, g.dead[r] = range []bool{true, false} {
			stamp()
			g.run(15)
			for replica, n := range g.owned("") {
				if n > 5*ShardsPerCluster {
					t.Fatalf("while %s restarts, %s has %d of %d shards", r, replica, n, 30*ShardsPerCluster)
				}
			}
			g.compilers[r] = 5
			if g.dead[r] {
				g.boots[r]++
			}
		}
	}
}

func TestAnUnableOwnerGivesShardsToADrainedReplica(t *testing.T) {
	v := View{Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: "a", Epoch: 1}}, Sessions: []string{"a", "b"},
		Vacated: map[string]bool{"b": true}, Unread: map[string]map[string]bool{"a": {"c": true}}}
	if cmd := Plan(v); cmd == nil || cmd.Shards[0].Owner != "b" {
		t.Errorf("the shard stays where nothing is compiled: %+v", cmd)
	}
	v.unaware = v.Vacated
	if cmd := Plan(v); cmd != nil {
		t.Errorf("the shard goes to a compiler that would open its routes: %+v", cmd)
	}
}

func TestAReplicaReadsAClusterThatTheLeaderDoesNotHave(t *testing.T) {
	g := newLed(t, 6, 1, format.Writers)
	g.Beat(Heartbeat{Session: "r5-disk@1", Taken: g.now, Report: &Report{Clusters: []ClusterReport{
		{Name: "own", Fixed: true, Idle: true}, {Name: "just-registered", Idle: true}}}})
	if got := g.Orders("r5-disk@1").Read; !slices.Contains(got, "own") || slices.Contains(got, "just-registered") {
		t.Errorf("its orders are %v", got)
	}
}

func TestAListThatNeverEndsHoldsUpScoutsOnlyForAWhile(t *testing.T) {
	all := readProgressByCluster(map[string]Heartbeat{"a@1": {Report: &Report{Clusters: []ClusterReport{{Name: "c"}}}},
		"b@1": {Report: &Report{Clusters: []ClusterReport{{Name: "c", Idle: true}}}}}, nil)
	began, crews := time.Now(), map[string]crew{"c": {owners: []string{"a"}}}
	scouts := nextProbes(nil, crews, all, began)
	for after, want := range map[time.Duration]string{probeExtension: "", probeExtension + probeDuration: "b"} {
		if got := nextProbes(scouts, crews, all, began.Add(after))["c"].replica; got != want {
			t.Errorf("after %v, the scout is %q, want %q", after, got, want)
		}
	}
}
