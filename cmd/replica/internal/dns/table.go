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

// settleTime is how long a hostname is left alone after it has lost a route, which another may be about to replace.
const settleTime = 2 * time.Second

// streamTimeout is longer than the xDS server needs to notice a stream that broke silently.
const streamTimeout = 45 * time.Second

// table is what a leader knows of all hostnames. Its indexes lead from a change to the hostnames that it concerns.
type table struct {
	*Settings
	source source
	inbox  *inbox
	now    time.Time // now is when the current round began.

	listed       bool                // listed means that the objects have been read. Nothing is decided before.
	hosts        map[string]*host    // hosts is keyed by the name of the object.
	unlisted     map[string][]string // unlisted has the fleets in each object that is outside of the domains.
	routes       map[record.Key][]*host
	gateways     map[string]*gateway   // gateways is keyed by fleet.
	certificates map[record.Key]string // certificates has the results of source.recertified.
	dirty        map[*host]bool        // dirty has those that must be decided again.
	restated     []record.Key          // restated lists the routes whose condition may have changed.
	rejudged     []Verdict             // rejudged lists the verdicts that have changed in this round, in order.
	backlog
	heeded time.Time // heeded is when external-dns last read an object, or had none to read.

	decisions, writes int // These count the work of this leader.
}

// host is one hostname.
type host struct {
	name   string
	routes map[record.Key]use
	// published is what a leader has last written, by fleet. Edits of the object do not change it.
	published    map[string][]string
	object, want *endpoint.Object   // These are the actual and the desired object, or nil for none.
	attempt      *write             // attempt is the last write if it has failed. It may still have arrived.
	verdicts     map[string]verdict // verdicts is keyed by fleet.
	gateways     []*gateway         // gateways lists those whose indexes have this hostname.
	// recent lists the fleets of all versions from the last one that external-dns has read, nil = they are unknown.
	recent []string
}

// use is how a route has a hostname.
type use struct {
	listeners []assemble.DNSHost
	since     uint64 // since is the index that Envoys must run to serve it.
}

// gateway is a Gateway that has hostnames, or whose addresses are published.
type gateway struct {
	fleetState
	hosts   map[*host]bool
	waiting map[*host]uint64 // waiting has the index that its Envoys lack for each hostname.
	// doubted is when its drain was seen to change. A cluster that was switched off just before still seems to have
	// Envoys, so these count only once its API server has answered, or after streamTimeout.
	doubted time.Time
}

// stranger reports whether the group lacks the cluster, and is not known to have removed it. A group that was restored
// or installed anew must not withdraw the clusters that it has yet to learn of.
func (g *gateway) stranger() bool { return !g.member && !g.complete }

func newTable(s *Settings, from source, in *inbox) *table {
	in.take()
	in.touch(from.objects())
	return &table{Settings: s, source: from, inbox: in, hosts: map[string]*host{}, routes: map[record.Key][]*host{},
		gateways: map[string]*gateway{}, certificates: map[record.Key]string{}, dirty: map[*host]bool{},
		unlisted: map[string][]string{}, backlog: newBacklog()}
}

// refresh reads what has changed, and decides the hostnames that this concerns. Gateways are read before routes, so
// that a cluster counts as complete only with all its routes.
func (t *table) refresh(now time.Time) {
	t.now = now
	if len(t.unread) == 0 {
		t.heeded = now
	}
	for name, g := range t.gateways {
		t.readGateway(name, g)
	}
	c := t.inbox.take()
	t.readObjects(c)
	for k := range c.records {
		t.readRecord(k)
	}
	if c.listed { // The objects may have named further Gateways, which were read after the changes were taken.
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
		g = &gateway{hosts: map[*host]bool{}, waiting: map[*host]uint64{}}
		t.gateways[fleet] = g
		t.readGateway(fleet, g)
	}
	return g
}

func (t *table) readGateway(fleet string, g *gateway) {
	before := g.fleetState
	g.fleetState = t.source.fleet(fleet)
	if !g.member && t.inbox.wasMember(clusterOf(fleet)) {
		g.complete, g.down = true, true
	}
	if g.drainIndex != before.drainIndex {
		g.doubted = t.now
	}
	if t.now.Sub(g.doubted) < streamTimeout && t.source.answered(clusterOf(fleet)).Before(g.doubted) {
		g.running = 0
	} else {
		g.doubted = time.Time{}
	}
	switch {
	case g.health != before.health || !slices.Equal(g.addresses, before.addresses):
		maps.Copy(t.dirty, g.hosts)
	case g.running > before.running:
		for h, index := range g.waiting {
			if index <= g.running {
				t.dirty[h] = true
			}
		}
	}
}

// host returns the entry of a hostname, and marks it dirty.
func (t *table) host(hostname string) *host {
	name := endpoint.Name(hostname)
	if t.hosts[name] == nil {
		t.hosts[name] = &host{name: hostname, routes: map[record.Key]use{}}
	}
	t.dirty[t.hosts[name]] = true
	return t.hosts[name]
}

func (t *table) readObjects(c changes) {
	if c.listed {
		clear(t.unlisted)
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

// readObject ignores copies, and only notes objects outside of the domains, which a leader with other settings may have
// written.
func (t *table) readObject(name string, o *endpoint.Object) {
	h := t.hosts[name]
	if h == nil && (o == nil || endpoint.Name(o.Hostname) != name) {
		delete(t.unlisted, name)
		return
	}
	if h == nil && t.domainOf(o.Hostname) == "" {
		t.unlisted[name] = slices.Collect(maps.Keys(o.Gateways))
		return
	}
	if h == nil {
		h = t.host(o.Hostname)
	}
	if o != nil && o.Read && t.unread[h] {
		t.heeded = t.now
	}
	h.object, t.dirty[h] = o, true
	switch {
	case h.attempt != nil && same(o, h.attempt.object):
		h.published, h.attempt = nil, nil
		if o != nil {
			h.published = o.Gateways
		}
	case o == nil: // Deleting an object is how an operator gives up on a cluster that the group does not know.
		h.published = maps.Clone(h.published)
		maps.DeleteFunc(h.published, func(fleet string, _ []string) bool { return t.gateway(fleet).stranger() })
	case !t.listed:
		h.published = map[string][]string{}
		for fleet, addresses := range o.Gateways {
			h.published[fleet] = usable(addresses)
			t.gateway(fleet)
		}
	}
}

func (t *table) readRecord(k record.Key) {
	switch k.Kind {
	case record.KindRoute:
		t.readRoute(k)
	case record.KindGateway, record.KindListenerSet:
		version, routes := t.source.recertified(k, t.certificates[k])
		t.certificates[k] = version
		if version == "" {
			delete(t.certificates, k)
		}
		for _, route := range routes {
			t.readRoute(route)
		}
	}
}

func (t *table) readRoute(k record.Key) {
	next := map[*host][]assemble.DNSHost{}
	for _, l := range t.source.hosts(k) {
		if t.refusal(k.Cluster, l.Name) == (verdict{}) {
			h := t.host(l.Name)
			next[h] = append(next[h], l)
		}
	}
	for _, h := range t.routes[k] {
		if next[h] == nil {
			delete(h.routes, k)
			t.dirty[h] = true
			t.hold(h, t.now.Add(settleTime))
		}
	}
	delete(t.routes, k)
	for h, listeners := range next {
		t.routes[k] = append(t.routes[k], h)
		if !slices.Equal(h.routes[k].listeners, listeners) {
			h.routes[k] = use{listeners, t.source.served()}
		}
	}
}
