// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"context"
	"sync"
	"time"
)

const (
	// maxRunning limits the checks that run at once, and so the memory that the rules need.
	maxRunning = 32
	// queueBytes limits the memory of the requests that wait or run. Each costs its size and callOverhead.
	queueBytes   = 64 << 20
	callOverhead = 32 << 10
	// maxWait is well below Envoy's timeout, so that no work begins for a request that is about to fail.
	maxWait = 3 * time.Second
)

// queue divides the server among tenants. A check cannot be interrupted and may take seconds, so taking turns would let
// one tenant's large bodies delay all others. Instead each tenant has a slot of its own beside the shared slots, and
// Go's scheduler divides the CPU among the checks that run.
type queue struct {
	shared, running semaphore

	mu      sync.Mutex
	free    int                // bytes
	tenants map[string]*tenant // only tenants with requests
}

type tenant struct {
	own   semaphore
	bytes int
}

type semaphore chan struct{}

// newQueue returns a queue in which a single tenant can use the given number of cores.
func newQueue(cores int) *queue {
	return &queue{shared: make(semaphore, min(cores-1, maxRunning/2)), running: make(semaphore, maxRunning),
		free: queueBytes, tenants: map[string]*tenant{}}
}

// run calls check for a request of the given size in bytes, unless the tenant has used up its share.
func (q *queue) run(ctx context.Context, name string, size int, check func()) {
	t := q.reserve(name, size+callOverhead)
	if t == nil {
		return
	}
	defer q.release(name, size+callOverhead)
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	select {
	case t.own <- struct{}{}:
		defer func() { <-t.own }()
	case q.shared <- struct{}{}:
		defer func() { <-q.shared }()
	case <-ctx.Done():
		return
	}
	select {
	case q.running <- struct{}{}:
		defer func() { <-q.running }()
		check()
	case <-ctx.Done():
	}
}

// reserve takes memory for a tenant, or returns nil. A tenant may hold only as much as is still free, which leaves room
// for the next tenant.
func (q *queue) reserve(name string, bytes int) *tenant {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := q.tenants[name]
	if t == nil {
		t = &tenant{own: make(semaphore, 1)}
	}
	if t.bytes+bytes > q.free {
		return nil
	}
	q.tenants[name], t.bytes, q.free = t, t.bytes+bytes, q.free-bytes
	return t
}

func (q *queue) release(name string, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.free += bytes
	q.tenants[name].bytes -= bytes
	if q.tenants[name].bytes == 0 {
		delete(q.tenants, name)
	}
}
