// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/translate/smallset"
)

// routeLossWriteDelay delays the next DNSEndpoint write for a hostname that has lost a route, because another route may
// be about to replace the lost one.
const routeLossWriteDelay = 2 * time.Second

// deadStreamTimeout is how long a dead Envoy may still seem connected. It is longer than the xDS server needs to notice
// a stream that broke silently.
const deadStreamTimeout = 45 * time.Second

// silenceTimeout is how long a Gateway may lack a connected Envoy before it counts as silent. Envoys take less time to
// move to another replica.
const silenceTimeout = 10 * time.Second

// table holds the leader's DNS state for all hostnames. Its maps by route and by Gateway tell which hostnames must be
// evaluated again after a change.
type table struct {
	*Settings
	source source
	inbox  *inbox
	now    time.Time // now is when the current round began.
	began  time.Time // began is when the first round of this leader began.

	// endpointsListed means that the DNSEndpoints have been listed. Nothing is decided until then.
	endpointsListed bool
	hosts           map[string]*host // hosts is keyed by the name of the DNSEndpoint.
	// unmanagedObjects lists the fleets in each DNSEndpoint that is outside the configured domains.
	unmanagedObjects map[string][]string
	gateways         map[string]*gateway // gateways is keyed by fleet.
	dirtyHosts       map[*host]bool      // the hostnames that must be evaluated again
	changedRoutes    []record.Key        // the routes whose DNS condition may have changed
	changedVerdicts  []Verdict           // the verdicts that have changed in this round, in order
	routeIndex
	backlog
	heartbeat           heartbeat
	lastExternalDNSRead time.Time // when external-dns last read a DNSEndpoint, or had none to read

	monitor              *probe.Monitor
	applications         probe.Applications
	probeRounds          int  // the monitor's count of rounds when its results were last read
	probeRequestsChanged bool // The monitor does not know the current targets yet.

	questions      askQueue
	inheritedHosts int                  // how many DNSEndpoints of earlier leaders have been queued in questions
	leftZone       map[string]time.Time // by cluster: when the name servers last dropped one of its addresses

	unused        map[*host]time.Time // the hostnames whose records are kept, and since when no Gateway has used each
	deletionsHeld bool
	namesBelow    smallset.Index[string, *host] // the hostnames, by each wildcard that would include them
	unsettled     map[*host]bool                // the hostnames whose last lineup was not settled

	notes        map[*host][]note // omits the hostnames without notes
	notesChanged bool
	report       report
	reported     time.Time // when report was computed

	// These fields count what this leader has done: evaluations of hostnames, writes of DNSEndpoints, and questions to
	// the name servers about a hostname.
	decisions, writes, asked int
}

// host holds the state of one hostname.
type host struct {
	name   string
	routes map[record.Key]routeBinding
	// published holds the addresses that a leader last wrote, by fleet. Manual edits of the DNSEndpoint do not change
	// it.
	published    map[string][]string
	object, want *endpoint.Object   // the actual and the desired DNSEndpoint, or nil if there is none
	rendered     *endpoint.Object   // the DNSEndpoint that was last rendered for the hostname
	failedWrite  *endpoint.Write    // the last write, if it failed; the API server may still have applied it
	verdicts     map[string]verdict // verdicts is keyed by fleet.
	gateways     []*gateway         // the Gateways whose hosts map includes this hostname
	// recentFleets lists the fleets in the last version of the DNSEndpoint that has taken effect, and in all later
	// versions. Nil means that the fleets are unknown.
	recentFleets []string

	offers        map[string]*hostnames.Offer // a cache, by fleet
	probeRequests []probeRequest
	zone          zoneState
	notedSince    time.Time // when the hostname's notes last changed
	// publishingGrace is zero for the hostnames that a new leader finds. After a restore, `fleetgate status` must not
	// succeed before their DNSEndpoints exist, because external-dns would delete their records.
	publishingGrace time.Duration
	mayBeDeleted    bool // The hostname is unused, and its records need not be kept any longer.

	borrows     bool             // The DNSEndpoint that a leader last wrote borrows the Gateways of a wildcard.
	hasStandIn  bool             // Some clients go to a Gateway that has only the routes of a wildcard.
	formerOffer *hostnames.Offer // what a published Gateway served when the lineup was last settled
	lastState   uint64           // what markNamesBelow last saw; 0 if the hostname had no record
}

