// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Excerpt is the part of a State that a change can affect, with all that this part depends on. Its size follows the
// change, whatever else the State holds.
//
// A route competes only with the routes of its virtual hosts, and a host that comes or goes moves requests only to or
// from wider ones. Whether a competitor is left with any request depends on its other hosts too. So an excerpt has the
// changed routes, their competitors, and the competitors of those, each with its listeners, backends and policies.
type Excerpt struct {
	Records
	// Changed lists the routes that the change may make answer differently.
	Changed []record.Key
	// Exposed lists the routes and policies whose statuses the change may affect.
	Exposed []record.Key

	hosts   map[gatewayHost]bool
	witness map[string]string // see State.witness
}

// maxExcerpt bounds the work for an excerpt, during which no change is applied. A copy of everything holds them up less.
const maxExcerpt = 2000

// gatewayHost is a hostname on all ports of a Gateway.
type gatewayHost struct {
	gateway  record.Key
	hostname string
}

// Excerpt returns the excerpt for newer contents of some records, where nil stands for a deletion. It reports false if
// the change may reach further: if it concerns listeners, streams, upgrades, or Services of several clusters, or
// more than maxExcerpt records.
func (s *State) Excerpt(newer map[record.Key]*record.Content) (Excerpt, bool) {
	if len(newer) > maxExcerpt {
		return Excerpt{}, false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	x := &excerpter{State: s, newer: map[record.Key]*entry{}, taken: map[record.Key]Change{}, visited: set{},
		affected: set{}, exposed: set{}, hosts: map[gatewayHost]bool{}, contested: map[gatewayHost]bool{},
		withHosts: set{}, toCopy: map[record.Key]int{}}
	for k, content := range newer {
		x.newer[k] = nil
		if content != nil {
			x.newer[k] = s.entryOf(Change{Key: k, Cur: &Content{Content: *content}}, nil)
		}
	}
	for k := range newer {
		x.affect(k)
	}
	if x.wide {
		return Excerpt{}, false
	}
	return Excerpt{Records: Records{config: s.config, changes: x.taken, drains: s.drains, excerpt: true},
		Changed: ofKind(slices.Collect(maps.Keys(x.affected)), record.KindRoute),
		Exposed: slices.Collect(maps.Keys(x.exposed)), hosts: x.hosts, witness: s.witness(x.hosts)}, true
}

// Resembles reports whether the State of an excerpt's own records serves its hosts as the whole State did. It does not
// if that depends on the number of listeners, as the protocol of a port and the room for certificates do.
func (x Excerpt) Resembles(s *State) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return maps.Equal(x.witness, s.witness(x.hosts))
}

// witness describes how each listener that covers one of some hosts serves it. The caller holds mu.
func (s *State) witness(hosts map[gatewayHost]bool) map[string]string {
	out := map[string]string{}
	for at := range hosts {
		for l, h := range s.covering(at) {
			how := fmt.Sprint(l.shape())
			if h != nil && len(h.items) > 0 {
				how += string(h.hash[:])
			}
			out[fmt.Sprint(at, l.id)] = how
		}
	}
	return out
}

// covering yields the listeners that cover a host, each with its virtual host of that name, or nil.
func (s *State) covering(at gatewayHost) iter.Seq2[*listener, *host] {
	return func(yield func(*listener, *host) bool) {
		f, name := s.fleets[at.gateway], domain(at.hostname)
		if f == nil {
			return
		}
		for _, p := range f.gateway.ports {
			for _, hostname := range slices.AppendSeq([]string{at.hostname}, wider(at.hostname)) {
				for _, l := range p.byHost[hostname] {
					var h *host
					if configs := configsFor(l.configs, name); len(configs) > 0 {
						h = configs[0].hosts[name]
					}
					if !yield(l, h) {
						return
					}
				}
			}
		}
	}
}

// excerpter collects an Excerpt. Each of its methods does its work once for a record or a host.
type excerpter struct {
	*State
	newer     map[record.Key]*entry
	taken     map[record.Key]Change
	visited   set // by take, whether or not they exist
	affected  set
	exposed   set
	withHosts set
	toCopy    map[record.Key]int // by Gateway: at most so many matches come to its wildcard hosts
	hosts     map[gatewayHost]bool
	contested map[gatewayHost]bool
	wide      bool // no excerpt will do
}

// versions returns the entries of a record before and after the change, as far as they exist.
func (x *excerpter) versions(k record.Key) []*entry {
	return filter([]*entry{x.entries[k], x.newer[k]}, func(e *entry) bool { return e != nil })
}

