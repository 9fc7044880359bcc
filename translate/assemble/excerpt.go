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

// Excerpt is the part of a State that a change can affect, together with everything that this part depends on. Its size
// depends on the change, not on the size of the State.
//
// Two routes compete for requests only if they share a virtual host. Adding or removing a host moves requests only to
// or from less specific hosts. The status of a competing route says whether that route still gets any request, which
// also depends on the routes of its other hosts. So an excerpt holds the changed routes, their competitors, and the
// competitors' competitors, each with its listeners, backends and policies.
type Excerpt struct {
	Records
	// Changed lists the routes that may respond differently after the change.
	Changed []record.Key
	// Exposed lists the routes and policies whose statuses the change may affect.
	Exposed []record.Key

	hosts        map[gatewayHost]bool
	fingerprints map[string]string // see State.hostFingerprints
}

// maxExcerptRecords limits the size of an excerpt, because building one blocks State.Apply. For more records, a full
// State.Copy blocks Apply for less time than building the excerpt would.
const maxExcerptRecords = 2000

// gatewayHost identifies a hostname of a Gateway, regardless of the port.
type gatewayHost struct {
	gateway  record.Key
	hostname string
}

// Excerpt returns the excerpt for a change to the records in newer. A nil content stands for a deletion. It returns
// false if an excerpt cannot cover the change's effects: if the change involves listeners, L4 routes, HTTP upgrades,
// multi-cluster Services, or more than maxExcerptRecords records.
func (s *State) Excerpt(newer map[record.Key]*record.Content) (Excerpt, bool) {
	if len(newer) > maxExcerptRecords {
		return Excerpt{}, false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	x := &excerptBuilder{State: s, changedEntries: map[record.Key]*entry{}, included: map[record.Key]Change{},
		visited:  set{},
		affected: set{}, statusMayChange: set{}, hosts: map[gatewayHost]bool{}, affectedHosts: map[gatewayHost]bool{},
		routesWithHostsIncluded: set{}, wildcardMatches: map[record.Key]int{}}
	for k, content := range newer {
		x.changedEntries[k] = nil
		if content != nil {
			x.changedEntries[k] = s.entryOf(Change{Key: k, Cur: &Content{Content: *content}}, nil)
		}
	}
	for k := range newer {
		x.addAffected(k)
	}
	if x.changeTooBroad {
		return Excerpt{}, false
	}
	return Excerpt{Records: Records{config: s.config, changes: x.included, drains: s.drains, isExcerpt: true},
			Changed: ofKind(slices.Collect(maps.Keys(x.affected)), record.KindRoute),
			Exposed: slices.Collect(maps.Keys(x.statusMayChange)), hosts: x.hosts, fingerprints: s.hostFingerprints(x.hosts)},
		true
}

// Resembles reports whether a State that was assembled from the excerpt's records serves the excerpt's hosts in the
// same way as the full State did. The two can differ because the excerpt omits listeners, and the number of listeners
// affects a port's protocol and the certificate budget.
func (x Excerpt) Resembles(s *State) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return maps.Equal(x.fingerprints, s.hostFingerprints(x.hosts))
}

// hostFingerprints returns, for each host and each listener that covers it, a fingerprint of how the listener serves
// the host. The caller must hold mu.
func (s *State) hostFingerprints(hosts map[gatewayHost]bool) map[string]string {
	out := map[string]string{}
	for at := range hosts {
		for l, h := range s.coveringListeners(at) {
			how := fmt.Sprint(l.state())
			if h != nil && len(h.items) > 0 {
				how += string(h.hash[:])
			}
			out[fmt.Sprint(at, l.id)] = how
		}
	}
	return out
}

