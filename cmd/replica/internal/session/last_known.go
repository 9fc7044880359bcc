package session

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
)

// lastKnownValue reads a value that may be slow to read, and falls back to the previous value on a timeout. It is not
// safe for concurrent use.
type lastKnownValue[T any] struct {
	read        func() T
	log         *slog.Logger
	last        *T     // last is nil before the first value.
	pendingRead chan T // pendingRead gets the result of the read in progress, and is nil if there is none.
}

// get returns a new value, or the previous one if reading takes longer than timeout or panics. The first call waits
// for a value.
func (k *lastKnownValue[T]) get(timeout time.Duration) T {
	if k.pendingRead == nil {
		c, value := make(chan T, 1), *cmp.Or(k.last, new(T))
		k.pendingRead = c
		go func() {
			contain.Do(k.log, "reading the state of this replica", func() { value = k.read() })
			c <- value
		}()
	}
	var expired <-chan time.Time
	if k.last != nil {
		expired = time.After(timeout)
	}
	select {
	case v := <-k.pendingRead:
		k.last, k.pendingRead = &v, nil
	case <-expired:
	}
	return *k.last
}
