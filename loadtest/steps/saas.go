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

// saas is a step that grows a Gateway to increasing numbers of HTTPS tenants. At each size, it measures the cost of
// being idle, of renewing a certificate, of changing a route, an endpoint or a policy, and of adding a tenant. See
// studies/saas.yaml for details.
type saas struct {
	Tenants   []int // the numbers of tenants to measure at, in ascending order
	Rounds    int   // the number of rounds for each kind of change, and for the idle measurement
	Changes   int   // the maximum number of changes in a round
	Additions int   // the number of tenants to add one by one, each in its own round
	Early     int   // the number of tenants to add one by one soon after a burst, and again when idle
	// Every round lasts a multiple of Round. With 5 s, all rounds contain the same share of Envoy's stats flushes.
	Round    time.Duration
	Patience time.Duration // the timeout for serving a change after the last write, and also for settling
	Faults   bool          // at the end, kill each replica and start another Envoy
}

// These are estimates of the time to start a cluster, to create one tenant, and to inject the faults.
const (
	clusterStartTime = 25 * time.Second
	tenantLoadTime   = 60 * time.Millisecond
	faultTime        = 15 * time.Second
)

func (s *saas) Estimate() time.Duration {
	if len(s.Tenants) == 0 {
		return 0
	}
	most := time.Duration(slices.Max(s.Tenants))
	sum := clusterStartTime + most*tenantLoadTime + time.Duration(len(s.Tenants)*(5*s.Rounds+s.Additions))*s.Round
	if s.Early > 0 {
		sum += time.Duration(len(s.Tenants)*(4+2*s.Early)) * s.Round
	}
	if s.Faults {
		sum += faultTime + most*tenantLoadTime/6
	}
	return sum
}

func (s *saas) validate() error {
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
	if err := s.validate(); err != nil {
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
			err = p.injectFaults(ctx)
		}
		if err = errors.Join(err, p.recordPeaks(ctx)); err != nil {
			return fmt.Errorf("with %d tenants: %w", n, err)
		}
	}
	return nil
}

// measure grows the platform to n tenants, and takes all measurements of that size.
func (p *platform) measure(ctx context.Context, n int) error {
	if err := p.measureBurst(ctx, n); err != nil {
		return err
	}
	if err := p.measureIdleCPU(ctx); err != nil {
		return err
	}
	for _, c := range []changeKind{p.certificateRenewal(), p.routeChange(), p.endpointChange()} {
		if err := p.toleratePeerTimeout(ctx, p.measureRounds(ctx, c, p.config.Rounds, p.config.Changes)); err != nil {
			return err
		}
	}
	// By now, Envoy has had time to free the Listeners that the burst replaced.
	if err := p.recordMemory(ctx); err != nil {
		return err
	}
	if err := p.toleratePeerTimeout(ctx, p.measureRounds(ctx, p.tenantAddition(), p.config.Additions, 1)); err != nil {
		return err
	}
	if err := p.toleratePeerTimeout(ctx, p.addTenantsWhenIdle(ctx)); err != nil {
		return err
	}
	return p.toleratePeerTimeout(ctx, p.changePolicies(ctx))
}

// toleratePeerTimeout turns a timeout of another control plane into a note in the report, so that its remaining
// measurements are still taken.
func (p *platform) toleratePeerTimeout(ctx context.Context, err error) error {
	if p.bench.Subject.Peer && errors.Is(err, errTimeout) && ctx.Err() == nil {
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
	recordControlPlaneMemory(p.bench, p.size, used[study.ControlPlane])
	p.record("replica-memory", float64(used[study.ControlPlane].Largest))
	p.record("proxy-memory", float64(used[study.Proxy].Largest))
	p.record("proxy-anonymous-memory", float64(used[study.Proxy].LargestAnonymous))
	return nil
}

// readPeaks updates peakMemory. It must be called before a process is killed, because the process's peak is lost with
// it.
func (p *platform) readPeaks(ctx context.Context) error {
	used, err := p.bench.Subject.Usage(ctx)
	for role, u := range used {
		p.peakMemory[role] = max(p.peakMemory[role], u.Peak)
	}
	return err
}

func (p *platform) recordPeaks(ctx context.Context) error {
	if err := p.readPeaks(ctx); err != nil {
		return err
	}
	p.record("replica-peak-memory", float64(p.peakMemory[study.ControlPlane]))
	p.record("proxy-peak-memory", float64(p.peakMemory[study.Proxy]))
	return nil
}