// coveringListeners yields the listeners whose hostname equals the given hostname or covers it with a wildcard. With
// each listener, it yields the listener's virtual host for exactly that hostname, or nil if there is none.
func (s *State) coveringListeners(at gatewayHost) iter.Seq2[*listener, *host] {
	return func(yield func(*listener, *host) bool) {
		f, name := s.fleets[at.gateway], domain(at.hostname)
		if f == nil {
			return
		}
		for _, p := range f.gateway.ports {
			for _, hostname := range slices.AppendSeq([]string{at.hostname}, coveringHostnames(at.hostname)) {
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

// excerptBuilder collects an Excerpt. Its methods process each record or host at most once.
type excerptBuilder struct {
	*State
	changedEntries          map[record.Key]*entry
	included                map[record.Key]Change
	visited                 set // the keys passed to include, whether or not their records exist
	affected                set
	statusMayChange         set
	routesWithHostsIncluded set
	wildcardMatches         map[record.Key]int // by Gateway: upper bound on the matches added to its wildcard hosts
	hosts                   map[gatewayHost]bool
	affectedHosts           map[gatewayHost]bool
	changeTooBroad          bool // the change affects more than an excerpt can cover
}

// entriesBeforeAndAfter returns the entries of a record before and after the change, omitting an entry that does not
// exist.
func (x *excerptBuilder) entriesBeforeAndAfter(k record.Key) []*entry {
	return filter([]*entry{x.entries[k], x.changedEntries[k]}, func(e *entry) bool { return e != nil })
}

// addAffected adds a changed record, and all records that change with it.
func (x *excerptBuilder) addAffected(k record.Key) {
	if _, done := x.affected[k]; done || x.changeTooBroad {
		return
	}
	x.affected[k] = struct{}{}
	x.include(k)
	switch k.Kind {
	case record.KindRoute:
		x.addAffectedRoute(k)
	case record.KindPolicy:
		x.addPolicyStatusInputs(k)
		for _, e := range x.entriesBeforeAndAfter(k) {
			x.changeTooBroad = x.changeTooBroad || slices.ContainsFunc(e.targets(), hasListeners)
		}
	case record.KindNamespace:
		x.forEachKey(x.spaces[space{k.Cluster, k.Namespace}].All(), x.addAffected)
	case record.KindEndpoints, record.KindBackend:
		x.changeTooBroad = x.changeTooBroad ||
			x.entries[record.Key{Cluster: k.Cluster, Namespace: k.Namespace, Kind: record.KindExport,
				Name: k.ExportName()}] != nil
		x.addAffected(backendKey(k))
		x.forEachKey(x.referrers[k].All(), x.addAffected)
	case record.KindSecret, record.KindTrust:
		x.forEachKey(x.referrers[k].All(), x.addAffected)
	default:
		x.changeTooBroad = true
	}
}

func hasListeners(k record.Key) bool {
	return k.Kind == record.KindGateway || k.Kind == record.KindListenerSet
}

func (x *excerptBuilder) forEachKey(keys iter.Seq[record.Key], add func(record.Key)) {
	for k := range keys {
		add(k)
	}
}

func (x *excerptBuilder) addAffectedRoute(k record.Key) {
	kind, _ := recordname.Split(k.Name)
	x.changeTooBroad = x.changeTooBroad || kind != "HTTPRoute" && kind != "GRPCRoute"
	x.changeTooBroad = x.changeTooBroad || x.usesCopyBudget(k.Cluster, k.Namespace)
	x.addRouteStatusInputs(k)
	matches, counted := 0, map[gatewayHost]bool{}
	for _, d := range x.routeContents(k) {
		x.changeTooBroad = x.changeTooBroad || slices.ContainsFunc(d.route().Policies, allowsUpgrades)
		n := 0
		for _, rule := range d.route().Rules {
			n += max(1, len(rule.Matches))
		}
		matches = max(matches, n)
	}
	for _, at := range x.hostsOf(k) {
		x.addAffectedHost(at)
		if inAllScopes(domain(at.hostname)) && !counted[at] {
			counted[at] = true
			x.wildcardMatches[at.gateway] += matches
			x.changeTooBroad = x.changeTooBroad || x.mayDisableScopes(at, x.wildcardMatches[at.gateway])
		}
	}
}

// mayDisableScopes reports whether adding the given number of route matches to a wildcard host may make its Gateway
// stop using scoped routes. These matches are copied into every scope, and maxCopied limits their number.
func (x *excerptBuilder) mayDisableScopes(at gatewayHost, matches int) bool {
	for l := range x.coveringListeners(at) {
		if len(l.configs) > 1 && l.configs[0].copied()+matches > maxCopied {
			return true
		}
	}
	return false
}

// routeContents returns all decodable contents of a route, from before and after the change.
func (x *excerptBuilder) routeContents(k record.Key) (out []*decoded) {
	for _, e := range x.entriesBeforeAndAfter(k) {
		out = append(out, e.cur, e.prev, e.back)
	}
	return filter(out, func(d *decoded) bool { return d != nil && d.err == nil })
}

// hostsOf returns the hosts that any content of a route has or reserves, under both the old and the new labels of its
// namespace.
func (x *excerptBuilder) hostsOf(k record.Key) (out []gatewayHost) {
	labels := []map[string]string{x.labels(k)}
	if n := liveAs[record.Namespace](x.changedEntries[namespaceOf(k)]); n != nil {
		labels = append(labels, maps.Collect(maps.All(n.Labels))) // A nil map would mean that there is no Namespace.
	}
	for _, d := range x.routeContents(k) {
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

// hostnamesFor returns the hostnames that a route shares with the listeners that it attaches to, and the hostnames that
// it reserves on fallback listeners.
func (g *gateway) hostnamesFor(k record.Key, r *record.Route, labels map[string]string) (out []string) {
	a := attach(k, r, g, labels)
	for _, o := range a.outcomes {
		for _, l := range slices.Concat(o.taken, g.fallbackListeners(k, r, o, labels)) {
			for _, p := range domains(l, r, a.allowed) {
				out = append(out, p.host)
			}
		}
	}
	return out
}

func namespaceOf(k record.Key) record.Key {
	return record.Key{Cluster: k.Cluster, Namespace: k.Namespace, Kind: record.KindNamespace, Name: k.Namespace}
}

// addAffectedHost adds a host on which requests may move between routes, and the less specific hosts that the requests
// may fall back to.
func (x *excerptBuilder) addAffectedHost(at gatewayHost) {
	if x.affectedHosts[at] {
		return
	}
	x.affectedHosts[at] = true
	x.forEachKey(x.routesIn(at), x.addRouteStatusInputs)
	for hostname := range coveringHostnames(at.hostname) {
		x.includeHost(gatewayHost{at.gateway, hostname})
	}
}

// routesIn yields the routes of a host. It may yield a route more than once.
func (x *excerptBuilder) routesIn(at gatewayHost) iter.Seq[record.Key] {
	return func(yield func(record.Key) bool) {
		for _, h := range x.coveringListeners(at) {
			for i := 0; h != nil && i < len(h.items); i++ {
				if !yield(h.items[i].route.key) {
					return
				}
			}
		}
	}
}

// markStatusMayChange records that the change may affect a record's status. It reports whether the caller still has to
// add the records that this status depends on.
func (x *excerptBuilder) markStatusMayChange(k record.Key) bool {
	_, done := x.statusMayChange[k]
	x.include(k)
	if len(x.entriesBeforeAndAfter(k)) == 0 {
		return false
	}
	x.statusMayChange[k] = struct{}{}
	return !done && !x.changeTooBroad
}

// addRouteStatusInputs records that the change may affect a route's status, and adds everything that this status
// depends on. It does the same for the policies of the route, of its parents and of the records that it refers to.
func (x *excerptBuilder) addRouteStatusInputs(k record.Key) {
	if !x.markStatusMayChange(k) {
		return
	}
	x.includeWithHosts(k)
	concerned := []record.Key{k}
	for _, d := range x.routeContents(k) {
		concerned = slices.Concat(concerned, d.Refs, parentsOf(k, d), x.gatewaysOf(k, d))
	}
	for _, target := range concerned {
		x.forEachKey(slices.Values(x.policiesOf(target)), x.addPolicyStatusInputs)
	}
}

// policiesOf returns the policies that target a record, and the policies that the record lists.
func (x *excerptBuilder) policiesOf(k record.Key) (out []record.Key) {
	for _, e := range x.entriesBeforeAndAfter(k) {
		out = append(out, e.listedPolicies()...)
	}
	if k.Kind == record.KindBackend {
		k = backendTargetKey(k)
	}
	return slices.AppendSeq(out, x.targeting[k].All())
}

// addPolicyStatusInputs records that the change may affect a policy's status, and adds everything that this status
// depends on.
func (x *excerptBuilder) addPolicyStatusInputs(k record.Key) {
	if !x.markStatusMayChange(k) {
		return
	}
	x.forEachKey(x.carriers[k].All(), x.includeWithHosts)
	for _, e := range x.entriesBeforeAndAfter(k) {
		for _, target := range e.targets() {
			x.includeWithHosts(target)
			for backend := range x.used[target].All() {
				x.forEachKey(x.referrers[backend].All(), x.includeWithHosts)
			}
		}
	}
}

// includeWithHosts adds a record and, if it is a route, its hosts.
func (x *excerptBuilder) includeWithHosts(k record.Key) {
	_, done := x.routesWithHostsIncluded[k]
	x.include(k)
	if done || x.changeTooBroad || k.Kind != record.KindRoute {
		return
	}
	x.routesWithHostsIncluded[k] = struct{}{}
	for _, at := range x.hostsOf(k) {
		x.includeHost(at)
	}
}

// includeHost adds the listeners and the routes of a host.
func (x *excerptBuilder) includeHost(at gatewayHost) {
	if x.hosts[at] {
		return
	}
	x.hosts[at] = true
	for l := range x.coveringListeners(at) {
		for _, m := range []*listener{l, l.port.highestPrecedenceListener} {
			if m != nil && m.set != nil {
				x.include(m.set.key)
			}
		}
	}
	x.forEachKey(x.routesIn(at), x.include)
}

// include adds a record, and the records that are needed to assemble it.
func (x *excerptBuilder) include(k record.Key) {
	if _, done := x.visited[k]; done || x.changeTooBroad {
		return
	}
	x.visited[k] = struct{}{}
	x.changeTooBroad = k.Kind == record.KindBackend && isImport(k) || len(x.visited) > maxExcerptRecords
	if e := x.entries[k]; e != nil {
		x.included[k] = e.change()
	}
	for _, e := range x.entriesBeforeAndAfter(k) {
		x.forEachKey(slices.Values(x.dependencies(e)), x.include)
	}
}

// dependencies returns the records that assembly reads for an entry.
func (x *excerptBuilder) dependencies(e *entry) []record.Key {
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