// noteWritten records that a write of the hostname's DNSEndpoint has taken effect. The object is nil for a deletion.
func (h *host) noteWritten(o *endpoint.Object) {
	written := cmp.Or(o, &endpoint.Object{})
	h.object, h.published, h.borrows, h.failedWrite = o, written.Gateways, written.Borrows, nil
}

// routeBinding lists the listeners on which a route uses a hostname.
type routeBinding struct {
	listeners     []assemble.DNSHost
	requiredIndex uint64 // the log index that Envoys must reach to serve the route
	uses          []*hostnames.Use
}

// gateway is a Gateway that has hostnames, or whose addresses are published.
type gateway struct {
	fleetState
	fleet, cluster, namespace string
	hosts                     map[*host]bool
	// for each hostname, the log index that Envoys must ACK before the Gateway is ready for it
	awaitedIndexes map[*host]uint64
	// unconfirmedSince is when the leader saw the cluster's drain percentage change. The cluster may have been switched
	// off shortly before, in which case its Envoys still seem connected. The Envoys therefore count as ready only once
	// the cluster's API server has responded since this time, or deadStreamTimeout has passed. The field is then reset
	// to zero.
	unconfirmedSince time.Time
	lastEnvoy        time.Time // when the Gateway last had a connected Envoy, or was first read
	leftZone         time.Time // when the name servers last dropped one of its addresses
	probes           gatewayProbes
	clientPorts      map[int32]int32 // by listener port, if clients connect to a different one
	changedPatterns  []string        // the wildcards whose routes have changed in this round; "" stands for any hostname
}

// inUnknownCluster reports whether the Gateway's cluster is neither a member cluster nor known to have been removed.
// The addresses of such a Gateway must stay published, because a restored or reinstalled Fleetgate may not know all its
// clusters yet.
func (g *gateway) inUnknownCluster() bool { return !g.isMember && !g.routesComplete }

func newTable(s *Settings, from source, in *inbox) *table {
	in.takeChanges()
	in.addRecords(from.objectKeys())
	return &table{Settings: s, source: from, inbox: in, hosts: map[string]*host{}, gateways: map[string]*gateway{},
		dirtyHosts: map[*host]bool{}, unmanagedObjects: map[string][]string{}, routeIndex: newRouteIndex(),
		backlog: newBacklog(), monitor: &probe.Monitor{}, leftZone: map[string]time.Time{},
		unused: map[*host]time.Time{}, namesBelow: smallset.Index[string, *host]{}, unsettled: map[*host]bool{},
		notes: map[*host][]note{}}
}

// refresh reads the latest changes, and evaluates the affected hostnames. It reads Gateways before routes. In this
// order, if a Gateway has routesComplete set, none of its routes can be missing from those read afterwards.
func (t *table) refresh(now time.Time) {
	t.now, t.began = now, earliest(t.began, now)
	if beat := t.heartbeat.object; len(t.unreadByExternalDNS) == 0 && (beat == nil || beat.ReadByExternalDNS) {
		t.lastExternalDNSRead = now
	}
	for name, g := range t.gateways {
		t.readGateway(name, g)
	}
	t.syncProbes()
	c := t.inbox.takeChanges()
	t.applyEndpointChanges(c)
	t.readRecords(c.records)
	for name, g := range t.gateways {
		t.forgetOffersBelowPatterns(name, g)
	}
	for _, r := range c.replies {
		t.applyReply(r)
	}
	// A full list of DNSEndpoints may name new Gateways, whose state was only just read. Refresh again, since routes
	// must be read after their Gateways.
	if c.isFullList {
		t.refresh(now)
	}
	if !t.endpointsListed {
		return
	}
	t.releaseUnused()
	// A wildcard is shorter than the hostnames that depend on it, or else sorts before them.
	dirty := slices.SortedFunc(maps.Keys(t.dirtyHosts), func(a, b *host) int {
		return cmp.Or(len(a.name)-len(b.name), strings.Compare(a.name, b.name))
	})
	t.dirtyHosts = map[*host]bool{}
	for _, h := range dirty {
		t.evaluateHost(h)
	}
	maps.DeleteFunc(t.gateways, func(_ string, g *gateway) bool { return len(g.hosts) == 0 })
}

func (t *table) gateway(fleet string) *gateway {
	g := t.gateways[fleet]
	if g == nil {
		g = &gateway{fleet: fleet, hosts: map[*host]bool{}, awaitedIndexes: map[*host]uint64{}, lastEnvoy: t.now}
		g.cluster, g.namespace, _ = record.SplitName(fleet)
		t.gateways[fleet] = g
		t.readGateway(fleet, g)
	}
	return g
}

