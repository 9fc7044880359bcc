package group

import (
	"errors"
	"slices"
	"testing"
	"time"
)

func TestMembersWithoutAVote(t *testing.T) {
	ns := nodes(t, 5)
	for _, n := range ns[:2] { // The first one founds the group, and all five begin as voters.
		n.cfg.NoVote = true
	}
	startAll(t, ns)
	voting := func(want ...*node) func() bool {
		return func() bool {
			return !slices.ContainsFunc(ns, func(n *node) bool {
				return slices.Contains(want[0].Voters(), n.ID()) != slices.Contains(want, n) || n.Ready() != nil
			})
		}
	}
	eventually(t, "three voters, and five ready members", voting(ns[2:]...))
	l := leader(t, ns[2:]...)
	if !ns[0].ServesWithoutVote() || l.ServesWithoutVote() {
		t.Error("ServesWithoutVote does not follow NoVote")
	}
	l.prepare()
	ns[0].mustWrite("through a member without a vote", 1)
	before := l.raft.LastIndex()
	for range 20 {
		if _, err := ns[1].AskCommitIndex(within(t, time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	if written := l.raft.LastIndex() - before; written > 10 { // A barrier may follow the write, or an election.
		t.Errorf("20 reads have written %d entries", written)
	}

	ns[0].close()
	ns[0].cfg.NoVote = false
	ns[0].start()
	eventually(t, "a vote for the replica that wants one again", voting(ns[2], ns[0], ns[3], ns[4]))
	if err := ns[1].Leave(within(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	if members := leader(t, ns[0], ns[2], ns[3], ns[4]).Members(); len(members) != 4 {
		t.Errorf("after one has left, the members are %v", members)
	}
}

func TestTheLastVoterKeepsItsVote(t *testing.T) {
	only := memberStatus{server: server{ID: "a"}, voter: true, alive: true, declines: true}
	if got := plan([]memberStatus{only, {server: server{ID: "b"}, alive: true, caughtUp: true, declines: true}}); got !=
		(change{}) {
		t.Errorf("the plan is %+v", got)
	}
}

func TestMembersWithoutAVoteCannotReplaceTheStateOfTheOnlyVoter(t *testing.T) {
	ns := nodes(t, 2)
	ns[1].cfg.NoVote = true
	startAll(t, ns)
	eventually(t, "one voter", func() bool { return slices.Equal(ns[1].Voters(), []string{ns[0].ID()}) })
	ns[0].close()
	ns[0].wipe() // A recovery could continue with its store.
	if err := AwaitReplacement(within(t, time.Minute), ns[0].cfg, errors.New("damaged")); !errors.Is(err, ErrAlone) {
		t.Errorf("got %v, want %v", err, ErrAlone)
	}
}

func TestOnlyVotersDecideWhichStateIsRight(t *testing.T) {
	ns := nodes(t, 2)
	ns[1].cfg.NoVote = true
	startAll(t, ns)
	eventually(t, "one voter", func() bool { return slices.Equal(ns[1].Voters(), []string{ns[0].ID()}) })
	if known, _ := ns[1].comparisons[0].hashes(t.Context(), compared{1 << 40, "own"}); len(known) > 0 {
		t.Errorf("the hashes %q count, although no voter knows one", known)
	}
}
