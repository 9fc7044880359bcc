// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
)

const (
	stepsInRound = 9
	// quiet is how long no answer must have changed before a step counts as being at rest.
	quiet = 2 * time.Second
	// probeTime is added to the patience when a cluster dies or returns, which the probes notice only slowly.
	probeTime = 45 * time.Second
)

// A verdict says how a round goes on after a fault.
type verdict int

const (
	goOn verdict = iota
	endHistory
	endRound
)

// A generator draws operators' commands, tenants' edits and failures, and lets them happen in a hostLab. Its judge is a
// client that resolves the hostnames and sends requests to every address.
type generator struct {
	hostLab
	patience  time.Duration // how long a step may take to come to rest
	report    func(fault) verdict
	takesOver func(hostname string)

	authority certs.Pair
	roots     *x509.CertPool
	addresses [placeCount]string
	changes   int // the changes of records that were judged
}

func (l hostLab) startsGenerator(patience time.Duration) *generator {
	g := &generator{hostLab: l, patience: patience}
	g.report = func(f fault) verdict {
		l.Error(f)
		return endHistory
	}
	g.takesOver = func(hostname string) {
		l.until("Fleetgate has the DNSEndpoint", func() bool { return len(l.wantedAddresses()[hostname]) > 0 })
		l.enters(0, "deploy/examples/external-dns/take-over.sh "+l.c.Name+" "+hostname)
	}
	g.newAuthority()
	for place := range placeCount {
		g.at(place).applies(fmt.Sprintf(echoServer, namespaceOf(place)))
	}
	return g
}

// A round is the histories of one seed.
type round struct {
	*generator
	seed     uint64
	hosts    []string
	resolver *resolver
	world    world
	ended    bool
	of       [hostsInRound]history
}

// A history is what has happened to one hostname.
type history struct {
	view   view     // after the last step
	judged int      // the index of the answer at the end of the last step, among all that the resolver has seen
	steps  []string // for people
	ended  bool
}

// runs runs the round of a seed, and leaves all clusters in order and without its routes.
func (g *generator) runs(seed uint64) {
	r := &round{generator: g, seed: seed, hosts: hostnamesOf(seed)}
	r.prepares()
	r.addsRecord(r.hosts[existingHost], r.addresses[0])
	r.resolver = r.keepsResolving(r.hosts...)
	defer r.resolver.stop()
	d := newDrawer(seed)
	for i := 0; i < stepsInRound && !r.ended; i++ {
		next := d.next(r.world)
		r.step(next)
		if next.removed && !r.world.removed {
			r.insistsOnRemoval()
		}
	}
	for _, next := range repairs(r.world) {
		if r.ended {
			return
		}
		r.step(next)
	}
	for place := range placeCount {
		r.at(place).kubectl("-n", namespaceOf(place), "delete", "httproute", "-l", "drawn")
	}
}

// insistsOnRemoval does what an operator does when Fleetgate has refused to remove a cluster: drain it, and try again.
// If hostnames still need the cluster, their tenants delete their routes there.
func (r *round) insistsOnRemoval() {
	tryAgainAfter := func(next world) {
		if r.world.removed || next == r.world {
			return
		}
		r.step(next)
		next.removed, next.drained[removedPlace] = true, false
		r.step(next)
	}
	next := r.world
	next.drained[removedPlace] = !next.drained[0] || !next.drained[1]
	tryAgainAfter(next)
	for host := range next.sites {
		next.sites[host][removedPlace].paths = 0
	}
	tryAgainAfter(next)
}

// step brings the next world about, and judges what that does to each hostname.
func (r *round) step(next world) {
	begin, from := time.Now(), r.world
	r.edits(from, next)
	if !r.operates(from, next) {
		next = from
	}
	if !from.deployed[existingHost] {
		r.takesOver(r.hosts[existingHost])
	}
	r.world = next
	views := r.sendsRequests()
	limit := r.patience
	if from.dead != next.dead {
		limit += probeTime
	}
	faults := r.rests(views, limit)
	for host, v := range views {
		r.judges(host, v, faults[host])
	}
	r.Logf("seed %d: drained %v, dead %v, removed %v: %.1f s", r.seed, next.drained, next.dead, next.removed,
		time.Since(begin).Seconds())
}

