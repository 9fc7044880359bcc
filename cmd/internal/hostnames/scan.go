// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// OffersIn returns the offers of a member cluster's Gateways, by hostname and fleet. It covers the hostnames that have
// a route and for which wanted returns true. Its cost grows with the cluster's routes.
func (r *Reader) OffersIn(cluster string, wanted func(hostname string) bool) map[string]map[string]*Offer {
	return Offers(r.usesOf(r.State.ObjectsIn(cluster), func(at assemble.Binding) bool {
		return IsPattern(at.Hostname) || wanted(at.Hostname)
	}), wanted)
}

// UsesInDNS returns what some routes answer on the Gateways that take part in DNS, as far as it concerns the hostnames
// for which wanted returns true. It skips the keys that are not routes.
func (r *Reader) UsesInDNS(routes []record.Key, wanted func(hostname string) bool) []*Use {
	return r.usesOf(routes, func(at assemble.Binding) bool {
		return (IsPattern(at.Hostname) || wanted(at.Hostname)) && TakesPartInDNS(r.State, at.Gateway)
	})
}

// TakesPartInDNS reports whether a Gateway asks for its hostnames to be published.
func TakesPartInDNS(state *assemble.State, gateway record.Key) bool {
	served, _ := state.InEffect("", gateway)
	return record.AsGateway(served.Value).DNS
}

func (r *Reader) usesOf(routes []record.Key, wanted func(assemble.Binding) bool) (out []*Use) {
	for _, k := range routes {
		if k.Kind == record.KindRoute {
			out = append(out, r.Uses(k, wanted)...)
		}
	}
	return out
}

// RoutesFor returns the sorted routes of all clusters that have a wanted hostname, or a wildcard, or no hostname.
func RoutesFor(state *assemble.State, wanted func(hostname string) bool) (out []record.Key) {
	for k, hostname := range state.Hostnames() {
		if k.Kind == record.KindRoute && (IsPattern(hostname) || wanted(hostname)) {
			out = append(out, k)
		}
	}
	slices.SortFunc(out, record.Key.Compare)
	return slices.Compact(out)
}

// Offers groups uses into offers, by hostname and fleet, for the hostnames for which wanted returns true.
func Offers(all []*Use, wanted func(hostname string) bool) map[string]map[string]*Offer {
	uses := map[[2]string][]*Use{} // by hostname and fleet
	for _, u := range all {
		at := [2]string{u.Hostname, u.Fleet}
		uses[at] = append(uses[at], u)
	}
	out := map[string]map[string]*Offer{}
	for at := range uses {
		hostname, fleet := at[0], at[1]
		if !wanted(hostname) {
			continue
		}
		if out[hostname] == nil {
			out[hostname] = map[string]*Offer{}
		}
		out[hostname][fleet] = NewOffer(hostname, func(name string) []*Use { return uses[[2]string{name, fleet}] })
	}
	return out
}

// IsPattern reports whether a hostname stands for others: it is a wildcard, or empty.
func IsPattern(hostname string) bool { return hostname == "" || hostname[0] == '*' }

// OnlyIn returns the hostnames with requests that work in a member cluster, and in none of the other given clusters.
// Each has a phrase that says which requests those are, or "" if no other cluster has a route for the hostname.
func (r *Reader) OnlyIn(cluster string, others []string) map[string]string {
	left, why := map[string][]Match{}, map[string]string{}
	for hostname, offers := range r.OffersIn(cluster, func(string) bool { return true }) {
		for _, fleet := range slices.Sorted(maps.Keys(offers)) {
			for _, a := range offers[fleet].Answers() {
				// A wildcard without a certificate still serves the names that have their own.
				if a.Failure == nil || IsPattern(hostname) && a.LacksCertificate() {
					left[hostname] = append(left[hostname], a.Match)
				}
			}
		}
	}
	for i := 0; i < len(others) && len(left) > 0; i++ {
		for hostname, offers := range r.OffersIn(others[i], func(hostname string) bool { return left[hostname] != nil }) {
			for _, fleet := range slices.Sorted(maps.Keys(offers)) {
				left[hostname] = slices.DeleteFunc(left[hostname], offers[fleet].Works)
				if len(left[hostname]) == 0 {
					delete(left, hostname)
					break
				}
				why[hostname] = fmt.Sprintf("Gateway %s %s", fleet, offers[fleet].GapFor(left[hostname][0]))
			}
		}
	}
	out := make(map[string]string, len(left))
	for hostname := range left {
		out[cmp.Or(hostname, "*")] = why[hostname]
	}
	return out
}

// ListSome joins the first few items of a list, and counts the others.
func ListSome(items []string) string {
	const maxListed = 5
	if more := len(items) - maxListed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:maxListed], ", "), more)
	}
	return strings.Join(items, ", ")
}

// Users returns, for each wanted backend, the sorted hostnames of a fleet that need it. "*" means any hostname.
func Users(state *assemble.State, fleet string, wanted func(traffic.Key) bool) map[traffic.Key][]string {
	r, out, gateway := &Reader{State: state}, map[traffic.Key][]string{}, GatewayOf(fleet)
	for _, route := range state.RoutesOf(gateway) {
		if !slices.ContainsFunc(state.BackendsOf(route), func(k record.Key) bool { return wanted(TrafficKey(k)) }) {
			continue
		}
		_, verdicts := r.Served(route, fleet)
		for _, backend := range Needs(verdicts) {
			for _, at := range state.Bindings(route) {
				if key := TrafficKey(backend); at.Gateway == gateway && wanted(key) {
					out[key] = append(out[key], cmp.Or(at.Hostname, "*"))
				}
			}
		}
	}
	for key, names := range out {
		out[key] = slices.Compact(slices.Sorted(slices.Values(names)))
	}
	return out
}
