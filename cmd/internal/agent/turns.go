package agent

import (
	"context"
	"errors"
	"sync"
)

// maxQueued is the number of passwords of one policy that may wait to be hashed.
const maxQueued = 64

var errBusy = errors.New("too many passwords of this policy are waiting to be checked")

// turns shares the CPU time for hashing passwords. Namespaces take turns, and so do the policies within one, so a flood
// delays a password of another namespace by one hash.
type turns struct {
	cores chan struct{} // holds a token for each hash that runs

	mu     sync.Mutex
	queues map[string]*queue // by policy or namespace; only those in use
}

type queue struct {
	turn  chan struct{} // holds a token during a turn. Channels serve those that wait in order
	users int
}

func newTurns(cores int) *turns {
	return &turns{cores: make(chan struct{}, cores), queues: map[string]*queue{}}
}

// run calls work in the turn of a secret, unless ctx ends first.
func (t *turns) run(ctx context.Context, s *secret, work func()) error {
	policy, waiting := t.join(s.name)
	defer t.leave(s.name)
	if waiting > maxQueued {
		return errBusy
	}
	namespace, _ := t.join(s.namespace())
	defer t.leave(s.namespace())
	for _, turn := range []chan struct{}{policy, namespace, t.cores} {
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return errBusy
		}
	}
	work()
	return nil
}

func (t *turns) join(key string) (turn chan struct{}, ahead int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[key]
	if q == nil {
		q = &queue{turn: make(chan struct{}, 1)}
		t.queues[key] = q
	}
	q.users++
	return q.turn, q.users - 1
}

func (t *turns) leave(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.queues[key]
	q.users--
	if q.users == 0 {
		delete(t.queues, key)
	}
}
