// SPDX-License-Identifier: Apache-2.0

package group

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	wal "github.com/hashicorp/raft-wal"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// kept is a replica that is started again whenever it ends, as its process does it.
type kept struct {
	cfg     Config
	group   atomic.Pointer[Group]
	waiting atomic.Pointer[error]
}

func keep(t *testing.T, n *node) *kept {
	k := &kept{cfg: n.cfg}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	t.Cleanup(func() { cancel(); work.Wait() })
	work.Go(func() {
		for ctx.Err() == nil {
			if err := k.run(ctx); err != nil && ctx.Err() == nil {
				t.Errorf("%s: %v", k.cfg.Pod, err)
				return
			}
		}
	})
	return k
}

func (k *kept) run(ctx context.Context) error {
	c, died := k.cfg, make(chan error, 1)
	c.Fatal, c.Waiting = func(err error) { died <- err }, func(err error) { k.waiting.Store(&err) }
	if _, err := SetAside(ctx, c); err != nil {
		return err
	}
	db, err := store.Open(c.StoreDir, store.Options{})
	var g *Group
	if err == nil {
		defer func() { _ = db.Close() }()
		c.Store = db
		g, err = Open(ctx, c)
	}
	if isDamage(err) {
		return AwaitReplacement(ctx, c, err)
	}
	if err != nil {
		return err
	}
	k.group.Store(g)
	select {
	case <-died:
	case <-ctx.Done():
	}
	k.group.Store(nil)
	return g.shutdown(false)
}

// says returns what the replica tells an operator.
func (k *kept) says() string {
	if g := k.group.Load(); g != nil {
		return fmt.Sprint(g.Trouble())
	}
	if err := k.waiting.Load(); err != nil {
		return fmt.Sprint(*err)
	}
	return ""
}

// awaitRecord waits until all replicas are ready, and checks that they have the record "last".
func awaitRecord(t *testing.T, all []*kept) {
	t.Helper()
	for _, k := range all {
		eventually(t, k.cfg.Pod+" ready", func() bool {
			g := k.group.Load()
			if g == nil || g.Trouble() != nil {
				return false
			}
			r, err := g.cfg.Store.(*store.Store).Get(key("last"))
			if err == nil && r == nil {
				t.Fatalf("%s has lost a committed record", k.cfg.Pod)
			}
			return err == nil
		})
	}
}

