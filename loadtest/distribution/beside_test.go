// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestMeasureBesideTheLastRelease compares what a first start and a changed route cost one replica of this code and one
// of the last release. Both start at the same time and take turns with the changes, so the machine's speed affects them
// alike. Its times are only logged.
func TestMeasureBesideTheLastRelease(t *testing.T) {
	sideBySide(t)
	s, turns := scale{replicas: 1, clusters: 2, routes: 20, namespaces: 2, scopedRoutes: true}, 1
	if measuring() {
		// With few turns, a single garbage collection would decide the result.
		s.clusters, s.routes, s.namespaces, turns = 30, 100_000, 10_000, 500
	}
	groups := startBesideLastRelease(t, s)
	report := func(what string, values [2]time.Duration) {
		t.Logf("%s: %v, against %v of the last release: %.3f times", what, values[1], values[0],
			values[1].Seconds()/values[0].Seconds())
	}
	report("CPU of the start", [2]time.Duration{groups[0].cpu(), groups[1].cpu()})

	var proxies [2]*fleet.Fleet
	for i, r := range groups {
		var err error
		proxies[i], err = r.fleet(r.patience(), "proxy-", 1, 0, r.XDS()...)
		r.must(err)
		defer proxies[i].Close()
		r.awaitIdle(nil)
	}
	var cpu [2]time.Duration
	var took [2][]time.Duration
	for turn := range 2 * turns {
		i := turn % 2
		before := groups[i].cpu()
		for range 20 {
			took[i] = append(took[i], groups[i].timeChange(proxies[i]))
		}
		cpu[i] += (groups[i].cpu() - before) / time.Duration(20*turns)
	}
	report("CPU of a change", cpu)
	slices.Sort(took[0])
	slices.Sort(took[1])
	report("median time of a change", [2]time.Duration{took[0][10*turns], took[1][10*turns]})
}

// startBesideLastRelease returns an idle group of the last release, and one of this code.
func startBesideLastRelease(t *testing.T, s scale) (groups [2]restarting) {
	r := restarting{t: t}
	old, err := build.EarlierProgram(t.Context(), "942debe7", t.Output())
	r.must(err)
	current, err := findProgram()
	r.must(err)
	var starts errgroup.Group
	for i, program := range []string{old, current} {
		ctx := r.patience()
		starts.Go(func() error {
			started, err := s.start(ctx, program)
			if err == nil {
				groups[i] = restarting{started, t}
				t.Cleanup(func() { _ = started.close() })
			}
			return err
		})
	}
	r.must(starts.Wait())
	groups[0].settle(s.clusters)
	groups[1].settle(s.clusters)
	return groups
}

// cpu returns the CPU time that the replicas have used so far.
func (r restarting) cpu() time.Duration {
	u, err := r.Usage()
	r.must(err)
	return u.CPU
}

// timeChange changes a route, and returns the time until proxies have it.
func (r restarting) timeChange(proxies *fleet.Fleet) time.Duration {
	text, write := r.change()
	changed, began := proxies.Expect(resource.Route, text), time.Now()
	r.must(write())
	_, err := changed.Wait(r.patience())
	r.must(err)
	return time.Since(began)
}
