// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// requestCost creates a route for each of result.Policies, and measures what a request that it admits costs. The
// policies take short turns in a random order, so that a slow spell of the machine hits all of them. Subjects
// run minutes apart, so they are compared by the CPU time of the client, whose work is the same for all.
type requestCost struct {
	Rounds      int
	Turn        time.Duration
	Connections int // each has one request under way at all times
}

// guarded is a route with a client that its policy admits.
type guarded struct {
	policy string
	route  load.Route
	client *probe.Client
}

// refusing names, for the policies that admit a request without credentials, a twin that does not.
var refusing = map[string]string{"addresses": "no-addresses", "limit": "low-limit"}

func (s *requestCost) Estimate() time.Duration {
	return time.Duration((s.Rounds+1)*len(result.Policies))*s.Turn + 10*time.Second
}

func (s *requestCost) Run(ctx context.Context, b *study.Bench) error {
	if s.Rounds < 1 || s.Turn <= 0 || s.Connections < 1 {
		return errors.New("want positive rounds, turn and connections")
	}
	guards, err := b.Subject.Load.NewGuards(ctx, b.Subject.Name != result.Fleetgate)
	if err != nil {
		return err
	}
	var all []guarded
	for _, policy := range result.Policies {
		client := probe.New(b.Subject.Address, b.Subject.Dial)
		defer client.Close()
		route, err := admitting(ctx, b, guards, policy.Name, client)
		if err != nil {
			return fmt.Errorf("%s: %w", policy.Title, err)
		}
		all = append(all, guarded{policy.Name, route, client})
	}
	for round := range s.Rounds + 1 {
		for _, i := range rand.Perm(len(all)) {
			if err := s.turn(ctx, b, all[i], round > 0); err != nil { // the first round opens the connections
				return err
			}
		}
		b.Progress(float64(round+1) / float64(s.Rounds+1))
	}
	return nil
}

// admitting creates a route with a policy, and returns when the policy has refused a request and admits the client.
func admitting(ctx context.Context, b *study.Bench, guards *load.Guards, policy string,
	client *probe.Client) (load.Route, error) {
	route := b.Subject.Load.NewRoute()
	if policy != result.NoPolicy {
		var err error
		if client.Header, err = guards.Protect(ctx, route, policy); err != nil {
			return route, err
		}
	}
	if err := b.Subject.Load.Create(ctx, route); err != nil {
		return route, err
	}
	if policy != result.NoPolicy {
		if err := untilRefusing(ctx, b, guards, policy, route); err != nil {
			return route, err
		}
	}
	_, err := untilStatus(ctx, client, route, stepTimeout, isAdmitted)
	return route, err
}

// untilRefusing waits until a route refuses a stranger, or else until a later one with the twin of its policy does.
func untilRefusing(ctx context.Context, b *study.Bench, guards *load.Guards, policy string, route load.Route) error {
	if twin, needed := refusing[policy]; needed {
		route = b.Subject.Load.NewRoute()
		_, err := guards.Protect(ctx, route, twin)
		if err = errors.Join(err, b.Subject.Load.Create(ctx, route)); err != nil {
			return err
		}
	}
	stranger := probe.New(b.Subject.Address, b.Subject.Dial)
	defer stranger.Close()
	_, err := untilStatus(ctx, stranger, route, stepTimeout, func(code int) bool {
		return isRefused(code) || code == http.StatusTooManyRequests
	})
	return err
}

// turn sends requests to one route for a turn. Any response but 200 fails the run.
func (s *requestCost) turn(ctx context.Context, b *study.Bench, g guarded, counts bool) error {
	m, err := newMeter(ctx, b)
	if err != nil {
		return err
	}
	times, end, began := make([][]time.Duration, s.Connections), time.Now().Add(s.Turn), ownCPU()
	var work errgroup.Group
	for i := range times {
		work.Go(func() error {
			for len(times[i]) == 0 || time.Now().Before(end) {
				sent := time.Now()
				if code, err := g.client.Status(ctx, g.route.Host); err != nil || !isAdmitted(code) {
					return errors.Join(fmt.Errorf("the route with the policy %s answered %d", g.policy, code), err)
				}
				times[i] = append(times[i], time.Since(sent))
			}
			return nil
		})
	}
	if err := work.Wait(); err != nil || !counts {
		return err
	}
	client := ownCPU() - began
	since, _, err := m.read(ctx)
	took := slices.Sorted(slices.Values(slices.Concat(times...)))
	cpu, relative, p99 := result.RequestMetrics(g.policy)
	if u, measured := since[study.Proxy]; measured {
		b.Record(cpu, nil, u.CPU.Seconds()/float64(len(took)))
		b.Record(relative, nil, 100*u.CPU.Seconds()/client.Seconds())
	}
	b.Record(p99, nil, took[len(took)*99/100].Seconds())
	return err
}
