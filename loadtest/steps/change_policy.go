// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// changePolicy is a step that gives every route a JWT policy and a rate limit. It then switches one policy's audience
// back and forth, so that a token is alternately denied and accepted. It measures the time until the first response
// reflects each change.
type changePolicy struct {
	Count int
	Every time.Duration // the interval between changes; a slow change extends it
}

const (
	audience      = "shop"
	otherAudience = "other"
	// policyTimeout is how long a subject may take to enforce all policies.
	policyTimeout = 10 * time.Minute
)

func (s *changePolicy) Estimate() time.Duration { return time.Duration(s.Count)*s.Every + time.Minute }

func (s *changePolicy) Run(ctx context.Context, b *study.Bench) error {
	all := b.Subject.Load.Routes()
	if len(all) == 0 {
		return fmt.Errorf("there are no routes: put the step routes first")
	}
	guards, err := b.Subject.Load.NewGuards(ctx, b.Subject.Name != result.Fleetgate)
	if err != nil {
		return err
	}
	token, err := guards.Token(audience)
	if err != nil {
		return err
	}
	err = atOnce(ctx, b, len(all), func(ctx context.Context, i int) error { return guards.Create(ctx, all[i], audience) })
	if err != nil {
		return err
	}
	stranger, user := probe.New(b.Subject.Address, b.Subject.Dial), probe.New(b.Subject.Address, b.Subject.Dial)
	defer stranger.Close()
	defer user.Close()
	user.Header = http.Header{"Authorization": {"Bearer " + token}}
	for _, r := range all { // The results are valid only if every route enforces its policy.
		if _, err := awaitStatus(ctx, stranger, r, policyTimeout, isRefused); err != nil {
			return err
		}
	}
	if b.Subject.Local != nil {
		if err := untilQuiet(ctx, b, policyTimeout, func() int64 { return 0 }); err != nil {
			b.Note("%s was still busy when the changes began: %v", b.Subject.Name, err)
		}
	}
	route := all[len(all)/2]
	if _, err := awaitStatus(ctx, user, route, stepTimeout, isAdmitted); err != nil {
		return err
	}
	return s.measureChanges(ctx, b, guards, user, route)
}

func (s *changePolicy) measureChanges(ctx context.Context, b *study.Bench, guards *load.Guards, user *probe.Client,
	route load.Route) error {
	m, err := newMeter(ctx, b)
	if err != nil {
		return err
	}
	size, pace := sizeOf(b), time.NewTicker(s.Every)
	defer pace.Stop()
	for i := range s.Count {
		next, want := otherAudience, isRefused
		if i%2 == 1 {
			next, want = audience, isAdmitted
		}
		if err := guards.SetAudience(ctx, route, next); err != nil {
			return fmt.Errorf("changing a policy: %w", err)
		}
		written := time.Now()
		seen, err := awaitStatus(ctx, user, route, stepTimeout, want)
		if err != nil {
			return err
		}
		b.Record("policy-enforced", size, seen.Sub(written).Seconds())
		b.Progress(float64(i+1) / float64(s.Count))
		select {
		case <-pace.C:
		case <-ctx.Done():
			return nil
		}
	}
	since, _, err := m.read(ctx)
	if u, measured := since[study.ControlPlane]; measured {
		b.Record("cpu-per-policy", size, u.CPU.Seconds()/float64(s.Count))
	}
	if u, measured := since[study.Proxy]; measured {
		b.Record("proxy-cpu-per-policy", size, u.CPU.Seconds()/float64(s.Count*u.Replicas))
	}
	return err
}

func isAdmitted(code int) bool { return code == http.StatusOK }

func isRefused(code int) bool { return code == http.StatusUnauthorized || code == http.StatusForbidden }

// awaitStatus polls a route until it responds with a wanted status, and returns the time of that response. The polling
// interval is 2 ms or 2% of the elapsed time, whichever is longer, so that a slow subject does not also pay for many
// requests.
func awaitStatus(ctx context.Context, c *probe.Client, r load.Route, limit time.Duration,
	want func(code int) bool) (time.Time, error) {
	for began := time.Now(); ; {
		code, err := c.Status(ctx, r.Host)
		switch {
		case want(code):
			return time.Now(), nil
		case time.Since(began) > limit || !sleep(ctx, max(2*time.Millisecond, time.Since(began)/50)):
			return time.Time{}, fmt.Errorf("route %s did not follow its policy within %v: the last response was %d, %v",
				r.Host, limit, code, err)
		}
	}
}
