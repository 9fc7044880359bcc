// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

const (
	// maxRunning limits the checks that run at once, and so the memory that the rules need.
	maxRunning = 32
	// queueBytes limits the memory of the requests that wait or run. Each costs its size and callOverhead.
	queueBytes   = 64 << 20
	callOverhead = 32 << 10
	// A request waits only while its check can still end before Envoy's timeout, which would count as a server failure.
	// A small request is checked quickly, and needs the longer wait because a browser sends a hundred of them at once.
	maxWait        = 3 * time.Second
	maxWaitIfSmall = resource.AskerTimeout - time.Second
	smallBytes     = 8 << 10
)

// queue divides the server among tenants and clients. A check cannot be interrupted and may take seconds, so taking
// turns would let one tenant's large bodies delay all others. Instead each tenant has a slot of its own beside the
// shared slots, and Go's scheduler divides the CPU among the running checks. A client can use one slot fewer than its
// tenant. Across all tenants, a client gets at most half of the server's slots, and never the last shared slot.
type queue struct {
	shared, running semaphore

	mu     sync.Mutex
	free   int              // bytes
	shares map[owner]*share // only those with requests
}

// An owner is a tenant, a client, or a client of a tenant.
type owner struct {
	tenant   string
	client   netip.Prefix
	isTenant bool
	isClient bool
}

type share struct {
	owner
	slots   semaphore
	permits semaphore // for shared slots; used only in a client's share
	bytes   int
}

type semaphore chan struct{}

// newQueue returns a queue in which a single client can use the given number of cores, up to eight.
func newQueue(cores int) *queue {
	return &queue{shared: make(semaphore, min(cores, maxRunning/2)), running: make(semaphore, maxRunning),
		free: queueBytes, shares: map[owner]*share{}}
}

// A reservation holds the shares that a request counts towards.
type reservation struct{ tenant, client, pair *share }

// run calls check for a request of the given size in bytes, unless its tenant or its client has used up its share.
func (q *queue) run(ctx context.Context, tenant string, client netip.Addr, size int, check func()) {
	r, ok := q.reserve(tenant, client, size+callOverhead)
	if !ok {
		return
	}
	defer q.release(r, size+callOverhead)
	wait := maxWait
	if size <= smallBytes {
		wait = maxWaitIfSmall
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var previous semaphore
	for _, either := range [][2]semaphore{{r.pair.slots}, {r.client.slots},
		{r.tenant.slots, r.client.permits}, {r.tenant.slots, q.shared}, {q.running}} {
		if previous == either[0] { // With the tenant's own slot, the check needs no shared one.
			continue
		}
		taken := acquire(ctx, either[0], either[1])
		if taken == nil {
			return
		}
		previous = taken
		defer func() { <-taken }()
	}
	check()
}

// acquire takes a slot from own or, if own is full, from shared, which may be nil. It returns the semaphore that it
// used, or nil if ctx ends first.
func acquire(ctx context.Context, own, shared semaphore) semaphore {
	select {
	case own <- struct{}{}:
		return own
	default:
	}
	select {
	case own <- struct{}{}:
		return own
	case shared <- struct{}{}:
		return shared
	case <-ctx.Done():
		return nil
	}
}

// reserve takes memory for a request. A tenant may hold only as much as is still free, which leaves room for the next
// tenant. Likewise, a client may hold only as much as its tenant can still get, and across all tenants only as much as
// is free. The last limit does not apply to a client's first request to a tenant, because the client's address may be a
// load balancer's.
func (q *queue) reserve(tenant string, client netip.Addr, bytes int) (_ reservation, ok bool) {
	network, _ := client.Prefix(min(client.BitLen(), 64)) // An IPv6 host has a whole /64.
	q.mu.Lock()
	defer q.mu.Unlock()
	r := reservation{
		tenant: q.shareOf(owner{tenant: tenant, isTenant: true}, 1),
		client: q.shareOf(owner{client: network, isClient: true}, maxRunning/2),
		pair:   q.shareOf(owner{tenant, network, true, true}, min(cap(q.shared), maxRunning/4)),
	}
	if r.tenant.bytes+r.pair.bytes+bytes > q.free || r.pair.bytes > 0 && r.client.bytes+bytes > q.free {
		return r, false
	}
	q.charge(r, bytes)
	return r, true
}

func (q *queue) release(r reservation, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.charge(r, -bytes)
}

func (q *queue) shareOf(o owner, slots int) *share {
	if s := q.shares[o]; s != nil {
		return s
	}
	return &share{owner: o, slots: make(semaphore, slots), permits: make(semaphore, max(1, cap(q.shared)-1))}
}

func (q *queue) charge(r reservation, bytes int) {
	q.free -= bytes
	for _, s := range []*share{r.tenant, r.client, r.pair} {
		s.bytes += bytes
		q.shares[s.owner] = s
		if s.bytes == 0 {
			delete(q.shares, s.owner)
		}
	}
}
