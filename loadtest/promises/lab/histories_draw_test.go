// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A round runs the histories of several hostnames side by side. They share what happens to whole clusters.
const (
	apexHost     = iota // gets its routes in a later step
	wildcardHost        // is asked for by a name below it
	existingHost        // has a record that was made by hand
	lateHost            // gets its routes together with a name that is too long

	plainHosts    = 6  // The first hostnames have only faults that objects show.
	unprobedHosts = 12 // The hostnames after the first 12 have a probe.
	hostsInRound  = 18
)

func hasProbe(host int) bool { return host >= unprobedHosts }

// A place is a Gateway. The places 0 to 2 are those of the three clusters. The stranger's is in the second cluster, in
// a namespace that may not publish.
const (
	strangersPlace = 3
	placeCount     = 4
	removedPlace   = 2 // the only cluster that is ever removed
)

func clusterOf(place int) int { return [placeCount]int{0, 1, 2, 1}[place] }

// placeName returns Fleetgate's name for a cluster, or what a history calls the stranger.
func placeName(place int) string {
	return [placeCount]string{"home", "c2", "c3", "the stranger"}[place]
}

// paths are the prefixes of routes, and the paths of requests. Only "/api" goes to the second of two Services.
var paths = [...]string{"/", "/api", "/docs", "/preview"}

const rootPath, apiPath, docsPath, previewPath = 0, 1, 2, 3

var services = [...]string{"web", "api"}

func serviceOf(path int) int {
	if path == apiPath {
		return 1
	}
	return 0
}

// A pathSet has a bit for each of paths.
type pathSet uint8

func (s pathSet) has(path int) bool { return s&(1<<path) != 0 }

func (s pathSet) covers(other pathSet) bool { return s&other == other }

// A trouble is a fault that fails the requests for all paths of a site, although no object shows it.
type trouble string

const (
	wrongPort    trouble = "a wrong port"
	answers500   trouble = "answers 500"
	hangs        trouble = "hangs"
	deadFirewall trouble = "a dead firewall" // The site has a firewall only during this trouble.
)

var troubles = [...]trouble{wrongPort, answers500, hangs, deadFirewall}

// A site is what one place has for one hostname.
type site struct {
	paths    pathSet
	noPods   [len(services)]bool
	expired  bool
	canary   bool // The path /, if the site has it, has a second rule for a header.
	readOnly bool // An AccessPolicy denies writes.
	trouble  trouble
	// recovers means that the site has failed its probe, so its address may stay out while others serve.
	recovers bool
}

func (s site) hasPolicy() bool { return s.readOnly || s.trouble == deadFirewall }

// lacksCheckOf ignores a firewall, which admits by default.
func (s site) lacksCheckOf(other site) bool { return other.readOnly && !s.readOnly }

// A world is all that operators, tenants and failures have done so far in a round.
type world struct {
	hosts         int // how many hostnames the round has
	sites         [hostsInRound][placeCount]site
	deployed      [hostsInRound]bool
	drained, dead [3]bool
	removed       bool
	longName      bool
	noEgress      bool // The replicas cannot connect to the Gateways of member clusters.
	recovered     bool // The sites that recover must be back in DNS.
}

func (w world) isRemoved(place int) bool { return w.removed && place == removedPlace }

// describe returns what matters to one hostname.
func (w world) describe(host int) string {
	var places []string
	for place, s := range w.sites[host] {
		var words []string
		for path, prefix := range paths {
			if s.paths.has(path) {
				words = append(words, prefix+when(s.noPods[serviceOf(path)], "(no pods)"))
			}
		}
		c := clusterOf(place)
		places = append(places, placeName(place)+": "+strings.Join(words, " ")+when(s.expired, " expired")+
			when(s.canary, " canary")+when(s.readOnly, " read-only")+when(s.trouble != "", " ("+string(s.trouble)+")")+
			when(w.drained[c], " drained")+when(w.dead[c], " dead")+when(w.isRemoved(place), " removed"))
	}
	return strings.Join(places, "; ") + when(w.longName, "; a name is too long") + when(w.noEgress, "; no egress")
}

func when(is bool, text string) string {
	if is {
		return text
	}
	return ""
}

// A drawer draws the steps of a round.
type drawer struct {
	*rand.Rand
	seed               uint64
	edits              int // the steps of tenants so far
	apexAt, longNameAt int // the steps of tenants that bring these
}

func newDrawer(seed uint64) *drawer {
	d := &drawer{Rand: rand.New(rand.NewPCG(seed, 0)), seed: seed}
	d.apexAt, d.longNameAt = 1+d.IntN(3), 1+d.IntN(3)
	return d
}

// next returns the world after one more step: either one event in a cluster, or one edit for each hostname. A step
// changes only one thing that matters to a hostname, so that the judge knows which worlds Fleetgate may have seen.
func (d *drawer) next(w world) world {
	if d.edits > 0 && d.IntN(5) < 2 {
		return d.event(w)
	}
	for host := range w.hosts {
		switch {
		case host >= plainHosts:
			// Each hostname has its own random numbers, so the size of a round changes no other history.
			own := &drawer{Rand: rand.New(rand.NewPCG(d.seed, uint64(host<<8|d.edits)))}
			own.editHidden(&w, host)
		case w.deployed[host]:
			d.edit(&w, host)
		case host == apexHost && d.edits != d.apexAt, host == lateHost && d.edits != d.longNameAt:
		default:
			d.deploy(&w, host)
		}
	}
	w.longName = d.edits == d.longNameAt || w.longName && d.IntN(2) == 0
	d.edits++
	return w
}

