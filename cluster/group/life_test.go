package group

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

func ready(ns ...*node) func() bool {
	return func() bool { return !slices.ContainsFunc(ns, func(n *node) bool { return n.Ready() != nil }) }
}

// awaitError waits until ask returns an error that contains all texts.
func awaitError(t *testing.T, ask func() error, texts ...string) {
	t.Helper()
	var last error
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		last = ask()
		if last != nil &&
			!slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(last.Error(), s) }) {
			return
		}
	}
	t.Fatalf("want an answer with %q, the last was: %v", texts, last)
}

// unappliedStore is a store that claims to have applied nothing, so that the leader does not promote its replica to
// voter.
type unappliedStore struct {
	*gatedStore
	honest atomic.Bool
}

func (m *unappliedStore) Applied() uint64 {
	if !m.honest.Load() {
		return 0
	}
	return m.gatedStore.Applied()
}

// A rollout waits for readiness before it replaces the next replica. If a new replica were ready before it has a vote,
// the next disk would be removed too early.
func TestNewcomerIsReadyOnceItCounts(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	w := followers(ns, leader(t, ns...))[0]
	w.kill()
	w.wipe()
	var err error
	if w.store, err = store.Open(filepath.Join(w.dir, "store"), store.Options{}); err != nil {
		t.Fatal(err)
	}
	held := &unappliedStore{gatedStore: &gatedStore{w.store, make(chan struct{})}}
	w.cfg.Store = held
	if w.Group, err = Open(context.Background(), w.cfg); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a leader that the newcomer knows", func() bool { id, _ := w.Leader(); return id != "" })
	if w.Ready() == nil {
		t.Error("it is ready, and has not caught up")
	}
	close(held.enough)
	eventually(t, "a newcomer that has caught up", w.guard.member.Load)
	if w.mayBeReady(within(t, time.Minute)) || w.Ready() == nil {
		t.Error("it is ready, and has no vote")
	}
	held.honest.Store(true)
	eventually(t, "a ready newcomer", ready(w))
	if l := leader(t, ns...); !slices.Contains(voters(l), w.id) {
		t.Errorf("it is ready, and the voters are %v", voters(l))
	}
}

// laggingStore is a store that reaches no index until caughtUp is set.
type laggingStore struct {
	*store.Store
	caughtUp atomic.Bool
	refused  atomic.Int32
}

func (s *laggingStore) WaitApplied(ctx context.Context, index uint64) error {
	if !s.caughtUp.Load() {
		s.refused.Add(1)
		return context.DeadlineExceeded
	}
	return s.Store.WaitApplied(ctx, index)
}

// A voter that restarts may lack entries that were acknowledged in the meantime.
func TestVoterIsReadyOnceItHasCaughtUp(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	v := followers(ns, leader(t, ns...))[0]
	v.kill()
	behind := &laggingStore{}
	v.wrap = func(s *store.Store) StateMachine { behind.Store = s; return behind }
	v.start()
	eventually(t, "a voter that checks its readiness again", func() bool { return behind.refused.Load() > 1 })
	if v.Ready() == nil {
		t.Error("it is ready, and has not caught up")
	}
	behind.caughtUp.Store(true)
	eventually(t, "a ready voter", ready(v))
}

// A replica that was ready can serve proxies from its disk without a leader, so a Service must not remove it.
func TestReadinessSurvivesTheLossOfTheLeader(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	for _, n := range ns[1:] {
		n.kill()
	}
	awaitError(t, ns[0].Trouble, "the group has no leader", "2 of 3 voters do not answer: start fleetgate-1, fleetgate-2")
	if err := ns[0].Ready(); err != nil {
		t.Errorf("not ready any more: %v", err)
	}
	ns[0].kill()
	ns[0].start()
	if ns[0].Ready() == nil {
		t.Error("a replica that started without a leader is ready")
	}
}

