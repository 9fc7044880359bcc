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

// bystanders sends background traffic to the tenants that never change. The traffic is steady, so its cost is part of
// the idle CPU usage. Each second, it sends four requests on open connections, and one request on a new connection to a
// random tenant.
type bystanders struct {
	tenants atomic.Pointer[[]tenant]
	cancel  context.CancelFunc
	ended   chan struct{}
}

// includeBystanders directs the background traffic to the tenants at even indexes, all of which must already be served.
// The first call starts the traffic.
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
		p.runBystanderTraffic(ctx, b, open)
	}()
	return nil
}

func (p *platform) runBystanderTraffic(ctx context.Context, b *bystanders, open []*probe.Conn) {
	random := rand.New(rand.NewPCG(p.bench.Seed, 2))
	pace := time.NewTicker(time.Second / 4)
	defer pace.Stop()
	for n := 0; tick(ctx, pace); n++ {
		all, i := *b.tenants.Load(), n%len(open)
		open[i] = p.requestOnConn(ctx, all[i], open[i])
		if n%4 == 0 {
			t := all[random.IntN(len(all))]
			p.probeTenant(ctx, t, p.expectedOutcome(t), newConnGetter(p.https, t))
		}
	}
}

// requestOnConn sends a request on a tenant's connection, which it opens first if c is nil. It returns the connection,
// or nil if the connection was closed.
func (p *platform) requestOnConn(ctx context.Context, t tenant, c *probe.Conn) *probe.Conn {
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
		p.countOutcome(t, outcomeOf(r, err), p.expectedOutcome(t))
	}
	if c != nil && (err != nil || r.Closing) {
		p.closedConns.Add(1)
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