// affect adds a record that changes, and all that changes with it.
func (x *excerpter) affect(k record.Key) {
	if _, done := x.affected[k]; done || x.wide {
		return
	}
	x.affected[k] = struct{}{}
	x.take(k)
	switch k.Kind {
	case record.KindRoute:
		x.affectRoute(k)
	case record.KindPolicy:
		x.exposePolicy(k)
		for _, e := range x.versions(k) {
			x.wide = x.wide || slices.ContainsFunc(e.targets(), hasListeners)
		}
	case record.KindNamespace:
		x.each(x.spaces[space{k.Cluster, k.Namespace}].All(), x.affect)
	case record.KindEndpoints, record.KindBackend:
		_, service := k.BackendObject()
		x.wide = x.wide || x.entries[record.Key{Cluster: k.Cluster, Namespace: k.Namespace, Kind: record.KindExport,
			Name: service}] != nil
		x.affect(backendKey(k))
		x.each(x.referrers[k].All(), x.affect)
	case record.KindSecret, record.KindTrust:
		x.each(x.referrers[k].All(), x.affect)
	default:
		x.wide = true
	}
}

func hasListeners(k record.Key) bool {
	return k.Kind == record.KindGateway || k.Kind == record.KindListenerSet
}

func (x *excerpter) each(keys iter.Seq[record.Key], add func(record.Key)) {
	for k := range keys {
		add(k)
	}
}

func (x *excerpter) affectRoute(k record.Key) {
	kind, _ := recordname.Split(k.Name)
	x.wide = x.wide || kind != "HTTPRoute" && kind != "GRPCRoute"
	x.wide = x.wide || x.sharesCopies(k.Cluster, k.Namespace)
	x.exposeRoute(k)
	matches, counted := 0, map[gatewayHost]bool{}
	for _, d := range x.contents(k) {
		x.wide = x.wide || slices.ContainsFunc(d.route().Policies, namesUpgrades)
		n := 0
		for _, rule := range d.route().Rules {
			n += max(1, len(rule.Matches))
		}
		matches = max(matches, n)
	}
	for _, at := range x.hostsOf(k) {
		x.contest(at)
		if inAllScopes(domain(at.hostname)) && !counted[at] {
			counted[at] = true
			x.toCopy[at.gateway] += matches
			x.wide = x.wide || x.mayEndScopes(at, x.toCopy[at.gateway])
		}
	}
}

// mayEndScopes reports whether further matches in a wildcard host may make its Gateway give up dividing its routes.
func (x *excerpter) mayEndScopes(at gatewayHost, matches int) bool {
	for l := range x.covering(at) {
		if len(l.configs) > 1 && l.configs[0].copied()+matches > maxCopied {
			return true
		}
	}
	return false
}

// contents returns all contents of a route that can be read, before and after the change.
func (x *excerpter) contents(k record.Key) (out []*decoded) {
	for _, e := range x.versions(k) {
		out = append(out, e.cur, e.prev, e.back)
	}
	return filter(out, func(d *decoded) bool { return d != nil && d.err == nil })
}

// hostsOf returns the hosts that any content of a route has or asks for, with either labels of its namespace.
func (x *excerpter) hostsOf(k record.Key) (out []gatewayHost) {
	labels := []map[string]string{x.labels(k)}
	if n := liveAs[record.Namespace](x.newer[namespaceOf(k)]); n != nil {
		labels = append(labels, maps.Collect(maps.All(n.Labels))) // nil would stand for no Namespace
	}
	for _, d := range x.contents(k) {
		for _, g := range x.gatewaysOf(k, d) {
			for i := 0; x.fleets[g] != nil && i < len(labels); i++ {
				for _, hostname := range x.fleets[g].gateway.hostnamesFor(k, d.route(), labels[i]) {
					out = append(out, gatewayHost{g, hostname})
				}
			}
		}
	}
	return out
}

// hostnamesFor returns the hostnames that a route shares with the listeners that it attaches to, or that it claims.
func (g *gateway) hostnamesFor(k record.Key, r *record.Route, labels map[string]string) (out []string) {
	for _, o := range attach(k, r, g, labels).outcomes {
		for _, l := range slices.Concat(o.taken, g.astray(k, r, o, labels)) {
			for _, p := range domains(l, r) {
				out = append(out, p.host)
			}
		}
	}
	return out
}

func namespaceOf(k record.Key) record.Key {
	return record.Key{Cluster: k.Cluster, Namespace: k.Namespace, Kind: record.KindNamespace, Name: k.Namespace}
}

// contest adds a host in which requests may move, and the wider ones to which they may fall.
func (x *excerpter) contest(at gatewayHost) {
	if x.contested[at] {
		return
	}
	x.contested[at] = true
	x.each(x.routesIn(at), x.exposeRoute)
	for hostname := range wider(at.hostname) {
		x.takeHost(gatewayHost{at.gateway, hostname})
	}
}