// stoppedWithOneBehind returns stopped replicas. All but the last of three have the record "last", and an entry in the
// history that alone holds the text "bytes of before".
func stoppedWithOneBehind(t *testing.T, count int) []*node {
	ns := nodes(t, count)
	startAll(t, ns)
	eventually(t, "ready replicas", ready(ns...))
	ns[0].prepare()
	for seq, payload := range []string{"bytes of before", "second", "third"} {
		put := &store.PutCommand{Proposer: "w", Shard: 1, Epoch: 1, Seq: uint64(seq + 1),
			Ops: []store.Op{{Key: key("edited"), Content: &store.Content{Payload: []byte(payload), Hash: payload}}}}
		if _, err := ns[0].Propose(t.Context(), store.Command{Put: put}); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range ns {
		n.has("edited")
	}
	if count == 3 {
		ns[2].kill()
	}
	ns[0].mustWrite("last", 10)
	for _, n := range ns[:min(count, 2)] {
		n.has("last")
	}
	for _, n := range ns {
		n.kill()
	}
	return ns
}

var spoil = map[string]func(*testing.T, *node){
	"history": func(t *testing.T, n *node) {
		overwrite(t, filepath.Join(n.cfg.StoreDir, store.FileName), "bytes of before", "bytes of beforE")
	},
	"store": func(t *testing.T, n *node) {
		overwrite(t, filepath.Join(n.cfg.StoreDir, store.FileName), "third", "thirD")
	},
	"boots": func(t *testing.T, n *node) { overwrite(t, filepath.Join(n.cfg.Dir, bootsFile), "own", "owN") },
	"log": func(t *testing.T, n *node) {
		overwrite(t, filepath.Join(n.cfg.Dir, "raft", "wal-meta.db"), "CurrentTerm", "CurrentTerM")
	},
	"wiped": func(_ *testing.T, n *node) { n.wipe() },
	"sound": func(*testing.T, *node) {},
}

// keepSpoiled damages each replica in one way, and keeps running those that are not "away".
func keepSpoiled(t *testing.T, damage string) (running []*kept) {
	kinds := strings.Fields(damage)
	ns := stoppedWithOneBehind(t, len(kinds))
	for i, kind := range kinds {
		if kind != "away" {
			spoil[kind](t, ns[i])
			running = append(running, keep(t, ns[i]))
		}
	}
	return running
}

func TestDamagedStoresHealWithoutALeader(t *testing.T) {
	for _, damage := range []string{"history history sound", "store store sound", "history sound away",
		"store boots sound"} {
		t.Run(damage, func(t *testing.T) {
			t.Parallel()
			running := keepSpoiled(t, damage)
			awaitRecord(t, running)
		})
	}
}

func TestRecoveryKeepsTheBestOfWhatRemains(t *testing.T) {
	for damage, losesHistory := range map[string]bool{"history history history": true, "boots boots boots": false,
		"boots boots sound": false, "log log sound": false, "history wiped wiped": true, "history": true} {
		t.Run(damage, func(t *testing.T) {
			t.Parallel()
			running := keepSpoiled(t, damage)
			for _, k := range running {
				eventually(t, "advice of "+k.cfg.Pod, func() bool {
					said := k.says()
					return strings.Contains(said, "too few others") && !strings.Contains(said, "start ") &&
						strings.Contains(said, "fleetgate recover") && !strings.Contains(said, "on fleetgate-2")
				})
			}
			var chosen *kept
			eventually(t, "a replica to recover on", func() bool {
				for _, k := range slices.Backward(running) {
					plan, err := PlanRecovery(t.Context(), k.cfg)
					if err == nil && len(plan.Silent) == 0 {
						chosen = k
						if plan.LosesHistory != losesHistory {
							t.Errorf("the plan is %+v", plan)
						}
						return true
					}
				}
				return false
			})
			if err := RequestRecovery(chosen.cfg.Dir); err != nil {
				t.Fatal(err)
			}
			awaitRecord(t, running)
		})
	}
}

func TestADamagedStoreKeepsItsVoteWhileItRuns(t *testing.T) {
	t.Parallel()
	ns := stoppedWithOneBehind(t, 3)
	var ends [2]position
	for i := range ends {
		ns[i].start()
		ends[i] = lastOf(ns[i].raft)
		ns[i].kill()
	}
	if ends[1].olderThan(ends[0]) { // No replica votes for an older log.
		ns[0], ns[1] = ns[1], ns[0]
	}
	ns[0].start()
	ns[0].ReplaceState(store.ErrCorrupt)
	ns[1].start()
	if l := leader(t, ns[:2]...); l != ns[1] || ns[0].Ready() == nil {
		t.Errorf("%s leads, and the damaged replica is unready for %v", l.id, ns[0].Ready())
	}
	ns[1].mustWrite("with its vote", 11)
	if err := <-ns[0].died; !errors.Is(err, errStartAgain) {
		t.Errorf("it ends with %v", err)
	}
}

func TestAnEmptiedStoreIsRepairedWithoutAMajority(t *testing.T) {
	t.Parallel()
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "ready replicas", ready(ns...))
	ns[0].prepare()
	for seq := range uint64(40) {
		ns[0].mustWrite(fmt.Sprint("r", seq), seq+1)
	}
	ns[0].has("r39")
	shortenLog(t, ns[0])
	ns[0].mustWrite("last", 41)
	for _, n := range ns {
		n.has("last")
	}
	for _, n := range ns {
		n.kill()
	}
	if err := os.Truncate(filepath.Join(ns[0].dir, "store", store.FileName), 0); err != nil {
		t.Fatal(err)
	}
	awaitRecord(t, []*kept{keep(t, ns[0]), keep(t, ns[1])})
}

