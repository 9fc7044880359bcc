package shard

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// TestShardsMoveToSessionsThatReadTheirCluster: a replica that could not reach a member cluster kept its shards, so
// that no change there was compiled, although other replicas received it. If that replica led, a new cluster got no
// shards at all.
func TestShardsMoveToSessionsThatReadTheirCluster(t *testing.T) {
	for name, c := range map[string]struct {
		shards []store.Shard
		reads  map[string][]string // by session
		late   time.Duration
		want   map[string]string // cluster -> session that must own its shards
	}{
		"the owner has no way to it": {
			[]store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}, {ID: 2, Cluster: "d", Owner: "a@1", Epoch: 2}},
			map[string][]string{"a@1": {"d"}, "b@1": {"c", "d"}}, unreadFor, map[string]string{"c": "b@1", "d": "a@1"}},
		"the owner has only just started": {
			[]store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}},
			map[string][]string{"a@1": nil, "b@1": {"c"}}, unreadFor - 1, map[string]string{"c": "a@1"}},
		"nobody reads it": {
			[]store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}},
			map[string][]string{"a@1": nil, "b@1": nil}, time.Hour, map[string]string{"c": "a@1"}},
		"the leader cannot read a new cluster": {nil, map[string][]string{"a@1": nil, "b@1": {"c"}}, unreadFor,
			map[string]string{"c": "b@1"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, now := newSingle(t), time.Now()
			if _, err := s.Propose(t.Context(), store.Command{Table: &store.TableCommand{Shards: c.shards}}); err != nil {
				t.Fatal(err)
			}
			l := &Leader{Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler),
				Now:     func() time.Time { return now },
				Weights: func() map[string]map[string]uint64 { return map[string]map[string]uint64{} }}
			for _, at := range []time.Duration{0, c.late} {
				now = now.Add(at)
				live := map[string]Heartbeat{}
				for session, reads := range c.reads {
					live[session] = Heartbeat{Session: session, Heard: now, Reads: reads}
				}
				l.step(t.Context(), live)
			}
			_, shards := s.db.Table()
			owners := map[string]string{}
			for _, r := range shards {
				if before, known := owners[r.Cluster]; known && before != r.Owner {
					t.Errorf("%s has the owners %s and %s", r.Cluster, before, r.Owner)
				}
				owners[r.Cluster] = r.Owner
			}
			if fmt.Sprint(owners) != fmt.Sprint(c.want) {
				t.Errorf("owners are %v, want %v", owners, c.want)
			}
		})
	}
}

// TestBalancingSkipsSessionsThatCannotReadTheCluster: balancing must skip sessions that cannot read the cluster, or
// shards would move back and forth. Another lightly loaded session gets them.
func TestBalancingSkipsSessionsThatCannotReadTheCluster(t *testing.T) {
	v := View{Sessions: []string{"a", "b", "c"}, Weights: map[string]map[string]uint64{"c": {}},
		Unread: map[string]map[string]bool{"a": {"c": true}}}
	for i := range 64 {
		v.Weights["c"][fmt.Sprint(i)] = 10
	}
	for i := range uint64(16) {
		v.Shards = append(v.Shards, store.Shard{ID: i + 1, Cluster: "c", From: i << 60, To: (i + 1) << 60, Owner: "b",
			Epoch: i + 1})
	}
	owned := map[string]int{}
	for _, r := range settleTable(t, v).Shards {
		owned[r.Owner]++
	}
	if owned["a"] != 0 || owned["b"] == 0 || owned["c"] == 0 {
		t.Errorf("shards: %v", owned)
	}
}

func TestAReplicaThatRestartsGetsNoShardsBeforeItHasReadTheirCluster(t *testing.T) {
	v := View{Sessions: []string{"a@2", "b@1"}, Weights: map[string]map[string]uint64{"c": {"n": 1}}, MayMove: true,
		Shards: []store.Shard{{ID: 1, Cluster: "c", To: 9, Owner: "a@1", Epoch: 1},
			{ID: 2, Cluster: "c", From: 9, Owner: "b@1", Epoch: 2}},
		cold: map[string]map[string]time.Time{"a@2": {"c": {}}}}
	for _, r := range settleTable(t, v).Shards {
		if r.Owner != "b@1" {
			t.Errorf("%s has got %+v", r.Owner, r)
		}
	}
}

func TestASessionThatAdmitsALossHasBeenWorseSinceItLagged(t *testing.T) {
	var u unreadClusters
	began, reader := time.Now(), Heartbeat{Reads: []string{"c"}}
	u.update(map[string]Heartbeat{"a": reader, "b": reader}, map[string]map[string]time.Time{"a": {"c": began}},
		began.Add(worseFor-time.Second))
	if !u.update(map[string]Heartbeat{"a": {Lost: []string{"c"}}, "b": reader}, nil, began.Add(worseFor))["a"]["c"] {
		t.Error("its time has begun again")
	}
}

func TestANewLeaderDoesNotBeginToWaitAgain(t *testing.T) {
	for name, c := range map[string]struct {
		seen, newer time.Duration
		want        bool
	}{
		"a lag that it inherits":          {time.Second / 2, inheritedFor, true},
		"a later one":                     {Silence, inheritedFor, false},
		"one of a heartbeat that repeats": {time.Second / 2, 0, false},
	} {
		u := unreadClusters{elected: time.Now()}
		since := u.elected.Add(c.seen)
		lags := map[string]map[string]time.Time{"a": {"c": since}}
		live := func(taken time.Time) map[string]Heartbeat {
			reader := Heartbeat{Reads: []string{"c"}, Taken: taken}
			return map[string]Heartbeat{"a": reader, "b": reader}
		}
		u.update(live(since), lags, since)
		if got := u.update(live(since.Add(c.newer)), lags, since.Add(inheritedFor))["a"]["c"]; got != c.want {
			t.Errorf("%s counts a second later: %t", name, got)
		}
	}
}

func TestABacklogCostsNoShardsUnlessTheStoreStandsStill(t *testing.T) {
	var sick sickSessions
	began := time.Now()
	for i := range uint64(3) {
		beat := func(slow bool, applied uint64) Heartbeat {
			return Heartbeat{Report: &Report{Trouble: "it is behind"}, Slow: slow, Applied: applied,
				Taken: began.Add(time.Duration(i) * sickAfter)}
		}
		got := sick.update(map[string]Heartbeat{"busy": beat(true, i), "stuck": beat(true, 0),
			"unfit": beat(false, 9)}, 9)
		if got["busy"] || got["stuck"] != (i > 0) || !got["unfit"] {
			t.Errorf("after %d heartbeats, the sick ones are %v", i+1, got)
		}
	}
}
