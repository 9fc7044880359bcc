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
	// quiet is how long no answer must have changed before a step counts as being at rest.
	quiet = 2 * time.Second
	// probeTime is added to the timeout when a cluster dies or an address returns, because probes are slow to confirm
	// that.
	probeTime = 45 * time.Second
	// noticeTime is how long the manual lets a probe take to notice a trouble.
	noticeTime = 20 * time.Second
)

// A roundSize says how many hostnames a round has, and how many steps it draws.
type roundSize struct{ hosts, steps int }

var (
	plainRound = roundSize{plainHosts, 9}
	shortRound = roundSize{plainHosts + 4, 8} // It has no probes, because each step would wait for them.
	fullRound  = roundSize{hostsInRound, 9}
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
		g.at(place).applies(fmt.Sprintf(echoServer, namespaceOf(place)) + when(place != strangersPlace, sharedBackends))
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

	troubleChanged [placeCount]time.Time
}

// runs runs the round of a seed, and leaves all clusters in order and without its routes and policies.
func (g *generator) runs(seed uint64, size roundSize) {
	r := &round{generator: g, seed: seed, hosts: hostnamesOf(seed, size.hosts), world: world{hosts: size.hosts}}
	r.prepares()
	r.addsRecord(r.hosts[existingHost], r.addresses[0])
	r.resolver = r.keepsResolving(r.hosts...)
	defer r.resolver.stop()
	d := newDrawer(seed)
	for i := 0; i < size.steps && !r.ended; i++ {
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
	if size == fullRound {
		r.mendsTroubles()
		r.losesEgress()
	}
	kinds := "httproute" + when(size != plainRound, ",accesspolicy") // An earlier release may lack that kind.
	for place := range placeCount {
		r.at(place).kubectl("-n", namespaceOf(place), "delete", kinds, "-l", "drawn")
	}
}

// mendsTroubles waits for the addresses that have failed their probes to return. No earlier step does, because that
// takes 30 s or more. One backend keeps failing, and status must name it meanwhile. Only one fails, because status
// names at most ten in a namespace.
func (r *round) mendsTroubles() {
	next := r.world
	for host := range next.sites {
		for place := range next.sites[host] {
			next.sites[host][place].trouble = ""
		}
	}
	host, place, path, found := r.world.failingBackend()
	if found {
		next.sites[host][place] = r.world.sites[host][place]
	}
	r.step(next)
	if found {
		r.awaitsFinding(host, place, path)
	} else {
		r.Logf("seed %d: no backend without a probe fails, so status is not asked for one", r.seed)
	}
	next.recovered = true
	r.step(next)
}

// awaitsFinding sends requests to a failing backend until status names it, its cluster and its hostname.
func (r *round) awaitsFinding(host, place, path int) {
	cluster := "cluster " + placeName(place) + ":"
	backend := fmt.Sprintf("default/h%d-%s: BackendFailing", host, services[serviceOf(path)])
	r.until(fmt.Sprint("status says ", cluster, " ", backend), func() bool {
		for range 10 { // Agents need at least this many requests.
			r.sends(r.addresses[place], r.hosts[host], request{path: path})
		}
		return slices.ContainsFunc(linesAbout(r.statusLines(), r.hosts[host]), func(line string) bool {
			return strings.HasPrefix(line, cluster) && strings.Contains(line, backend)
		})
	})
}

// losesEgress blocks the replicas' probes for one step, in which the healthy addresses must stay. A site that has
// failed its probe is exempt again, because it may be in DNS before it has recovered, and cannot recover meanwhile.
func (r *round) losesEgress() {
	next := r.world
	next.noEgress, next.recovered = true, false
	r.step(next)
	next.noEgress = false
	r.step(next)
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
	for host := range views {
		views[host].unnoticed = r.notesTroubles(host, from, begin)
	}
	limit := r.patience
	if from.dead != next.dead || from.recovered != next.recovered {
		limit += probeTime
	}
	faults := r.rests(views, limit)
	for host, v := range views {
		r.judges(host, v, faults[host])
	}
	r.Logf("seed %d: drained %v, dead %v, removed %v: %.1f s", r.seed, next.drained, next.dead, next.removed,
		time.Since(begin).Seconds())
}

// notesTroubles notes which troubles of a hostname a step has changed. It returns the places whose trouble Fleetgate
// did not have to know when the step began.
func (r *round) notesTroubles(host int, from world, begin time.Time) (unnoticed [placeCount]bool) {
	changed := &r.of[host].troubleChanged
	for place, s := range r.world.sites[host] {
		if s.trouble != from.sites[host][place].trouble {
			changed[place] = time.Now()
		}
		unnoticed[place] = !hasProbe(host) || begin.Sub(changed[place]) < noticeTime
	}
	return unnoticed
}

// sendsRequests sends each request to each place until it has the outcome that the world implies. So a history is
// never judged by an Envoy that lags behind.
func (r *round) sendsRequests() []view {
	views := make([]view, len(r.hosts))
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
	if r.Context().Err() != nil || slices.ContainsFunc(views, view.isIncomplete) {
		r.FailNow()
	}
	return views
}

func (v view) isIncomplete() bool {
	return slices.ContainsFunc(v.outcomes[:], func(m map[request]outcome) bool { return len(m) < len(sentRequests()) })
}

// awaitsOutcomes fills in the outcomes of a site. After one timeout, it assumes a timeout for the later requests that
// should time out.
func (r *round) awaitsOutcomes(host, place int, outcomes map[request]outcome) {
	begin, got := time.Now(), outcome("")
	for _, q := range sentRequests() {
		want := r.world.expected(host, place, q)
		if got != want || got != deadAddress && got != noResponse {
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
func (r *round) rests(views []view, limit time.Duration) (faults [hostsInRound][]fault) {
	for begin, pace := time.Now(), time.Tick(time.Second); ; <-pace {
		late := false
		r.until("the answers are quiet", func() bool {
			late = time.Since(begin) > limit
			return late || min(time.Since(begin), time.Since(r.resolver.lastChange())) >= quiet
		})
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
	known := v.known()
	if known.unexplained(answer, hostname, status) != nil {
		status = slices.Concat(status, r.countedIn(status, hostname))
	}
	faults := append(known.misplaced(answer), known.unexplained(answer, hostname, status)...)
	if h.view.deployed[v.host] {
		before := r.resolver.seen(hostname)[h.judged]
		faults = slices.Concat(faults, v.avoidableHarm(before, answer), v.againstFixed(h.view, before, answer))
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
			for _, rule := range []func(view, []string, []string) []fault{view.avoidableHarm, view.opening} {
				if rule(h.view, answers[i-1], answers[i]) != nil {
					faults = append(faults, rule(v, answers[i-1], answers[i])...)
				}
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
