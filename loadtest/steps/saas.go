// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// saas grows a Gateway to several numbers of HTTPS tenants, and measures at each what it costs at rest, to renew a
// certificate, to change a route, an endpoint or a policy, and to add a tenant. studies/saas.yaml says how.
type saas struct {
	Tenants   []int // ascending
	Rounds    int   // for each kind of change, and at rest
	Changes   int   // in a round, at most
	Additions int   // tenants that are added one by one, each in a round of its own
	Early     int   // tenants that are added one by one soon after those that come at once, and again at rest
	// Round is the unit of a round's length. With 5 s, every round has the same share of Envoy's flushes of statistics.
	Round    time.Duration
	Patience time.Duration // how long a subject may take to serve after the last write, and again to settle
	Faults   bool          // at the end, kill each replica and start another Envoy
}

// The time to start a cluster, to load a tenant into it, and for the faults, as estimates.
const (
	clusterStart = 25 * time.Second
	tenantLoad   = 60 * time.Millisecond
	faultTime    = 15 * time.Second
)

func (s *saas) Estimate() time.Duration {
	if len(s.Tenants) == 0 {
		return 0
	}
	most := time.Duration(slices.Max(s.Tenants))
	sum := clusterStart + most*tenantLoad + time.Duration(len(s.Tenants)*(5*s.Rounds+s.Additions))*s.Round
	if s.Early > 0 {
		sum += time.Duration(len(s.Tenants)*(4+2*s.Early)) * s.Round
	}
	if s.Faults {
		sum += faultTime + most*tenantLoad/6
	}
	return sum
}

func (s *saas) check() error {
	least := 2 * openConnections
	for _, n := range s.Tenants {
		if n < least {
			return fmt.Errorf("tenants: want at least %d instead of %d: the first number is at least %d, and each "+
				"further one exceeds the one before by more than additions and twice early", least, n,
				2*openConnections)
		}
		least = n + s.Additions + 2*s.Early + 1
	}
	if len(s.Tenants) == 0 || s.Rounds < 1 || s.Changes < 1 || min(s.Additions, s.Early) < 0 || s.Round <= 0 ||
		s.Patience <= 0 {
		return errors.New("want at least one number of tenants, and positive rounds, changes, round and patience")
	}
	return nil
}

func (s *saas) Run(ctx context.Context, b *study.Bench) (err error) {
	if err := s.check(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p, err := newPlatform(ctx, b, s)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.finish()) }()
	for i, n := range s.Tenants {
		if i > 0 {
			p.recordCounts()
		}
		p.size = map[string]int{"tenants": n}
		err := p.measure(ctx, n)
		if err == nil && i == len(s.Tenants)-1 && s.Faults && !b.Subject.Peer {
			err = p.faults(ctx)
		}
		if err = errors.Join(err, p.recordPeaks(ctx)); err != nil {
			return fmt.Errorf("with %d tenants: %w", n, err)
		}
	}
	return nil
}

// measure grows the platform to n tenants, and takes all measurements of that size.
func (p *platform) measure(ctx context.Context, n int) error {
	if err := p.burst(ctx, n); err != nil {
		return err
	}
	if err := p.measureRest(ctx); err != nil {
		return err
	}
	for _, c := range []change{p.renewal(), p.routeChange(), p.endpointChange()} {
		if err := p.excuse(ctx, p.rounds(ctx, c, p.plan.Rounds, p.plan.Changes)); err != nil {
			return err
		}
	}
	// By now, Envoy had time to free the Listeners that the burst replaced.
	if err := p.recordMemory(ctx); err != nil {
		return err
	}
	if err := p.excuse(ctx, p.rounds(ctx, p.addition(), p.plan.Additions, 1)); err != nil {
		return err
	}
	if err := p.excuse(ctx, p.addRested(ctx)); err != nil {
		return err
	}
	return p.excuse(ctx, p.changePolicies(ctx))
}

// excuse turns a peer's lateness into a note, so that its other measurements are still taken.
func (p *platform) excuse(ctx context.Context, err error) error {
	if p.bench.Subject.Peer && errors.Is(err, errLate) && ctx.Err() == nil {
		p.bench.Note("%s with %d tenants: %v", p.bench.Subject.Name, p.size["tenants"], err)
		return nil
	}
	return err
}

func (p *platform) recordMemory(ctx context.Context) error {
	used, err := p.bench.Subject.Usage(ctx)
	if err != nil {
		return err
	}
	if used[study.ControlPlane].Largest == 0 || used[study.Proxy].Largest == 0 {
		return errors.New("reading memory: the control plane or Envoy does not run")
	}
	p.record("memory", float64(used[study.ControlPlane].Memory))
	p.record("replica-memory", float64(used[study.ControlPlane].Largest))
	p.record("proxy-memory", float64(used[study.Proxy].Largest))
	return nil
}

// readPeaks updates the peaks of memory. It must be called before a process is killed, whose peak is then lost.
func (p *platform) readPeaks(ctx context.Context) error {
	used, err := p.bench.Subject.Usage(ctx)
	for role, u := range used {
		p.peaks[role] = max(p.peaks[role], u.Peak)
	}
	return err
}

func (p *platform) recordPeaks(ctx context.Context) error {
	if err := p.readPeaks(ctx); err != nil {
		return err
	}
	p.record("replica-peak-memory", float64(p.peaks[study.ControlPlane]))
	p.record("proxy-peak-memory", float64(p.peaks[study.Proxy]))
	return nil
}
