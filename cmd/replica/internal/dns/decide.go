// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"slices"
)

// A candidate is a Gateway that may publish a hostname, and either has a route for it or is in its records.
type candidate struct {
	fleet     string
	addresses []string // addresses are the usable ones that it has now.
	published []string // published are those in the records.
	routed    bool     // routed means that it has a route for the hostname, or that this is unknown.
	ready     bool     // ready means that all its Envoys are connected, and run the route with a certificate.
	heard     bool     // heard means that some Envoy is connected.
	down      bool     // down means that it is known not to serve the hostname.
	drained   bool     // drained means that its cluster is drained completely.
}

// A rank orders the candidates for one type of record. Only those with the lowest rank are published.
type rank int

const (
	active        rank = iota // It serves as far as is known, and is not drained.
	drainedInside             // It is drained, and still in the records.
	drainedReady              // It is drained, and could return.
	failed                    // It is down, and still in the records.
	unusable
)

// offer returns the addresses of a type with which a candidate could be published. Adding one takes proof that it
// works, whereas keeping one takes none.
func (c candidate) offer(kind string) ([]string, rank) {
	inside := func(a string) bool { return slices.Contains(c.published, a) }
	addresses := slices.DeleteFunc(slices.Clone(c.addresses), func(a string) bool {
		return typeOf(a) != kind || !c.ready && !inside(a)
	})
	switch {
	case len(addresses) == 0 || !c.routed:
		return nil, unusable
	case c.down:
		return addresses, failed
	case !c.drained:
		return addresses, active
	case slices.ContainsFunc(addresses, inside):
		return addresses, drainedInside
	}
	return addresses, drainedReady
}

// decide returns the addresses that a hostname should have, by fleet. Candidates must be sorted by fleet. The result is
// the same if it is passed back as what is published, so a new leader changes nothing.
func decide(all []candidate, weighted bool) map[string][]string {
	out, rank4 := choose(all, typeA)
	v6, rank6 := choose(all, typeAAAA)
	for fleet, addresses := range v6 {
		out[fleet] = append(out[fleet], addresses...)
	}
	// A CNAME cannot stand beside other records (RFC 1034, 3.6.2).
	if names, best := choose(all, typeCNAME); best < min(rank4, rank6) {
		out = singleNames(all, names, weighted)
	}
	if len(out) > 0 || !slices.ContainsFunc(all, func(c candidate) bool { return c.routed }) {
		return out
	}
	for _, c := range all { // A route still has the hostname, so its last addresses stay.
		if len(c.published) > 0 {
			out[c.fleet] = c.published
		}
	}
	return out
}

// choose returns the best addresses of one type, and their rank. A drain does not leave a hostname to clusters that are
// all silent, since these may be gone.
func choose(all []candidate, kind string) (map[string][]string, rank) {
	best, relieved := unusable, false
	for _, c := range all {
		_, r := c.offer(kind)
		best, relieved = min(best, r), relieved || r == active && c.heard
	}
	out := map[string][]string{}
	for _, c := range all {
		if addresses, r := c.offer(kind); r == best && r != unusable || r == drainedInside && c.heard && !relieved {
			out[c.fleet] = addresses
		}
	}
	return out, best
}

// singleNames reduces the names of load balancers to what CNAME records can hold: one for each fleet with weights, and
// otherwise one in all. It prefers a fleet that is published already.
func singleNames(all []candidate, names map[string][]string, weighted bool) map[string][]string {
	out, first, settled := map[string][]string{}, "", false
	for _, c := range all {
		if names[c.fleet] == nil {
			continue
		}
		out[c.fleet] = names[c.fleet][:1]
		if inside := len(c.published) > 0; first == "" || inside && !settled {
			first, settled = c.fleet, inside
		}
	}
	if weighted {
		return out
	}
	return map[string][]string{first: out[first]}
}
