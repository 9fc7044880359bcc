package agent

import (
	"context"
	"errors"
	"sync"
)

// maxQueuedPasswords is the number of passwords per policy that may wait to be hashed.
const maxQueuedPasswords = 64

var errHashQueueFull = errors.New("too many passwords of this policy are waiting to be checked")

// hashScheduler shares the CPU time for password hashing fairly. Namespaces take turns, as do the policies within a
// namespace, so a flood of requests delays a password of another namespace by only one hash.
type hashScheduler struct {
	cpuTokens chan struct{} // holds one token per running hash

	mu     sync.Mutex
	queues map[string]*hashQueue // keyed by policy or namespace; holds only the queues in use
}

type hashQueue struct {
	token       chan struct{} // full while a caller has its turn; a channel serves blocked senders in order
	callerCount int
}

func newHashScheduler(cores int) *hashScheduler {
	return &hashScheduler{cpuTokens: make(chan struct{}, cores), queues: map[string]*hashQueue{}}
}

// run calls work once the caller is first in the queues of the secret's policy and namespace, and a CPU is free. It
// returns errHashQueueFull if the policy's queue is full or ctx ends first.
func (t *hashScheduler) run(ctx context.Context, s *secret, work func()) error {
	policy, waiting := t.joinQueue(s.name)
	defer t.leaveQueue(s.name)
	if waiting > maxQueuedPasswords {
		return errHashQueueFull
	}
	namespace, _ := t.joinQueue(s.namespacePrefix())
	defer t.leaveQueue(s.namespacePrefix())
	for _, turn := range []chan struct{}{policy, namespace, t.cpuTokens} {
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return errHashQueueFull
		}
	}
	work()
	return nil
}

func (t *hashScheduler) joinQueue(key string) (turn chan struct{}, ahead int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[key]
	if q == nil {
		q = &hashQueue{token: make(chan struct{}, 1)}
		t.queues[key] = q
	}
	q.callerCount++
	return q.token, q.callerCount - 1
}

func (t *hashScheduler) leaveQueue(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[key]
	q.callerCount--
	if q.callerCount == 0 {
		delete(t.queues, key)
	}
}