// TestReplicasThatNoListNamesJoinAsVoters scales a group from three replicas to five. No list of peers names the two
// new replicas, but they must still become voters. Then the group scales down while these two are stopped, so they
// cannot announce that they leave.
func TestReplicasThatNoListNamesJoinAsVoters(t *testing.T) {
	ns := nodes(t, 5)
	var scaledDown atomic.Bool
	for _, n := range ns {
		n.cfg.Peers = n.cfg.Peers[:0:0]
		for _, first := range ns[:3] {
			n.cfg.Peers = append(n.cfg.Peers, first.cfg.Advertise)
		}
		n.cfg.ScaledAway = func(pod string) bool { return scaledDown.Load() && pod >= "fleetgate-3" }
	}
	startAll(t, ns)
	eventually(t, "five voters", func() bool { return ready(ns...)() && len(voters(leader(t, ns...))) == 5 })
	for _, n := range ns[3:] {
		n.kill()
	}
	scaledDown.Store(true)
	eventually(t, "three voters", func() bool { return len(voters(leader(t, ns[:3]...))) == 3 })
}

// The only replica of a group starts with another address, by which replicas of other clusters reach it. Two of them
// join, and then each replica loses its disk. The list of the first names only its former neighbours.
func TestGroupSpreadsOverClusters(t *testing.T) {
	ns := nodes(t, 3)
	home, all := ns[0], []string{ns[0].cfg.Advertise, ns[1].cfg.Advertise, ns[2].cfg.Advertise}
	home.cfg.Marker = FileMarker(filepath.Join(t.TempDir(), "marker"))
	home.cfg.Advertise, home.cfg.Peers = freeport.Address(t), nil
	home.start()
	home.prepare()
	home.close()
	home.cfg.Advertise, home.cfg.Peers = all[0], []string{all[0], freeport.Address(t)}
	home.start()
	for i, n := range ns[1:] {
		n.cfg.Peers = all[:i+1]
		n.start()
		eventually(t, "one more voter", func() bool { return len(voters(leader(t, ns...))) == i+2 })
	}
	eventually(t, "three ready replicas", ready(ns...))
	for i, n := range ns {
		other := ns[(i+1)%3]
		eventually(t, "another leader", func() bool {
			_ = leader(t, ns...).TransferLeadershipTo(within(t, time.Minute), other.id)
			return other.IsLeader()
		})
		n.kill()
		n.wipe()
		n.start()
		eventually(t, "three voters again", func() bool { return ready(ns...)() && len(voters(leader(t, ns...))) == 3 })
	}
	home.kill()
	if answers, _ := ns[1].pollPeers(within(t, time.Minute)); len(answers) != 1 || answers[0].ID != ns[2].id {
		t.Errorf("without the only replica on its list, %s hears from %v", ns[1].id, answers)
	}
	home.start()
	home.mustWrite("everywhere", 1)
	for _, n := range ns {
		if !n.has("everywhere") {
			t.Errorf("%s lacks what was written", n.id)
		}
	}
}

// A leader that does not answer must not hold up a call once another replica leads.
func TestCallEndsWithItsLeader(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	reached := make(chan struct{}, 1)
	for _, n := range ns {
		n.Handle("hang", func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
			reached <- struct{}{}
			<-ctx.Done()
			return nil, ctx.Err()
		})
	}
	old := leader(t, ns...)
	others := followers(ns, old)
	ended := make(chan error, 1)
	go func() {
		_, err := others[0].CallLeader(within(t, 2*time.Minute), "hang", nil)
		ended <- err
	}()
	<-reached
	eventually(t, "another leader", func() bool {
		_ = old.TransferLeadershipTo(within(t, time.Minute), others[1].id)
		return others[1].IsLeader()
	})
	if err := <-ended; !errors.Is(err, ErrNotReached) || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the call ends with %v", err)
	}
}

// C is down while D and E become voters. Then A and B are lost. C, D and E are a majority, but C has to vote for one of
// two replicas that its own log does not know.
func TestReplicaVotesForVotersThatItMissed(t *testing.T) {
	ns := nodes(t, 5)
	for _, n := range ns {
		n.cfg.Peers = []string{ns[0].cfg.Advertise, ns[1].cfg.Advertise, ns[2].cfg.Advertise}
	}
	startAll(t, ns[:3])
	eventually(t, "three ready replicas", ready(ns[:3]...))
	c := ns[2]
	c.kill()
	startAll(t, ns[3:])
	eventually(t, "five voters, one of them down", func() bool {
		return ready(ns[3:]...)() && len(voters(ns[3])) == 5 && len(voters(ns[4])) == 5
	})
	ns[0].kill()
	ns[1].kill()
	c.start()
	leader(t, ns[2:]...)
}

