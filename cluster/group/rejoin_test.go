package group

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// restart starts a replica as its process does: it sets a damaged state aside first.
func (n *node) restart() {
	n.t.Helper()
	ctx := within(n.t, time.Minute)
	for {
		if _, err := SetAside(ctx, n.cfg); err != nil {
			n.t.Fatal(err)
		}
		err := n.tryStart()
		if err == nil {
			return
		}
		if errors.Is(err, ErrDamaged) && damage(n.cfg.Dir) != nil { // The others were electing a leader.
			err = cmp.Or(AwaitReplacement(ctx, n.cfg, err), ctx.Err())
		}
		if err != nil {
			n.t.Fatal(err)
		}
	}
}

// setAside sets a damaged state aside. That has to wait while the other replicas elect a leader.
func (n *node) setAside() {
	n.t.Helper()
	eventually(n.t, "a state that is set aside", func() bool {
		aside, err := SetAside(within(n.t, time.Minute), n.cfg)
		if err != nil {
			n.t.Fatal(err)
		}
		return aside
	})
}

// replaced restarts a replica each time it stops, until it has set its state aside.
func (n *node) replaced(old string) {
	n.t.Helper()
	for n.Group == nil || n.id == old {
		select {
		case err := <-n.died:
			n.t.Log(err)
		case <-time.After(2 * time.Minute):
			n.t.Fatalf("%s continues with its damaged state", old)
		}
		n.kill()
		n.restart()
	}
}

// A replica whose state differs from the group's fetches the group's state without an operator.
func TestDamagedStateIsReplaced(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	l := leader(t, ns...)
	l.prepare()
	l.mustWrite("before", 1)
	eventually(t, "three replicas that vote", func() bool { return allVote(ns) })
	victim := followers(ns, l)[0]
	old := victim.id
	victim.ReplaceState(errors.New("a test says so"))
	if victim.guard.member.Load() {
		t.Error("it still votes")
	}
	victim.replaced(old)
	eventually(t, "the new incarnation in the place of the old one", func() bool {
		v := voters(leader(t, ns...))
		return len(v) == 3 && slices.Contains(v, victim.id) && allVote(ns)
	})
	if !victim.has("before") {
		t.Error("it lacks what was committed")
	}
}

func allVote(ns []*node) bool {
	return !slices.ContainsFunc(ns, func(n *node) bool { return !n.guard.member.Load() })
}

// The last copy of the state is never discarded, even if it is damaged. Here, another replica is down as well.
func TestDamagedStateStaysWhileItIsNeeded(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	l := leader(t, ns...)
	l.prepare()
	eventually(t, "three replicas that vote", func() bool { return allVote(ns) })
	rest := followers(ns, l)
	damaged, away := rest[0], rest[1]
	old := damaged.id
	away.kill()
	damaged.kill()
	if err := MarkDamaged(damaged.cfg.Dir, errors.New("a test says so")); err != nil {
		t.Fatal(err)
	}
	damaged.restart()
	if damaged.id != old {
		t.Fatal("the state was set aside although the group has no majority without it")
	}
	if damaged.guard.member.Load() {
		t.Error("it votes with a damaged state")
	}
	away.start()
	damaged.replaced(old) // the group can do without it now
	eventually(t, "three replicas that vote", func() bool { return allVote(ns) })
}

