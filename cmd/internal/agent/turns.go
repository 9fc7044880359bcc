package agent

import (
	"context"
	"errors"
	"sync"
)

// maxQueuedPasswords is the number of passwords per policy that may wait to be hashed.
const maxQueuedPasswords = 64

var errHashQueueFull = errors.New("too many passwords of this policy are waiting to be checked")

// passwordHashScheduler shares the CPU time for password hashing fairly. Namespaces take turns, as do the policies
// within a namespace. A flood of requests in one namespace therefore delays a password check in another by only one
// hash computation.
type passwordHashScheduler struct {
	cpuTokens chan struct{} // holds one token per running hash

	mu     sync.Mutex
	queues map[string]*passwordHashQueue // keyed by policy or namespace; holds only the queues in use
}

type passwordHashQueue struct {
	// capacity 1, held by the caller at the head of the queue; blocked senders are served in order
	turnSemaphore chan struct{}
	callerCount   int
}

func newHashScheduler(cores int) *passwordHashScheduler {
	return &passwordHashScheduler{cpuTokens: make(chan struct{}, cores), queues: map[string]*passwordHashQueue{}}
}

// run calls work once the caller is first in the queues of the secret's policy and namespace, and a CPU is free. It
// returns errHashQueueFull if the policy's queue is full or ctx ends first.
func (t *passwordHashScheduler) run(ctx context.Context, s *secretVersion, work func()) error {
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

func (t *passwordHashScheduler) joinQueue(key string) (turn chan struct{}, ahead int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[key]
	if q == nil {
		q = &passwordHashQueue{turnSemaphore: make(chan struct{}, 1)}
		t.queues[key] = q
	}
	q.callerCount++
	return q.turnSemaphore, q.callerCount - 1
}

func (t *passwordHashScheduler) leaveQueue(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[key]
	q.callerCount--
	if q.callerCount == 0 {
		delete(t.queues, key)
	}
}