// event drains a cluster or ends its drain, kills a member cluster, or tries to remove one.
func (d *drawer) event(w world) world {
	for {
		c, kind := d.IntN(3), d.IntN(10)
		switch {
		case w.isRemoved(c):
			continue
		case kind < 6 && (w.drained[c] || !w.drained[(c+1)%3] || !w.drained[(c+2)%3]):
			w.drained[c] = !w.drained[c]
		case kind == 6 && c > 0 && w.dead == [3]bool{}:
			w.dead[c] = true
		case kind > 6 && c == removedPlace && !w.dead[c]:
			w.removed, w.drained[c] = true, false
		default:
			continue
		}
		return w
	}
}

// deploy gives a hostname the same routes and policy in all clusters, or in all but one of the member clusters. A
// hostname with a probe has only the path /, so that the probe represents all its requests.
func (d *drawer) deploy(w *world, host int) {
	routes := []pathSet{1 << rootPath, 1<<rootPath | 1<<apiPath, 1<<apiPath | 1<<docsPath}[d.IntN(3)]
	without := 1 + d.IntN(4)
	readOnly := host >= plainHosts && d.IntN(2) == 0
	if hasProbe(host) {
		routes = 1 << rootPath
	}
	for c := range 3 {
		if c != without && !w.dead[c] {
			w.sites[host][c] = site{paths: routes, readOnly: readOnly}
		}
	}
	w.deployed[host] = true
}

// edit changes one site of a hostname, in a cluster whose API server answers.
func (d *drawer) edit(w *world, host int) {
	for before := w.sites[host]; w.sites[host] == before; {
		place := d.IntN(placeCount)
		s := &w.sites[host][place]
		switch kind := d.IntN(10); {
		case w.dead[clusterOf(place)]:
		case place == strangersPlace:
			if kind < 4 {
				s.paths ^= 1<<len(paths) - 1
			}
		case s.paths == 0 && kind < 7, kind == 0:
			s.paths ^= 1 << previewPath
		case s.paths == 0:
			s.paths = before[d.IntN(3)].paths
		case kind < 5:
			s.paths ^= 1 << d.IntN(previewPath)
		case kind < 8:
			if path := d.IntN(len(paths)); s.paths.has(path) {
				s.noPods[serviceOf(path)] = !s.noPods[serviceOf(path)]
			}
		default:
			s.expired = !s.expired
		}
	}
}

// editHidden is deploy and edit for a hostname that also gets troubles, canaries and policies. A cluster that gets its
// routes late gets no policy with them.
func (d *drawer) editHidden(w *world, host int) {
	if !w.deployed[host] {
		d.deploy(w, host)
		return
	}
	for before := w.sites[host]; w.sites[host] == before; {
		c := d.IntN(3)
		s := &w.sites[host][c]
		switch kind := d.IntN(10); {
		case w.dead[c]:
		case s.paths == 0:
			s.paths = before[0].paths
		case kind < 6 && s.trouble != "":
			s.trouble = ""
		case kind < 5:
			s.trouble, s.recovers = troubles[d.IntN(len(troubles))], hasProbe(host)
		case kind == 6:
			s.readOnly = !s.readOnly
		case kind == 7:
			s.canary = !s.canary && s.paths.has(rootPath)
		case !hasProbe(host):
			d.edit(w, host)
		}
		for c := range 3 { // Fleetgate remembers the checks of deleted routes, and the judge does not.
			if before[c].paths != 0 && w.sites[host][c].paths == 0 {
				w.sites[host] = before
			}
		}
	}
}

// repairs returns the worlds through which the clusters get back to normal, one event at a time.
func repairs(w world) (steps []world) {
	for _, flag := range []*bool{&w.dead[1], &w.dead[2], &w.removed, &w.drained[0], &w.drained[1], &w.drained[2]} {
		if *flag {
			*flag = false
			steps = append(steps, w)
		}
	}
	return steps
}

// failingBackend returns a site without a probe, whose Service web fails the requests for a path at once.
func (w world) failingBackend() (host, place, path int, found bool) {
	for host := plainHosts; host < unprobedHosts; host++ {
		for place, s := range w.sites[host] {
			failsAtOnce := s.trouble == wrongPort || s.trouble == answers500
			for _, path := range []int{rootPath, docsPath} {
				if failsAtOnce && s.paths.has(path) && !s.noPods[serviceOf(path)] {
					return host, place, path, true
				}
			}
		}
	}
	return 0, 0, 0, false
}

// hostnamesOf returns the hostnames of a round. Only the apex is the same in all rounds.
func hostnamesOf(seed uint64, count int) []string {
	labels := []string{"*.any", "existing", "late", "one", "two"}
	for host := plainHosts; host < count; host++ {
		labels = append(labels, fmt.Sprint("h", host, when(hasProbe(host), "-probed")))
	}
	var hosts []string
	for _, label := range labels {
		hosts = append(hosts, fmt.Sprintf("%s-%d.%s", label, seed, zone))
	}
	return slices.Insert(hosts, apexHost, zone)
}
