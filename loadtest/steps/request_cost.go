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
// policies take short turns in a random order. In one turn, all subjects get their requests at the same time, so a slow
// spell of the machine hits all of them. Then each has a turn alone, in which the others do not change its costs.
type requestCost struct {
	Rounds      int
	Turn        time.Duration
	Connections int // each has one request under way at all times
}

// guarded is a route with a client that its policy admits.
type guarded struct {
	bench  *study.Bench
	policy result.Policy
	route  load.Route
	client *probe.Client
}

// refusing names, for the policies that admit a request without credentials, a twin that does not.
var refusing = map[string]string{"addresses": "no-addresses", "limit": "low-limit"}

// Estimate is the share of one subject among two: its own turns, and half of those that they have together.
func (s *requestCost) Estimate() time.Duration {
	return time.Duration((s.Rounds+1)*(len(result.Policies)+1))*s.Turn*3/2 + 10*time.Second
}

func (s *requestCost) Run(ctx context.Context, b *study.Bench) error {
	return s.RunJointly(ctx, []*study.Bench{b})
}

func (s *requestCost) RunJointly(ctx context.Context, benches []*study.Bench) error {
	if s.Rounds < 1 || s.Turn <= 0 || s.Connections < 1 {
		return errors.New("want positive rounds, turn and connections")
	}
	var subjects [][]guarded
	for _, b := range benches {
		routes, err := guardedRoutes(ctx, b)
		for _, g := range routes {
			defer g.client.Close()
		}
		if err == nil {
			subjects = append(subjects, routes)
		} else if err = b.Excuse(ctx, err); err != nil {
			return err
		}
	}
	subjects, err := s.rounds(ctx, subjects, func(done float64) { benches[0].Progress(0.9 * done) })
	if err != nil {
		return err
	}
	return s.behindProxies(ctx, subjects, func(done float64) { benches[0].Progress(0.9 + 0.1*done) })
}

// rounds measures the routes of all subjects, which have the same policies. It returns the subjects that did not fail.
func (s *requestCost) rounds(ctx context.Context, subjects [][]guarded, progress func(float64)) ([][]guarded, error) {
	for round := 0; round <= s.Rounds && len(subjects) > 0; round++ {
		for _, policy := range rand.Perm(len(subjects[0])) {
			var err error
			if subjects, err = s.turns(ctx, subjects, policy, round > 0); err != nil { // the first only warms up
				return nil, err
			}
		}
		progress(float64(round+1) / float64(s.Rounds+1))
	}
	return subjects, nil
}

// turns runs one turn of the given policy on all subjects concurrently, and then one on each of several subjects alone.
// It returns the subjects that did not fail.
func (s *requestCost) turns(ctx context.Context, subjects [][]guarded, policy int, counts bool) ([][]guarded, error) {
	run := func(i int, g guarded) error {
		err := s.turn(ctx, g, counts)
		if err != nil {
			subjects[i] = nil
		}
		return g.bench.Excuse(ctx, err)
	}
	var work errgroup.Group
	for i, routes := range subjects {
		work.Go(func() error { return run(i, routes[policy]) })
	}
	err := work.Wait()
	for _, i := range rand.Perm(len(subjects)) {
		if err == nil && counts && len(subjects) > 1 && subjects[i] != nil {
			g := subjects[i][policy]
			g.policy = g.policy.Alone()
			err = run(i, g)
		}
	}
	return slices.DeleteFunc(subjects, func(routes []guarded) bool { return routes == nil }), err
}

// guardedRoutes creates a route for each policy. The caller must close their clients, also after an error.
func guardedRoutes(ctx context.Context, b *study.Bench) (all []guarded, err error) {
	guards, errGuards := b.Subject.Load.NewGuards(ctx, !runsFleetgate(b))
	address, err := oneProxy(ctx, b)
	if err := errors.Join(errGuards, err); err != nil {
		return nil, err
	}
	for _, policy := range result.Policies {
		client := probe.New(address, b.Subject.Dial)
		route, err := admitting(ctx, b, guards, policy.Name, client)
		all = append(all, guarded{b, policy, route, client})
		if err != nil {
			return all, fmt.Errorf("%s: %w", policy.Title, err)
		}
	}
	return all, nil
}

// runsFleetgate reports whether a subject is Fleetgate, or an earlier release of it, whose name is its version.
func runsFleetgate(b *study.Bench) bool {
	return b.Subject.Name == result.Fleetgate || b.Subject.Name == b.Subject.Version
}

// oneProxy returns the address of one proxy of a local subject, and otherwise that of its Gateway. A request costs more
// if the same connections are spread over more proxies, and subjects differ in how many they have.
func oneProxy(ctx context.Context, b *study.Bench) (string, error) {
	if b.Subject.Local == nil {
		return b.Subject.Address, nil
	}
	pods, err := podsLike(ctx, b, b.Subject.Local.Proxies)
	i := slices.IndexFunc(pods, isReady)
	if i < 0 {
		return "", errors.Join(err, fmt.Errorf("%s has no ready proxy", b.Subject.Name))
	}
	return podAddress(ctx, b, pods[i], b.Subject.Load.Target.Port, stepTimeout)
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

// turn sends requests to one route for a turn. Any response but 200 is an error.
func (s *requestCost) turn(ctx context.Context, g guarded, counts bool) error {
	m, err := newMeter(ctx, g.bench)
	if err != nil {
		return err
	}
	times, end := make([][]time.Duration, s.Connections), time.Now().Add(s.Turn)
	var work errgroup.Group
	for i := range times {
		work.Go(func() error {
			for len(times[i]) == 0 || time.Now().Before(end) {
				sent := time.Now()
				if code, err := g.client.Status(ctx, g.route.Host); err != nil || !isAdmitted(code) {
					return errors.Join(fmt.Errorf("the route of %s with the policy %s answered %d",
						g.bench.Subject.Name, g.policy.Name, code), err)
				}
				times[i] = append(times[i], time.Since(sent))
			}
			return nil
		})
	}
	if err := work.Wait(); err != nil || !counts {
		return err
	}
	since, _, err := m.read(ctx)
	took := slices.Sorted(slices.Values(slices.Concat(times...)))
	cpu, p99 := result.RequestMetrics(g.policy.Name)
	if u, measured := since[study.Proxy]; measured {
		g.bench.Record(cpu, nil, u.CPU.Seconds()/float64(len(took)))
	}
	g.bench.Record(p99, nil, took[len(took)*99/100].Seconds())
	return err
}
