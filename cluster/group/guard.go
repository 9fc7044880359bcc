package group

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// guard wraps Raft's transport. It rejects vote requests while this replica lacks the log and term that a member must
// have. Without this check, a voter with a wiped disk would grant votes, and acknowledged writes would be lost.
type guard struct {
	*raft.NetworkTransport
	out       chan raft.RPC
	done      chan struct{}
	closeOnce sync.Once
	work      sync.WaitGroup
	member    atomic.Bool // vote requests are answered only if this is set

	answers      followerAnswers
	leaderCommit confirmedCommit
	// time since this replica last heard from the leader or, as the leader, from a majority; see Group.Quiet
	timeSinceContact func() time.Duration
	stream           *streamLayer
	backoff          *backoff
	notifier         *notifier
	machine          *machine
	pace             heartbeatPacer
	introduce        func(id, address string) error // exchanges boot IDs with a peer before any vote; see boots
	fit              func() bool                    // reports whether this replica may lead; see Group.Unfit
	forgetLeader     func()                         // see Group.forgetSilentLeader
	raft             atomic.Pointer[raft.Raft]      // the Raft that uses this transport; nil until it has started
}

func newGuard(of *Group) *guard {
	s := newStreamLayer(of.endpoint.Raft(), func(to string) (net.Conn, error) { return of.endpoint.DialRaft(of.ctx, to) })
	g := &guard{NetworkTransport: s.transport(of.log), stream: s, backoff: of.backoff, notifier: of.notifier,
		out: make(chan raft.RPC), done: make(chan struct{}), introduce: of.introduce, machine: of.machine,
		fit: func() bool { return of.Unfit() == nil }, forgetLeader: of.forgetSilentLeader}
	g.pace.interval = of.cfg.Heartbeat / heartbeatsPerTimeout
	g.timeSinceContact = func() time.Duration { return of.timeSinceContact(g.raft.Load()) }
	g.work.Go(g.dispatchRPCs)
	return g
}

// emptyIfDeposed removes the entries and the commit index from an outgoing message whose term has ended. The entries
// and the index may have been read after the next leader had already written to this replica's log. A follower that is
// still in the old term would apply the commit index to its own log, and so apply entries that were never committed.
//
// This replica's term changes before the next leader writes to this replica's log, so call emptyIfDeposed after filling
// in the message.
func (g *guard) emptyIfDeposed(m *raft.AppendEntriesRequest) {
	if r := g.raft.Load(); r != nil && r.CurrentTerm() != m.Term {
		m.Entries, m.LeaderCommitIndex = nil, 0
	}
}

// vouchedFor returns m, but without the commit index if no majority has answered within maxTimeSinceQuorumContact.
// Another leader may have committed more entries by now, and the follower would wrongly consider itself up to date; see
// confirmedCommit.
func (g *guard) vouchedFor(m *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if m.LeaderCommitIndex == 0 || g.raft.Load() == nil || g.timeSinceContact() <= maxTimeSinceQuorumContact {
		return m
	}
	without := *m
	without.LeaderCommitIndex = 0
	return &without
}

// RequestVote implements raft.Transport.
func (g *guard) RequestVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse) error {
	if err := g.checkVoteRequest(id, to); err != nil {
		return err
	}
	return g.sendTimed(to, func() error { return g.NetworkTransport.RequestVote(id, to, args, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (g *guard) RequestPreVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	if err := g.checkVoteRequest(id, to); err != nil {
		return err
	}
	return g.sendTimed(to, func() error { return g.NetworkTransport.RequestPreVote(id, to, args, resp) })
}

// TimeoutNow implements raft.Transport.
func (g *guard) TimeoutNow(id raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse) error {
	return g.send(to, func() error { return g.NetworkTransport.TimeoutNow(id, to, args, resp) })
}

func (g *guard) send(to raft.ServerAddress, exchange func() error) error {
	_, err := g.stream.send(to, exchange)
	return err
}

// sendTimed is like send, and also records the response time, so that slow responses can raise the heartbeat timeout.
// Use it for messages whose delay can cause or prolong an election.
func (g *guard) sendTimed(to raft.ServerAddress, exchange func() error) error {
	took, err := g.stream.send(to, exchange)
	g.backoff.observeDelay(took)
	return err
}

// checkVoteRequest returns an error if this replica must not ask a peer for its vote.
func (g *guard) checkVoteRequest(id raft.ServerID, to raft.ServerAddress) error {
	if !g.member.Load() {
		return errNoMember
	}
	if !g.fit() {
		return errUnfit
	}
	return g.introduce(string(id), string(to))
}

// errNoMember is the error with which a replica refuses to take part in elections. Its text must not contain
// "unexpected command", because Raft counts a response with these words as a granted pre-vote.
var errNoMember = errors.New("this replica is not a member of the group yet, or its state is being replaced")

func (g *guard) dispatchRPCs() {
	for {
		select {
		case rpc := <-g.NetworkTransport.Consumer():
			if candidate := candidateHeader(rpc.Command); candidate != nil {
				g.work.Go(func() { g.passVote(rpc, candidate) }) // Exchanging boot IDs may take a while.
				continue
			}
			if _, ok := rpc.Command.(*raft.TimeoutNowRequest); ok && !g.fit() {
				rpc.Respond(nil, errUnfit) // the old leader must choose another successor
				continue
			}
			if a, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
				if r := g.raft.Load(); r != nil && a.Term >= r.CurrentTerm() && !isHeartbeat(a) {
					g.leaderCommit.recordMessage(a.LeaderCommitIndex, g.notifier.repeat)
				}
				a.LeaderCommitIndex = min(a.LeaderCommitIndex, lastCovered(a))
				skipStored(a, g.machine.restored.Load())
			}
			g.forwardToRaft(rpc)
		case <-g.done:
			return
		}
	}
}

// SetHeartbeatHandler implements raft.Transport.
func (g *guard) SetHeartbeatHandler(fast func(raft.RPC)) {
	g.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) { g.dispatchHeartbeat(rpc, fast) })
}

