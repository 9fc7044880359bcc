package assemble

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// The global policies of a Gateway form one xDS Extension resource, which the Gateway's HTTP connection managers run as
// their first filter. So a change to the policies changes no RouteConfiguration, except on the HTTPS listeners of
// ListenerSets (see envoy.RunGlobalFilter). TCP and TLS listeners enforce only the policies' lists of allowed and
// denied client addresses.

// globals are the global policies of a Gateway.
type globals struct {
	policies []*record.GlobalPolicy // in the order in which requests pass them
	// incomplete means that some global policy cannot be read. No Extension is served then, so running proxies keep
	// their current Extension, and new proxies wait.
	incomplete bool
	counted    bool              // Envoy counts the requests of each policy: see countedFilters.
	addresses  []globalAddresses // of the policies that have address lists, in the same order

	extension, routeConfig []byte // see envoy.GlobalConfigs
	version                string // hash of extension

	clusters []string // the names of the Envoy clusters that extension calls
}

// afterGlobalFilter delays a RouteConfiguration that embeds the global policies' filters until the proxy has accepted
// the same filters in the Extension. If the proxy first rejected them as a part of the RouteConfiguration, the tenants'
// routes would be blamed.
var afterGlobalFilter = &resource.After{Extension: envoy.GlobalFilter}

// hasGlobalsInRoutes reports whether the RouteConfiguration of a listener carries the global policies.
func (l *listener) hasGlobalsInRoutes() bool { return l.set != nil && l.Protocol == protocolHTTPS }

// markGlobal marks the fleets and statuses that may be affected by a change to a global rollout or to a cluster's
// labels. next is nil for a deletion.
func (s *State) markGlobal(k record.Key, next *entry, w *work) {
	delete(s.globals, k)
	if next != nil && k.Kind == record.KindGlobal {
		s.globals[k] = struct{}{}
	}
	if r := liveAs[record.GlobalRollout](next); r != nil && s.entries[r.Source] != nil {
		w.status[r.Source] = struct{}{}
	}
	for g := range s.fleets {
		if k.Kind == record.KindGlobal || k.Name == g.Cluster {
			w.fleet(g)
		}
	}
}

func (s *State) clusterLabelsEntry(cluster string) *entry {
	return s.entries[record.Key{Kind: record.KindCluster, Name: cluster}]
}

// selectableWithoutLabels returns the attributes by which global policies select a Gateway, except for the Gateway's
// own labels.
func (s *State) selectableWithoutLabels(gateway record.Key) Selectable {
	out := Selectable{Cluster: gateway.Cluster,
		Fleet: record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)}
	if c := liveAs[record.ClusterLabels](s.clusterLabelsEntry(gateway.Cluster)); c != nil {
		out.ClusterLabels = c.Labels
	}
	return out
}

func (s *State) selectionAttributesOf(g *gateway) Selectable {
	out := s.selectableWithoutLabels(g.key)
	out.Labels, out.labelsKnown = [2]map[string]string{g.record.Labels, g.record.Labels}, true
	if newest := s.entries[g.key].cur; newest.err == nil {
		out.Labels[0] = newest.value.(*record.Gateway).Labels
	}
	return out
}

// globalsOf returns the global policies of a Gateway, without their marshalled forms.
func (s *State) globalsOf(g *gateway) (out globals) {
	out.counted = g.applies(format.RolloutBrakes)
	trials := map[*record.GlobalPolicy]*record.Addresses{}
	for k := range s.globals {
		if r := liveAs[record.GlobalRollout](s.entries[k]); r == nil {
			out.incomplete = true
		} else if p := r.VersionOf(g.key.Cluster, g.fleet); s.selectionAttributesOf(g).IsSelectedBy(p) {
			out.policies = append(out.policies, g.addressing.failClosedGlobal(p))
			if g.applies(format.ConnectionBrakes) {
				trials[p] = provenAddresses(r, p, s.selectionAttributesOf(g))
			}
		}
	}
	slices.SortFunc(out.policies, func(a, b *record.GlobalPolicy) int {
		return cmp.Or(rankGlobal(a)-rankGlobal(b), cmp.Compare(a.Attached.Policy.Name, b.Attached.Policy.Name))
	})
	for _, p := range out.policies {
		if ranges := p.Attached.Guard.Addresses; ranges != nil {
			out.addresses = append(out.addresses, globalAddresses{counterName(p), ranges, trials[p]})
		}
	}
	return out
}

// rankGlobal returns the sort rank of a global policy. Policies that only deny come first, then policies in Report
// mode, then rate limits. So a denied client is neither logged by a reporting policy nor counted by a rate limit.
// Firewalls cost the most, so their policies come last, whatever else they check.
func rankGlobal(p *record.GlobalPolicy) int {
	switch {
	case p.Firewall != nil && p.Attached.Guard.Reports:
		return 3
	case p.Firewall != nil:
		return 4
	case p.Attached.Guard.Reports:
		return 1
	case slices.ContainsFunc(p.Attached.Settings, func(s record.Setting) bool { return s.Field == "rateLimits" }):
		return 2
	}
	return 0
}

