// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
)

var seeds = flag.Uint64("histories", 100, "number of random histories")

var (
	someClusters  = []string{"prod-a", "prod-b", "prod-c"}
	someHostnames = []string{www, "api.example.com", "shop.example.com", anyHost}
)

// history changes a world at random, and judges its records by a plain reading of the manual.
type history struct {
	*world
	random *rand.Rand
	routed map[[2]string]uint64 // routed has the index at which a cluster got its route for a hostname.
	owners map[string]string    // owners has the cluster of each address.
}

func TestHistories(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := &history{newWorld(t, "", "", ""), rand.New(rand.NewPCG(seed, 0)), map[[2]string]uint64{},
				map[string]string{}}
			h.settings.weighted = seed%3 == 0
			for _, cluster := range someClusters {
				h.readdress(cluster)
			}
			for step := range 200 {
				h.change()
				h.rounds(h.random.IntN(8))
				if step%20 == 19 {
					h.checkAtRest()
				}
			}
		})
	}
}

func (h *history) readdress(cluster string) {
	var all []string
	forms := []string{"", "192.0.2.N", "192.0.2.N", "192.0.2.N 2001:db8::N", "2001:db8::N", "lbN.test", "aN.test bN.test"}
	for _, form := range strings.Fields(forms[h.random.IntN(len(forms))]) {
		address := strings.ReplaceAll(form, "N", fmt.Sprint(len(h.owners)+1))
		all, h.owners[address] = append(all, address), cluster
	}
	h.sites[cluster].addresses = usableAddresses(all)
}

func (h *history) change() {
	cluster, hostname := someClusters[h.random.IntN(3)], someHostnames[h.random.IntN(4)]
	s, fails, id := h.sites[cluster], h.random.IntN(3) == 0, [2]string{cluster, hostname}
	switch h.random.IntN(13) {
	case 0:
		h.drain(cluster, []int{0, 40, 100}[h.random.IntN(3)])
	case 1:
		s.hasEnvoy = !fails
	case 2:
		s.down = fails
	case 3:
		s.lags = fails
	case 4:
		s.routesComplete = !fails
	case 5:
		h.readdress(cluster)
	case 6:
		h.elect()
	case 7:
		h.refuses = fails
	case 8:
		h.unanswered = fails
	case 9:
		h.commit(h.route(cluster, hostname))
		delete(h.routed, id)
	default:
		h.commit(h.route(cluster, hostname, hostname))
		if h.routed[id] == 0 {
			h.routed[id] = h.index
		}
	}
}

func (h *history) addresses(hostname string) (out []string) {
	for _, target := range h.targets(hostname) {
		out = append(out, strings.Split(target, "*")[0])
	}
	return out
}

// has reports whether a cluster has a route for a hostname, and may publish it.
func (h *history) has(cluster, hostname string) bool {
	return h.routed[[2]string{cluster, hostname}] > 0 &&
		(cluster == "prod-a" || slices.Contains(someHostnames[:2], hostname))
}

func (h *history) rounds(n int) {
	for range n {
		before, borrowed := map[string][]string{}, map[string]bool{}
		for _, hostname := range someHostnames {
			before[hostname], borrowed[hostname] = h.addresses(hostname), h.borrows(hostname)
		}
		h.run(endpoint.RoundInterval)
		for _, hostname := range someHostnames {
			proven := before[hostname]
			if len(proven) == 0 {
				proven = before[anyHost] // Clients have had these addresses so far.
			}
			h.checkEntries(hostname, proven, h.addresses(hostname))
			h.checkRemovals(hostname, before[hostname], h.addresses(hostname), borrowed[hostname])
		}
	}
}

func (h *history) borrows(hostname string) bool {
	o := h.stored[endpoint.Name(hostname)]
	return o != nil && o.Borrows
}

func (h *history) checkEntries(hostname string, before, after []string) {
	for _, a := range after {
		cluster := h.owners[a]
		s := h.sites[cluster]
		routed := hostname
		wasIn := slices.ContainsFunc(before, func(b string) bool { return h.owners[b] == cluster })
		if !h.has(cluster, hostname) && (wasIn || h.borrows(hostname)) {
			routed = anyHost
		}
		proven := h.has(cluster, routed) && s.hasEnvoy && !s.down && s.runningIndex >= h.routed[[2]string{cluster, routed}]
		if !slices.Contains(before, a) && (!proven || !slices.Contains(s.addresses, a)) {
			h.t.Fatalf("%s: %s of %s has entered %v without proof: %+v", hostname, a, cluster, before, s)
		}
	}
	if hasType(after, typeCNAME) &&
		(hasType(after, typeA) || hasType(after, typeAAAA) || len(after) > 1 && !h.settings.weighted) {
		h.t.Fatalf("%s: a CNAME is not alone: %v", hostname, after)
	}
}