// dispatchHeartbeat passes a heartbeat to Raft's fast path only if the heartbeat changes neither this replica's term
// nor its role. Raft runs the fast path concurrently with its main loop, without a lock. If the fast path changed the
// term, a leader could write an entry under its successor's term and later mistake it for the successor's entry, and a
// follower could go back to an earlier term.
//
// One race remains: Raft reads the role again, and a follower may have become a candidate since this check. Its term
// goes back only if a later term also arrives before the heartbeat is handled. Removing that race would make all
// heartbeats wait for the disk.
func (g *guard) dispatchHeartbeat(rpc raft.RPC, fast func(raft.RPC)) {
	m, _ := rpc.Command.(*raft.AppendEntriesRequest)
	if r := g.raft.Load(); r != nil && m != nil && r.State() == raft.Follower && m.Term == r.CurrentTerm() {
		fast(rpc)
	} else {
		g.forwardToRaft(rpc)
	}
}

// lastCovered returns the last index at which an AppendEntries request proves that the follower's log matches the
// leader's. A follower must not commit beyond that index (Raft paper, figure 2, AppendEntries, step 5), because the
// rest of its log may hold a former leader's entries that never reached a majority. hashicorp/raft instead commits up
// to the end of the follower's log.
func lastCovered(a *raft.AppendEntriesRequest) uint64 {
	if n := len(a.Entries); n > 0 {
		return a.Entries[n-1].Index
	}
	return a.PrevLogEntry
}

// skipStored removes from a request the entries that the store already has, up to the index stored. They are committed,
// so they match the leader's. But the log may lack them, because restoring a copy of another replica's store replaces
// the log without telling the leader. Raft would then refuse the request, and the leader would step back through its
// whole log, one entry for each round trip.
func skipStored(a *raft.AppendEntriesRequest, stored uint64) {
	switch {
	case a.PrevLogEntry >= stored:
	case lastCovered(a) < stored:
		a.PrevLogEntry, a.PrevLogTerm, a.Entries, a.LeaderCommitIndex = 0, 0, nil, 0
	default:
		n := stored - a.PrevLogEntry
		a.PrevLogEntry, a.PrevLogTerm, a.Entries = stored, a.Entries[n-1].Term, a.Entries[n:]
	}
}

func (g *guard) forwardToRaft(rpc raft.RPC) {
	select {
	case g.out <- rpc:
	case <-g.done:
	}
}

// passVote forwards a vote request to Raft if this replica may vote and the candidate has accepted this replica's boot
// IDs. Each start of a replica has its own boot ID; see boots. Otherwise passVote responds with an error.
func (g *guard) passVote(rpc raft.RPC, candidate *raft.RPCHeader) {
	err := errNoMember
	if g.member.Load() {
		err = g.introduce(string(candidate.ID), string(candidate.Addr))
	}
	if err != nil {
		rpc.Respond(nil, fmt.Errorf("no vote: %w", err))
		return
	}
	if r := g.raft.Load(); r != nil && lastOf(r).olderThan(candidatePosition(rpc.Command)) {
		g.forgetLeader()
		candidate.ID = voterIDFor(candidate.ID, r.GetConfiguration().Configuration())
	}
	g.forwardToRaft(rpc)
}

// voterIDFor returns the ID to put into the vote request of a candidate whose log is newer than this replica's. That is
// the candidate's own ID if this replica knows it as a voter, and otherwise the ID of any voter, so that Raft does not
// reject the request.
//
// Raft rejects a candidate that is not a voter in the newest configuration in this replica's log. But the candidate may
// have become a voter through an entry that this replica missed while it was down. If the other replicas with that
// entry are lost, a rejection leaves the Raft group without a leader forever, although a majority is alive. The Raft
// paper lets a server vote for a candidate outside its configuration. The vote itself is recorded under the candidate's
// address.
func voterIDFor(candidate []byte, c raft.Configuration) []byte {
	known := ""
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter && (known == "" || string(s.ID) == string(candidate)) {
			known = string(s.ID)
		}
	}
	if known == "" {
		return candidate
	}
	return []byte(known)
}

// candidateHeader returns the header of a vote request, nil for other messages.
func candidateHeader(command any) *raft.RPCHeader {
	switch c := command.(type) {
	case *raft.RequestVoteRequest:
		return &c.RPCHeader
	case *raft.RequestPreVoteRequest:
		return &c.RPCHeader
	}
	return nil
}

// candidatePosition returns the position of the newest entry in a candidate's log.
func candidatePosition(command any) position {
	switch c := command.(type) {
	case *raft.RequestVoteRequest:
		return position{c.LastLogTerm, c.LastLogIndex}
	case *raft.RequestPreVoteRequest:
		return position{c.LastLogTerm, c.LastLogIndex}
	}
	return position{}
}

// Consumer implements raft.Transport.
func (g *guard) Consumer() <-chan raft.RPC { return g.out }

// Close implements raft.WithClose.
func (g *guard) Close() error {
	g.closeOnce.Do(func() { close(g.done) })
	g.work.Wait()
	return g.NetworkTransport.Close()
}
