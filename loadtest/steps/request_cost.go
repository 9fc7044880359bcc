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

// requestCost is a step that creates a route for each of result.Policies, and measures the cost of an allowed request.
// The policies are measured in short turns, in random order. In the first turn for a policy, all subjects get requests
// at the same time, so that a slow period of the machine affects them equally. Then each subject gets a turn alone, so
// that other subjects cannot affect its costs.
type requestCost struct {
	Rounds      int
	Turn        time.Duration
	Connections int // each connection has one request in flight at all times
}

// policyRoute is a client of a route with a policy, which allows that client.
type policyRoute struct {
	bench  *study.Bench
	policy result.Policy
	client *sender
}

func closeClients(routes []policyRoute) {
	for _, g := range routes {
		g.client.transport.CloseIdleConnections()
	}
}

// denyingVariant maps each policy that allows requests without credentials to a variant that denies them.
var denyingVariant = map[string]string{"addresses": "no-addresses", "limit": "low-limit"}

// Estimate returns the time for one of two subjects: the turns that it runs alone, plus half of the shared turns.
func (s *requestCost) Estimate() time.Duration {
	return time.Duration((s.Rounds+1)*(len(result.Policies)+1))*s.Turn*3/2 + 30*time.Second
}

func (s *requestCost) Run(ctx context.Context, b *study.Bench) error {
	return s.RunJointly(ctx, []*study.Bench{b})
}

func (s *requestCost) RunJointly(ctx context.Context, benches []*study.Bench) (err error) {
	if s.Rounds < 1 || s.Turn <= 0 || s.Connections < 1 {
		return errors.New("want positive rounds, turn and connections")
	}
	var subjects [][]policyRoute
	for _, b := range benches {
		if b.Subject.Local != nil {
			undo, failed := enableLog(ctx, b)
			if failed != nil {
				return failed
			}
			defer func() { err = errors.Join(err, undo()) }()
		}
		routes, err := createPolicyRoutes(ctx, b)
		defer closeClients(routes)
		if err == nil {
			subjects = append(subjects, routes)
		} else if err = b.Excuse(ctx, err); err != nil {
			return err
		}
	}
	subjects, err = s.measureRounds(ctx, subjects, func(done float64) { benches[0].Progress(0.85 * done) })
	if err != nil {
		return err
	}
	return s.measureBehindProxies(ctx, subjects, func(done float64) { benches[0].Progress(0.85 + 0.15*done) })
}

// measureRounds measures the routes of all subjects, which must have the same policies. It returns the subjects that
// did not fail.
func (s *requestCost) measureRounds(ctx context.Context, subjects [][]policyRoute,
	progress func(float64)) ([][]policyRoute, error) {
	for round := 0; round <= s.Rounds && len(subjects) > 0; round++ {
		for _, policy := range rand.Perm(len(subjects[0])) {
			var err error
			// Round 0 is only a warm-up.
			if subjects, err = s.measurePolicy(ctx, subjects, policy, round > 0); err != nil {
				return nil, err
			}
		}
		progress(float64(round+1) / float64(s.Rounds+1))
	}
	return subjects, nil
}

// measurePolicy runs one turn of a policy on all subjects concurrently. If there are several subjects, it then runs one
// turn on each subject alone. It returns the subjects that did not fail.
func (s *requestCost) measurePolicy(ctx context.Context, subjects [][]policyRoute, policy int,
	recorded bool) ([][]policyRoute, error) {
	run := func(i int, g policyRoute) error {
		err := s.measureTurn(ctx, g, recorded)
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
		if err == nil && recorded && len(subjects) > 1 && subjects[i] != nil {
			g := subjects[i][policy]
			g.policy = g.policy.Alone()
			err = run(i, g)
		}
	}
	return slices.DeleteFunc(subjects, func(routes []policyRoute) bool { return routes == nil }), err
}