// routesIn yields the routes of a host, some of them twice.
func (x *excerpter) routesIn(at gatewayHost) iter.Seq[record.Key] {
	return func(yield func(record.Key) bool) {
		for _, h := range x.covering(at) {
			for i := 0; h != nil && i < len(h.items); i++ {
				if !yield(h.items[i].route.key) {
					return
				}
			}
		}
	}
}

// expose reports whether a record is exposed for the first time.
func (x *excerpter) expose(k record.Key) bool {
	_, done := x.exposed[k]
	x.take(k)
	if len(x.versions(k)) == 0 {
		return false
	}
	x.exposed[k] = struct{}{}
	return !done && !x.wide
}

// exposeRoute adds all that the status of a route depends on, and exposes the policies that depend on the route.
func (x *excerpter) exposeRoute(k record.Key) {
	if !x.expose(k) {
		return
	}
	x.takeWithHosts(k)
	concerned := []record.Key{k}
	for _, d := range x.contents(k) {
		concerned = slices.Concat(concerned, d.Refs, parentsOf(k, d), x.gatewaysOf(k, d))
	}
	for _, target := range concerned {
		x.each(slices.Values(x.policiesOf(target)), x.exposePolicy)
	}
}

// policiesOf returns the policies that target a record, or that it lists.
func (x *excerpter) policiesOf(k record.Key) (out []record.Key) {
	for _, e := range x.versions(k) {
		out = append(out, e.listedPolicies()...)
	}
	if k.Kind == record.KindBackend {
		k = targetOf(k)
	}
	return slices.AppendSeq(out, x.targeting[k].All())
}

// exposePolicy adds all that the status of a policy depends on.
func (x *excerpter) exposePolicy(k record.Key) {
	if !x.expose(k) {
		return
	}
	x.each(x.carriers[k].All(), x.takeWithHosts)
	for _, e := range x.versions(k) {
		for _, target := range e.targets() {
			x.takeWithHosts(target)
			for backend := range x.used[target].All() {
				x.each(x.referrers[backend].All(), x.takeWithHosts)
			}
		}
	}
}

// takeWithHosts adds a record and, if it is a route, its hosts.
func (x *excerpter) takeWithHosts(k record.Key) {
	_, done := x.withHosts[k]
	x.take(k)
	if done || x.wide || k.Kind != record.KindRoute {
		return
	}
	x.withHosts[k] = struct{}{}
	for _, at := range x.hostsOf(k) {
		x.takeHost(at)
	}
}

// takeHost adds the listeners and the routes of a host.
func (x *excerpter) takeHost(at gatewayHost) {
	if x.hosts[at] {
		return
	}
	x.hosts[at] = true
	for l := range x.covering(at) {
		for _, m := range []*listener{l, l.port.first} {
			if m != nil && m.set != nil {
				x.take(m.set.key)
			}
		}
	}
	x.each(x.routesIn(at), x.take)
}

// take adds a record, and those without which it cannot be assembled.
func (x *excerpter) take(k record.Key) {
	if _, done := x.visited[k]; done || x.wide {
		return
	}
	x.visited[k] = struct{}{}
	x.wide = k.Kind == record.KindBackend && isImport(k) || len(x.visited) > maxExcerpt
	if e := x.entries[k]; e != nil {
		x.taken[k] = e.change()
	}
	for _, e := range x.versions(k) {
		x.each(slices.Values(x.needs(e)), x.take)
	}
}

// needs returns the records that assembly reads for an entry.
func (x *excerpter) needs(e *entry) []record.Key {
	k, out := e.key, slices.Concat(e.refs(), e.policyRefs(), x.policiesOf(e.key))
	switch k.Kind {
	case record.KindBackend:
		return append(out, endpointsKey(k))
	case record.KindListenerSet:
		return slices.Concat(out, setParents(e), []record.Key{namespaceOf(k)})
	case record.KindRoute:
		for _, d := range []*decoded{e.cur, e.prev, e.back} {
			out = append(out, x.defaultsFor(k, d)...)
		}
		return slices.Concat(out, e.parents(), []record.Key{namespaceOf(k)})
	case record.KindGateway:
		for _, d := range []*decoded{e.cur, e.prev} {
			if d != nil && d.err == nil {
				out = append(out, record.Key{Cluster: k.Cluster, Kind: record.KindClass,
					Name: d.value.(*record.Gateway).Class})
			}
		}
		return append(slices.AppendSeq(out, maps.Keys(x.globals)), record.Key{Kind: record.KindCluster, Name: k.Cluster})
	}
	return out
}
