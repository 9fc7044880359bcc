// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"encoding/json"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/translate/smallset"
)

// routeIndex holds what the table needs to read exactly the routes that a change affects.
type routeIndex struct {
	reader *hostnames.Reader // the reader of the current round
	routes map[record.Key][]*host
	// patterns holds the routes with a wildcard or without hostnames, by fleet and hostname. They serve a more specific
	// hostname on the ports on which that hostname has no route. patternsOfRoute has the same uses by route.
	patterns        map[[2]string]map[record.Key]*hostnames.Use
	patternsOfRoute map[record.Key][]*hostnames.Use
	owners          map[record.Key]ownerVersion // by Gateway and ListenerSet
	emptyBackends   map[record.Key]bool         // the backends that lacked endpoints when they were last read
	nextValidity    time.Time                   // the earliest validityChange among owners; zero if there is none

	refusals      map[record.Key][]refusal           // by route
	refusedRoutes smallset.Index[string, record.Key] // by hostname
}

// A refusal says why a Gateway can never publish a hostname.
type refusal struct {
	hostname, fleet string
	verdict
}

// ownerVersion identifies what the routes of a Gateway or ListenerSet depend on, and no change of theirs reports.
type ownerVersion struct {
	certificates, access string
	listeners            uint64    // a hash of the listeners that have a hostname
	validityChange       time.Time // when one of the certificates next becomes valid or expires; zero if never
}

func newRouteIndex() routeIndex {
	return routeIndex{routes: map[record.Key][]*host{}, patterns: map[[2]string]map[record.Key]*hostnames.Use{},
		patternsOfRoute: map[record.Key][]*hostnames.Use{}, owners: map[record.Key]ownerVersion{},
		emptyBackends: map[record.Key]bool{}, refusals: map[record.Key][]refusal{},
		refusedRoutes: smallset.Index[string, record.Key]{}}
}

// readRecords reads the routes that changed records affect, each route once.
func (t *table) readRecords(keys map[record.Key]bool) {
	t.reader = t.source.newReader(t.now)
	t.reader.FoundEmpty = func(backend record.Key) { t.emptyBackends[backend] = true }
	if !t.nextValidity.IsZero() && t.now.After(t.nextValidity) {
		t.nextValidity = time.Time{}
		for k := range t.owners {
			keys[k] = true
		}
	}
	routes, changedOwners := map[record.Key]bool{}, map[string]bool{}
	for k := range keys {
		affected := []record.Key{k}
		switch k.Kind {
		case record.KindRoute:
		case record.KindGateway, record.KindListenerSet:
			before := t.owners[k]
			affected = t.readOwner(k)
			if t.owners[k] != before {
				changedOwners[k.Cluster] = true
			}
		case record.KindBackend:
			affected = t.readBackend(k)
		default:
			continue
		}
		for _, route := range affected {
			routes[route] = true
		}
	}
	for k := range routes {
		t.readRoute(k)
	}
	t.forgetStandIns(changedOwners)
}

// readOwner returns the routes of a Gateway or ListenerSet if its certificates or AccessPolicies have changed.
func (t *table) readOwner(k record.Key) (routes []record.Key) {
	state, before := t.reader.State, t.owners[k]
	served, _ := state.InEffect("", k)
	next, known := ownerVersion{access: record.AsGateway(served.Value).Access}, before.certificates
	if f := record.AsGateway(served.Value).Frontend; f != nil {
		text, _ := json.Marshal(f) // It was read from JSON.
		next.access += string(text)
	}
	if next.access != before.access || !before.validityChange.IsZero() && t.now.After(before.validityChange) {
		known = "outdated"
	}
	next.certificates, routes = state.Recertified(k, known)
	if next.certificates == known {
		next.validityChange = before.validityChange
	} else if next.certificates != "" {
		next.validityChange = nextValidityChange(t.reader.Listeners(k), t.now)
	}
	for _, l := range problems.DeclaredListeners(state, k) {
		if l.Hostname != "" {
			next.listeners += maphash.String(hashSeed, fmt.Sprint(l.Port, " ", l.Hostname))
		}
	}
	t.owners[k], t.nextValidity = next, earliest(t.nextValidity, next.validityChange)
	if next == (ownerVersion{}) {
		delete(t.owners, k)
	}
	return routes
}

func nextValidityChange(listeners []problems.Listener, now time.Time) (next time.Time) {
	for _, l := range listeners {
		for _, c := range l.Expiring() {
			for _, at := range []time.Time{c.From, c.Until} {
				if !at.Before(now) {
					next = earliest(next, at)
				}
			}
		}
	}
	return next
}

// earliest returns the earlier of two times, where the zero time means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// readBackend returns the routes that depend on a backend, if it lacks endpoints or has lacked them so far.
func (t *table) readBackend(k record.Key) []record.Key {
	if !t.emptyBackends[k] && !explain.LacksEndpoints(t.reader.State, k) {
		return nil
	}
	delete(t.emptyBackends, k) // Reading the routes adds it again if it is still empty.
	if k.Role() != record.RoleServer && k.Role() != record.RoleForward {
		return t.reader.State.AllRoutesTo(k)
	}
	// An authorization server or a firewall may check all requests of a listener.
	return slices.DeleteFunc(slices.AppendSeq(slices.Collect(maps.Keys(t.routes)), maps.Keys(t.patternsOfRoute)),
		func(route record.Key) bool { return route.Cluster != k.Cluster })
}