// A store or a log that cannot be opened is fetched from the group as well.
func TestStateThatCannotBeOpenedIsReplaced(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	l := leader(t, ns...)
	l.prepare()
	l.mustWrite("before", 1)
	eventually(t, "three replicas that vote", func() bool { return allVote(ns) })
	victim := followers(ns, l)[0]
	victim.kill()
	file := filepath.Join(victim.dir, "store", "store.db")
	if err := os.WriteFile(file, make([]byte, 64<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	err := victim.tryStart()
	if !errors.Is(err, store.ErrCorrupt) {
		t.Fatalf("got %v, want %v", err, store.ErrCorrupt)
	}
	if err := AwaitReplacement(within(t, time.Minute), victim.cfg, err); err != nil {
		t.Fatal(err)
	}
	victim.restart()
	if !victim.has("before") {
		t.Error("it lacks what was committed")
	}
}

func TestNobodyReplacesTheStateOfTheOnlyReplica(t *testing.T) {
	n := nodes(t, 1)[0]
	reason := errors.New("damaged")
	if err := AwaitReplacement(context.Background(), n.cfg, reason); !errors.Is(err, reason) {
		t.Errorf("got %v, want %v", err, reason)
	}
}

// TestEndByDamageIsMarked: the log or the store would report its damage at every start.
func TestEndByDamageIsMarked(t *testing.T) {
	for _, c := range []struct {
		err    error
		marked bool
	}{{store.ErrCorrupt, true}, {ErrDamaged, true}, {errors.New("the disk hangs"), false}} {
		ended := make(chan error, 1)
		g := &Group{cfg: Config{Dir: t.TempDir(), Fatal: func(err error) { ended <- err }}}
		g.reportFatal(c.err)
		if err := <-ended; !errors.Is(err, c.err) || (damage(g.cfg.Dir) != nil) != c.marked {
			t.Errorf("%v: ended with %v, marked: %v", c.err, err, damage(g.cfg.Dir))
		}
	}
}

// corruptLogs is a log in which one entry changes on the disk.
type corruptLogs struct {
	raft.LogStore
	flip func(l *raft.Log, at int)
}

func (r corruptLogs) IsMonotonic() bool { return r.LogStore.(raft.MonotonicLogStore).IsMonotonic() }

func (r corruptLogs) GetLog(index uint64, l *raft.Log) error {
	err := r.LogStore.GetLog(index, l)
	if i := bytes.Index(l.Data, []byte("bytes of rotten")); i >= 0 {
		l.Data = bytes.Clone(l.Data)
		r.flip(l, i)
	}
	return err
}

// Every replica has applied an entry that was sound then, and is damaged in its log now. A new replica receives the
// state, not that entry.
func TestNewcomerGetsNoDamagedEntry(t *testing.T) {
	t.Run("command", func(t *testing.T) {
		newcomerGetsNoDamagedEntry(t,
			func(l *raft.Log, at int) { l.Data[at] ^= 1 })
	})
	t.Run("type", func(t *testing.T) { newcomerGetsNoDamagedEntry(t, func(l *raft.Log, _ int) { l.Type ^= 64 }) })
	t.Run("term", func(t *testing.T) { newcomerGetsNoDamagedEntry(t, func(l *raft.Log, _ int) { l.Term ^= 64 }) })
}

func newcomerGetsNoDamagedEntry(t *testing.T, flip func(l *raft.Log, at int)) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	leader(t, ns...).prepare()
	ns[0].mustWrite("rotten", 1)
	ns[0].mustWrite("after", 2)
	for _, n := range ns {
		n.has("after")
	}
	for _, n := range ns { // the copies in memory are sound
		n.kill()
		n.cfg.wrapLogs = func(l raft.LogStore) raft.LogStore { return corruptLogs{l, flip} }
	}
	ns[2].wipe()
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	if !ns[2].has("rotten") {
		t.Error("the newcomer lacks the record")
	}
}

// A group has grown from three replicas to five, but the lists of peers name only the first three. One of these has a
// damaged state, and the two others that it knows are no majority of five.
func TestDamagedStateIsReplacedInAGroupThatHasGrown(t *testing.T) {
	ns := nodes(t, 5)
	for _, n := range ns {
		n.cfg.Peers = []string{ns[0].cfg.Advertise, ns[1].cfg.Advertise, ns[2].cfg.Advertise}
	}
	startAll(t, ns)
	eventually(t, "five voters", func() bool { return ready(ns...)() && len(voters(leader(t, ns...))) == 5 })
	old := ns[0].id
	ns[0].ReplaceState(errors.New("a test says so"))
	restarted(t, ns, "five ready replicas, one with another disk", func() bool {
		return ready(ns...)() &&
			ns[0].id != old
	})
}

// A replica was joining when the last disk of its group was lost. It found the others empty, and bootstrapped a second
// group with them. None of them could start again, because the marker names the first group.
func TestNoSecondGroupBeginsAfterAnUnfinishedJoin(t *testing.T) {
	ns := nodes(t, 3)
	// the replica that bootstraps the group
	first := slices.MinFunc(ns, func(a, b *node) int { return strings.Compare(a.cfg.Advertise, b.cfg.Advertise) })
	for _, n := range ns {
		dir, err := openDirectory(n.cfg.Dir)
		if err != nil {
			t.Fatal(err)
		}
		if n == first {
			err = dir.save(membership{Version: formatVersion, Pod: n.cfg.Pod, ClusterID: "lost"})
		}
		if err := errors.Join(err, dir.close()); err != nil {
			t.Fatal(err)
		}
	}
	startAll(t, ns)
	eventually(t, "a replica that says what happened, or leads", func() bool {
		err := first.Ready()
		return err == nil || strings.Contains(err.Error(), "the disks of all its replicas are empty")
	})
	if id, _ := first.Leader(); id != "" {
		t.Errorf("%s leads a second group", id)
	}
}

// TestStateInUseIsNotSetAside: a process that still uses the state would write into the new one.
func TestStateInUseIsNotSetAside(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	victim := followers(ns, leader(t, ns...))[0]
	if err := MarkDamaged(victim.cfg.Dir, errors.New("a test says so")); err != nil {
		t.Fatal(err)
	}
	if aside, err := SetAside(within(t, time.Minute), victim.cfg); aside || !errors.Is(err, ErrInUse) {
		t.Errorf("got %v, %v; want ErrInUse", aside, err)
	}
	victim.kill()
	victim.setAside()
}

// TestVolumeFromBeforeOthersJoined: the replica that bootstrapped the group alone needs no other vote if its volume is
// rolled back to that time, and would lead a second group of the same name.
func TestVolumeFromBeforeOthersJoined(t *testing.T) {
	ns := nodes(t, 3)
	founder := ns[0]
	founder.cfg.Marker = FileMarker(filepath.Join(t.TempDir(), "marker"))
	founder.start()
	founder.prepare()
	founder.close()
	old := filepath.Join(t.TempDir(), "old")
	if err := os.CopyFS(old, os.DirFS(founder.dir)); err != nil {
		t.Fatal(err)
	}
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	leader(t, ns...).mustWrite("later", 1)
	founder.close()
	founder.wipe()
	if err := os.CopyFS(founder.dir, os.DirFS(old)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a leader of the others", func() bool { return ns[1].IsLeader() || ns[2].IsLeader() })
	if err := founder.tryStart(); !errors.Is(err, ErrDamaged) || !errors.Is(err, errRolledBack) {
		t.Errorf("got %v, want the replica to detect that its volume was rolled back", err)
	}
}

// TestFoundingGoesOnAfterTheFirstTerm: the replica that bootstraps the group is killed after Raft has written the first
// term, and before it has written the first entry.
func TestFoundingGoesOnAfterTheFirstTerm(t *testing.T) {
	n := nodes(t, 1)[0]
	logs, err := OpenLog(filepath.Join(n.cfg.Dir, "raft"), fs.New(), 1<<20, n.cfg.Logger)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(logs.SetUint64(keyCurrentTerm, 1), logs.Close()); err != nil {
		t.Fatal(err)
	}
	n.start()
	eventually(t, "a leader", n.IsLeader)
}

func TestFoundingGoesOnOnlyWhereNoGroupIs(t *testing.T) {
	others := []string{"b:1", "c:1"}
	fresh := func(name string) hello { return hello{ID: name, Address: name + ":1#x"} }
	joined := hello{ID: "c", Address: "c:1#x", ClusterID: "g"}
	for _, c := range []struct {
		name    string
		answers []hello
		waits   bool
		damaged bool
	}{
		{"all are fresh", []hello{fresh("b"), fresh("c")}, false, false},
		{"one does not answer", []hello{fresh("b")}, true, false},
		{"one is in the group", []hello{joined}, false, true},
	} {
		wait, err := checkResume(membership{ClusterID: "g"}, others, c.answers)
		if (wait != "") != c.waits || errors.Is(err, ErrDamaged) != c.damaged {
			t.Errorf("%s: got %q, %v", c.name, wait, err)
		}
	}
}
