// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// settleTime delays the next write for a hostname that has lost a route, because another route may be about to replace
// the lost one.
const settleTime = 2 * time.Second

// streamTimeout is longer than the xDS server needs to notice a stream that broke silently.
const streamTimeout = 45 * time.Second

// table holds the leader's state for all hostnames. Its indexes map a change to the hostnames that the change affects.
type table struct {
	*Settings
	source source
	inbox  *inbox
	now    time.Time // now is when the current round began.

	// listed means that the DNSEndpoints have been listed. Nothing is decided until then.
	listed bool
	hosts  map[string]*host // hosts is keyed by the name of the DNSEndpoint.
	// unmanagedObjects lists the fleets in each DNSEndpoint that is outside the configured domains.
	unmanagedObjects map[string][]string
	routes           map[record.Key][]*host
	gateways         map[string]*gateway   // gateways is keyed by fleet.
	certVersions     map[record.Key]string // the last versions that source.certificateChanges returned
	dirty            map[*host]bool        // the hostnames that must be evaluated again
	changedRoutes    []record.Key          // the routes whose DNS condition may have changed
	changedVerdicts  []Verdict             // the verdicts that have changed in this round, in order
	backlog
	lastExternalRead time.Time // lastExternalRead is when external-dns last read a DNSEndpoint, or had none to read.

	decisions, writes int // These counters measure the work of this leader.
}

// host holds the state of one hostname.
type host struct {
	name   string
	routes map[record.Key]routeBinding
	// published holds the addresses that a leader last wrote, by fleet. Manual edits of the DNSEndpoint do not change
	// it.
	published    map[string][]string
	object, want *endpoint.Object   // the actual and the desired DNSEndpoint, or nil if there is none
	failedWrite  *objectWrite       // the last write, if it failed; the API server may still have applied it
	verdicts     map[string]verdict // verdicts is keyed by fleet.
	gateways     []*gateway         // the Gateways whose indexes include this hostname
	// recentFleets lists the fleets in the last version of the DNSEndpoint that external-dns has read, and in all later
	// versions. Nil means that the fleets are unknown.
	recentFleets []string
}

// routeBinding lists the listeners on which a route uses a hostname.
type routeBinding struct {
	listeners     []assemble.DNSHost
	requiredIndex uint64 // the log index that Envoys must reach to serve the route
}

// gateway is a Gateway that has hostnames, or whose addresses are published.
type gateway struct {
	fleetState
	hosts          map[*host]bool
	awaitedIndexes map[*host]uint64 // for each hostname, the log index that the Envoys have yet to reach
	// unconfirmedSince is when the leader saw the cluster's drain change. A cluster that was switched off just before
	// still seems to have connected Envoys. The Envoys therefore count as ready only after the cluster's API server has
	// responded, or after streamTimeout.
	unconfirmedSince time.Time
}

// inUnknownCluster reports whether the Gateway's cluster is neither a member nor known to have been removed. A restored
// or reinstalled group must not withdraw the addresses of clusters that it does not know yet.
func (g *gateway) inUnknownCluster() bool { return !g.isMember && !g.routesComplete }

func newTable(s *Settings, from source, in *inbox) *table {
	in.takeChanges()
	in.addRecords(from.objectKeys())
	return &table{Settings: s, source: from, inbox: in, hosts: map[string]*host{}, routes: map[record.Key][]*host{},
		gateways: map[string]*gateway{}, certVersions: map[record.Key]string{}, dirty: map[*host]bool{},
		unmanagedObjects: map[string][]string{}, backlog: newBacklog()}
}

// refresh reads the latest changes, and evaluates the affected hostnames. It reads Gateways before routes, so that a
// cluster counts as complete only once all its routes have been read.
func (t *table) refresh(now time.Time) {
	t.now = now
	if len(t.unread) == 0 {
		t.lastExternalRead = now
	}
	for name, g := range t.gateways {
		t.readGateway(name, g)
	}
	c := t.inbox.takeChanges()
	t.readObjects(c)
	for k := range c.records {
		t.readRecord(k)
	}
	// The DNSEndpoints may name new Gateways. Those Gateways were read after the routes, so read the routes again.
	if c.listed {
		t.refresh(now)
	}
	if !t.listed {
		return
	}
	for h := range t.dirty {
		t.evaluate(h)
	}
	t.dirty = map[*host]bool{}
	maps.DeleteFunc(t.gateways, func(_ string, g *gateway) bool { return len(g.hosts) == 0 })
}