// createPolicyRoutes creates a route for each policy. The caller must close the routes' clients, even after an error.
func createPolicyRoutes(ctx context.Context, b *study.Bench) (all []policyRoute, err error) {
	plain, err := createPlainRoute(ctx, b)
	if err != nil {
		return nil, fmt.Errorf("a route without a policy: %w", err)
	}
	var tenant *sender
	if b.Subject.Local == nil {
		b.Note("Requests over TLS and behind proxies change the Gateway, so they are measured only with --local.")
		b.Note("The route without a policy shares its port with the policies, which may make it dearer.")
	} else if tenant, err = newTenantSender(ctx, b); err != nil {
		return nil, fmt.Errorf("an HTTPS tenant: %w", err)
	}
	guards, errGuards := b.Subject.Load.NewGuards(ctx, !runsFleetgate(b))
	address, err := singleProxyAddress(ctx, b, b.Subject.Load.Target.Port)
	open, errOpen := plainAddress(ctx, b, plain)
	if err := errors.Join(errGuards, err, errOpen); err != nil {
		return nil, err
	}
	for _, policy := range result.Policies {
		form, everyday := everydayForms[policy.Name]
		switch {
		case policy.Name == result.NoPolicy:
			all = append(all, policyRoute{b, policy, newSender(b, open, plain.Host, bareGET, nil)})
		case everyday:
			all = append(all, policyRoute{b, policy, newSender(b, open, plain.Host, form, nil)})
		case policy.Name == overHTTP2 && tenant != nil:
			all = append(all, policyRoute{b, policy, tenant})
		case policy.Name != overHTTP2 && policy.Name != addressesBehindProxies:
			client := probe.New(address, b.Subject.Dial)
			route, err := createPolicyRoute(ctx, b, guards, policy.Name, client)
			client.Close()
			if err != nil {
				return all, fmt.Errorf("%s: %w", policy.Title, err)
			}
			form = bareGET
			form.header = client.Header
			all = append(all, policyRoute{b, policy, newSender(b, address, route.Host, form, nil)})
		}
	}
	return all, nil
}

// runsFleetgate reports whether a subject is the current Fleetgate or an earlier release. An earlier release is named
// after its version.
func runsFleetgate(b *study.Bench) bool {
	return b.Subject.Name == result.Fleetgate || b.Subject.Name == b.Subject.Version
}

// singleProxyAddress returns the address of one proxy if the subject is local, and the Gateway's address otherwise.
// Using one proxy keeps the comparison fair: subjects have different numbers of proxies, and a request costs more if
// the same connections are spread over more proxies.
func singleProxyAddress(ctx context.Context, b *study.Bench, port int32) (string, error) {
	if b.Subject.Local == nil {
		return b.Subject.Address, nil
	}
	pods, err := matchingPods(ctx, b, b.Subject.Local.Proxies)
	i := slices.IndexFunc(pods, isReady)
	if i < 0 {
		return "", errors.Join(err, fmt.Errorf("%s has no ready proxy", b.Subject.Name))
	}
	return podAddress(ctx, b, pods[i], port, stepTimeout)
}

// createPolicyRoute creates a route with a policy. It returns once the policy is known to be enforced and allows the
// client.
func createPolicyRoute(ctx context.Context, b *study.Bench, guards *load.Guards, policy string,
	client *probe.Client) (load.Route, error) {
	route := b.Subject.Load.NewRoute()
	var err error
	if client.Header, err = guards.Protect(ctx, route, policy); err != nil {
		return route, err
	}
	if err := b.Subject.Load.Create(ctx, route); err != nil {
		return route, err
	}
	if err := awaitDenial(ctx, b, guards, policy, route); err != nil {
		return route, err
	}
	_, err = awaitStatus(ctx, client, route, stepTimeout, isAdmitted)
	return route, err
}

// awaitDenial waits until a route denies a request without credentials. If the policy allows such requests, it creates
// a second route with the policy's denyingVariant, and waits for that route instead.
func awaitDenial(ctx context.Context, b *study.Bench, guards *load.Guards, policy string, route load.Route) error {
	if twin, needed := denyingVariant[policy]; needed {
		route = b.Subject.Load.NewRoute()
		_, err := guards.Protect(ctx, route, twin)
		if err = errors.Join(err, b.Subject.Load.Create(ctx, route)); err != nil {
			return err
		}
	}
	stranger := probe.New(b.Subject.Address, b.Subject.Dial)
	defer stranger.Close()
	_, err := awaitStatus(ctx, stranger, route, stepTimeout, func(code int) bool {
		return isRefused(code) || code == http.StatusTooManyRequests
	})
	return err
}

// measureTurn sends requests to one route for the duration s.Turn. An unexpected status is an error.
func (s *requestCost) measureTurn(ctx context.Context, g policyRoute, recorded bool) error {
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
				if code, err := g.client.status(ctx); err != nil || !slices.Contains(g.client.statuses, code) {
					return errors.Join(fmt.Errorf("the route of %s with the policy %s answered %d",
						g.bench.Subject.Name, g.policy.Name, code), err)
				}
				times[i] = append(times[i], time.Since(sent))
			}
			return nil
		})
	}
	if err := work.Wait(); err != nil || !recorded {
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
