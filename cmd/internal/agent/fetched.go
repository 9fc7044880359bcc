package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"k8s.io/utils/lru"
)

const (
	// refetchDelay is the time between a failed fetch and the next.
	refetchDelay = 5 * time.Second
	// refetchPatience is how long a request that could do without a fetch waits for it.
	refetchPatience = time.Second
)

// errWithdrawn is wrapped by the error of a fetch which shows that the earlier value is no longer valid.
var errWithdrawn = errors.New("withdrawn")

var errLate = errors.New("the provider does not answer in time")

// source says how to get a value from a provider.
type source[T any] struct {
	fresh time.Duration // age at which the value is fetched again
	stale time.Duration // age up to which the value is used while fetching fails
	now   func() time.Time
	fetch func(context.Context) (T, error)
}

// fetched is the latest value of a source. All requests share one fetch, which outlives them. The zero value is empty.
type fetched[T any] struct {
	mu      sync.Mutex
	value   T
	got     time.Time // when value was fetched; zero = there is none
	err     error     // error of the last fetch
	tried   time.Time // when the last fetch ended
	running chan struct{}
}

// last returns the value that was fetched last, however old it is, or the zero value.
func (f *fetched[T]) last() T {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.value
}

// get returns the value, and fetches it if it is not fresh.
func (f *fetched[T]) get(ctx context.Context, s source[T]) (value T, err error) {
	f.mu.Lock()
	now := s.now()
	due := now.Sub(f.got) >= s.fresh && (f.err == nil || now.Sub(f.tried) >= refetchDelay)
	if due && f.running == nil {
		f.running = make(chan struct{})
		go f.run(s)
	}
	running, usable, failing := f.running, now.Sub(f.got) < s.stale, f.err != nil
	f.mu.Unlock()

	if running != nil && (!usable || !failing) {
		var impatient <-chan time.Time
		if usable {
			impatient = time.After(refetchPatience)
		}
		select {
		case <-running:
		case <-impatient:
		case <-ctx.Done():
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.got) < s.stale {
		return f.value, nil
	}
	if f.err != nil {
		return value, f.err
	}
	return value, errLate
}

// set stores a value that the caller has fetched itself.
func (f *fetched[T]) set(value T, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.value, f.got, f.err = value, now, nil
}

func (f *fetched[T]) run(s source[T]) {
	value, err := fetchSafely(s.fetch)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tried, f.err = s.now(), err
	switch {
	case err == nil:
		f.value, f.got = value, f.tried
	case errors.Is(err, errWithdrawn):
		f.got = time.Time{}
	}
	close(f.running)
	f.running = nil
}

// fetchSafely turns a panic over a provider's answer into an error. The end of this process would also end Envoy.
func fetchSafely[T any](fetch func(context.Context) (T, error)) (value T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), providerTimeout)
	defer cancel()
	return fetch(ctx)
}

// fetchedByKey holds the values of the sources that were used last.
type fetchedByKey[T any] struct {
	mu      sync.Mutex
	entries *lru.Cache
}

func newFetchedByKey[T any](size int) *fetchedByKey[T] {
	return &fetchedByKey[T]{entries: lru.New(size)}
}

// of returns the entry for a comparable key.
func (c *fetchedByKey[T]) of(key any) *fetched[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, ok := c.entries.Get(key)
	if !ok {
		entry = &fetched[T]{}
		c.entries.Add(key, entry)
	}
	return entry.(*fetched[T])
}
