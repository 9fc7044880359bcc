// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/load"
)

// changePolicies measures how long a policy change takes to be enforced. It toggles one tenant's address list between
// admitting and refusing the client, and leaves the client admitted.
func (p *platform) changePolicies(ctx context.Context) (err error) {
	guards, err := p.bench.Subject.Load.NewGuards(ctx, p.bench.Subject.Name == "envoy-gateway")
	if err != nil {
		return err
	}
	t, admitted := p.tenants[len(p.tenants)/2|1], true
	toggle := func(ctx context.Context) (tenant, time.Duration, error) {
		admitted = !admitted
		took, err := p.setAdmitted(ctx, guards, t, admitted)
		return t, took, err
	}
	defer func() {
		_, again := p.setAdmitted(ctx, guards, t, true)
		err = errors.Join(err, again)
	}()
	if _, _, err := toggle(ctx); err != nil { // The first toggle creates the policy, and is not measured.
		return err
	}
	if err := p.settle(ctx, t); err != nil {
		return err
	}
	c := changeKind{"changing a policy", "policy-enforced", "cpu-per-policy", "proxy-cpu-per-policy", toggle}
	return p.measureRounds(ctx, c, p.config.Rounds, p.config.Changes)
}

// setAdmitted changes a tenant's address allow list, and returns the time from that write until a response reflects it.
func (p *platform) setAdmitted(ctx context.Context, guards *load.Guards, t tenant, admit bool) (time.Duration, error) {
	c, err := p.https.Open(ctx, t.route.Host)
	if err != nil {
		return 0, fmt.Errorf("connecting to %s: %w", t.route.Host, err)
	}
	defer c.Close()
	if err := guards.SetAdmitted(ctx, t.route, admit); err != nil {
		return 0, err
	}
	written, get := time.Now(), getter(c.Get)
	err = poll(ctx, p.config.Patience, fastInterval, func() (string, error) {
		got := outcomeOf(get(ctx))
		if got.failure != "" { // Another control plane may close the connection when the policy changes.
			get = newConnGetter(p.https, t)
		}
		if admit && isAdmitted(got.code) || !admit && isRefused(got.code) {
			return "", nil
		}
		return fmt.Sprintf("%s does not follow its policy: %v", t.route.Host, got), nil
	})
	return time.Since(written), err
}
