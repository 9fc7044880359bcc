package assemble

import (
	"cmp"
	"maps"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// The global policies of a Gateway are one Extension, which all its connection managers run first. So a change of them
// touches no route. TCP and TLS streams refuse their addresses, and ignore the rest.

// markGlobal marks what a rollout, or the labels of a cluster, may affect. next is nil for a deletion.
func (s *State) markGlobal(k record.Key, next *entry, w *work) {
	if delete(s.globals, k); next != nil && k.Kind == record.KindGlobal {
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

func (s *State) labelsOf(cluster string) *entry {
	return s.entries[record.Key{Kind: record.KindCluster, Name: cluster}]
}

func (s *State) selectable(g *gateway) record.Selectable {
	out := record.Selectable{Cluster: g.key.Cluster, Fleet: g.fleet,
		Labels: [2]map[string]string{g.record.Labels, g.record.Labels}}
	if newest := s.entries[g.key].cur; newest.err == nil {
		out.Labels[0] = newest.value.(*record.Gateway).Labels
	}
	if c := liveAs[record.ClusterLabels](s.labelsOf(g.key.Cluster)); c != nil {
		out.ClusterLabels = c.Labels
	}
	return out
}

// globalsOf returns the global policies of a Gateway, in the order in which requests pass them. known is false if the
// record of some policy cannot be read.
func (s *State) globalsOf(g *gateway) (out []*record.GlobalPolicy, known bool) {
	known = true
	for k := range s.globals {
		if r := liveAs[record.GlobalRollout](s.entries[k]); r == nil {
			known = false
		} else if p := r.VersionOf(g.key.Cluster, g.fleet); p.Selects(s.selectable(g)) {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b *record.GlobalPolicy) int {
		return cmp.Or(rankGlobal(a)-rankGlobal(b), cmp.Compare(a.Attached.Policy.Name, b.Attached.Policy.Name))
	})
	return out, known
}

// rankGlobal puts blocks first, so that a blocked client neither fills the log nor uses up a limit.
func rankGlobal(p *record.GlobalPolicy) int {
	switch {
	case p.Attached.Guard.Reports:
		return 1
	case slices.ContainsFunc(p.Attached.Settings, func(s record.Setting) bool { return s.Field == "rateLimits" }):
		return 2
	}
	return 0
}

// flushGlobals updates the Extension, and marks the streams if they must refuse other addresses. If a policy is
// unknown, there is no Extension: proxies then keep the one that they have, and new ones wait.
func (g *gateway) flushGlobals(s *State) {
	if !g.applies(format.GlobalPolicies) {
		return
	}
	next, known := s.globalsOf(g)
	changed := !slices.Equal(next, g.globals)
	if changed && !reflect.DeepEqual(addressesOf(next), addressesOf(g.globals)) {
		for _, st := range g.streams {
			g.dirtyStreams[st] = struct{}{}
		}
	}
	g.globals = next
	switch {
	case !known || !g.serves(protocolHTTP, protocolHTTPS):
		g.withdraw(resource.Extension, envoy.GlobalFilter)
	case changed || g.globalVersion() == "":
		g.offerGlobals()
	}
}

// offerGlobals offers the Extension. It has no Parts, because the search for a rejected part would send proxies trials
// that lack a policy. The leader answers its rejection instead.
func (g *gateway) offerGlobals() {
	var filters [][]byte
	for _, p := range g.globals {
		filters = append(filters, p.Filters...)
	}
	b, err := envoy.GlobalExtension(filters)
	if err != nil {
		g.withdraw(resource.Extension, envoy.GlobalFilter)
		return
	}
	g.offer(resource.Resource{Type: resource.Extension, Name: envoy.GlobalFilter, Version: record.Hash(b),
		Bytes: [][]byte{b}, Index: g.live.Index})
}

// globalVersion returns the version of the Extension, "" = there is none.
func (g *gateway) globalVersion() string {
	return g.made[resourceKey{resource.Extension, envoy.GlobalFilter}].Version
}

// serves reports whether a listener with one of some protocols is served.
func (g *gateway) serves(protocols ...string) bool {
	for p := range maps.Values(g.ports) {
		if slices.ContainsFunc(protocols, func(protocol string) bool { return p.serving[protocol] > 0 }) {
			return true
		}
	}
	return false
}

// addressesOf returns the lists of addresses that some policies enforce.
func addressesOf(policies []*record.GlobalPolicy) (out []*record.Addresses) {
	for _, p := range policies {
		if ranges := p.Attached.Guard.Addresses; ranges != nil {
			out = append(out, ranges)
		}
	}
	return out
}