// flushGlobals updates the Extension resource that holds the global policies. It leaves the resource's Parts empty on
// purpose. When proxies reject a resource with Parts, the xDS server looks for the faulty part by sending versions that
// omit some parts, and here each such version would drop a policy. The Raft leader handles a rejection of the Extension
// instead.
func (g *gateway) flushGlobals(s *State) {
	if !g.applies(format.GlobalPolicies) {
		return
	}
	if next := s.globalsOf(g); g.globals.version == "" || next.incomplete || next.counted != g.globals.counted ||
		!slices.EqualFunc(next.policies, g.globals.policies, sameGlobalPolicy) ||
		!reflect.DeepEqual(next.addresses, g.globals.addresses) {
		if !slices.EqualFunc(next.failClosedPolicies(), g.globals.failClosedPolicies(), sameGlobalPolicy) {
			// The statuses of all routes change.
			g.overruling = slices.AppendSeq(g.overruling, s.attached[g.key].All())
		}
		g.setGlobals(next)
	}
	switch {
	case g.globals.incomplete || !g.servesAny(protocolHTTP, protocolHTTPS):
		g.withdraw(resource.Extension, envoy.GlobalFilter)
	case g.made[resourceKey{resource.Extension, envoy.GlobalFilter}].Version != g.globals.version:
		g.offer(resource.Resource{Type: resource.Extension, Name: envoy.GlobalFilter, Version: g.globals.version,
			Bytes: [][]byte{g.globals.extension}, Index: g.live.Index, Uses: g.globals.clusters})
	}
}

// sameGlobalPolicy reports whether two global policies are the same. It compares pointers, except for fail-closed
// policies, which failClosedGlobal allocates anew on each call and which are compared by value.
func sameGlobalPolicy(a, b *record.GlobalPolicy) bool {
	return a == b || globalFailsClosed(a) && globalFailsClosed(b) && reflect.DeepEqual(a, b)
}

func globalFailsClosed(p *record.GlobalPolicy) bool { return p.Attached.Guard.Problem != nil }

// failClosedPolicies returns the policies that deny every request because the Gateway cannot determine client
// addresses.
func (g globals) failClosedPolicies() []*record.GlobalPolicy {
	return filter(g.policies, globalFailsClosed)
}

// denialProblem returns a problem if a fail-closed policy applies to one of a route's bindings, and nil otherwise.
func (g globals) denialProblem(bindings []binding) *record.Problem {
	for _, p := range g.failClosedPolicies() {
		if slices.ContainsFunc(bindings, func(b binding) bool {
			return b.listener.http() || p.Attached.Guard.Addresses != nil && b.listener.Protocol != protocolUDP
		}) {
			why := routeDeniedProblem("InvalidParameters", "the global "+p.Attached.Guard.Problem.Message)
			return new(why.CausedBy(record.CodeAddressesUnknown, p.Attached.Policy.AsCause()))
		}
	}
	return nil
}

// setGlobals replaces the global policies, and marks the affected L4 filter chains and RouteConfigurations as dirty.
func (g *gateway) setGlobals(next globals) {
	var filters [][]byte
	for _, p := range next.policies {
		// A policy that fails closed refuses requests because of this Gateway, which must not stop its rollout.
		if next.counted && p.Attached.Enforces() && !globalFailsClosed(p) {
			filters = append(filters, countedFilters(p)...)
		} else {
			filters = append(filters, p.Filters...)
		}
	}
	extension, ofRoutes, err := envoy.GlobalConfigs(append(filters, globalSpellingRemoval(next.policies)...))
	next.incomplete = next.incomplete || err != nil
	if !next.incomplete {
		next.extension, next.routeConfig, next.version = extension, ofRoutes, record.Hash(extension)
	}
	old := g.globals
	g.globals = next
	g.globals.clusters = g.replaceFirewallClusters(old.clusters)
	if !reflect.DeepEqual(next.addresses, old.addresses) {
		for _, st := range g.streams {
			g.dirtyStreams[st] = struct{}{}
		}
	}
	if next.version == old.version && !next.incomplete {
		return
	}
	for _, c := range g.configs {
		if c.hasGlobals {
			g.dirtyConfigs[c] = struct{}{}
		}
	}
}

// withGlobals returns the RouteConfiguration as it is served, with the global policies appended if its listener runs
// them from the routes. All RouteConfigurations of the Gateway share the appended bytes.
func (c *config) withGlobals() resource.Resource {
	r, all := c.resource, &c.gateway.globals
	if !c.hasGlobals || all.routeConfig == nil && !all.incomplete {
		return r
	}
	r.Bytes, r.Version = append(slices.Clip(r.Bytes), all.routeConfig), record.Hash([]byte(r.Version+all.version))
	r.After = afterGlobalFilter
	return r
}

// servesAny reports whether the Gateway serves a listener with any of the given protocols.
func (g *gateway) servesAny(protocols ...string) bool {
	for _, p := range g.ports {
		if slices.ContainsFunc(protocols, func(protocol string) bool { return p.servedByProtocol[protocol] > 0 }) {
			return true
		}
	}
	return false
}
