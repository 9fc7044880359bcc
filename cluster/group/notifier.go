package group

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// notifier holds back messages from the leader that tell a follower nothing new, or that cannot reach it.
//
// hashicorp/raft has one way to let followers know that an entry was committed: every CommitTimeout, the leader sends
// each of them its commit index, whether or not it has advanced. A short timeout keeps an idle group busy, and a long
// one makes followers lag behind. So the timeout is as short as possible, and a message that would only repeat the
// previous one waits here until there is something new.
//
// After each message that fails, Raft waits twice as long before the next one, up to ten seconds. A replica that was
// restarted on another node would receive nothing for so long. So messages to a follower that does not answer
// heartbeats, which are sent at least twice a second, wait here until it does.
type notifier struct {
	Signal    // fires when this replica has written or applied entries
	committed func() uint64
	logs      raft.LogStore
	repeat    time.Duration // interval at which a message is repeated, in case a follower has lost entries unnoticed
	done      <-chan struct{}

	mu    sync.Mutex
	known map[raft.ServerID]progress  // no entry if the last message failed or was rejected
	lost  map[raft.ServerID]time.Time // followers whose last heartbeat failed, and when it did
	sent  map[raft.ServerID]time.Time // messages without an answer so far

	holdFrom time.Time // nothing is held back before that
}

// sendAll lets all messages pass without delay, for as long as an election may take. Raft aborts a transfer of
// leadership if the goroutine that sends entries to the new leader does not return in that time.
func (n *notifier) sendAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.holdFrom = time.Now().Add(n.repeat)
	n.Fire()
}

// progress is the state of the log that a follower has confirmed.
type progress struct {
	address raft.ServerAddress
	term    uint64
	match   uint64 // index of the last entry that is the same in both logs
	commit  uint64 // the newest commit index that the follower knows
}

// await returns when a follower can be reached and a message has something new for it, or after the repeat interval. It
// adds new entries and the current commit index to the message.
func (n *notifier) await(id raft.ServerID, to raft.ServerAddress, m *raft.AppendEntriesRequest) {
	if isHeartbeat(m) {
		return
	}
	n.awaitContact(id)
	if len(m.Entries) > 0 {
		return
	}
	repeat := time.NewTimer(Tick(n.repeat))
	defer repeat.Stop()
	for {
		changed := n.Wait()
		m.LeaderCommitIndex = max(m.LeaderCommitIndex, n.committed())
		m.Entries = n.after(m.PrevLogEntry, m.Term)
		if len(m.Entries) > 0 || !n.upToDate(id, progress{to, m.Term, m.PrevLogEntry, m.LeaderCommitIndex}) {
			return
		}
		select {
		case <-changed:
		case <-repeat.C:
			return
		case <-n.done:
			return
		}
	}
}

// longestBackoff is how long Raft waits at most after a message that failed.
const longestBackoff = 10 * time.Second

// awaitContact waits while the heartbeats to a follower fail, but not longer than Raft would. It ignores failures that
// are older than two repeat intervals, because the heartbeats stop when this replica loses leadership.
func (n *notifier) awaitContact(id raft.ServerID) {
	for began := time.Now(); time.Since(began) < longestBackoff; {
		changed := n.Wait()
		n.mu.Lock()
		at, lost := n.lost[id]
		open := time.Now().Before(n.holdFrom)
		n.mu.Unlock()
		left := 2*n.repeat - time.Since(at)
		if !lost || left <= 0 || open {
			return
		}
		select {
		case <-changed:
		case <-time.After(left):
		case <-n.done:
			return
		}
	}
}

// started releases the messages to a follower that has just started. Raft's next heartbeat may be most of a second
// away, and the follower serves no new Envoy until it hears from its leader.
func (n *notifier) started(id raft.ServerID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.lost, id)
	n.Fire()
}

// after returns the entries of the leader's term that follow an index, at most as many as Raft would send. It returns
// none once another replica leads.
func (n *notifier) after(index, term uint64) (entries []*raft.Log) {
	for len(entries) < maxAppendEntries {
		index++
		var entry raft.Log
		if err := n.logs.GetLog(index, &entry); err != nil || entry.Term != term {
			break
		}
		entries = append(entries, &entry)
	}
	return entries
}

// upToDate reports whether a message need not be sent now, because its follower has confirmed all of it.
func (n *notifier) upToDate(id raft.ServerID, p progress) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.known[id] == p && !time.Now().Before(n.holdFrom)
}

// isHeartbeat reports whether a message is one of Raft's heartbeats, which have a goroutine of their own.
func isHeartbeat(m *raft.AppendEntriesRequest) bool {
	return m.PrevLogEntry == 0 && len(m.Entries) == 0
}

// sending stores when a message was sent. record must follow.
func (n *notifier) sending(id raft.ServerID, m *raft.AppendEntriesRequest) {
	if isHeartbeat(m) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sent[id] = time.Now()
}

// answers reports whether a follower has accepted the last message, or may still answer it soon, and the index up to
// which its log is the same as the leader's.
func (n *notifier) answers(id raft.ServerID, soon time.Duration) (match uint64, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p, ok := n.known[id]
	at, waiting := n.sent[id]
	return p.match, ok && (!waiting || time.Since(at) < soon)
}

// record stores what a follower has confirmed by accepting a message. If the message was rejected or lost, record
// discards its progress: after a restart, the follower does not know what is committed.
func (n *notifier) record(id raft.ServerID, to raft.ServerAddress, m *raft.AppendEntriesRequest, accepted bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if isHeartbeat(m) {
		if _, lost := n.lost[id]; lost == accepted {
			n.Fire()
		}
		if accepted {
			delete(n.lost, id)
		} else {
			delete(n.known, id)
			n.lost[id] = time.Now()
		}
		return
	}
	delete(n.sent, id)
	if accepted {
		n.known[id] = progress{to, m.Term, lastCovered(m), m.LeaderCommitIndex}
	} else {
		delete(n.known, id)
	}
}