func (t *table) readRoute(k record.Key) {
	for _, r := range t.refusals[k] {
		t.refusedRoutes.Remove(r.hostname, k)
	}
	delete(t.refusals, k)
	next := map[*host][]assemble.DNSHost{}
	for _, l := range t.source.routeHosts(k) {
		switch v := t.checkHostname(l.Fleet, l.Name); v {
		case verdict{}:
			h := t.host(l.Name)
			next[h] = append(next[h], l)
		case verdictDomainNotConfigured:
		default:
			t.refusedRoutes.Add(l.Name, k)
			t.refusals[k] = append(t.refusals[k], refusal{l.Name, l.Fleet, v})
		}
	}
	uses := t.reader.UsesInDNS([]record.Key{k}, func(string) bool { return true })
	t.setPatterns(k, uses)
	for _, h := range t.routes[k] {
		if next[h] == nil {
			h.forgetOffers(h.routes[k].listeners)
			delete(h.routes, k)
			t.dirtyHosts[h] = true
			if h.object != nil {
				t.delayWrite(h, t.now.Add(routeLossWriteDelay))
				t.delayWritesBelow(h, t.delayedUntil[h])
			}
		}
	}
	delete(t.routes, k)
	for h, listeners := range next {
		t.routes[k] = append(t.routes[k], h)
		t.bind(h, k, listeners, slices.DeleteFunc(slices.Clone(uses), func(u *hostnames.Use) bool {
			return u.Hostname != h.name
		}))
	}
}

// bind stores how a route uses a hostname, and marks the hostname if that may change a decision.
func (t *table) bind(h *host, route record.Key, listeners []assemble.DNSHost, uses []*hostnames.Use) {
	before := h.routes[route]
	next := routeBinding{listeners, before.requiredIndex, uses}
	if !slices.Equal(before.listeners, listeners) {
		next.requiredIndex = t.source.servedIndex()
	}
	h.routes[route] = next
	// The version that Envoys must run matters only to a Gateway with an address that has yet to enter.
	isSettled := func(old, l assemble.DNSHost) bool {
		g := t.gateways[l.Fleet]
		old.Index = l.Index
		return old == l && g != nil && len(g.addresses) > 0 && slices.Equal(g.addresses, h.published[l.Fleet])
	}
	if slices.EqualFunc(before.listeners, listeners, isSettled) &&
		slices.EqualFunc(before.uses, uses, (*hostnames.Use).Equal) {
		return
	}
	h.forgetOffers(before.listeners)
	h.forgetOffers(listeners)
	t.dirtyHosts[h] = true
}

func (h *host) forgetOffers(of []assemble.DNSHost) {
	for _, l := range of {
		delete(h.offers, l.Fleet)
	}
}

// setPatterns stores those uses of a route that have a wildcard or no hostname. If they have changed, it marks the
// hostnames below them.
func (t *table) setPatterns(k record.Key, uses []*hostnames.Use) {
	before := t.patternsOfRoute[k]
	after := slices.DeleteFunc(slices.Clone(uses), func(u *hostnames.Use) bool {
		return !hostnames.IsPattern(u.Hostname)
	})
	if slices.EqualFunc(before, after, (*hostnames.Use).Equal) {
		return
	}
	delete(t.patternsOfRoute, k)
	for _, u := range before {
		at := [2]string{u.Fleet, u.Hostname}
		delete(t.patterns[at], k)
		if len(t.patterns[at]) == 0 {
			delete(t.patterns, at)
		}
	}
	for _, u := range after {
		at := [2]string{u.Fleet, u.Hostname}
		if t.patterns[at] == nil {
			t.patterns[at] = map[record.Key]*hostnames.Use{}
		}
		t.patterns[at][k], t.patternsOfRoute[k] = u, after
	}
	for _, u := range slices.Concat(before, after) {
		if g := t.gateways[u.Fleet]; g != nil {
			g.changedPatterns = append(g.changedPatterns, u.Hostname)
		}
	}
}

// forgetOffersBelowPatterns marks the hostnames of a Gateway that a changed wildcard route may serve.
func (t *table) forgetOffersBelowPatterns(fleet string, g *gateway) {
	slices.Sort(g.changedPatterns)
	for _, pattern := range slices.Compact(g.changedPatterns) {
		for h := range g.hosts {
			if strings.HasSuffix(h.name, strings.TrimPrefix(pattern, "*")) {
				delete(h.offers, fleet)
				t.dirtyHosts[h] = true
			}
		}
	}
	g.changedPatterns = nil
}

// offerOf returns what a Gateway answers for a hostname. The last argument lists the Gateway's routes for it.
func (t *table) offerOf(h *host, fleet string, own []*hostnames.Use) *hostnames.Offer {
	if known := h.offers[fleet]; known != nil {
		return known
	}
	offer := t.reader.Offer(h.name, func(name string) []*hostnames.Use {
		if name == h.name {
			return own
		}
		return slices.Collect(maps.Values(t.patterns[[2]string{fleet, name}]))
	})
	for _, other := range h.offers { // Most Gateways have the same offer, so they share its memory.
		if offer.Failures() == 0 && offer.IsLike(other) {
			offer = other
			break
		}
	}
	h.offers[fleet] = offer
	return offer
}
