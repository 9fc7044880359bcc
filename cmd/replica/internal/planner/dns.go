// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxPredictedHostnames limits the hostnames whose DNS records a plan predicts. A plan has no room for more notes.
const maxPredictedHostnames = 50

const annotationDNS = "fleetgate.io/dns"

// hasSameDNSAnnotations compares the annotations of a Gateway or a route that begin with annotationDNS.
func hasSameDNSAnnotations(a, b event.Object) bool {
	return !slices.ContainsFunc([]string{"", "-probe", "-may-differ"}, func(suffix string) bool {
		return a.GetAnnotations()[annotationDNS+suffix] != b.GetAnnotations()[annotationDNS+suffix]
	})
}

func (c *comparison) readerOf(s *assemble.State, now time.Time) *hostnames.Reader {
	return &hostnames.Reader{State: s, Certificates: problems.ServedCertificates(s, c.Decrypt), Now: now}
}

// findUncheckedGateways adds a loss for each changed Gateway that would lack a check that the hostname's other Gateways
// have. Such a Gateway would stay out of DNS, but anyone who knows its address could still use it.
func (c *comparison) findUncheckedGateways(hostname string, before, after map[string]*hostnames.Offer) {
	for _, fleet := range slices.Sorted(maps.Keys(after)) {
		others := maps.Clone(after)
		delete(others, fleet)
		offers := slices.Collect(maps.Values(others))
		if lacks := after[fleet].FirstUnchecked(offers...); lacks != "" &&
			(before[fleet] == nil || before[fleet].FirstUnchecked(offers...) == "") {
			c.result.Protection.Add(plan.Loss{Route: "Gateway " + fleet,
				Lost: lacks + ", which " + hostname + " has at its other Gateways"})
		}
	}
}

// noteDNS says how the change would affect the DNS records of hostnames.
func (c *comparison) noteDNS(now time.Time) {
	if c.PredictDNS == nil {
		return
	}
	reader := func(s *assemble.State) *hostnames.Reader { return c.readerOf(s, now) }
	every := func(string) bool { return true }
	routes := slices.Concat(c.before.ObjectsIn(c.result.Cluster), c.after.ObjectsIn(c.result.Cluster))
	slices.SortFunc(routes, record.Key.Compare)
	routes = slices.Compact(routes)
	planned := reader(c.after.State).UsesInDNS(routes, every)
	before := hostnames.Offers(reader(c.before.State).UsesInDNS(routes, every), every)
	after := hostnames.Offers(planned, every)
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return name == "" || maps.EqualFunc(before[name], after[name], (*hostnames.Offer).IsLike)
	})
	if len(names) == 0 {
		return
	}
	// The snapshots may hold only a part of the cluster, so take all other routes from the live state.
	withParents := map[string]bool{}
	for _, name := range names {
		for ; name != ""; _, name, _ = strings.Cut(name, ".") {
			withParents[name] = true
		}
	}
	wanted := func(name string) bool { return withParents[name] }
	ofLive := reader(c.State)
	live := ofLive.UsesInDNS(hostnames.RoutesFor(c.State, wanted), wanted)
	before = hostnames.Offers(live, wanted)
	planned = append(slices.DeleteFunc(live, func(u *hostnames.Use) bool {
		_, replaced := slices.BinarySearchFunc(routes, u.Route, record.Key.Compare)
		return replaced
	}), planned...)
	after = hostnames.Offers(planned, wanted)
	ofWildcards := hostnames.Offers(planned, hostnames.IsPattern)
	hasRecord := func(name string) bool { return after[name] != nil || ofWildcards[name] != nil }
	for _, name := range names {
		c.findUncheckedGateways(name, before[name], after[name])
	}
	for _, name := range names[:min(len(names), maxPredictedHostnames)] {
		if hiding := hostnames.FindHiding(name, hasRecord); hiding != nil && before[name] == nil {
			c.addNote("DNS of %s: %s", name, hiding)
		}
		wildcard := wildcardOffers(ofLive, name, planned, after[name])
		for _, text := range c.PredictDNS(name, before[name], after[name], wildcard) {
			c.addNote("DNS of %s: %s", name, text)
		}
	}
}

// wildcardOffers returns, by fleet, the offers for the closest wildcard above a hostname. It leaves out the Gateways in
// own, which have routes for the hostname itself.
func wildcardOffers(r *hostnames.Reader, hostname string, uses []*hostnames.Use,
	own map[string]*hostnames.Offer) map[string]*hostnames.Offer {
	for name := range hostnames.Wildcards(hostname) {
		var narrowed []*hostnames.Use
		for _, u := range uses {
			if u.Hostname == name {
				narrowed = append(narrowed, r.Narrow(u, hostname))
			}
		}
		if out := hostnames.Offers(narrowed, hostnames.IsPattern)[name]; out != nil {
			maps.DeleteFunc(out, func(fleet string, _ *hostnames.Offer) bool { return own[fleet] != nil })
			return out
		}
	}
	return nil
}
