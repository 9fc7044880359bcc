// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/providers"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

// A drill is a healthy installation that meets one fault at a time.
type drill struct {
	*shops
	clusters []string // those with a Gateway; the third voter may be in another
	standby  string
	unfit    bool // The standby lacks the list of allowed addresses.
	where    string
	what     trouble
	steps    []string
}

// TestNoWorseThanFixedRecords checks that after any single fault, clients do no worse than with independent gateways
// behind unchanged records. It also checks the manual's further promises.
func TestNoWorseThanFixedRecords(t *testing.T) {
	for seed := range *clientSeeds / 4 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 4))
			d := newDrill(t, random)
			fixed := d.targets(www)
			for range 3 {
				d.recovers(fixed)
				d.draw(random)
				d.judge(fixed)
			}
			d.recovers(fixed)
		})
	}
}

func newDrill(t *testing.T, random *rand.Rand) *drill {
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	addresses := []string{ipA, ipB, ipC}[:2+random.IntN(2)]
	d := &drill{shops: newShops(t, addresses...), clusters: someClusters[:len(addresses)]}
	d.spread, d.reaches = oneIn(2), d.connects
	if oneIn(2) {
		d.standby, d.unfit = d.clusters[random.IntN(len(addresses))], oneIn(4)
		d.sites[d.standby].standby = true
	}
	open, blocks, redirects := !d.unfit && oneIn(2), oneIn(2), oneIn(3)
	for _, cluster := range d.clusters {
		isStandby := cluster == d.standby
		d.set(cluster, shop{admin: true, open: open || isStandby && d.unfit, blocks: blocks && !isStandby,
			redirects: redirects})
	}
	d.run(rolloutGrace + time.Minute)
	if d.says("") != d.unfit || d.says("StandbyUnfit") != d.unfit {
		d.fail("an error must say whether the standby could take over")
	}
	return d
}

func (d *drill) fail(why string) {
	d.t.Fatalf("%s\n%s\nvoters are spread: %t, standby: %q, shops: %+v\nrecords: %v\nfindings: %v", why,
		strings.Join(d.steps, "\n"), d.spread, d.standby, d.all, d.targets(www), d.Findings())
}

// says reports whether status has an error with a reason, or any error if the reason is "".
func (d *drill) says(reason string) bool {
	return slices.ContainsFunc(d.Findings(), func(f api.Finding) bool {
		return f.Severity == api.SeverityError && (reason == "" || f.Reason == reason)
	})
}

// connects reports whether a voter reaches an address. In its own cluster, kube-proxy stands in for the load balancer.
func (d *drill) connects(voter int, address string) bool {
	from, to := d.voterIn(voter), clusterAt(address)
	if from == to {
		return true
	}
	return d.isReachable(to) && (d.where != from || d.what != lostUplink && d.what != lostEgress)
}

func (d *drill) isReachable(cluster string) bool {
	return cluster != d.where || !slices.Contains([]trouble{lostCluster, lostBalancer, lostUplink}, d.what)
}

func (d *drill) draw(random *rand.Rand) {
	all := []trouble{lostPods, wrongPort, answers500, hangs, deadFirewall, lostCluster, lostAdminPods, lostDatabase,
		lostBalancer, lostUplink, lostEgress, lostVoter}
	where, what := d.clusters[random.IntN(len(d.clusters))], all[random.IntN(len(all))]
	// If the voters' only cluster is lost, no voter is left. With one member cluster, they cannot tell its loss from
	// their own.
	if !d.spread && where == d.home && (what == lostCluster || what == lostUplink && len(d.clusters) == 2) {
		d.draw(random)
		return
	}
	d.bring(where, what)
	if d.absent != "" && random.IntN(2) == 0 { // That voter was the leader.
		d.elect()
	}
}

func (d *drill) bring(where string, what trouble) {
	d.where, d.what, d.absent = where, what, ""
	d.steps = append(d.steps, fmt.Sprintf("%s: %s", where, what))
	next := d.all[where]
	next.trouble = what
	d.set(where, next)
	if d.spread && (what == lostCluster || what == lostUplink || what == lostVoter) {
		d.absent = where
	}
	for cluster, s := range d.sites {
		isCut := what == lostUplink && (cluster == where) != (!d.spread && where == d.home)
		s.unreachable = isCut || what == lostCluster && cluster == where
		s.hasEnvoy = !s.unreachable
	}
}