func (t *table) readGateway(fleet string, g *gateway) {
	before := g.fleetState
	g.fleetState = t.source.fleet(fleet)
	if !g.isMember && t.inbox.hasSeenCluster(g.cluster) {
		g.routesComplete, g.down = true, true
	}
	if g.parameters != before.parameters {
		g.clientPorts = clientPortsOf(g.parameters)
	}
	if g.globalFailures != before.globalFailures {
		t.inbox.addRecords(t.source.newReader(t.now).State.RoutesOf(hostnames.GatewayOf(fleet)))
	}
	if g.hasEnvoy {
		g.lastEnvoy = t.now
	}
	g.silent = t.now.Sub(g.lastEnvoy) >= silenceTimeout
	if g.drainIndex != before.drainIndex {
		g.unconfirmedSince = t.now
	}
	if t.now.Sub(g.unconfirmedSince) < deadStreamTimeout &&
		t.source.lastAPIResponse(g.cluster).Before(g.unconfirmedSince) {
		g.runningIndex = 0
	} else {
		g.unconfirmedSince = time.Time{}
	}
	switch {
	case g.health != before.health || !slices.Equal(g.addresses, before.addresses) ||
		!slices.Equal(g.policies, before.policies):
		maps.Copy(t.dirtyHosts, g.hosts)
	case g.runningIndex > before.runningIndex:
		for h, index := range g.awaitedIndexes {
			if index <= g.runningIndex {
				t.dirtyHosts[h] = true
			}
		}
	}
}

// host returns the entry of a hostname, which it creates if necessary.
func (t *table) host(hostname string) *host {
	name := endpoint.Name(hostname)
	if t.hosts[name] == nil {
		t.hosts[name] = &host{name: hostname, routes: map[record.Key]routeBinding{},
			verdicts: map[string]verdict{}, offers: map[string]*hostnames.Offer{}}
		for wildcard := range enclosingWildcards(hostname) {
			t.namesBelow.Add(wildcard, t.hosts[name])
			if parent := t.hosts[endpoint.Name(wildcard[len("*."):])]; t.unsettled[parent] {
				t.dirtyHosts[parent] = true
			}
		}
		if !t.reported.IsZero() {
			t.hosts[name].publishingGrace = publishingGrace
		}
	}
	return t.hosts[name]
}

func (t *table) applyEndpointChanges(c changes) {
	if c.isFullList {
		clear(t.unmanagedObjects)
		t.heartbeat.observe(c.objects[heartbeatName], t.now)
		for name := range t.hosts {
			if c.objects[name] == nil {
				c.objects[name] = nil
			}
		}
	}
	for name, o := range c.objects {
		t.applyEndpointChange(name, o)
	}
	t.endpointsListed = t.endpointsListed || c.isFullList
}

// applyEndpointChange applies a change of a DNSEndpoint. The object is nil if it was deleted.
//
// A DNSEndpoint whose name is not derived from its hostname, such as a manual copy, is ignored. A DNSEndpoint outside
// the configured domains is only recorded in unmanagedObjects, because a leader with other settings may have written
// it.
func (t *table) applyEndpointChange(name string, o *endpoint.Object) {
	if name == heartbeatName {
		t.heartbeat.observe(o, t.now)
		return
	}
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
	if o != nil && o.ReadByExternalDNS && t.unreadByExternalDNS[h] {
		t.lastExternalDNSRead = t.now
	}
	h.object, t.dirtyHosts[h] = o, true
	switch {
	case h.failedWrite != nil && sameDNSEndpoint(o, h.failedWrite.Object):
		h.noteWritten(o)
	case o == nil: // By deleting a DNSEndpoint, an operator withdraws the addresses of unknown clusters.
		h.published = maps.Clone(h.published)
		maps.DeleteFunc(h.published, func(fleet string, _ []string) bool { return t.gateway(fleet).inUnknownCluster() })
	case !t.endpointsListed:
		h.published, h.borrows, h.zone.inherited = map[string][]string{}, o.Borrows, true
		h.formerOffer = hostnames.DecodeChecks(o.Checks)
		for fleet, addresses := range o.Gateways {
			h.published[fleet] = usableAddresses(addresses)
			t.gateway(fleet)
		}
	}
}