func (h *history) checkRemovals(hostname string, before, after []string, borrowed bool) {
	for _, a := range before {
		s := h.sites[h.owners[a]]
		stillThere := !s.routesComplete || h.has(h.owners[a], hostname) && slices.Contains(s.addresses, a)
		// A stand-in that is down or silent does not hold up a takeover, even if its routes are unknown.
		stillThere = stillThere && (!borrowed || h.has(h.owners[a], hostname) || s.hasEnvoy && !s.down)
		switch {
		case slices.Contains(after, a):
		case len(after) == 0 && slices.ContainsFunc(someClusters, func(c string) bool { return h.has(c, hostname) }):
			h.t.Fatalf("%s has lost its last address, %s", hostname, a)
		case !stillThere, recordType(a) == typeCNAME && len(after) > 0 && !hasType(after, typeCNAME):
		case !s.down && s.drainedPercent < 100:
			h.t.Fatalf("%s: %s has left for no reason: %+v", hostname, a, s)
		case s.down && recordType(a) == typeAAAA && len(after) > 0:
		case !hasType(after, recordType(a)) && !hasType(after, typeCNAME):
			h.t.Fatalf("%s has lost %s, the last of its family", hostname, a)
		}
	}
}

// checkAtRest checks that the records are complete, that a new leader agrees, and that edits are undone.
func (h *history) checkAtRest() {
	h.refuses, h.unanswered = false, false
	h.rounds(30)
	for _, hostname := range someHostnames {
		h.checkComplete(hostname, h.addresses(hostname))
	}
	h.writes = 0
	h.elect()
	h.rounds(2)
	if h.writes != 0 {
		h.t.Fatalf("a new leader wrote %d objects", h.writes)
	}
	isRouted := slices.ContainsFunc(someClusters, func(c string) bool { return h.has(c, www) })
	// Without a route, the clients of a borrowed record belong to the wildcard, so an operator may delete it.
	if before := h.stored[endpoint.Name(www)]; before != nil && !h.isUnused(www) && (isRouted || !before.Borrows) {
		h.store(www, []*endpoint.Object{nil, {}}[h.random.IntN(2)])
		h.run(endpoint.RoundInterval)
		if after := h.stored[endpoint.Name(www)]; !sameDNSEndpoint(before, after) {
			h.t.Fatalf("after an edit, %+v became %+v", before, after)
		}
	}
}

// isUnused reports whether a hostname's records only wait for their deletion.
func (h *history) isUnused(hostname string) bool {
	_, unused := h.table.unused[h.table.hosts[endpoint.Name(hostname)]]
	return unused
}

func (h *history) checkComplete(hostname string, got []string) {
	if (got == nil && h.addresses(anyHost) != nil || h.borrows(hostname)) &&
		slices.ContainsFunc(someClusters, func(c string) bool { return !h.sites[c].routesComplete }) {
		return // A takeover from the wildcard waits until the routes are known.
	}
	var healthy []string
	wanted := false
	for cluster, s := range h.sites {
		wanted = wanted || h.has(cluster, hostname) || !s.routesComplete
		if h.has(cluster, hostname) && s.routesComplete && s.hasEnvoy && !s.lags && !s.down && s.drainedPercent < 100 {
			healthy = append(healthy, s.addresses...)
		}
	}
	// A CNAME cannot join IP addresses, so the hostname may stay with its wildcard if a competing Gateway has some.
	wildcard := h.addresses(anyHost)
	isBlocked := len(wildcard) > 0 && slices.ContainsFunc(slices.Concat(wildcard, healthy), func(a string) bool {
		return recordType(a) != typeCNAME
	})
	// A Gateway that lags keeps its CNAME. Its clients get the same name from the wildcard as from a record of their own.
	isKept := slices.ContainsFunc(wildcard, func(a string) bool {
		s := h.sites[h.owners[a]]
		return h.has(h.owners[a], hostname) && s.lags && !s.down && s.drainedPercent < 100
	})
	for _, a := range healthy {
		resolves := len(got) > 0 || isBlocked || isKept
		if !resolves || recordType(a) != typeCNAME && !slices.Contains(got, a) {
			h.t.Fatalf("%s lacks %s: %v", hostname, a, got)
		}
	}
	for _, a := range got {
		s := h.sites[h.owners[a]]
		due := s.down || s.drainedPercent == 100 || s.routesComplete && !h.has(h.owners[a], hostname)
		if !wanted && !h.isUnused(hostname) || due && hasType(healthy, recordType(a)) {
			h.t.Fatalf("%s still has %s: %+v", hostname, a, s)
		}
	}
}
