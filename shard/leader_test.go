package shard

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// single is a group of one replica: it applies each proposal at once, and records it.
type single struct {
	mu   sync.Mutex
	t    *testing.T
	db   *store.Store
	said []store.Command
}

func (s *single) Propose(_ context.Context, cmd store.Command) (store.Result, error) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.said = append(s.said, cmd)
	data, err := store.EncodeCommand(cmd)
	if err != nil {
		s.t.Fatal(err)
	}
	res, err := s.db.Apply([]store.Entry{{Index: s.db.Applied() + 1, Data: data}})
	if err != nil {
		return store.Result{}, err
	}
	return res[0], nil
}

func newSingle(t *testing.T) *single {
	t.Helper()
	db, err := store.Open(filepath.Join(t.TempDir(), "store"), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return &single{t: t, db: db}
}

func (s *single) checks() (out []store.CheckCommand) {
	for _, c := range s.said {
		if c.Check != nil {
			out = append(out, *c.Check)
		}
	}
	return out
}

func TestLeaderHasStateHashesComparedOnceInAThousandEntries(t *testing.T) {
	s := newSingle(t)
	l := &Leader{Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler), Now: time.Now}
	for range 2*checkEvery + 500 {
		if _, err := s.Propose(t.Context(), store.Command{Version: 1,
			Replica: &store.Replica{ID: "r", Raft: "a:1"}}); err != nil {
			t.Fatal(err)
		}
		l.compareHashes(t.Context())
	}
	got := s.checks()
	if len(got) != 2 || got[0].Index != checkEvery || got[0].Hash == "" {
		t.Fatalf("checks: %+v", got)
	}
	res, err := s.Propose(t.Context(), store.Command{Version: 1, Check: &store.CheckCommand{Index: s.db.Applied(),
		Hash: "another"}})
	if err != nil || res.Code != store.CodeDiverged {
		t.Errorf("a replica whose state differs says %+v, %v", res, err)
	}
}

// TestAnnouncedShutdownIsFinal: a leader that stops hands over and announces its shutdown to its successor, which may
// learn of its own election only later. The old leader's last heartbeat may arrive after the announcement. In both
// cases its shards move at once.
func TestAnnouncedShutdownIsFinal(t *testing.T) {
	s := newSingle(t)
	shards := []store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}}
	table := &store.TableCommand{Shards: shards}
	if _, err := s.Propose(t.Context(), store.Command{Version: 1, Table: table}); err != nil {
		t.Fatal(err)
	}
	l := &Leader{Store: s.db, Logger: slog.New(slog.DiscardHandler), Now: time.Now}
	for _, step := range []struct {
		what string
		do   func()
	}{
		{"heard before the election", func() { l.Beat(Heartbeat{Session: "a@1", Leaving: true}); l.Begin() }},
		{"overtaken a heartbeat", func() { l.Beat(Heartbeat{Session: "a@1"}) }},
	} {
		step.do()
		if _, lives := l.Live()["a@1"]; lives {
			t.Errorf("a shutdown announcement that was %s is ignored", step.what)
		}
	}
	if l.departingOwners() != 1 {
		t.Error("the first step waits for who has said goodbye")
	}
	if l.Beat(Heartbeat{Session: "a@2"}); len(l.Live()) != 1 {
		t.Errorf("the next session of that replica does not count: %v", l.Live())
	}
}

// TestSilentPredecessor: an election mostly means that the former leader is gone, and its shards wait for another
// owner.
func TestSilentPredecessor(t *testing.T) {
	s := newSingle(t)
	shards := []store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1, To: 1 << 63},
		{ID: 2, Cluster: "c", Owner: "b@1", Epoch: 1, From: 1 << 63}}
	table := &store.TableCommand{Shards: shards}
	if _, err := s.Propose(t.Context(), store.Command{Version: 1, Table: table}); err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	l := &Leader{Store: s.db, Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return now },
		Former: func() string { return "a" }}
	l.Begin()
	for _, step := range []struct {
		after time.Duration
		want  []string
	}{{0, []string{"a@1", "b@1"}}, {Silence / 2, []string{"b@1"}}, {Silence / 2, nil}} {
		now = now.Add(step.after)
		if live := slices.Sorted(maps.Keys(l.Live())); !slices.Equal(live, step.want) {
			t.Errorf("%v later, %v count as live, want %v", step.after, live, step.want)
		}
	}
}

