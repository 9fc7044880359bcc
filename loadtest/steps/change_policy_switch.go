// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// policySwitch switches the audience of one route's policy back and forth.
type policySwitch struct {
	bench *study.Bench
	size  map[string]int
	route load.Route
	every time.Duration
	set   func(ctx context.Context, r load.Route, audience string) error
}

// measureNew records the time of each change for a client that has just connected, and the control plane's CPU time.
func (p policySwitch) measureNew(ctx context.Context, c *probe.Client, count int) error {
	used, err := p.change(ctx, c, count, "policy-enforced")
	if u, measured := used[study.ControlPlane]; measured {
		p.bench.Record("cpu-per-policy", p.size, u.CPU.Seconds()/float64(count))
	}
	return err
}

// measureOld records the time of each change on a held connection, and notes if the subject has closed it.
func (p policySwitch) measureOld(ctx context.Context, old *heldConnection, count int) error {
	old.release()
	_, err := p.change(ctx, old.client, count, "policy-enforced-old")
	if old.dials.Load() > 1 {
		p.bench.Note("%s closed the old connection, so its times for that connection include a later one.",
			p.bench.Subject.Name)
	}
	return err
}

// measureProxies records the CPU time of one proxy for a change.
func (p policySwitch) measureProxies(ctx context.Context, c *probe.Client, count int) error {
	used, err := p.change(ctx, c, count, "")
	if u, measured := used[study.Proxy]; measured {
		p.bench.Record("proxy-cpu-per-policy", p.size, u.CPU.Seconds()/float64(count*u.Replicas))
	}
	return err
}

// change makes count changes, and returns what the subject has used for them. Unless metric is "", it records how long
// each took to reach the client.
func (p policySwitch) change(ctx context.Context, c *probe.Client, count int,
	metric string) (map[study.Role]study.Usage, error) {
	if err := p.prepare(ctx, c); err != nil {
		return nil, err
	}
	m, err := newMeter(ctx, p.bench)
	if err != nil {
		return nil, err
	}
	pace := time.NewTicker(p.every)
	defer pace.Stop()
	for i := range count {
		next, want := otherAudience, isRefused
		if i%2 == 1 {
			next, want = audience, isAdmitted
		}
		if err := p.set(ctx, p.route, next); err != nil {
			return nil, fmt.Errorf("changing a policy: %w", err)
		}
		written := time.Now()
		seen, err := awaitStatus(ctx, c, p.route, stepTimeout, want)
		if err != nil {
			return nil, err
		}
		if metric != "" {
			p.bench.Record(metric, p.size, seen.Sub(written).Seconds())
		}
		select {
		case <-pace.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	used, _, err := m.read(ctx)
	return used, err
}

// prepare waits until the client sees all earlier changes and is admitted, and the subject is quiet. A lagging
// connection could otherwise show an earlier change in place of the measured one. So the client must first see a
// refusal.
func (p policySwitch) prepare(ctx context.Context, c *probe.Client) error {
	for _, state := range []struct {
		audience string
		want     func(int) bool
	}{{otherAudience, isRefused}, {audience, isAdmitted}} {
		if err := p.set(ctx, p.route, state.audience); err != nil {
			return fmt.Errorf("changing a policy: %w", err)
		}
		if _, err := awaitStatus(ctx, c, p.route, policyTimeout, state.want); err != nil {
			return err
		}
	}
	if b := p.bench; b.Subject.Local != nil {
		if err := untilQuiet(ctx, b, policyTimeout, func() int64 { return 0 }); err != nil {
			b.Note("%s was still busy when the changes began: %v", b.Subject.Name, err)
		}
	}
	return nil
}

// heldConnection is a client that keeps one connection in use, as a load balancer does.
type heldConnection struct {
	client  *probe.Client
	dials   atomic.Int64 // successful ones
	release func()       // ends the requests that keep the connection in use; may be called again
}

// holdConnection connects to a route, and then sends a request each second until release is called.
func holdConnection(ctx context.Context, s *study.Subject, header http.Header, r load.Route) (*heldConnection, error) {
	h, dial := &heldConnection{}, s.Dial
	if dial == nil {
		dial = (&net.Dialer{}).DialContext
	}
	h.client = probe.New(s.Address, func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err == nil {
			h.dials.Add(1)
		}
		return conn, err
	})
	h.client.Header = header
	if _, err := awaitStatus(ctx, h.client, r, stepTimeout, isAdmitted); err != nil {
		h.client.Close()
		return nil, err
	}
	h.dials.Store(1)
	holding, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	work.Go(func() {
		for sleep(holding, time.Second) {
			_, _ = h.client.Status(ctx, r.Host) // Cancelling a request would close the connection.
		}
	})
	h.release = func() { cancel(); work.Wait() }
	return h, nil
}

func (h *heldConnection) close() {
	h.release()
	h.client.Close()
}