// A group is scaled from three replicas to one, so two voters stop at the same time. The third continues alone. Later,
// the old disks of the two return.
func TestScaledDownGroupKeepsItsQuorum(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	leader(t, ns...).prepare()
	stays := ns[0]
	var leave sync.WaitGroup
	for _, n := range ns[1:] {
		leave.Go(func() {
			if err := n.Leave(within(t, 2*time.Minute)); err != nil {
				t.Error(err)
			}
			n.close()
		})
	}
	leave.Wait()
	stays.mustWrite("alone", 1)
	if v := voters(stays); !slices.Equal(v, []string{stays.id}) {
		t.Errorf("voters are %v", v)
	}
	startAll(t, ns[1:])
	eventually(t, "three ready replicas", func() bool { return ready(ns...)() && len(voters(leader(t, ns...))) == 3 })
	for _, n := range ns {
		if !n.has("alone") {
			t.Errorf("%s lacks what was written meanwhile", n.id)
		}
	}
}

func TestRemoveStoppedReplica(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	l := leader(t, ns...)
	victim := followers(ns, l)[0]
	pod, id := victim.cfg.Pod, victim.id
	if _, err := l.Propose(within(t, time.Minute),
		store.Command{Replica: &store.Replica{ID: id, Raft: victim.cfg.Advertise}}); err != nil {
		t.Fatal(err)
	}
	remove := func(name string) error { return Remove(within(t, time.Minute), l.cfg, name) }
	if err := remove(pod); err == nil || !strings.Contains(err.Error(), "is running: stop it for good first") {
		t.Errorf("removing a running replica: %v", err)
	}
	if err := remove("nobody"); err == nil || !strings.Contains(err.Error(), "is not a member") {
		t.Errorf("removing nobody: %v", err)
	}
	victim.kill()
	eventually(t, "a leader that removes it", func() bool { err := remove(pod); return !errors.Is(err, ErrNoLeader) })
	eventually(t, "two voters", func() bool { return len(voters(leader(t, ns...))) == 2 })
	if slices.ContainsFunc(l.store.Replicas(), func(r store.Replica) bool { return r.ID == id }) {
		t.Error("it is still listed")
	}
}

// restarted restarts replicas that stop by themselves, as a kubelet does, until ok returns true.
func restarted(t *testing.T, ns []*node, what string, ok func() bool) {
	t.Helper()
	defer func() {
		if t.Failed() {
			for _, n := range ns {
				t.Logf("%s: %v; %+v", n.cfg.Pod, n.Ready(), n.hello())
			}
		}
	}()
	eventually(t, what, func() bool {
		for _, n := range ns {
			select {
			case err := <-n.died:
				t.Log(n.cfg.Pod, err)
				n.kill()
				n.restart()
			default:
			}
		}
		return ok()
	})
}

// Two of three disks are lost. The survivor reports that, and the remedy. It continues alone with everything that was
// acknowledged, and the others join it.
func TestRecoverOnTheSurvivor(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	l := leader(t, ns...)
	l.prepare()
	l.mustWrite("acknowledged", 1)
	group := l.ClusterID()
	survivor := ns[1]
	survivor.has("acknowledged")
	for _, n := range ns {
		n.kill()
		if n != survivor {
			n.wipe()
		}
	}
	startAll(t, ns)
	for _, n := range ns { // the survivor, and those with empty disks
		awaitError(t, n.Ready, "2 of 3 voters lost their disks (fleetgate-0, fleetgate-2)",
			"run `fleetgate recover` on fleetgate-1")
	}
	if _, err := PlanRecovery(within(t, time.Minute), ns[0].cfg); err == nil ||
		!strings.Contains(err.Error(), "fleetgate-1 has newer state") {
		t.Errorf("recovering where nothing is left: %v", err)
	}
	plan, err := PlanRecovery(within(t, time.Minute), survivor.cfg)
	if err != nil || plan.Index == 0 || len(plan.Members) != 2 {
		t.Fatalf("%+v, %v", plan, err)
	}
	if err := RequestRecovery(survivor.cfg.Dir); err != nil {
		t.Fatal(err)
	}
	restarted(t, ns, "three ready replicas", func() bool {
		return ready(ns...)() &&
			len(voters(leader(t, ns...))) == 3
	})
	for _, n := range ns {
		if !n.has("acknowledged") {
			t.Errorf("%s lacks what was acknowledged", n.id)
		}
		if n.ClusterID() != group {
			t.Errorf("%s belongs to group %s, not to %s", n.id, n.ClusterID(), group)
		}
	}
	if _, err := PlanRecovery(within(t, time.Minute), survivor.cfg); err == nil ||
		!strings.Contains(err.Error(), "nothing to recover") {
		t.Errorf("recovering a group that is well: %v", err)
	}
}

