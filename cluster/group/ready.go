package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// Ready returns nil once this replica has a vote, unless it wants none, and has applied everything that was committed
// when it started. Before that, it returns the reason why the replica is not ready. A rollout must wait for this before
// it replaces the next replica, because a new replica cannot yet stand in for the disk that it succeeds.
//
// A replica that was ready stays ready when the group loses its leader. It can serve proxies from its disk, and it
// would not help to remove it from a Service or to restart it. A problem of this replica alone, such as a full disk,
// does make it unready: it no longer counts in a majority, so no other replica may be taken down.
func (g *Group) Ready() error {
	if err := g.Unfit(); err != nil {
		return err
	}
	if g.ready.Load() {
		return nil
	}
	return g.Trouble()
}

// Trouble returns the reason why this replica cannot currently take part in the group's decisions, nil if it can.
func (g *Group) Trouble() error {
	if err := g.Unfit(); err != nil {
		if d, _ := g.trouble.Load().(diagnosis); g.damage() != nil && d.Text != "" {
			err = fmt.Errorf("%w; %s", err, d.Text)
		}
		return fmt.Errorf("this replica does not take part in the group until this is fixed: %w", err)
	}
	leader, _ := g.Leader()
	d, _ := g.trouble.Load().(diagnosis)
	why := cmp.Or(d.Text, "looking for the other replicas")
	switch {
	case !g.membership().Joined:
		return fmt.Errorf("not a member of the group yet: %s", why)
	case leader == "":
		return fmt.Errorf("%w: %s", ErrNoLeader, why)
	case !g.isVoter() && !g.cfg.NoVote:
		return errors.New("this replica has no vote yet: it is catching up with the others")
	case !g.ready.Load():
		return errors.New("this replica has not yet applied all entries that were committed when it started")
	}
	return nil
}

// isVoter reports whether this replica votes and is a voter in the last applied configuration. With Config.NoVote, it
// only has to be a member.
func (g *Group) isVoter() bool {
	c, ok := g.machine.configAt(g.cfg.Store.Applied())
	return ok && g.guard.member.Load() && slices.ContainsFunc(c.Servers, func(s raft.Server) bool {
		return string(s.ID) == g.id && (s.Suffrage == raft.Voter || g.cfg.NoVote)
	})
}

// becomeReady waits until this replica is a voter and has caught up.
func (g *Group) becomeReady(ctx context.Context) {
	for ctx.Err() == nil {
		changed := g.changed.Wait()
		if g.mayBeReady(ctx) {
			g.introduceToAll()
			g.compareSoon(g.cfg.Store.Applied())
			g.ready.Store(true)
			if err := g.cfg.removeAside(); err != nil {
				g.log.Warn("cannot delete the damaged state that was replaced", "err", err)
			}
			return
		}
		select {
		case <-changed:
		case <-time.After(g.cfg.Heartbeat / 4):
		case <-ctx.Done():
		}
	}
}

// mayBeReady reports whether this replica is a voter and has caught up. It calls isVoter twice: a replica that was
// removed and returns with its old disk learns of the removal while it catches up.
func (g *Group) mayBeReady(ctx context.Context) bool {
	return g.isVoter() && g.caughtUp(ctx) && g.isVoter()
}

// caughtUp asks the leader for the commit index, and reports whether this replica applies it within forwardTimeout.
func (g *Group) caughtUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	index, err := g.AskCommitIndex(ctx)
	return err == nil && g.cfg.Store.WaitApplied(ctx, index) == nil
}

// diagnosis describes why a group has no leader.
type diagnosis struct {
	Text string `json:"text"`
	Lost bool   `json:"lost,omitempty"` // too many disks are lost: starting replicas does not help
}

// diagnose derives from the peers' answers why a member has no leader. It takes the voters from the replica with the
// newest log: a member that was down while the voters changed would count lost disks that have already been replaced.
func diagnose(self hello, answers []hello, recovery func(pod string) string) diagnosis {
	best := self
	for _, h := range answers {
		if h.ClusterID == self.ClusterID && h.Generation == self.Generation && len(h.Voters) > 0 &&
			(len(best.Voters) == 0 || best.Last.olderThan(h.Last)) {
			best = h
		}
	}
	if len(best.Voters) == 0 {
		return diagnosis{Text: "waiting for the leader's first message"}
	}
	voters, all := best.Voters, append([]hello{self}, answers...)
	if moved := misplaced(voters, all); len(moved) > 1 { // they are swapped, not lost
		return diagnosis{Text: strings.Join(moved, ", ") + ": give each replica its own volume"}
	}
	return countVoters(voters, all).diagnose(remedy(self.ClusterID, all, recovery))
}

