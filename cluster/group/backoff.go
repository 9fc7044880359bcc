package group

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// doublings is how often the heartbeat timeout can double.
const doublings = 3

// backoffHold is how long a delay counts.
const backoffHold = 2 * time.Minute

// backoff decides how long a replica may be silent before the others act without it.
//
// Elections alone do not show that the timeout is too short: their leaders may really have died, and then the next
// failover should be as fast as the last. Only an answer that comes late shows that a replica is slow rather than dead.
// One such delay is forgiven. If delays repeat, the timeout doubles until it is twice as long as they are.
type backoff struct {
	base, limit time.Duration
	grown       chan struct{} // signals that the timeout has grown

	mu             sync.Mutex
	last, previous time.Time                       // when the last two delays ended
	own, told      [doublings]time.Time            // until when this replica, or another, needs each doubling
	peers          map[raft.ServerID]time.Duration // timeouts that other replicas have confirmed
}

// needs says for how much longer a replica needs each doubling of the timeout.
type needs [doublings]time.Duration

func newBackoff(base, limit time.Duration) *backoff {
	return &backoff{base: base, limit: limit, grown: make(chan struct{}, 1), peers: map[raft.ServerID]time.Duration{}}
}

// observe records how long this replica has just waited for an answer, or for the CPU.
func (b *backoff) observe(delay time.Duration) {
	if delay <= b.base/2 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if now.Add(-delay).After(b.last) { // one stall delays several answers
		b.previous, b.last = b.last, now
	}
	if now.Sub(b.previous) > backoffHold {
		return
	}
	for i := range doublings {
		if 2*delay > b.base<<i {
			b.extend(&b.own[i], backoffHold)
		}
	}
}

// adopt records what another replica needs. It is not passed on, so that replicas do not keep each other's needs alive.
func (b *backoff) adopt(theirs needs) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, left := range theirs {
		b.extend(&b.told[i], min(left, backoffHold))
	}
}

// extend keeps a doubling for at least d from now. The caller holds mu.
func (b *backoff) extend(until *time.Time, d time.Duration) {
	before := b.current()
	if d > time.Until(*until) {
		*until = time.Now().Add(d)
	}
	if b.current() > before {
		select {
		case b.grown <- struct{}{}:
		default:
		}
	}
}

// needs returns what this replica needs because of the delays that it has seen itself.
func (b *backoff) needs() (n needs) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, until := range b.own {
		n[i] = max(time.Until(until), 0)
	}
	return n
}

// timeout returns the current heartbeat timeout.
func (b *backoff) timeout() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.current()
}

// current is like timeout. The caller holds mu.
func (b *backoff) current() time.Duration {
	timeout, now := b.base, time.Now()
	for i := range doublings {
		if now.Before(b.own[i]) || now.Before(b.told[i]) {
			timeout = b.base << (i + 1)
		}
	}
	return min(timeout, b.limit)
}

// confirm records the timeout of another replica.
func (b *backoff) confirm(id raft.ServerID, timeout time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.peers[id] = timeout
}

// lease returns how long a leader may go on without answers from a majority. That is a little less than the timeout
// that a majority of the voters has confirmed, so that the leader steps down before they can elect another.
//
// Neither the log nor reads depend on this: terms fence writes, epochs fence shards, and a leader asks a majority
// before it answers a read. But nothing fences what a leader writes to member clusters.
func (b *backoff) lease(self raft.ServerID, servers []raft.Server) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	timeout := b.current()
	if timeout == b.base {
		clear(b.peers) // they are not asked any more
	}
	for ; timeout > b.base; timeout = max(timeout/2, b.base) {
		voters, confirmed := 0, 0
		for _, s := range servers {
			if s.Suffrage != raft.Voter {
				continue
			}
			voters++
			if s.ID == self || b.peers[s.ID] >= timeout {
				confirmed++
			}
		}
		if confirmed >= majority(voters) {
			break
		}
	}
	return timeout - timeout/20
}