func TestRequestsForARecoveryExpire(t *testing.T) {
	dir := t.TempDir()
	if err := RequestRecovery(dir); err != nil || !recoveryRequested(dir) {
		t.Fatalf("a new request does not count: %v", err)
	}
	before := time.Now().Add(-requestLifetime)
	if err := os.Chtimes(recoveryPath(dir), before, before); err != nil {
		t.Fatal(err)
	}
	if recoveryRequested(dir) {
		t.Error("a request counts that came with an old copy of the disk")
	}
}

// A group of three was scaled to five, and the first three disks are lost. No list of peers names the other two
// replicas, so the new ones must be told where the recovered group is.
func TestRecoverOnAReplicaThatNoListNames(t *testing.T) {
	ns := nodes(t, 5)
	marker := FileMarker(filepath.Join(t.TempDir(), "marker"))
	for _, n := range ns {
		n.cfg.Marker = marker
		n.cfg.Peers = []string{ns[0].cfg.Advertise, ns[1].cfg.Advertise, ns[2].cfg.Advertise}
	}
	startAll(t, ns)
	eventually(t, "five voters", func() bool { return ready(ns...)() && len(voters(leader(t, ns...))) == 5 })
	for _, n := range ns {
		n.kill()
	}
	for _, n := range ns[:3] {
		n.wipe()
	}
	if err := RequestRecovery(ns[4].cfg.Dir); err != nil {
		t.Fatal(err)
	}
	startAll(t, ns)
	restarted(t, ns, "five voters again", func() bool { return ready(ns...)() && len(voters(leader(t, ns...))) == 5 })
}

// A member that was down while the group was recovered has a log that diverges. It discards that log automatically.
func TestMemberOfTheFormerGenerationJoinsAnew(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	l := leader(t, ns...)
	l.prepare()
	away, survivor := ns[2], ns[0]
	old := away.id
	survivor.has("") // a majority has the shard by now; the survivor must be part of it
	for _, n := range ns {
		n.kill()
	}
	ns[1].wipe()
	if err := RequestRecovery(survivor.cfg.Dir); err != nil {
		t.Fatal(err)
	}
	startAll(t, ns[:2])
	eventually(t, "the recovered group", ready(ns[:2]...))
	survivor.mustWrite("after", 1)
	away.start()
	restarted(t, ns, "three ready replicas", func() bool {
		return ready(ns...)() &&
			len(voters(leader(t, ns...))) == 3
	})
	if away.id == old || !away.has("after") {
		t.Errorf("%s kept the log of the former generation", away.id)
	}
}

// All disks are lost, but the marker shows that a group exists. No replica may bootstrap another one unless asked to.
func TestRecoverWhereNothingSurvived(t *testing.T) {
	ns := nodes(t, 3)
	marker := FileMarker(filepath.Join(t.TempDir(), "marker"))
	for _, n := range ns {
		n.cfg.Marker = marker
	}
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	group := ns[0].ClusterID()
	for _, n := range ns {
		n.kill()
		n.wipe()
	}
	startAll(t, ns)
	awaitError(t, ns[1].Ready, "the disks of all its replicas are empty: if there is a backup, run `fleetgate restore`; "+
		"to start without one: run `fleetgate recover` on fleetgate-1")
	if plan, err := PlanRecovery(within(t, time.Minute), ns[1].cfg); err != nil || plan.Index != 0 {
		t.Fatalf("%+v, %v", plan, err)
	}
	if err := RequestRecovery(ns[1].cfg.Dir); err != nil {
		t.Fatal(err)
	}
	restarted(t, ns, "three ready replicas", func() bool {
		return ready(ns...)() &&
			len(voters(leader(t, ns...))) == 3
	})
	if got := ns[2].ClusterID(); got != group {
		t.Errorf("the marker's group is %s, the new one calls itself %s", group, got)
	}
}
