package assemble

import (
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// listenerUpdate holds the state of an incremental update of some of a Gateway's listeners. Listeners are updated by
// owner. An owner is a ListenerSet, or the Gateway itself, which nil represents. A new Gateway is built by an update of
// all owners.
//
// Whether a listener is valid depends on its own records and on the first listener of its port. It also depends on the
// listeners with higher precedence, which may have the same hostname or use up the Gateway's certificate budget. So an
// update detaches three groups of owners from their ports: the changed owners, the owners that share a hostname with a
// detached owner, and the owners with a certificate that exceeded the budget. It then validates these owners again in
// order of precedence. An owner's routes are attached again only if the listenerState of one of its listeners has
// changed.
type listenerUpdate struct {
	s *State
	g *gateway
	w *work

	detachedOwners  map[*listenerSet][]listenerState // detached owners, with the former states of their listeners
	portsBefore     map[*port]portSnapshot           // former state of the ports that lost or gained listeners
	hostUsageBefore map[hostKey]hostUsage            // former usage of the hostnames of these listeners
	retired         []*listener                      // listeners that are gone, or that routes must attach to again
}

// listenerState holds the properties of a listener that affect either its own routes or the RouteConfigurations of
// other listeners on its port.
type listenerState struct{ served, forwards, valid, reservesHost, filtersFailed, failsClosed bool }

func (l *listener) state() listenerState {
	return listenerState{l.served(), l.forwards(), l.valid(), l.claims, l.guard != nil && l.guard.closed, l.failsClosed()}
}

type portSnapshot struct {
	firstListener              *listener
	mixedProtocols, hasFilters bool
	protocols                  []string // protocols that the port served
}

type hostKey struct {
	port     *port
	hostname string
}

// hostUsage says whether any listener holds a hostname, and whether an HTTPS listener has it.
type hostUsage struct{ hasHolder, hasHTTPS bool }

func (k hostKey) usage() hostUsage {
	return hostUsage{k.port.holder(k.hostname) != nil, k.port.hasHTTPSListener(k.hostname)}
}

// update updates the listeners of the given ListenerSets, and also the Gateway's own listeners if own is set. It
// returns false if the change cannot be applied incrementally: see leavesOtherListenersUnaffected. The caller must then
// rebuild the Gateway.
func (g *gateway) update(s *State, w *work, own bool, sets set) bool {
	u := &listenerUpdate{s: s, g: g, w: w, detachedOwners: map[*listenerSet][]listenerState{},
		portsBefore:     map[*port]portSnapshot{},
		hostUsageBefore: map[hostKey]hostUsage{}}
	fresh := s.fleets[g.key] == nil || s.fleets[g.key].gateway != g
	if own {
		u.detachOwner(nil)
	}
	for owner := range g.crowded {
		u.detachOwner(owner)
	}
	for k := range sets {
		u.readListenerSet(k)
	}
	owners := slices.SortedFunc(maps.Keys(u.detachedOwners), compareSets)
	g.sortIn(filter(owners, func(set *listenerSet) bool { return set != nil && u.detachedOwners[set] == nil }))
	if fresh {
		g.elected = g.choosePortProtocols(owners)
	}
	var changed []*listener
	for _, owner := range owners {
		changed = append(changed, u.revalidate(owner)...)
	}
	g.elected = nil
	if !u.leavesOtherListenersUnaffected() && !fresh {
		return false
	}
	for _, l := range u.retired {
		u.uninstall(l)
	}
	u.updateOtherListenersOnPorts()
	for _, l := range changed {
		u.install(l)
	}
	for _, owner := range owners {
		u.refreshChains(owner)
	}
	return true
}

// readListenerSet reads the record of a ListenerSet, which may be new, changed or gone.
func (u *listenerUpdate) readListenerSet(k record.Key) {
	old, next := u.g.setsByKey[k], u.s.setOf(u.g, k)
	if old != nil {
		u.detachOwner(old)
	}
	if old != nil && next != nil && old.same(next) {
		old.live, old.withheld = next.live, next.withheld
		return
	}
	if old != nil {
		u.retireListeners(old)
		delete(u.detachedOwners, old)
		u.g.removeSet(old)
	}
	if next != nil {
		u.g.setsByKey[k], u.detachedOwners[next] = next, nil
		u.detachSameHostOwners(next)
	}
}

// detachOwner removes the listeners of an owner from their ports.
func (u *listenerUpdate) detachOwner(owner *listenerSet) {
	if _, out := u.detachedOwners[owner]; out {
		return
	}
	shapes := []listenerState{}
	for _, l := range u.g.of(owner) {
		shapes = append(shapes, l.state())
		u.snapshotPort(l)
		l.port.removeListener(l)
		u.g.countSecrets(l, -1)
		u.g.budget.release(l.certified)
	}
	u.g.countNamed(filterBackends(u.g.of(owner)), -1)
	delete(u.g.crowded, owner)
	if owner != nil && owner.accepted {
		owner.accepted = false
		u.g.acceptedSets--
	}
	u.detachedOwners[owner] = shapes
	u.detachSameHostOwners(owner)
}

// detachSameHostOwners detaches every owner that has a listener with the same port and hostname as a listener of owner.
func (u *listenerUpdate) detachSameHostOwners(owner *listenerSet) {
	records := u.g.recordsOf(owner)
	for i := range records {
		l := listener{Listener: &records[i]}
		if p := u.g.ports[l.socket(u.g.fleet)]; p != nil {
			for _, m := range slices.Clone(p.byHost[anyHost(l.Hostname)]) {
				u.detachOwner(m.set)
			}
		}
	}
}

// snapshotPort saves the state of a listener's port and hostname before they first change.
func (u *listenerUpdate) snapshotPort(l *listener) {
	p := l.port
	if _, known := u.portsBefore[p]; !known {
		u.portsBefore[p] = portSnapshot{p.highestPrecedenceListener, p.hasMixedProtocols(), p.guarded > 0,
			slices.Sorted(maps.Keys(p.servedByProtocol))}
	}
	k := hostKey{p, l.hostname}
	if _, known := u.hostUsageBefore[k]; !known {
		u.hostUsageBefore[k] = k.usage()
	}
}

// revalidate decides again which listeners of an owner are served. It returns the owner's listeners if any
// listenerState has changed, and nil otherwise.
func (u *listenerUpdate) revalidate(owner *listenerSet) (changed []*listener) {
	g := u.g
	listeners := g.judge(u.s, owner)
	var shapes []listenerState
	for _, l := range listeners {
		shapes = append(shapes, l.state())
		u.snapshotPort(l)
	}
	for _, l := range listeners {
		l.port.addListener(l)
		g.countSecrets(l, 1)
	}
	g.countNamed(filterBackends(listeners), 1)
	if owner != nil {
		owner.accepted = setAccepted(g, owner).Status == metav1.ConditionTrue
		if owner.accepted {
			g.acceptedSets++
		}
	}
	u.markStatusDirty(owner)
	if before := u.detachedOwners[owner]; before != nil && slices.Equal(before, shapes) {
		return nil
	}
	u.retireListeners(owner)
	return listeners
}

// retireListeners schedules the listeners of an owner to be uninstalled, and their routes to be attached again.
func (u *listenerUpdate) retireListeners(owner *listenerSet) {
	u.retired = append(u.retired, u.g.of(owner)...)
	u.markStatusDirty(owner)
	u.scheduleBackendUseChecks(filterBackends(u.g.of(owner)))
	for k := range u.s.childrenOf(u.g, owner) {
		u.reattach(k)
	}
}

func (u *listenerUpdate) markStatusDirty(owner *listenerSet) {
	u.w.status[u.g.keyOf(owner)] = struct{}{}
}

// reattach makes the next evaluation of a route attach it to the Gateway again.
func (u *listenerUpdate) reattach(k record.Key) {
	u.w.routes[k] = struct{}{}
	if r := u.s.routes[k]; r != nil {
		if a := r.shown.to(u.g.key); a != nil {
			a.stale = true
		}
	}
}

// leavesOtherListenersUnaffected reports whether the update leaves the remaining listeners unaffected: validating them
// again would give the same results, and their RouteConfigurations can be kept.
func (u *listenerUpdate) leavesOtherListenersUnaffected() bool {
	ok := u.updateHTTP3()
	for p, before := range u.portsBefore {
		if p.highestPrecedenceListener != before.firstListener {
			p.highestPrecedenceListener = u.g.firstOf(p)
		}
		ok = u.g.updatePortProtocol(p) && ok &&
			(p.highestPrecedenceListener == before.firstListener || !before.mixedProtocols && !p.hasMixedProtocols())
	}
	// The listeners of a plaintext port share their filters, so one cannot be updated alone.
	for _, l := range u.retired {
		ok = ok && (l.Protocol != protocolHTTP || !u.portsBefore[l.port].hasFilters && l.port.guarded == 0)
	}
	entrance := u.g.entrance
	u.g.entrance = false
	for _, p := range u.g.ports {
		u.g.entrance = u.g.entrance || p.servedByProtocol[protocolEastWest] > 0
	}
	return ok && entrance == u.g.entrance && u.g.budgetInOrder()
}

// uninstall removes the resources that a listener has added to its Gateway. Its routes are updated when they are
// attached again.
func (u *listenerUpdate) uninstall(l *listener) {
	g := u.g
	if l.Protocol != protocolHTTP {
		u.dropRouteConfigs(l.configs)
	}
	for _, st := range l.flows {
		for _, r := range st.routes {
			u.scheduleBackendUseChecks(r.backends())
		}
		g.dropStream(st)
	}
	l.configs = nil
	g.unserveChains(l)
}

func (u *listenerUpdate) dropRouteConfigs(configs []*config) {
	for _, c := range configs {
		u.scheduleBackendUseChecks(u.g.dropConfig(c))
	}
}

// scheduleBackendUseChecks schedules a check of whether the Gateway still uses each of the backends.
func (u *listenerUpdate) scheduleBackendUseChecks(backends []record.Key) {
	for _, b := range backends {
		u.w.backend(u.g.key, b)
	}
}

// install creates the RouteConfigurations of an HTTP listener, or the stream of an L4 listener. They have no routes
// yet.
func (u *listenerUpdate) install(l *listener) {
	switch {
	case !l.served():
	case l.streams():
		u.g.stream(l, domain(l.hostname))
	case l.http():
		u.g.configure(l)
	}
}

// refreshChains serves the filter chains of an owner's listeners again, because their certificates may have changed.
func (u *listenerUpdate) refreshChains(owner *listenerSet) {
	for _, l := range u.g.of(owner) {
		u.g.serveChains(l)
	}
}

// updateOtherListenersOnPorts adjusts the other listeners on the affected ports to the hostnames that the update has
// added or removed.
func (u *listenerUpdate) updateOtherListenersOnPorts() {
	for k := range u.hostUsageBefore {
		holder := k.port.holder(k.hostname)
		k.port.directory.setHostname(k.hostname, holder != nil && (holder.tls() || !holder.valid()))
	}
	for p, before := range u.portsBefore {
		if !slices.Equal(before.protocols, slices.Sorted(maps.Keys(p.servedByProtocol))) {
			p.chains.own = nil
		}
		u.g.dirtyPorts[p], u.g.plaintext[p] = struct{}{}, struct{}{}
		if p.servedByProtocol[protocolHTTP] == 0 {
			delete(u.g.plaintext, p)
			u.dropRouteConfigs(p.shared)
			p.shared = nil
		}
		wasUsed := p.directory.used
		p.directory.used = len(p.directory.domains) > u.g.listedUpTo
		if p.directory.dirty && (!wasUsed || !p.directory.used) {
			p.updateDefaultStatusCodes()
		}
	}
	covered := map[*listener][]string{} // by listener: the added or removed hostnames that it covers
	for k, before := range u.hostUsageBefore {
		now := k.usage()
		if now.hasHTTPS != before.hasHTTPS {
			u.markOverlapping(k)
		}
		if now.hasHolder == before.hasHolder {
			continue
		}
		if len(k.port.shared) > 0 {
			k.port.plaintextListener().updateDefaultStatusCode(k.hostname)
		}
		for w := range coveringHostnames(k.hostname) {
			if l := k.port.holder(w); l != nil && l.served() {
				covered[l] = append(covered[l], k.hostname)
			}
		}
	}
	for l, hostnames := range covered {
		u.updateCoveringListener(l, hostnames)
	}
}

// updateDefaultStatusCodes updates the HTTP status codes that the port's HTTPS listeners send for hosts without a
// route.
func (p *port) updateDefaultStatusCodes() {
	for _, d := range p.directory.domains {
		if l := p.holder(anyHost(d)); len(l.configs) > 0 {
			l.listHosts()
		}
	}
}

// plaintextListener returns a listener that stands for all plaintext listeners of a port.
func (p *port) plaintextListener() *listener {
	return &listener{Listener: &record.Listener{Protocol: protocolHTTP, Port: p.number}, port: p, configs: p.shared}
}

// updateCoveringListener updates a wildcard or catch-all listener after more specific listeners were added or removed
// for the given hostnames. The wildcard listener loses the requests for an added hostname, and gains the requests for a
// removed one.
func (u *listenerUpdate) updateCoveringListener(l *listener, hostnames []string) {
	if l.Protocol == protocolHTTPS && len(l.configs) > 0 {
		for _, h := range hostnames {
			l.updateDefaultStatusCode(h)
		}
	}
	if l.certificates != nil {
		u.g.serveChains(l)
	}
	if len(l.configs) == 0 && len(l.flows) == 0 {
		return // The listener is not installed yet, so all its routes are attached again anyway.
	}
	changed := map[string]bool{}
	for _, h := range hostnames {
		changed[h] = true
	}
	for k := range u.s.childrenOf(u.g, l.set) {
		if u.s.routes[k].hasHostnameCoveredBy(u.g.fleet, changed) {
			u.reattach(k)
		}
	}
}

// hasHostnameCoveredBy reports whether any of the given hostnames covers a hostname of the route, in its newest or its
// served content. The hostnames that its namespace may use count too, because the route may have been narrowed to them.
func (r *routeState) hasHostnameCoveredBy(fleet string, hostnames map[string]bool) bool {
	if r == nil {
		return false
	}
	covered := func(h string) bool { return coveredByAny(hostnames, h) }
	for _, all := range [...]attachments{r.shown, r.attachments} {
		for _, a := range all {
			if a.gateway.fleet == fleet && slices.ContainsFunc(a.allowed, covered) {
				return true
			}
		}
	}
	for _, d := range [...]*decoded{r.newest(), r.in(fleet).decoded} {
		if d == nil {
			continue
		}
		for _, h := range d.route().Hostnames {
			if coveredByAny(hostnames, anyHost(h)) {
				return true
			}
		}
	}
	return false
}

func coveredByAny(hostnames map[string]bool, host string) bool {
	if len(hostnames) <= 8 { // Usually there is only one hostname, and comparing allocates nothing.
		for h := range hostnames {
			if covers(h, host) {
				return true
			}
		}
		return false
	}
	for w := range coveringHostnames(host) {
		if hostnames[w] {
			return true
		}
	}
	return hostnames[host]
}

// markOverlapping schedules a status update for the listeners on the key's port whose hostnames overlap with the key's
// hostname.
func (u *listenerUpdate) markOverlapping(k hostKey) {
	for _, h := range slices.AppendSeq(slices.Collect(coveringHostnames(k.hostname)),
		k.port.coveredHosts[k.hostname].All()) {
		for _, l := range k.port.byHost[h] {
			u.markStatusDirty(l.set)
		}
	}
}
