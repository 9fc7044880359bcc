package status

import (
	"context"
	"runtime"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A review is a background check that the statuses of unchanged objects are still correct. When a replica takes over
// status writing, it reviews all objects, which takes a minute of CPU time per 100,000 objects. At the same time, the
// configuration that the previous replica compiled is being compiled again. To leave CPU time for that, reviews check
// one object at a time. The statuses of changed objects are written before the corrections that reviews find.

// reviewTimeSlice is how long the background check of statuses runs before it pauses.
const reviewTimeSlice = 2 * time.Millisecond

// reviewCPUDivisor limits all background checks of statuses together to 1/reviewCPUDivisor of a core. A check pauses in
// proportion to the wall-clock time that it has run, so it uses even less CPU while other work slows it down.
const reviewCPUDivisor = 2

// maxReviewPause caps the pause of a background status check. The pause is proportional to the time that the check has
// just run, which is very long if the check has blocked.
const maxReviewPause = time.Second

// reviewQueue holds the objects of one member cluster that await a background check of their status.
type reviewQueue struct {
	keys   []record.Key // a stack: the last key is reviewed first
	queued map[record.Key]bool
	wake   chan struct{}
}

// Review schedules a background check of the objects' statuses. The objects are checked in the order of keys, and
// before the objects of earlier calls. Use Touch for objects that have changed.
func (w *Writer) Review(keys []record.Key) {
	const batchSize = 1024 // keys added per lock acquisition, so that Touch is not blocked for long
	for ; len(keys) > 0; keys = keys[:max(0, len(keys)-batchSize)] {
		w.mu.Lock()
		for i := len(keys) - 1; i >= max(0, len(keys)-batchSize); i-- {
			w.laneOf(keys[i].Cluster).review.add(keys[i])
		}
		w.mu.Unlock()
	}
}

func (r *reviewQueue) add(k record.Key) {
	if r.queued == nil {
		r.queued = map[record.Key]bool{}
		signal(r.wake)
	}
	if !r.queued[k] {
		r.queued[k], r.keys = true, append(r.keys, k)
	}
}

// nextToReview removes and returns the next object to review. It returns false if there is none.
func (w *Writer) nextToReview(r *reviewQueue) (k record.Key, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(r.keys) == 0 {
		r.keys, r.queued = nil, nil
		return k, false
	}
	k, r.keys = r.keys[len(r.keys)-1], r.keys[:len(r.keys)-1]
	delete(r.queued, k)
	return k, true
}

// runReviews checks the statuses of the objects in one member cluster's review queue, until ctx ends.
func (w *Writer) runReviews(ctx context.Context, l *lane) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.review.wake:
		}
		w.reviewing.Add(1)
		w.reviewQueuedObjects(ctx, l)
		w.reviewing.Add(-1)
	}
}

// reviewQueuedObjects reviews objects until none is left or ctx ends.
func (w *Writer) reviewQueuedObjects(ctx context.Context, l *lane) {
	for began := time.Now(); ctx.Err() == nil; runtime.Gosched() {
		k, ok := w.nextToReview(&l.review)
		if !ok {
			return
		}
		if !w.isUpToDate(ctx, k) {
			w.mu.Lock()
			l.touch(k, w.Now(), true)
			w.mu.Unlock()
		}
		if worked := time.Since(began); worked >= reviewTimeSlice {
			rest := worked * time.Duration(reviewCPUDivisor*w.reviewing.Load()-1)
			select {
			case <-ctx.Done():
			case <-time.After(min(rest, maxReviewPause)):
			}
			began = time.Now()
		}
	}
}

// isUpToDate reports whether an object needs no further work: its status is correct, and it waits for neither an ACK
// nor a finalizer change.
func (w *Writer) isUpToDate(ctx context.Context, k record.Key) (settled bool) {
	// Swallow a panic and return false. The object is then queued for a worker, which hits the same panic and reports
	// it.
	defer func() { _ = recover() }()
	want, known := w.observe(k)
	src := w.State.Source(k.Cluster)
	if !known || src == nil {
		return true
	}
	if len(want.waits) > 0 || want.finalizer != "" {
		return false
	}
	u, err := w.updateFor(ctx, src, want)
	return err == nil && u == nil
}
