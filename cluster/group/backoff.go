package group

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// doublings is the maximum number of times that the heartbeat timeout doubles.
const doublings = 3

// backoffTTL is how long a late response from a peer keeps the Raft heartbeat timeout raised.
const backoffTTL = 2 * time.Minute

// backoff computes the Raft heartbeat timeout: how long a replica may be silent before its peers treat it as dead.
//
// The timeout grows after late responses, which show that a replica is slow rather than dead. A single late response is
// ignored. If delays repeat, the timeout doubles until it is twice as long as the delays.
//
// Elections do not raise the timeout. The leaders may really have died, and then the next failover should be as fast as
// the last.
type backoff struct {
	base, limit time.Duration
	grown       chan struct{} // signals that the timeout has grown

	mu                           sync.Mutex
	lastDelayAt, previousDelayAt time.Time // when the last two delays ended
	// when each doubling of the timeout expires, as needed by this replica (local) and by its peers (remote)
	localDoublingExpiry, remoteDoublingExpiry [doublings]time.Time
	peerTimeouts                              map[raft.ServerID]time.Duration // the timeouts that peers have reported
}

// backoffRequest holds, for each doubling of the heartbeat timeout, the time for which a replica still wants that
// doubling to stay in force.
type backoffRequest [doublings]time.Duration

func newBackoff(base, limit time.Duration) *backoff {
	return &backoff{base: base, limit: limit, grown: make(chan struct{}, 1),
		peerTimeouts: map[raft.ServerID]time.Duration{}}
}

// observeDelay records how long this replica has just waited for an answer, or for the CPU.
func (b *backoff) observeDelay(delay time.Duration) {
	if delay <= b.base/2 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if now.Add(-delay).After(b.lastDelayAt) { // One stall delays several answers, but counts only once.
		b.previousDelayAt, b.lastDelayAt = b.lastDelayAt, now
	}
	if now.Sub(b.previousDelayAt) > backoffTTL {
		return
	}
	for i := range doublings {
		if 2*delay > b.base<<i {
			b.extendDoubling(&b.localDoublingExpiry[i], backoffTTL)
		}
	}
}

// applyPeerRequest records the timeout doublings that a peer needs. This replica does not pass those doublings on to
// other peers, because replicas could otherwise renew each other's doublings forever.
func (b *backoff) applyPeerRequest(theirs backoffRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, left := range theirs {
		b.extendDoubling(&b.remoteDoublingExpiry[i], min(left, backoffTTL))
	}
}

// extendDoubling keeps one doubling of the heartbeat timeout in force for at least d from now, by moving the given
// expiry time. The caller holds mu.
func (b *backoff) extendDoubling(until *time.Time, d time.Duration) {
	before := b.timeoutLocked()
	if d > time.Until(*until) {
		*until = time.Now().Add(d)
	}
	if b.timeoutLocked() > before {
		select {
		case b.grown <- struct{}{}:
		default:
		}
	}
}

// locallyNeededDoublings returns the doublings that this replica needs because of delays that it observed itself.
func (b *backoff) locallyNeededDoublings() (n backoffRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, until := range b.localDoublingExpiry {
		n[i] = max(time.Until(until), 0)
	}
	return n
}

// timeout returns the current heartbeat timeout.
func (b *backoff) timeout() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.timeoutLocked()
}

// timeoutLocked is like timeout, but the caller holds mu.
func (b *backoff) timeoutLocked() time.Duration {
	timeout, now := b.base, time.Now()
	for i := range doublings {
		if now.Before(b.localDoublingExpiry[i]) || now.Before(b.remoteDoublingExpiry[i]) {
			timeout = b.base << (i + 1)
		}
	}
	return min(timeout, b.limit)
}

// setPeerTimeout records the timeout that a peer has reported.
func (b *backoff) setPeerTimeout(id raft.ServerID, timeout time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.peerTimeouts[id] = timeout
}

// leaderLease returns how long a leader may continue without responses from a majority. The lease is a little shorter
// than the heartbeat timeout that a majority of the voters has confirmed, so the leader steps down before those voters
// can elect a new leader.
//
// The lease is needed because nothing rejects a deposed leader's writes to member clusters. Everything else is safe
// without it: Raft rejects writes from an old term, writes from a shard's former owner carry an old epoch, and a leader
// checks with a majority before it serves a read.
func (b *backoff) leaderLease(self raft.ServerID, servers []raft.Server) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	timeout := b.timeoutLocked()
	if timeout == b.base {
		clear(b.peerTimeouts) // At the base timeout, peers are not polled, so their values would go stale.
	}
	for ; timeout > b.base; timeout = max(timeout/2, b.base) {
		voters, confirmed := 0, 0
		for _, s := range servers {
			if s.Suffrage != raft.Voter {
				continue
			}
			voters++
			if s.ID == self || b.peerTimeouts[s.ID] >= timeout {
				confirmed++
			}
		}
		if confirmed >= majority(voters) {
			break
		}
	}
	return timeout - timeout/20
}
