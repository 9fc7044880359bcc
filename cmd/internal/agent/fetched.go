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
	// refetchDelay is the delay before a failed fetch is retried.
	refetchDelay = 5 * time.Second
	// maxRefreshWait is how long a request waits for a fresh value from the identity provider when the cached value is
	// still usable.
	maxRefreshWait = time.Second
)

// errCachedValueWithdrawn is wrapped by a fetch error to signal that the cached value must no longer be used. After
// other errors, the value stays usable until its maximum age.
var errCachedValueWithdrawn = errors.New("withdrawn")

var errProviderTimeout = errors.New("the provider does not answer in time")

// fetchSource describes how to fetch a value from an identity provider, and how long to cache it.
type fetchSource[T any] struct {
	refreshAfter time.Duration // age at which the value is fetched again
	maxAge       time.Duration // age up to which the value is used while fetching fails
	now          func() time.Time
	fetch        func(context.Context) (T, error)
}

// cachedValue holds the latest value that was fetched from an identity provider. Concurrent requests share one fetch,
// which continues even if those requests are canceled. The zero value is empty.
type cachedValue[T any] struct {
	mu          sync.Mutex
	value       T
	fetchedAt   time.Time // when value was fetched; zero if there is no value
	err         error     // error of the last fetch
	lastAttempt time.Time // when the last fetch ended
	fetchDone   chan struct{}
}

// lastValue returns the value that was fetched last, however old it is, or the zero value.
func (f *cachedValue[T]) lastValue() T {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.value
}

// get returns the value, and fetches it again if it is older than s.refreshAfter.
func (f *cachedValue[T]) get(ctx context.Context, s fetchSource[T]) (value T, err error) {
	f.mu.Lock()
	now := s.now()
	due := now.Sub(f.fetchedAt) >= s.refreshAfter && (f.err == nil || now.Sub(f.lastAttempt) >= refetchDelay)
	if due && f.fetchDone == nil {
		f.fetchDone = make(chan struct{})
		go f.refresh(s)
	}
	running, usable, failing := f.fetchDone, now.Sub(f.fetchedAt) < s.maxAge, f.err != nil
	f.mu.Unlock()

	if running != nil && (!usable || !failing) {
		var impatient <-chan time.Time
		if usable {
			impatient = time.After(maxRefreshWait)
		}
		select {
		case <-running:
		case <-impatient:
		case <-ctx.Done():
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.fetchedAt) < s.maxAge {
		return f.value, nil
	}
	if f.err != nil {
		return value, f.err
	}
	return value, errProviderTimeout
}

// set stores a value that the caller has fetched itself.
func (f *cachedValue[T]) set(value T, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.value, f.fetchedAt, f.err = value, now, nil
}

func (f *cachedValue[T]) refresh(s fetchSource[T]) {
	value, err := fetchRecoveringPanic(s.fetch)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lastAttempt, f.err = s.now(), err
	switch {
	case err == nil:
		f.value, f.fetchedAt = value, f.lastAttempt
	case errors.Is(err, errCachedValueWithdrawn):
		f.fetchedAt = time.Time{}
	}
	close(f.fetchDone)
	f.fetchDone = nil
}

// fetchRecoveringPanic calls fetch, and turns a panic into an error. A response from an identity provider must not
// crash this process, because that would also stop Envoy.
func fetchRecoveringPanic[T any](fetch func(context.Context) (T, error)) (value T, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), providerTimeout)
	defer cancel()
	return fetch(ctx)
}

// fetchCache is an LRU cache of fetched values.
type fetchCache[T any] struct {
	mu      sync.Mutex
	entries *lru.Cache
}

func newFetchCache[T any](size int) *fetchCache[T] {
	return &fetchCache[T]{entries: lru.New(size)}
}

// entry returns the entry for a key, and creates it if needed. The key must be comparable.
func (c *fetchCache[T]) entry(key any) *cachedValue[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, ok := c.entries.Get(key)
	if !ok {
		entry = &cachedValue[T]{}
		c.entries.Add(key, entry)
	}
	return entry.(*cachedValue[T])
}
