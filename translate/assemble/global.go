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

// The global policies of a Gateway are one Extension, which its connection managers run first. So a change of them
// touches no route, except on the HTTPS listeners of ListenerSets (see envoy.RunGlobalFilter). TCP and TLS streams
// refuse their addresses, and ignore the rest.

// globals are the global policies of a Gateway.
type globals struct {
	policies []*record.GlobalPolicy // in the order in which requests pass them
	// unknown means that a further one cannot be read. There is no Extension then, so proxies keep the one that they
	// have, and new ones wait.
	unknown bool

	extension, ofRoutes []byte // see envoy.GlobalConfigs
	version             string // hash of extension
}

// afterGlobals makes routes wait until the proxy has accepted the same filters in the Extension. If it rejected the
// routes instead, their owners would be blamed.
var afterGlobals = &resource.After{Extension: envoy.GlobalFilter}

// hasGlobalsInRoutes reports whether the RouteConfiguration of a listener carries the global policies.
func (l *listener) hasGlobalsInRoutes() bool { return l.set != nil && l.Protocol == protocolHTTPS }

// markGlobal marks what a rollout, or the labels of a cluster, may affect. next is nil for a deletion.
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

func (s *State) labelsOf(cluster string) *entry {
	return s.entries[record.Key{Kind: record.KindCluster, Name: cluster}]
}

// unlabelled is selectable without the Gateway's own labels.
func (s *State) unlabelled(gateway record.Key) Selectable {
	out := Selectable{Cluster: gateway.Cluster,
		Fleet: record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)}
	if c := liveAs[record.ClusterLabels](s.labelsOf(gateway.Cluster)); c != nil {
		out.ClusterLabels = c.Labels
	}
	return out
}

func (s *State) selectable(g *gateway) Selectable {
	out := s.unlabelled(g.key)
	out.Labels, out.labelled = [2]map[string]string{g.record.Labels, g.record.Labels}, true
	if newest := s.entries[g.key].cur; newest.err == nil {
		out.Labels[0] = newest.value.(*record.Gateway).Labels
	}
	return out
}

// globalsOf returns the global policies of a Gateway, without their marshalled forms.
func (s *State) globalsOf(g *gateway) (out globals) {
	for k := range s.globals {
		if r := liveAs[record.GlobalRollout](s.entries[k]); r == nil {
			out.unknown = true
		} else if p := r.VersionOf(g.key.Cluster, g.fleet); s.selectable(g).IsSelectedBy(p) {
			out.policies = append(out.policies, g.addressing.closeGlobal(p))
		}
	}
	slices.SortFunc(out.policies, func(a, b *record.GlobalPolicy) int {
		return cmp.Or(rankGlobal(a)-rankGlobal(b), cmp.Compare(a.Attached.Policy.Name, b.Attached.Policy.Name))
	})
	return out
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

// flushGlobals updates the Extension. It has no Parts, because the search for a rejected part would send proxies trials
// that lack a policy. The leader answers its rejection instead.
func (g *gateway) flushGlobals(s *State) {
	if !g.applies(format.GlobalPolicies) {
		return
	}
	if next := s.globalsOf(g); g.globals.version == "" || next.unknown ||
		!slices.EqualFunc(next.policies, g.globals.policies, sameGlobal) {
		if !slices.EqualFunc(next.closed(), g.globals.closed(), sameGlobal) { // The statuses of all routes change.
			g.overruling = slices.AppendSeq(g.overruling, s.attached[g.key].All())
		}
		g.setGlobals(next)
	}
	switch {
	case g.globals.unknown || !g.serves(protocolHTTP, protocolHTTPS):
		g.withdraw(resource.Extension, envoy.GlobalFilter)
	case g.made[resourceKey{resource.Extension, envoy.GlobalFilter}].Version != g.globals.version:
		g.offer(resource.Resource{Type: resource.Extension, Name: envoy.GlobalFilter, Version: g.globals.version,
			Bytes: [][]byte{g.globals.extension}, Index: g.live.Index})
	}
}

// sameGlobal reports whether a and b are the same policy. It compares closed ones by value, since they are copies.
func sameGlobal(a, b *record.GlobalPolicy) bool {
	return a == b || isClosed(a) && isClosed(b) && reflect.DeepEqual(a, b)
}

func isClosed(p *record.GlobalPolicy) bool { return p.Attached.Guard.Problem != nil }

// closed returns the policies that refuse every request because the Gateway cannot determine client addresses.
func (g globals) closed() []*record.GlobalPolicy { return filter(g.policies, isClosed) }

// closing returns a problem if a closed policy applies to one of a route's bindings, and nil otherwise.
func (g globals) closing(bindings []binding) *record.Problem {
	for _, p := range g.closed() {
		if slices.ContainsFunc(bindings, func(b binding) bool {
			return b.listener.http() || p.Attached.Guard.Addresses != nil && b.listener.Protocol != protocolUDP
		}) {
			why := routeClosed("InvalidParameters", "the global "+p.Attached.Guard.Problem.Message)
			return new(why.CausedBy(record.CodeAddressesUnknown, p.Attached.Policy.AsCause()))
		}
	}
	return nil
}

// setGlobals replaces the global policies, and marks the streams and routes that this changes.
func (g *gateway) setGlobals(next globals) {
	var filters [][]byte
	for _, p := range next.policies {
		filters = append(filters, p.Filters...)
	}
	extension, ofRoutes, err := envoy.GlobalConfigs(filters)
	next.unknown = next.unknown || err != nil
	if !next.unknown {
		next.extension, next.ofRoutes, next.version = extension, ofRoutes, record.Hash(extension)
	}
	old := g.globals
	g.globals = next
	if next.version == old.version && !next.unknown {
		return
	}
	if !reflect.DeepEqual(next.addresses(), old.addresses()) {
		for _, st := range g.streams {
			g.dirtyStreams[st] = struct{}{}
		}
	}
	for _, c := range g.configs {
		if c.hasGlobals {
			g.dirtyConfigs[c] = struct{}{}
		}
	}
}

// withGlobals returns the resource of a configuration as it is served. All tenants share the bytes that this adds.
func (c *config) withGlobals() resource.Resource {
	r, all := c.resource, &c.gateway.globals
	if !c.hasGlobals || all.ofRoutes == nil && !all.unknown {
		return r
	}
	r.Bytes, r.Version = append(slices.Clip(r.Bytes), all.ofRoutes), record.Hash([]byte(r.Version+all.version))
	r.After = afterGlobals
	return r
}

// serves reports whether a listener with one of some protocols is served.
func (g *gateway) serves(protocols ...string) bool {
	for _, p := range g.ports {
		if slices.ContainsFunc(protocols, func(protocol string) bool { return p.serving[protocol] > 0 }) {
			return true
		}
	}
	return false
}

// addresses returns the lists of addresses that the policies enforce.
func (g globals) addresses() (out []*record.Addresses) {
	for _, p := range g.policies {
		if ranges := p.Attached.Guard.Addresses; ranges != nil {
			out = append(out, ranges)
		}
	}
	return out
}
