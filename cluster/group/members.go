package group

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// Member is a replica of the group.
type Member struct {
	ID      string
	Address string // host:port of the peer port
	Voter   bool
	Leader  bool
	// Waits means that the log has entries that are not known to be committed. It is set only for this replica.
	Waits bool
}

// Members returns the newest configuration of the group that this replica knows, sorted by ID.
func (g *Group) Members() []Member {
	_, leader := g.raft.LeaderWithID()
	var out []Member
	for _, s := range g.servers() {
		out = append(out, Member{ID: string(s.ID), Address: peer.HostPort(string(s.Address)),
			Voter:  s.Suffrage == raft.Voter,
			Leader: s.ID == leader, Waits: string(s.ID) == g.id && g.raft.LastIndex() > g.raft.CommitIndex()})
	}
	slices.SortFunc(out, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return out
}

// Voters returns the IDs of the replicas that have a vote.
func (g *Group) Voters() (ids []string) {
	for _, s := range g.servers() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

func (g *Group) servers() []raft.Server { return g.raft.GetConfiguration().Configuration().Servers }

// memberStatus is what the leader knows about a member.
type memberStatus struct {
	server   server
	voter    bool
	alive    bool // it answered with this ID
	caughtUp bool // it has applied what the leader had applied a tick ago, and it votes
	replaced bool // its address answered with another ID: this disk is lost
	departed bool // it is leaving, or was scaled away for good
	declines bool // it is alive, and wants no vote
}

// change is one membership change; at most one field is set.
type change struct{ promote, demote, remove string }

// plan implements all rules of membership. It returns the leader's next membership change. It promotes every new
// replica that has caught up and wants a vote, removes only members that are known to be gone for good, and never
// leaves fewer living voters than a majority needs.
//
// A lost disk is removed before its successor becomes a voter. The lost disk will never vote again, and only raises the
// majority. If the successor were promoted first and then lost its disk too, two voters of four would be left, and no
// leader could ever be elected.
func plan(all []memberStatus) change {
	succeeded := func(old memberStatus) bool {
		return slices.ContainsFunc(all, func(s memberStatus) bool {
			return s.alive && s.server.ID != old.server.ID &&
				peer.HostPort(s.server.Address) == peer.HostPort(old.server.Address)
		})
	}
	for _, s := range all {
		if (s.departed || s.replaced && succeeded(s)) && dispensableMember(all, s) {
			return change{remove: s.server.ID}
		}
	}
	voters, living := count(all)
	for _, s := range all {
		if !s.voter && s.alive && s.caughtUp && !s.departed && !s.declines && living+1 >= majority(voters+1) {
			return change{promote: s.server.ID}
		}
	}
	for _, s := range all {
		if s.voter && s.declines && dispensableMember(all, s) {
			return change{demote: s.server.ID}
		}
	}
	return change{}
}

// count returns the number of voters, and of those that are alive.
func count(all []memberStatus) (voters, living int) {
	for _, s := range all {
		if s.voter {
			voters++
			if s.alive {
				living++
			}
		}
	}
	return voters, living
}

// dispensableMember reports whether the group keeps a living majority without the given member.
func dispensableMember(all []memberStatus, s memberStatus) bool {
	voters, living := count(all)
	if s.alive {
		living--
	}
	return !s.voter || living >= majority(voters-1)
}

func majority(voters int) int { return voters/2 + 1 }

// maintainMembers promotes and removes members while this replica leads.
func (g *Group) maintainMembers(ctx context.Context) {
	settled := uint64(0) // what was applied here one tick ago
	var declined []string
	for ctx.Err() == nil {
		g.announceLeader(ctx)
		if err := g.correctAddress(); err != nil && ctx.Err() == nil {
			g.log.Warn("correcting the address of this replica in the group failed, retrying", "err", err)
		}
		now, changed := g.cfg.Store.Applied(), g.memberChange.Wait()
		busy := g.reviewAsked.Swap(false) || g.needsMaintenance(declined)
		if busy {
			all := g.memberStatuses(ctx, settled)
			declined = decliners(all)
			c := plan(all)
			if err := g.applyChange(c); err != nil && ctx.Err() == nil {
				g.log.Warn("changing the membership failed", "change", c, "err", err)
			}
		}
		settled = now
		if busy {
			pause(ctx, g.cfg.Heartbeat/4)
			continue
		}
		select {
		case <-changed:
		case <-time.After(Tick(g.cfg.Heartbeat)): // a pod may have been scaled away
		case <-ctx.Done():
		}
	}
}

// correctAddress updates this leader's address in the configuration of the group if it was started with another one. A
// follower whose address has changed asks to join again.
func (g *Group) correctAddress() error {
	if !slices.ContainsFunc(g.servers(), func(s raft.Server) bool {
		return string(s.ID) == g.id && string(s.Address) != g.addr
	}) {
		return nil
	}
	return g.outcome(g.raft.AddVoter(raft.ServerID(g.id), raft.ServerAddress(g.addr), 0, changeTimeout))
}

// needsMaintenance reports whether there may be a member to promote or to remove. It spares a settled group constant
// polling. declined lists the members that wanted no vote when they were last asked.
func (g *Group) needsMaintenance(declined []string) bool {
	places := map[string]bool{}
	for _, s := range g.servers() {
		at := peer.HostPort(string(s.Address))
		waits := s.Suffrage != raft.Voter && !slices.Contains(declined, string(s.ID))
		if waits || places[at] || g.cfg.ScaledAway(peer.PodOf(string(s.ID))) {
			return true
		}
		places[at] = true
	}
	return g.departing.Load()
}

func (g *Group) memberStatuses(ctx context.Context, settled uint64) []memberStatus {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	servers := g.servers()
	out := make([]memberStatus, len(servers))
	var wait sync.WaitGroup
	for i, s := range servers {
		st := memberStatus{server: server{string(s.ID), string(s.Address)}, voter: s.Suffrage == raft.Voter}
		out[i] = st
		if st.server.ID == g.id {
			out[i].alive, out[i].caughtUp = true, true
			continue
		}
		wait.Go(func() {
			h, err := g.requestHello(ctx, peer.HostPort(st.server.Address))
			if err != nil {
				out[i].departed = g.cfg.ScaledAway(peer.PodOf(st.server.ID))
				return
			}
			st.alive = h.ID == st.server.ID
			st.replaced = !st.alive
			st.departed, st.declines = st.alive && h.Leaving, st.alive && h.NoVote
			// Only a replica that votes names a leader. A voter that does not vote yet counts in every majority. If
			// such a replica were killed now, and an entry written in the meantime, two votes of four would be left,
			// and a replica without a leader never learns that it may vote.
			st.caughtUp = st.alive && h.Leader != "" && settled > 0 && h.Applied >= settled
			out[i] = st
		})
	}
	wait.Wait()
	return out
}

func (g *Group) applyChange(c change) error {
	switch {
	case c.promote != "":
		i := slices.IndexFunc(g.servers(), func(s raft.Server) bool { return string(s.ID) == c.promote })
		if i < 0 {
			return nil
		}
		g.log.Info("promoting a replica that has caught up to voter", "replica", c.promote)
		return g.outcome(g.raft.AddVoter(raft.ServerID(c.promote), g.servers()[i].Address, 0, changeTimeout))
	case c.demote != "":
		g.log.Info("taking the vote from a replica that wants none", "replica", c.demote)
		return g.outcome(g.raft.DemoteVoter(raft.ServerID(c.demote), 0, changeTimeout))
	case c.remove != "":
		g.log.Info("removing a replica that does not return, or whose disk was replaced",
			"replica", c.remove)
		return g.remove(c.remove)
	}
	return nil
}

// remove removes a member from the Raft configuration, and from the list of replicas that users see.
func (g *Group) remove(id string) error {
	if err := g.outcome(g.raft.RemoveServer(raft.ServerID(id), 0, changeTimeout)); err != nil {
		return err
	}
	raw, err := store.EncodeCommand(store.Command{Replica: &store.Replica{ID: id}})
	if err != nil {
		return err
	}
	_, err = g.applyHere(g.ctx, raw)
	return err
}

// changeTimeout bounds how long a membership change waits until Raft accepts it.
const changeTimeout = 5 * time.Second

// handleJoin answers a request to join. It adds the new replica without a vote, and returns the index that the replica
// must have applied before it may vote.
func (g *Group) handleJoin(ctx context.Context, from string, body []byte) ([]byte, error) {
	var s server
	if err := json.Unmarshal(body, &s); err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	if s.ID != from || s.ID == "" || !strings.Contains(s.Address, "#") {
		return nil, fmt.Errorf("join: %q requests membership for %q at %q: a replica can only add itself, with its "+
			"incarnation", from,
			s.ID, s.Address)
	}
	if !g.IsLeader() {
		return nil, ErrNoLeader
	}
	known := slices.ContainsFunc(g.servers(), func(r raft.Server) bool {
		return string(r.ID) == s.ID &&
			string(r.Address) == s.Address
	})
	if !known {
		if err := g.checkReachable(ctx, s); err != nil {
			return nil, err
		}
		g.log.Info("adding a replica, without a vote until it has caught up", "replica", s.ID, "address", s.Address)
		if err := g.outcome(g.raft.AddNonvoter(raft.ServerID(s.ID), raft.ServerAddress(s.Address), 0,
			changeTimeout)); err != nil {
			return nil, fmt.Errorf("join: %w", asSentinel(err))
		}
		g.memberChange.Fire()
	}
	return json.Marshal(invitation{ClusterID: g.membership().ClusterID, Index: g.cfg.Store.Applied()})
}

// checkReachable rejects a replica that does not answer at its own address. If two disks of one replica run at the same
// time, the one that the address does not lead to would otherwise be added, and removed as replaced, again and again.
func (g *Group) checkReachable(ctx context.Context, s server) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	h, err := g.requestHello(ctx, peer.HostPort(s.Address))
	if err != nil {
		return fmt.Errorf("join: the leader cannot reach %s: %w", peer.HostPort(s.Address), err)
	}
	if h.ID != s.ID {
		return fmt.Errorf("join: %s sent the request, but the replica at %s is %s: stop one of the two", s.ID,
			peer.HostPort(s.Address),
			h.ID)
	}
	return nil
}
