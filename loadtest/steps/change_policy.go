// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// changePolicy is a step that gives every route a JWT policy and a rate limit. It then switches one policy's audience
// back and forth, so that a token is alternately denied and accepted. It measures the time until the first response
// reflects each change: on a new connection, and on one that is older than the policies. Envoys that run while their
// Gateway grows keep a second copy of the routes for old connections, so the proxies' CPU time is measured on new pods.
type changePolicy struct {
	Routes int // to create after the old connection has been opened
	Count  int
	Every  time.Duration // the interval between changes; a slow change extends it
}

const (
	audience      = "shop"
	otherAudience = "other"
	// policyTimeout is how long a subject may take to enforce all policies.
	policyTimeout = 10 * time.Minute
	// oldChanges limits the changes that are timed on the old connection, where each can take many seconds.
	oldChanges = 6
)

func (s *changePolicy) Estimate() time.Duration {
	return (&routes{Count: s.Routes}).Estimate() + time.Duration(2*s.Count+oldChanges)*s.Every + time.Minute
}

func (s *changePolicy) Run(ctx context.Context, b *study.Bench) error {
	if len(b.Subject.Load.Routes()) == 0 {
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
	header := http.Header{"Authorization": {"Bearer " + token}}
	old, err := holdConnection(ctx, b.Subject, header, b.Subject.Load.Routes()[0])
	if err != nil {
		return err
	}
	defer old.close()
	if err := s.protectAll(ctx, b, guards); err != nil {
		return err
	}
	user := probe.New(b.Subject.Address, b.Subject.Dial)
	defer user.Close()
	user.Header = header
	all := b.Subject.Load.Routes()
	p := policySwitch{bench: b, size: sizeOf(b), route: all[len(all)/2], every: s.Every, set: guards.SetAudience}
	if err := p.measureNew(ctx, user, s.Count); err != nil {
		return err
	}
	b.Progress(0.6)
	if err := p.measureOld(ctx, old, min(s.Count, oldChanges)); err != nil || b.Subject.Local == nil {
		return err
	}
	b.Progress(0.75)
	user.Close()
	old.close()
	if err := replaceProxies(ctx, b); err != nil {
		return err
	}
	return p.measureProxies(ctx, user, s.Count)
}

// protectAll creates the step's routes, gives every route its policies, and waits until all are enforced.
func (s *changePolicy) protectAll(ctx context.Context, b *study.Bench, guards *load.Guards) error {
	if s.Routes > 0 {
		if err := (&routes{Count: s.Routes}).Run(ctx, b); err != nil {
			return err
		}
	}
	all := b.Subject.Load.Routes()
	err := atOnce(ctx, b, len(all), func(ctx context.Context, i int) error { return guards.Create(ctx, all[i], audience) })
	if err != nil {
		return err
	}
	stranger := probe.New(b.Subject.Address, b.Subject.Dial)
	defer stranger.Close()
	for _, r := range all { // The results are valid only if every route enforces its policy.
		if _, err := awaitStatus(ctx, stranger, r, policyTimeout, isRefused); err != nil {
			return err
		}
	}
	return nil
}

// replaceProxies deletes the pods of a local subject's proxies, and waits for as many new ones.
func replaceProxies(ctx context.Context, b *study.Bench) error {
	pods, err := matchingPods(ctx, b, b.Subject.Local.Proxies)
	if err != nil {
		return err
	}
	namespace, _, _ := strings.Cut(b.Subject.Local.Proxies, "/")
	args := []string{"-n", namespace, "delete", "pod", "--timeout=" + policyTimeout.String()}
	for _, pod := range pods {
		args = append(args, pod.Name)
	}
	if _, err := kubectl(b).Ask(ctx, args...); err != nil {
		return fmt.Errorf("replacing the proxies: %w", err)
	}
	_, err = awaitReadyPods(ctx, b, b.Subject.Local.Proxies, len(pods))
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