func TestALogWithAGapContinuesNoOlderStore(t *testing.T) {
	t.Parallel()
	n := stoppedWithOneBehind(t, 1)[0]
	needs := func() uint64 {
		c, _ := n.cfg.withDefaults()
		return c.describeDamaged(&directory{path: c.Dir}).Damage.Needs
	}
	if err := MarkDamaged(n.cfg.Dir, store.ErrCorrupt); err != nil || needs() != 1 {
		t.Fatalf("a whole log needs index %d: %v", needs(), err)
	}
	c, _ := n.cfg.withDefaults()
	c.withLog(&directory{path: c.Dir}, func(logs *wal.WAL) {
		if last, _ := logs.LastIndex(); minStoreIndex(&directory{path: c.Dir}, logs, last+1) != 0 {
			t.Error("a log that ends before its store keeps its vote")
		}
	})
	segments, _ := filepath.Glob(filepath.Join(n.cfg.Dir, "raft", "*.wal"))
	overwrite(t, segments[0], "bytes of before", "bytes of beforE")
	if got := needs(); got <= 1 {
		t.Errorf("a log with a damaged entry needs index %d", got)
	}
	if err := os.RemoveAll(filepath.Join(n.cfg.Dir, "raft")); err != nil || needs() != 0 {
		t.Errorf("a lost log needs index %d: %v", needs(), err)
	}
}

func TestPlanOfARecoveryAmongDamagedReplicas(t *testing.T) {
	c := Config{Pod: "a", Advertise: "a:1"}
	at := func(index uint64) position { return position{Term: 2, Index: index} }
	sound := hello{ID: "a-1", Address: "a:1#1", Votes: true, Lends: true, Applied: 50, Last: at(50)}
	for name, test := range map[string]struct {
		other hello
		want  string
	}{
		"its log continues this store": {hello{Damage: &remains{Checked: true, Needs: 40}}, "b is repairing"},
		"it is not examined yet":       {hello{Damage: &remains{}}, "b is repairing"},
		"its log begins too late":      {hello{Damage: &remains{Checked: true, Needs: 60}}, "[b] <nil>"},
		"it is of an earlier release":  {hello{Applied: 90}, "[b] <nil>"},
		"only its history is damaged": {hello{Damage: &remains{Checked: true, Needs: 60, Keeps: at(90),
			LacksHistory: true}}, "b has newer state"},
	} {
		test.other.ID, test.other.Last = "b-1", at(90)
		plan, err := planRecovery(c, []hello{sound, test.other}, nil)
		if got := fmt.Sprint(plan.Ahead, err); !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestAStuckReplicaDoesNotPreventARecovery(t *testing.T) {
	c := Config{Pod: "a", Advertise: "a:1", MaxHeartbeat: 8 * time.Second}
	sound := hello{ID: "a-1", Address: "a:1#1", Votes: true, Applied: 50, Last: position{Term: 2, Index: 50}}
	for quiet, refused := range map[time.Duration]bool{0: true, 15 * time.Second: true, 17 * time.Second: false} {
		other := hello{ID: "b-1", Address: "b:1#1", Votes: true, Last: sound.Last, Leader: "c:1#1", Quiet: quiet}
		if _, err := planRecovery(c, []hello{sound, other}, nil); (err != nil) != refused {
			t.Errorf("with a leader that has been silent for %v: got %v, want refused = %v", quiet, err, refused)
		}
		if _, err := planRecovery(Config{Pod: "b", Advertise: "b:1"}, []hello{sound, other}, nil); err == nil {
			t.Errorf("a replica whose leader has been silent for %v would continue alone", quiet)
		}
	}
}

func TestAStoreWithoutALogMayHoldTheOnlyCommittedEntries(t *testing.T) {
	all := []hello{
		{ID: "a-1", Address: "a:1#1", Votes: true, Lends: true, Applied: 50, Last: position{Term: 2, Index: 120}},
		{ID: "b-1", Address: "b:1#1", Damage: &remains{Checked: true, Keeps: position{Index: 100}}}}
	for pod, want := range map[string]string{"a": "[b] <nil>", "b": "[a] <nil>"} {
		plan, err := planRecovery(Config{Pod: pod, Advertise: pod + ":1"}, all, nil)
		if got := fmt.Sprint(plan.Ahead, err); got != want {
			t.Errorf("on %s: got %s, want %s", pod, got, want)
		}
	}
}
