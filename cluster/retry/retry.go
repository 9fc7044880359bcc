// Package retry computes the pauses between attempts of a failing operation, using exponential backoff.
package retry

import (
	"math"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// Backoff yields pauses that double from First to Longest. Each is shortened by up to a quarter, at random, so that
// clients that have failed together do not retry together. It is not safe for concurrent use.
type Backoff struct {
	First, Longest time.Duration

	steps *wait.Backoff // nil before the first pause
}

// Next returns the pause after a failure, in whole milliseconds.
func (b *Backoff) Next() time.Duration {
	// Next must shorten a pause by up to a quarter, but wait.Backoff's jitter only lengthens it. So start from three
	// quarters of the pause, and add up to a third of that.
	if b.steps == nil {
		b.steps = &wait.Backoff{Duration: b.First * 3 / 4, Cap: max(b.Longest*3/4, time.Millisecond), Factor: 2,
			Jitter: 1.0 / 3, Steps: math.MaxInt}
	}
	return b.steps.Step().Round(time.Millisecond)
}

// Reset restarts the backoff at First.
func (b *Backoff) Reset() { b.steps = nil }