// sendsRequests sends each request to each place until it has the outcome that the world implies. So a history is
// never judged by an Envoy that lags behind.
func (r *round) sendsRequests() (views [hostsInRound]view) {
	var clients sync.WaitGroup
	for host := range views {
		views[host] = view{world: r.world, host: host, addresses: r.addresses}
		for place := range placeCount {
			outcomes := map[request]outcome{}
			views[host].outcomes[place] = outcomes
			clients.Go(func() { r.awaitsOutcomes(host, place, outcomes) })
		}
	}
	clients.Wait()
	if r.Context().Err() != nil || slices.ContainsFunc(views[:], view.isIncomplete) {
		r.FailNow()
	}
	return views
}

func (v view) isIncomplete() bool {
	return slices.ContainsFunc(v.outcomes[:], func(m map[request]outcome) bool { return len(m) < len(allRequests()) })
}

// awaitsOutcomes fills in the outcomes of a site. An address that does not answer is asked only once.
func (r *round) awaitsOutcomes(host, place int, outcomes map[request]outcome) {
	begin, got := time.Now(), outcome("")
	for _, q := range allRequests() {
		want := r.world.expected(host, place, q)
		if got != deadAddress {
			got = r.sends(r.addresses[place], r.hosts[host], q)
		}
		for pace := time.Tick(200 * time.Millisecond); got != want; <-pace {
			if time.Since(begin) > bound {
				r.Errorf("seed %d: %s, %v at %s: %s, want %s, in the world %s", r.seed, r.hosts[host], q, placeName(place),
					got, want, r.world.describe(host))
				return
			}
			got = r.sends(r.addresses[place], r.hosts[host], q)
		}
		outcomes[q] = got
	}
}

// rests waits until the answers are quiet and break no rule, and returns the faults that are left at the limit.
func (r *round) rests(views [hostsInRound]view, limit time.Duration) (faults [hostsInRound][]fault) {
	for begin, pace := time.Now(), time.Tick(time.Second); ; <-pace {
		late := time.Since(begin) > limit
		if !late && (time.Since(begin) < quiet || time.Since(r.resolver.lastChange()) < quiet) {
			continue
		}
		wanted, status, count := r.wantedAddresses(), r.statusLines(), 0
		for host, v := range views {
			faults[host] = r.atRest(v, wanted[r.hosts[host]], status)
			count += len(faults[host])
		}
		if count == 0 || late {
			return faults
		}
	}
}

// atRest returns the rules that a hostname breaks, if its answer is final.
func (r *round) atRest(v view, wanted, status []string) []fault {
	h, hostname := r.of[v.host], r.hosts[v.host]
	if h.ended || !v.deployed[v.host] {
		return nil
	}
	answer := r.resolver.latest(hostname)
	if faults := v.unfollowed(answer, wanted); faults != nil {
		return faults
	}
	faults := append(v.misplaced(answer), v.unexplained(answer, hostname, status)...)
	if h.view.deployed[v.host] {
		faults = append(faults, v.harm(r.resolver.seen(hostname)[h.judged], answer)...)
	}
	return faults
}

// judges reports the faults of a hostname in the last step: those at rest, and those of each single change. Fleetgate
// may have decided on a change just before the step, so a single change must do harm in both worlds to be a fault.
func (r *round) judges(host int, v view, faults []fault) {
	h := &r.of[host]
	answers := r.resolver.seen(r.hosts[host])[h.judged:]
	if h.view.deployed[host] {
		for i := 1; i < len(answers); i++ {
			r.changes++
			if h.view.harm(answers[i-1], answers[i]) != nil {
				faults = append(faults, v.harm(answers[i-1], answers[i])...)
			}
		}
		if v.removed && !h.view.removed && h.view.usesPlace(answers[0], removedPlace) {
			faults = append(faults, fault{kind: harmByRemoval, detail: fmt.Sprint("it resolved to ", answers[0])})
		}
	}
	h.view, h.judged = v, h.judged+len(answers)-1
	h.steps = append(h.steps, fmt.Sprintf("  %s => %v", v.describe(host), answers))
	for _, f := range faults {
		if h.ended {
			return
		}
		f.history = fmt.Sprintf("-hostnames.seed %d, %s, addresses %v:\n%s", r.seed, r.hosts[host], r.addresses,
			strings.Join(h.steps, "\n"))
		verdict := r.report(f)
		h.ended, r.ended = verdict == endHistory, r.ended || verdict == endRound
	}
}
