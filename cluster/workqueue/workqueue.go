// Package workqueue implements the queue of objects that a writer has to reconcile in a member cluster. It holds the
// objects that have changed, and retries failures with exponential backoff.
package workqueue

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/fleetgate/fleetgate/cluster/retry"
)

// The backoff after the first failure, and the longest backoff.
const shortest, Longest = time.Second, time.Minute

// parallel is the number of objects that are reconciled concurrently.
const parallel = 8

// ID is the namespace and the name of an object.
type ID = [2]string

// Attempt identifies what was reconciled: an object, or a part of it that has its own backoff.
type Attempt struct {
	Of   ID
	Part string // "" = the rest of the object
}

// failure is the result of the last attempt, if it failed.
type failure struct {
	problem string
	backoff retry.Backoff
	next    time.Time
}

// Queue holds the objects to reconcile, and the failed attempts. Its methods are safe for concurrent use.
type Queue struct {
	mu       sync.Mutex
	dirty    map[ID]bool
	wake     chan struct{}
	failures map[Attempt]failure
}

// NewQueue returns an empty queue.
func NewQueue() *Queue {
	return &Queue{dirty: map[ID]bool{}, wake: make(chan struct{}, 1), failures: map[Attempt]failure{}}
}

// Add marks an object as due. It does not block.
func (q *Queue) Add(namespace, name string) {
	q.mu.Lock()
	q.dirty[ID{namespace, name}] = true
	q.mu.Unlock()
	q.signal()
}

func (q *Queue) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Work calls reconcile for each object that is due, until ctx ends. It reconciles several objects concurrently, but
// never one object twice at a time. A slow object delays no other.
func (q *Queue) Work(ctx context.Context, reconcile func(ID)) {
	var workers sync.WaitGroup
	defer workers.Wait()
	due := workqueue.NewTyped[ID]()
	defer due.ShutDown()
	for range parallel {
		workers.Go(func() { q.work(ctx, due, reconcile) })
	}
	tick := time.NewTicker(shortest)
	defer tick.Stop()
	for {
		retries := tick.C
		if q.isEmpty() {
			retries = nil // A ticker without a receiver wakes no thread.
		}
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		case <-retries:
		}
		for _, id := range q.Due() {
			due.Add(id)
		}
	}
}

func (q *Queue) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.dirty)+len(q.failures) == 0
}

// work reconciles one object after the other, until due is shut down.
func (q *Queue) work(ctx context.Context, due workqueue.TypedInterface[ID], reconcile func(ID)) {
	for id, over := due.Get(); !over; id, over = due.Get() {
		if ctx.Err() != nil || q.InBackoff(Attempt{Of: id}) { // it became due during an attempt that then failed
			q.Add(id[0], id[1])
		} else {
			q.guarded(id, reconcile)
		}
		due.Done(id)
	}
}

// guarded calls reconcile for one object. A panic counts as a failure of that object alone, and is retried like any
// other failure.
func (q *Queue) guarded(id ID, reconcile func(ID)) {
	defer func() {
		if p := recover(); p != nil {
			q.Record(Attempt{Of: id}, fmt.Errorf("reconciling panicked, which is a bug in Fleetgate: %v\n%s", p,
				debug.Stack()))
		}
	}()
	reconcile(id)
}

// Due removes and returns the objects that have changed, and those whose retry is due. Objects in backoff stay in the
// queue.
func (q *Queue) Due() []ID {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for a, t := range q.failures {
		if !now.Before(t.next) {
			q.dirty[a.Of] = true
		}
	}
	var out []ID
	for id := range q.dirty {
		if now.Before(q.failures[Attempt{Of: id}].next) {
			continue // stays dirty
		}
		out = append(out, id)
		delete(q.dirty, id)
	}
	return out
}

// InBackoff reports whether an attempt failed and is still in backoff.
func (q *Queue) InBackoff(a Attempt) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return time.Now().Before(q.failures[a].next)
}

// Record records the result of an attempt. It reports whether the result is new: a different failure than before, or
// the first success after one.
func (q *Queue) Record(a Attempt, err error) (news bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	old, failed := q.failures[a]
	if err == nil {
		delete(q.failures, a)
		return failed
	}
	backoff := old.backoff
	if !failed {
		backoff = retry.Backoff{First: shortest, Longest: Longest}
		q.signal()
	}
	next := time.Now().Add(backoff.Next())
	q.failures[a] = failure{err.Error(), backoff, next}
	return old.problem != err.Error()
}

// Failed returns the errors of the parts of an object that have their own backoff, by part.
func (q *Queue) Failed(id ID) map[string]string {
	q.mu.Lock()
	defer q.mu.Unlock()
	out := map[string]string{}
	for a, t := range q.failures {
		if a.Of == id && a.Part != "" {
			out[a.Part] = t.problem
		}
	}
	return out
}
