package status

import (
	"context"
	"runtime"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A review compares the statuses of many objects that have not changed with what they should be. A new writer reviews
// all objects, which takes a minute of CPU time for 100,000, just when the shards of its predecessor are compiled
// again. Reviews therefore run in the background, one object at a time, and what they find is written after changes.

// reviewSlice is how long a review works before it rests.
const reviewSlice = 2 * time.Millisecond

// reviewShare limits all reviews together to one part in so many of a core. Work is measured by the clock, so they use
// less while the cores are busy.
const reviewShare = 2

// longestRest limits the rest after a check that was blocked rather than working.
const longestRest = time.Second

// review holds the objects of a lane that are still to be reviewed.
type review struct {
	keys   []record.Key // reviewed from the end
	listed map[record.Key]bool
	wake   chan struct{}
}

// Review has the statuses of objects checked in the background, in the order of keys, and before those of earlier
// calls. Touch is for objects that have changed.
func (w *Writer) Review(keys []record.Key) {
	const atOnce = 1024 // Touch must not wait for all of them
	for ; len(keys) > 0; keys = keys[:max(0, len(keys)-atOnce)] {
		w.mu.Lock()
		for i := len(keys) - 1; i >= max(0, len(keys)-atOnce); i-- {
			w.laneOf(keys[i].Cluster).review.add(keys[i])
		}
		w.mu.Unlock()
	}
}

func (r *review) add(k record.Key) {
	if r.listed == nil {
		r.listed = map[record.Key]bool{}
		signal(r.wake)
	}
	if !r.listed[k] {
		r.listed[k], r.keys = true, append(r.keys, k)
	}
}

// nextToReview removes and returns the next object, and false if there is none.
func (w *Writer) nextToReview(r *review) (k record.Key, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(r.keys) == 0 {
		r.keys, r.listed = nil, nil
		return k, false
	}
	k, r.keys = r.keys[len(r.keys)-1], r.keys[:len(r.keys)-1]
	delete(r.listed, k)
	return k, true
}

// runReviews reviews the objects of one lane until ctx ends.
func (w *Writer) runReviews(ctx context.Context, l *lane) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.review.wake:
		}
		w.reviewing.Add(1)
		w.reviewAll(ctx, l)
		w.reviewing.Add(-1)
	}
}

// reviewAll reviews objects until none is left or ctx ends.
func (w *Writer) reviewAll(ctx context.Context, l *lane) {
	for began := time.Now(); ctx.Err() == nil; runtime.Gosched() {
		k, ok := w.nextToReview(&l.review)
		if !ok {
			return
		}
		if !w.isSettled(ctx, k) {
			w.mu.Lock()
			l.touch(k, w.Now(), true)
			w.mu.Unlock()
		}
		if worked := time.Since(began); worked >= reviewSlice {
			rest := worked * time.Duration(reviewShare*w.reviewing.Load()-1)
			select {
			case <-ctx.Done():
			case <-time.After(min(rest, longestRest)):
			}
			began = time.Now()
		}
	}
}

// isSettled reports whether an object has the right status and waits for nothing.
func (w *Writer) isSettled(ctx context.Context, k record.Key) (settled bool) {
	defer func() { _ = recover() }() // a worker meets the same panic, and reports it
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