// recovers ends the fault, and waits for the usual records.
func (d *drill) recovers(fixed []string) {
	if d.where != "" {
		d.bring(d.where, "")
	}
	d.run(time.Minute)
	for n := 0; !slices.Equal(d.targets(www), fixed) || d.says("") && !d.unfit; n++ {
		d.run(time.Second)
		if n > 600 {
			d.fail("all is well, but not the records or the findings")
		}
	}
}

// share returns the share of the requests for the main path that succeed at some addresses.
func (d *drill) share(addresses []string) float64 {
	n := 0
	for _, at := range addresses {
		if c := clusterAt(at); d.isReachable(c) && d.serves(c) && d.all[c].trouble != lostDatabase {
			n++
		}
	}
	return float64(n) / float64(max(1, len(addresses)))
}

// isBlind reports whether the voters cannot see the fault, because they are all behind it.
func (d *drill) isBlind() bool { return !d.spread && d.where == d.home && !d.isReachable(d.home) }

// failsOver reports whether the manual promises that the records avoid the fault.
func (d *drill) failsOver() bool {
	isUnproven := !d.spread && len(d.clusters) == 2 && d.what == lostBalancer
	return d.what != lostDatabase && !d.isBlind() && !isUnproven && (!d.unfit || len(d.clusters) > 2)
}

func (d *drill) judge(fixed []string) {
	for passed := time.Duration(0); passed < time.Minute; passed += endpoint.RoundInterval {
		d.run(endpoint.RoundInterval)
		switch now := d.targets(www); {
		case d.share(now) < d.share(fixed):
			d.fail("clients do worse than with fixed records")
		case d.unfit && slices.Contains(now, d.sites[d.standby].addresses[0]):
			d.fail("the clients that are not allowed get in at the standby")
		case d.what == lostAdminPods && !slices.Equal(now, fixed):
			d.fail("a minor path has moved the hostname")
		case passed >= 20*time.Second && d.failsOver() && d.share(now) < 1:
			d.fail("clients still fail, although another Gateway could serve them")
		}
	}
	switch placed := d.Placements(www)[d.where+"/default/gw"]; {
	case d.what == lostDatabase && placed.InDNS:
		d.expectFailingBackend()
	case d.share(d.targets(www)) == 1:
	case d.isBlind() && !placed.Addresses[0].Unchecked:
		d.fail("an address passes for checked, although only its own cluster has probed it")
	case !d.isBlind() && !d.says(""):
		d.fail("clients fail, and no error says so")
	}
}

// expectFailingBackend has an agent report half a minute of probes, and of a few clients whose requests all fail.
func (d *drill) expectFailingBackend() {
	const clients, period = 6, 10 * probe.Interval
	clear(d.asked)
	d.run(period)
	got := d.backendFindings(d.where, traffic.Count{Requests: uint64(clients + d.asked[d.where]), Errors: clients}, period)
	if !strings.Contains(fmt.Sprint(got), "has failed 6 of its last 6 requests (100%)") {
		d.fail(fmt.Sprint("a passing probe hides a failing backend: ", got))
	}
}

// backendFindings returns what status says once the agent in a cluster has reported a count for the Service web.
func (s *shops) backendFindings(cluster string, n traffic.Count, period time.Duration) (out []api.Finding) {
	reports := s.WithoutProbes(map[string][]traffic.ProviderFailure{cluster + "/default/gw": {{Seconds: period.Seconds(),
		Cause: traffic.BackendErrors, Backend: traffic.BackendKey("Service", "default", "web", "80"), Count: n}}})
	synctest.Test(s.t.(*testing.T), func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), period)
		defer cancel()
		m := providers.Monitor{State: func() *assemble.State { return s.state }, Suspect: s.Suspect,
			Envoys: func(string) int { return s.sites[cluster].envoys }}
		m.Run(ctx, func() map[string][]traffic.ProviderFailure { return reports }, func() { out = m.Findings() })
	})
	return out
}