// remedy tells an operator how to continue with the best copy of a group's state.
func remedy(group string, all []hello, recovery func(pod string) string) string {
	all = slices.DeleteFunc(slices.Clone(all), func(h hello) bool { return h.ClusterID != group })
	slices.SortFunc(all, func(a, b hello) int { return cmp.Compare(a.ID, b.ID) }) // All replicas name the same one.
	best := bestCopy(all)
	if best.isDamaged() && best.keeps().Index == 0 {
		return noUsableStore
	}
	return recovery(peer.PodOf(best.ID))
}

// tally lists the pods of the voters that cannot take part in an election.
type tally struct {
	voters       int
	gone, silent []string
	damaged      []string
	waiting      int // how many of the damaged ones need no more than a store
	repairing    []string
}

func countVoters(voters []string, all []hello) tally {
	t := tally{voters: len(voters)}
	for _, id := range slices.Sorted(slices.Values(voters)) {
		pod := peer.PodOf(id)
		switch i := slices.IndexFunc(all, func(h hello) bool { return peer.PodOf(h.ID) == pod }); {
		case i < 0:
			t.silent = append(t.silent, pod)
		case all[i].isRepairing(all):
			t.repairing = append(t.repairing, pod)
		case all[i].isDamaged():
			t.damaged = append(t.damaged, pod)
			if all[i].Damage != nil && all[i].Damage.Needs > 0 {
				t.waiting++
			}
		case all[i].ID != id:
			t.gone = append(t.gone, pod)
		}
	}
	return t
}

func (t tally) diagnose(remedy string) diagnosis {
	left, damaged := t.voters-len(t.gone)-len(t.damaged), ""
	if len(t.damaged) > 0 {
		damaged = fmt.Sprintf("%d of %d voters are damaged (%s)", len(t.damaged), t.voters,
			strings.Join(t.damaged, ", "))
	}
	if len(t.silent) > 0 { // One of them may have the store that those are waiting for.
		left += t.waiting
	}
	switch {
	case len(t.repairing) > 0:
		return diagnosis{Text: "damaged replicas are repairing themselves: " + strings.Join(t.repairing, ", ")}
	case left < majority(t.voters) && damaged == "":
		return diagnosis{Lost: true, Text: fmt.Sprintf("%d of %d voters lost their disks (%s), so no leader can "+
			"ever be elected. If these disks cannot be brought back: %s",
			len(t.gone), t.voters, strings.Join(t.gone, ", "), remedy)}
	case left < majority(t.voters):
		if len(t.silent) > 0 {
			remedy = fmt.Sprintf("start %s if possible, or else %s", strings.Join(t.silent, ", "), remedy)
		}
		return diagnosis{Lost: true, Text: damaged + ", and too few others are left to elect a leader: " + remedy}
	case len(t.silent) > 0:
		text := fmt.Sprintf("%s; %d of %d voters do not answer: start %s. If their disks are lost for good: %s",
			damaged, len(t.silent), t.voters, strings.Join(t.silent, ", "), remedy)
		return diagnosis{Text: strings.TrimPrefix(text, "; ")}
	}
	return diagnosis{Text: "an election is in progress"}
}

// misplaced describes the voters whose disks answer under the name of another replica.
func misplaced(voters []string, answers []hello) (moved []string) {
	disk := func(id string) string { return strings.TrimPrefix(id, peer.PodOf(id)) }
	for _, h := range answers {
		i := slices.IndexFunc(voters, func(id string) bool { return disk(id) == disk(h.ID) })
		if i >= 0 && h.ClusterID != "" && !slices.Contains(voters, h.ID) {
			moved = append(moved, fmt.Sprintf("%s has the volume of %s", peer.PodOf(h.ID), peer.PodOf(voters[i])))
		}
	}
	slices.Sort(moved)
	return moved
}

// setTrouble stores a diagnosis for Trouble, and logs it if it is new.
func (g *Group) setTrouble(d diagnosis, silent string) {
	if old, _ := g.trouble.Swap(d).(diagnosis); old == d || d.Text == "" {
		return
	}
	if d.Lost {
		g.log.Error("the group cannot have a leader", "why", d.Text)
		return
	}
	g.log.Info("this replica has no leader yet", "why", d.Text, "silent", silent)
}
