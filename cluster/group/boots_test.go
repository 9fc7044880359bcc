package group

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// backup copies the volume of a stopped replica.
func (n *node) backup() (at string) {
	n.t.Helper()
	at = n.dir + ".backup"
	if err := os.CopyFS(at, os.DirFS(n.dir)); err != nil {
		n.t.Fatal(err)
	}
	return at
}

// restore replaces the volume of a stopped replica by a copy.
func (n *node) restore(from string) {
	n.t.Helper()
	n.wipe()
	if err := os.Rename(from, n.dir); err != nil {
		n.t.Fatal(err)
	}
}

// A and B acknowledge a write while C is down. Then A goes down, and B's volume is rolled back to a state without that
// write. If B voted, B and C would lose the write.
func TestRolledBackVolumeHasNoVote(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	a := leader(t, ns...)
	a.prepare()
	rest := followers(ns, a)
	b, c := rest[0], rest[1]
	c.has("")
	b.kill()
	yesterday := b.backup()
	b.start()
	eventually(t, "a start of B that C has seen", func() bool {
		own := b.boots.own()
		c.boots.mu.Lock()
		defer c.boots.mu.Unlock()
		return c.boots.Seen[b.id] == own[len(own)-1]
	})
	old := b.id
	c.kill()
	eventually(t, "a write without C", func() bool { _, err := a.write("acknowledged", 1); return err == nil })
	b.has("acknowledged")
	b.kill()
	a.kill()
	b.restore(yesterday)
	b.cfg.Hold = time.Second
	b.start()
	c.start()
	awaitError(t, b.Ready, errRolledBack.Error())
	for range 3 { // long enough for several elections
		if _, err := b.write("must not be possible", 2); !errors.Is(err, ErrNoLeader) {
			t.Fatalf("got %v: a replica that forgot what it acknowledged has voted", err)
		}
	}
	a.start()
	restarted(t, ns, "three ready replicas, B with another disk", func() bool { return ready(ns...)() && b.id != old })
	for _, n := range ns {
		if !n.has("acknowledged") {
			t.Errorf("%s lacks what was acknowledged", n.id)
		}
	}
}

// A replica that mounts another replica's volume must not act as that replica.
func TestVolumeOfAnotherReplicaIsReplaced(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	l := leader(t, ns...)
	l.prepare()
	l.mustWrite("before", 1)
	rest := followers(ns, l)
	rest[0].has("before")
	rest[0].kill()
	clone := rest[0].backup()
	rest[0].start()
	eventually(t, "a replica that is ready again", ready(rest[0]))
	rest[1].kill()
	rest[1].restore(clone)
	rest[1].restart()
	restarted(t, ns, "three ready replicas", func() bool {
		return ready(ns...)() &&
			len(voters(leader(t, ns...))) == 3
	})
	incarnation := func(n *node) string { return strings.TrimPrefix(n.id, n.cfg.Pod) }
	if incarnation(rest[1]) == incarnation(rest[0]) || !rest[1].has("before") {
		t.Errorf("%s continues with the state of %s", rest[1].id, rest[0].id)
	}
}

// TestVolumeOfAnotherReplicaFromBeforeItJoined: the other replica was stopped while it bootstrapped the group, so the
// volume names first voters that do not include the replica that mounts it. That replica writes to the volume while it
// waits for a majority, which must not make it the volume's owner.
func TestVolumeOfAnotherReplicaFromBeforeItJoined(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	l := leader(t, ns...)
	rest := followers(ns, l)
	founding := l.membership()
	founding.Pod, founding.Joined = rest[0].cfg.Pod, false
	founding.Initial = []server{{l.id, l.addr}, {rest[0].id, rest[0].addr}}
	rest[1].kill()
	rest[1].wipe()
	dir, err := openDirectory(rest[1].cfg.Dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(dir.save(founding), dir.close()); err != nil {
		t.Fatal(err)
	}
	l.kill()
	rest[1].restart()
	eventually(t, "an attempt to bootstrap", func() bool {
		return strings.Contains(rest[1].hello().Trouble.Text, "bootstrapping")
	})
	l.start()
	restarted(t, ns, "three ready replicas", ready(ns...))
}

// TestNoVoteWithoutAnIntroduction checks both sides of a vote: the candidate or the voter may have been rolled back.
func TestNoVoteWithoutAnIntroduction(t *testing.T) {
	g := &guard{introduce: func(string, string) error { return errRolledBack }, fit: func() bool { return true }}
	g.member.Store(true)
	if err := g.checkVoteRequest("b-1", "b:1#1"); !errors.Is(err, errRolledBack) {
		t.Errorf("it may ask for a vote: %v", err)
	}
	answer := make(chan raft.RPCResponse, 1)
	g.out, g.done = make(chan raft.RPC, 1), make(chan struct{})
	g.passVote(raft.RPC{RespChan: answer}, &raft.RPCHeader{ID: []byte("b-1"), Addr: []byte("b:1#1")})
	if len(answer) == 0 || !errors.Is((<-answer).Error, errRolledBack) {
		t.Error("it may vote")
	}
	g.fit = func() bool { return false } // a full disk, for instance
	if err := g.checkVoteRequest("b-1", "b:1#1"); !errors.Is(err, errUnfit) {
		t.Errorf("a replica that must not lead stands for election: %v", err)
	}
}

// TestSwappedVolumesReturnToTheirOwners swaps the volumes of two replicas out of three, which leaves the group without
// a leader. Swapping them back must be enough to recover, because that is what the error message asks for.
func TestSwappedVolumesReturnToTheirOwners(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	a, b := ns[0], ns[1]
	swap := func() {
		a.kill()
		b.kill()
		away := a.dir + ".away"
		if err := errors.Join(os.Rename(a.dir, away), os.Rename(b.dir, a.dir), os.Rename(away, b.dir)); err != nil {
			t.Fatal(err)
		}
		a.restart()
		b.restart()
	}
	swap()
	awaitError(t, a.Ready, "this volume was that of replica fleetgate-1: give each replica its own volume")
	awaitError(t, b.Ready, "this volume was that of replica fleetgate-0: give each replica its own volume")
	swap()
	eventually(t, "three ready replicas", ready(ns...))
}

// TestReturnedVolumeIsKept runs a replica on another one's volume. When the volume returns to its owner, it is not
// replaced, even though the group has a majority without it: otherwise the group would be one failure away from the
// loss of its majority, without a reason.
func TestReturnedVolumeIsKept(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	owner := ns[0]
	old := owner.id
	owner.kill()
	if err := MarkDamaged(owner.cfg.Dir, errors.New(misplacedPrefix+owner.cfg.Pod)); err != nil {
		t.Fatal(err)
	}
	owner.restart()
	if owner.id != old {
		t.Error("the volume was replaced")
	}
	eventually(t, "three ready replicas", ready(ns...))
}

func TestRolledBack(t *testing.T) {
	b, err := openBoots(filepath.Join(t.TempDir(), "boots.json"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name   string
		starts []string
		want   bool
	}{
		{"never seen", []string{"1", "2"}, false},
		{"the same start again", []string{"1", "2"}, false},
		{"started twice since", []string{"1", "2", "3", "4"}, false},
		{"restored from a copy of the third start", []string{"1", "2", "3", "5"}, true},
		{"still restored", []string{"1", "2", "3", "5"}, true},
	} {
		if got, err := b.rolledBack("peer", c.starts); err != nil || got != c.want {
			t.Errorf("%s: got %t, %v", c.name, got, err)
		}
	}
}