// TestPredecessorIsNotAwaitedTwice: after delays, the election has already waited for the longer timeout.
func TestPredecessorIsNotAwaitedTwice(t *testing.T) {
	s := newSingle(t)
	table := &store.TableCommand{Shards: []store.Shard{{ID: 1, Cluster: "c", Owner: "a@1", Epoch: 1}}}
	if _, err := s.Propose(t.Context(), store.Command{Version: 1, Table: table}); err != nil {
		t.Fatal(err)
	}
	for silent, grace := range map[time.Duration]time.Duration{0: 7 * time.Second, 5 * time.Second: 2 * time.Second,
		time.Minute: 0} {
		now := time.Now()
		heard := now.Add(-silent)
		l := &Leader{Store: s.db, Now: func() time.Time { return now }, Former: func() string { return "a" },
			FormerHeard: func() time.Time { return heard }, Timeout: func() time.Duration { return 8 * time.Second }}
		l.Begin()
		now = now.Add(Silence/2 + grace - 1)
		before := len(l.Live())
		now = now.Add(1)
		if after := len(l.Live()); before != 1 || after != 0 {
			t.Errorf("silent for %v: %d are live until the end of a grace of %v, and then %d", silent, before, grace, after)
		}
	}
}

// TestPlannedMovesWait: shards of live sessions move only when all voters are up and the table has been at rest.
func TestPlannedMovesWait(t *testing.T) {
	s := newSingle(t)
	names := map[string]uint64{}
	for i := range 100 {
		names[fmt.Sprint("team-", i)] = 50
	}
	now, voters := time.Now(), []string{"a", "b"}
	l := &Leader{Store: s.db, Proposer: s, Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return now },
		Weights: func() map[string]map[string]uint64 { return map[string]map[string]uint64{"c": names} },
		Voters:  func() []string { return slices.Clone(voters) }}
	l.Begin()
	step := func(after time.Duration, live ...string) (owned map[string]int) {
		t.Helper()
		now = now.Add(after)
		beats := map[string]Heartbeat{}
		version, shards := s.db.Table()
		for _, id := range live {
			b := Heartbeat{Session: id + "@1", Heard: now, Table: version, Running: map[uint64]uint64{}}
			for _, r := range shards {
				b.Running[r.ID] = r.Epoch
			}
			beats[b.Session] = b
		}
		l.step(t.Context(), beats)
		owned = map[string]int{}
		_, shards = s.db.Table()
		for _, r := range shards {
			owned[cmp.Or(r.Next, r.Owner)]++
		}
		return owned
	}
	for _, c := range []struct {
		what   string
		do     func()
		after  time.Duration
		live   []string
		joined bool // the new replica has shards, or gets some
	}{
		{"the group begins", func() {}, 0, []string{"a", "b"}, false},
		{"a replica joins, but has no vote yet", func() {}, restTime, []string{"a", "b", "new"}, false},
		{"it votes, and another is down", func() { voters = []string{"a", "b", "new", "down"} }, restTime,
			[]string{"a", "b", "new"}, false},
		{"all are up", func() { voters = []string{"a", "b", "new"} }, 0, []string{"a", "b", "new"}, true},
	} {
		c.do()
		if owned := step(c.after, c.live...); owned["new@1"] > 0 != c.joined {
			t.Errorf("%s: %v", c.what, owned)
		}
	}
	before := step(0, "a", "b", "new")
	if after := step(restTime/2, "a", "b", "new"); !maps.Equal(before, after) {
		t.Errorf("more shards move before the table has been at rest: %v, then %v", before, after)
	}
	if after := step(restTime, "a", "b", "new"); after["new@1"] <= before["new@1"] {
		t.Errorf("no more shards move after the table has been at rest: %v, then %v", before, after)
	}
}

func TestDrainedLeaderHandsOver(t *testing.T) {
	live := map[string]Heartbeat{"a@1": {Reads: []string{"c"}}, "b@1": {}, "c@1": {Reads: []string{"c"}},
		"d@1": {Reads: []string{"c"}}}
	vacated := map[string]bool{"a@1": true, "c@1": true}
	if got := successor(live, View{Vacated: vacated}); got != "d@1" {
		t.Errorf("a drained leader hands over to %q, want the one that reads as much and is not drained", got)
	}
	s := newSingle(t)
	if _, err := s.Propose(t.Context(), store.Command{Level: &store.LevelCommand{Level: format.Writers}}); err != nil {
		t.Fatal(err)
	}
	l := &Leader{Session: "b@1", Store: s.db, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
		HandOver: func(_ context.Context, to string) error {
			t.Errorf("a leader that is not drained hands over to %q", to)
			return nil
		}}
	l.handOver(t.Context(), live, View{Vacated: vacated, Unread: map[string]map[string]bool{"b@1": {"c": true}}})
}