func (t *table) gateway(fleet string) *gateway {
	g := t.gateways[fleet]
	if g == nil {
		g = &gateway{hosts: map[*host]bool{}, awaitedIndexes: map[*host]uint64{}}
		t.gateways[fleet] = g
		t.readGateway(fleet, g)
	}
	return g
}

func (t *table) readGateway(fleet string, g *gateway) {
	before := g.fleetState
	g.fleetState = t.source.fleet(fleet)
	if !g.isMember && t.inbox.wasMember(clusterOf(fleet)) {
		g.routesComplete, g.down = true, true
	}
	if g.drainIndex != before.drainIndex {
		g.unconfirmedSince = t.now
	}
	if t.now.Sub(g.unconfirmedSince) < streamTimeout &&
		t.source.lastAPIResponse(clusterOf(fleet)).Before(g.unconfirmedSince) {
		g.runningIndex = 0
	} else {
		g.unconfirmedSince = time.Time{}
	}
	switch {
	case g.health != before.health || !slices.Equal(g.addresses, before.addresses):
		maps.Copy(t.dirty, g.hosts)
	case g.runningIndex > before.runningIndex:
		for h, index := range g.awaitedIndexes {
			if index <= g.runningIndex {
				t.dirty[h] = true
			}
		}
	}
}

// host returns the entry of a hostname, and marks it dirty.
func (t *table) host(hostname string) *host {
	name := endpoint.Name(hostname)
	if t.hosts[name] == nil {
		t.hosts[name] = &host{name: hostname, routes: map[record.Key]routeBinding{}}
	}
	t.dirty[t.hosts[name]] = true
	return t.hosts[name]
}

func (t *table) readObjects(c changes) {
	if c.listed {
		clear(t.unmanagedObjects)
		for name := range t.hosts {
			if c.objects[name] == nil {
				c.objects[name] = nil
			}
		}
	}
	for name, o := range c.objects {
		t.readObject(name, o)
	}
	t.listed = t.listed || c.listed
}

// readObject applies a change of a DNSEndpoint. It ignores copies under another name. A DNSEndpoint outside the
// configured domains is only recorded as unmanaged, since a leader with other settings may have written it.
func (t *table) readObject(name string, o *endpoint.Object) {
	h := t.hosts[name]
	if h == nil && (o == nil || endpoint.Name(o.Hostname) != name) {
		delete(t.unmanagedObjects, name)
		return
	}
	if h == nil && t.domainOf(o.Hostname) == "" {
		t.unmanagedObjects[name] = slices.Collect(maps.Keys(o.Gateways))
		return
	}
	if h == nil {
		h = t.host(o.Hostname)
	}
	if o != nil && o.Read && t.unread[h] {
		t.lastExternalRead = t.now
	}
	h.object, t.dirty[h] = o, true
	switch {
	case h.failedWrite != nil && sameObject(o, h.failedWrite.object):
		h.published, h.failedWrite = nil, nil
		if o != nil {
			h.published = o.Gateways
		}
	case o == nil: // An operator deletes a DNSEndpoint to withdraw a cluster that the group does not know.
		h.published = maps.Clone(h.published)
		maps.DeleteFunc(h.published, func(fleet string, _ []string) bool { return t.gateway(fleet).inUnknownCluster() })
	case !t.listed:
		h.published = map[string][]string{}
		for fleet, addresses := range o.Gateways {
			h.published[fleet] = usableAddresses(addresses)
			t.gateway(fleet)
		}
	}
}

func (t *table) readRecord(k record.Key) {
	switch k.Kind {
	case record.KindRoute:
		t.readRoute(k)
	case record.KindGateway, record.KindListenerSet:
		version, routes := t.source.certificateChanges(k, t.certVersions[k])
		t.certVersions[k] = version
		if version == "" {
			delete(t.certVersions, k)
		}
		for _, route := range routes {
			t.readRoute(route)
		}
	}
}

func (t *table) readRoute(k record.Key) {
	next := map[*host][]assemble.DNSHost{}
	for _, l := range t.source.routeHosts(k) {
		if t.checkHostname(k.Cluster, l.Name) == (verdict{}) {
			h := t.host(l.Name)
			next[h] = append(next[h], l)
		}
	}
	for _, h := range t.routes[k] {
		if next[h] == nil {
			delete(h.routes, k)
			t.dirty[h] = true
			t.delayWrite(h, t.now.Add(settleTime))
		}
	}
	delete(t.routes, k)
	for h, listeners := range next {
		t.routes[k] = append(t.routes[k], h)
		if !slices.Equal(h.routes[k].listeners, listeners) {
			h.routes[k] = routeBinding{listeners, t.source.servedIndex()}
		}
	}
}
