// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/probe"
)

// openConnections is the number of tenants that keep a connection open throughout.
const openConnections = 8

// bystanders are the clients of tenants that never change. Their traffic is steady, so that its cost is part of the CPU
// at rest: each second, four requests on open connections, and one on a new connection to a random tenant.
type bystanders struct {
	tenants atomic.Pointer[[]tenant]
	cancel  context.CancelFunc
	ended   chan struct{}
}

// includeBystanders makes the tenants at even positions bystanders, all of which must be served by now. The first call
// starts their traffic.
func (p *platform) includeBystanders(ctx context.Context) error {
	var stable []tenant
	for pair := range slices.Chunk(p.tenants, 2) {
		stable = append(stable, pair[0])
	}
	if p.bystanders != nil {
		p.bystanders.tenants.Store(&stable)
		return nil
	}
	open := make([]*probe.Conn, openConnections)
	for i := range open {
		var err error
		if open[i], err = p.https.Open(ctx, stable[i].route.Host); err != nil {
			closeAll(open)
			return fmt.Errorf("connecting to %s: %w", stable[i].route.Host, err)
		}
	}
	b := &bystanders{ended: make(chan struct{})}
	b.tenants.Store(&stable)
	ctx, b.cancel = context.WithCancel(ctx)
	p.bystanders = b
	go func() {
		defer close(b.ended)
		defer closeAll(open)
		p.visit(ctx, b, open)
	}()
	return nil
}

func (p *platform) visit(ctx context.Context, b *bystanders, open []*probe.Conn) {
	random := rand.New(rand.NewPCG(p.bench.Seed, 2))
	pace := time.NewTicker(time.Second / 4)
	defer pace.Stop()
	for n := 0; tick(ctx, pace); n++ {
		all, i := *b.tenants.Load(), n%len(open)
		open[i] = p.reuse(ctx, all[i], open[i])
		if n%4 == 0 {
			t := all[random.IntN(len(all))]
			p.ask(ctx, t, p.expected(t), anew(p.https, t))
		}
	}
}

// reuse sends a request on a tenant's connection, and returns the connection if it is still open. If c is nil, it opens
// a new one.
func (p *platform) reuse(ctx context.Context, t tenant, c *probe.Conn) *probe.Conn {
	var r probe.Response
	var err error
	if c == nil {
		c, err = p.https.Open(ctx, t.route.Host)
	}
	if err == nil {
		r, err = c.Get(ctx)
	}
	if ctx.Err() != nil {
		return c
	}
	if c == nil || err == nil {
		p.count(t, outcomeOf(r, err), p.expected(t))
	}
	if c != nil && (err != nil || r.Closing) {
		p.closed.Add(1)
		p.bench.Event("%s: the connection of %s was closed", p.bench.Subject.Name, t.route.Host)
		c.Close()
		return nil
	}
	return c
}

func closeAll(open []*probe.Conn) {
	for _, c := range open {
		if c != nil {
			c.Close()
		}
	}
}

// stop ends the traffic. b may be nil.
func (b *bystanders) stop() {
	if b != nil {
		b.cancel()
		<-b.ended
	}
}
