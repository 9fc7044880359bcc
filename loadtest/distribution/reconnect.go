// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// reconnectStorm kills a replica. All its proxies reconnect to the others at once, while a route changes.
type reconnectStorm struct {
	Proxies  []int
	Routes   int
	Replicas int
	Rounds   int // each kills the next replica
}

// Estimate implements study.Step.
func (s *reconnectStorm) Estimate() time.Duration {
	var sum time.Duration
	for _, n := range s.Proxies {
		sum += 8*time.Second + time.Duration(s.Rounds)*(5*time.Second+time.Duration(n)*8*time.Millisecond)
	}
	return sum
}

// Run implements study.Step.
func (s *reconnectStorm) Run(ctx context.Context, b *study.Bench) error {
	if s.Replicas < 3 {
		return fmt.Errorf("%d replicas do not survive the loss of one: set replicas to 3 or more", s.Replicas)
	}
	b = b.For(result.Fleetgate)
	for i, proxies := range s.Proxies {
		if err := s.measure(ctx, b, proxies); err != nil {
			return fmt.Errorf("%d proxies: %w", proxies, err)
		}
		b.Progress(float64(i+1) / float64(len(s.Proxies)))
	}
	return nil
}

func (s *reconnectStorm) measure(ctx context.Context, b *study.Bench, proxies int) (err error) {
	installed, err := install(ctx, b, scale{replicas: s.Replicas, clusters: 1, routes: s.Routes})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, installed.close()) }()
	size := map[string]int{"proxies": proxies, "routes": s.Routes}
	return installed.killInTurn(ctx, b, size, proxies, s.Rounds)
}

// killInTurn kills one replica after the other, and starts each again before the next is killed. Proxies of the first
// cluster are connected to all of them.
func (i *installation) killInTurn(
	ctx context.Context, b *study.Bench, size map[string]int, proxies, rounds int,
) error {
	for round := range rounds {
		victim := i.Replicas[round%len(i.Replicas)]
		f := fault{metric: "recovery", cluster: local.Cluster, choose: func() (*local.Replica, change, error) {
			text, write := i.change()
			return victim, change{text, write}, nil
		}}
		if err := storm(ctx, b, size, proxies, i, f); err != nil {
			return err
		}
		if err := i.restart(ctx, b, size, victim); err != nil {
			return err
		}
	}
	return nil
}

// restart starts a replica that was killed, and measures how long it takes until it has sent a proxy the whole
// configuration.
func (i *installation) restart(
	ctx context.Context, b *study.Bench, size map[string]int, victim *local.Replica,
) error {
	began := time.Now()
	if err := victim.Start(); err != nil {
		return err
	}
	b.Event("%s started", victim.Name)
	proxy, err := i.fleet(ctx, "restart-", 1, 0, victim.XDS)
	if err != nil {
		return err
	}
	b.Record("restart", size, time.Since(began).Seconds())
	proxy.Close()
	return victim.Ready(ctx)
}

// fault is the loss of a replica.
type fault struct {
	metric  string // of the time until the change is live
	cluster string // of the change
	// choose returns the replica, and the change that follows its loss. It is called when the replicas are idle.
	choose func() (*local.Replica, change, error)
}

// proxyNames begins the names of the proxies that wait for the change. Other clusters than the first keep their own
// proxies during a whole step.
func (f fault) proxyNames() string {
	if f.cluster == local.Cluster {
		return "proxy-"
	}
	return "further-"
}

// change is a change of a route. Only the version that write applies contains text.
type change struct {
	text  string
	write func() error
}

// storm kills one replica and measures how long it takes until all proxies have a change that is made right afterwards.
func storm(
	ctx context.Context, b *study.Bench, size map[string]int, fleet int, i *installation, f fault,
) error {
	// A new fleet is spread over all replicas.
	proxies, err := i.fleetOf(ctx, f.cluster, f.proxyNames(), fleet, 0, i.XDS()...)
	if err != nil {
		return err
	}
	defer proxies.Close()
	var victim *local.Replica
	m, err := newMeter(ctx, b, size, proxies, func() (local.Usage, error) { return usageWithout(i.Group, victim) })
	if err != nil {
		return err
	}
	victim, next, err := f.choose()
	if err != nil {
		return err
	}
	before, err := m.usage()
	if err != nil {
		return err
	}
	resent := proxies.Counts().Resent
	peak := watchMemory(m.usage)
	defer peak()
	expected, began := proxies.Expect(resource.Route, next.text), time.Now()
	victim.Kill()
	b.Event("%s killed", victim.Name)
	if err := next.write(); err != nil {
		return err
	}
	times, err := expected.Wait(ctx)
	if err != nil {
		return err
	}
	after, err := m.waitIdle(ctx)
	if err != nil {
		return err
	}
	m.record(f.metric, times[len(times)-1].Sub(began).Seconds())
	m.record("recovery-cpu", (after.CPU - before.CPU).Seconds())
	m.record("peak-memory", float64(peak()))
	m.record("resent-bytes", float64(proxies.Counts().Resent-resent))
	m.dangling()
	return nil
}

// usageWithout returns the total usage of all replicas but one.
func usageWithout(g *local.Group, victim *local.Replica) (sum local.Usage, err error) {
	for _, r := range g.Replicas {
		if r == victim {
			continue
		}
		u, err := r.Usage()
		if err != nil {
			return sum, err
		}
		sum.CPU, sum.Memory = sum.CPU+u.CPU, sum.Memory+u.Memory
	}
	return sum, nil
}

// watchMemory samples the resident memory until peak is called, which returns the highest sample.
func watchMemory(usage func() (local.Usage, error)) (peak func() int64) {
	var highest int64
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			if u, err := usage(); err == nil {
				highest = max(highest, u.Memory)
			}
			select {
			case <-stop:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	end := sync.OnceFunc(func() { close(stop); <-done })
	return func() int64 {
		end()
		return highest
	}
}
