// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// OffersIn returns the offers of a member cluster's Gateways, by hostname and fleet. It covers the hostnames that have
// a route and for which wanted returns true. Its cost grows with the cluster's routes.
func (r *Reader) OffersIn(cluster string, wanted func(hostname string) bool) map[string]map[string]*Offer {
	uses := map[[2]string][]*Use{} // by hostname and fleet
	relevant := func(at assemble.Binding) bool { return IsPattern(at.Hostname) || wanted(at.Hostname) }
	for _, k := range r.State.ObjectsIn(cluster) {
		if k.Kind != record.KindRoute {
			continue
		}
		for _, u := range r.Uses(k, relevant) {
			at := [2]string{u.Hostname, u.Fleet}
			uses[at] = append(uses[at], u)
		}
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
				if a.Failure == nil {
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
