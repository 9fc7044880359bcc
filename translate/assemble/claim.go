package assemble

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Two routes may match the same requests of one hostname. The Gateway API gives these requests to the older route, but
// defines no condition that tells the owner of the other route why it gets no requests. So each match of a virtual host
// records whether another route with exactly the same match precedes it, and the route's status reports that. Matches
// that merely overlap are no conflict: that is how routes share a hostname.

// claims returns the claims of the host's matches that were added or removed. Only for these can the winning route have
// changed.
func (h *host) claims() map[uint64]*item {
	out := make(map[uint64]*item, len(h.added))
	for _, it := range h.added {
		out[it.claim.Sum] = nil
	}
	if len(h.removed) > 0 {
		for _, it := range h.items {
			if h.removed[it.route] {
				out[it.claim.Sum] = nil
			}
		}
	}
	return out
}

// findWinners finds the first route for each of the given claims. It returns the routes whose overruling route changed.
func (h *host) findWinners(first map[uint64]*item) (changed []record.Key) {
	for _, it := range h.items {
		winner, asked := first[it.claim.Sum]
		if !asked {
			continue
		}
		if winner == nil && !it.claim.Part && !it.left {
			first[it.claim.Sum] = it
		}
		before := it.overruledBy
		if winner != it.winner && len(it.route.route.Policies) > 0 { // their statuses depend on the winner's
			changed = append(changed, it.route.key)
		}
		if it.winner, it.overruledBy = winner, nil; winner != nil && winner.route.key != it.route.key {
			it.overruledBy = winner.route
		}
		if (before == nil) != (it.overruledBy == nil) || before != nil && before.key != it.overruledBy.key {
			changed = append(changed, it.route.key)
		}
	}
	return changed
}

// maxListedPlaces is the maximum number of places that a message about overruling routes lists.
const maxListedPlaces = 5

// place is a location where a route should be served: a match in a virtual host, or a stream.
type place struct {
	name        string
	overruledBy *served // the route that is served there instead, nil = none
	rule        int     // of the route itself
	winner      *item   // the match that takes its requests, of any route; nil = none, or it is a stream
}

// in reports whether a policy of the route applies to a place.
func (p place) in(a record.Attached) bool { return slices.Contains(a.Rules, p.rule) }

// takenBy returns the route and the rule that get the requests of a place instead, nil = none.
func (p place) takenBy() (*served, int) {
	if p.winner != nil {
		return p.winner.route, p.winner.rule
	}
	return p.overruledBy, 0
}

// overruled describes the routes that are served instead of a route where it is bound, and reports whether it is
// overruled everywhere.
func (g *gateway) overruled(k record.Key, bindings []binding) (by string, everywhere bool) {
	var winners []string
	places, lost := 0, 0
	for _, b := range bindings {
		for _, p := range g.places(k, b) {
			places++
			if p.overruledBy == nil {
				continue
			}
			lost++
			o := p.overruledBy.route.Object
			winner := fmt.Sprintf("%s %s/%s at %s", o.Kind, o.Namespace, o.Name, p.name)
			if !slices.Contains(winners, winner) {
				winners = append(winners, winner)
			}
		}
	}
	if lost == 0 {
		return "", false
	}
	if more := len(winners) - maxListedPlaces; more > 0 {
		winners = append(winners[:maxListedPlaces], fmt.Sprintf("others at %d more places", more))
	}
	remedy := "delete that route, or attach this one elsewhere"
	if len(bindings[0].configs) > 0 {
		remedy = "delete that rule, or give this route other matches or hostnames"
	}
	return "another route takes precedence: " + strings.Join(winners, ", ") + "; " + remedy, lost == places
}

// places returns the places of one binding of a route.
func (g *gateway) places(k record.Key, b binding) (out []place) {
	if len(b.configs) == 0 {
		p := place{name: b.place()}
		if st := g.streams[g.streamName(b.listener, b.domain)]; st != nil {
			if w := st.winner(); w != nil && w.key != k {
				p.overruledBy = w
			}
		}
		return []place{p}
	}
	m := b.configs[0].members[k] // all of them agree
	if m == nil {
		return nil
	}
	for i, domain := range m.hosts {
		if domain != b.domain {
			continue
		}
		for _, it := range m.items[i] {
			out = append(out, place{fmt.Sprintf("%s (rule %d)", b.place(), it.rule), it.overruledBy, it.rule,
				it.winner})
		}
	}
	return out
}

// place describes the location of a binding for a status message.
func (b binding) place() string {
	switch {
	case b.domain == "*":
	case len(b.configs) > 0:
		return fmt.Sprintf("listener %q for host %s", b.listener.Name, b.domain)
	case b.listener.tls():
		return fmt.Sprintf("listener %q for server name %s", b.listener.Name, b.domain)
	}
	return fmt.Sprintf("listener %q", b.listener.Name)
}
