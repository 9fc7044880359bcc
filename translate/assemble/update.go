package assemble

import (
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// update brings some owners of a Gateway's listeners up to date: ListenerSets, and the Gateway itself, for which nil
// stands. A new Gateway is built by an update of all owners.
//
// Besides on its own records, a listener depends on earlier ones that have its hostname, on the first one of its port,
// and on whether the earlier ones have left room for its certificates. So an update takes the changed owners out of
// their ports, together with those that share a hostname or lack room, and judges them again in order of precedence.
// Only if that changes what routes attach to, the routes of an owner are attached again.
type update struct {
	s *State
	g *gateway
	w *work

	owners  map[*listenerSet][]shape // owners that were taken out, with their listeners' former shapes
	ports   map[*port]portBefore     // ports that listeners left or entered
	hosts   map[hostKey]usage        // how the hostnames of these listeners were used before
	retired []*listener              // listeners that are gone, or that routes must attach to again
}

// shape is what the routes of a listener, and the RouteConfigurations of its neighbours, depend on.
type shape struct{ served, forwards, valid, claims, closed, barred bool }

func (l *listener) shape() shape {
	return shape{l.served(), l.forwards(), l.valid(), l.claims, l.guard != nil && l.guard.closed, l.barred()}
}

type portBefore struct {
	first          *listener
	mixed, guarded bool
	protocols      []string // protocols that the port served
}

type hostKey struct {
	port     *port
	hostname string
}

// usage says which listeners have a hostname.
type usage struct{ held, secured bool }

func (k hostKey) usage() usage {
	return usage{k.port.holder(k.hostname) != nil, k.port.secures(k.hostname)}
}

// update updates the ListenerSets with the given keys, and the Gateway's own listeners if own is set. It returns false
// if the change reaches further than their neighbours. The Gateway must then be built anew.
func (g *gateway) update(s *State, w *work, own bool, sets set) bool {
	u := &update{s: s, g: g, w: w, owners: map[*listenerSet][]shape{}, ports: map[*port]portBefore{},
		hosts: map[hostKey]usage{}}
	fresh := s.fleets[g.key] == nil || s.fleets[g.key].gateway != g
	if own {
		u.takeOut(nil)
	}
	for owner := range g.crowded {
		u.takeOut(owner)
	}
	for k := range sets {
		u.readSet(k)
	}
	owners := slices.SortedFunc(maps.Keys(u.owners), compareSets)
	g.sortIn(filter(owners, func(set *listenerSet) bool { return set != nil && u.owners[set] == nil }))
	if fresh {
		g.elected = g.elect(owners)
	}
	var changed []*listener
	for _, owner := range owners {
		changed = append(changed, u.judge(owner)...)
	}
	g.elected = nil
	if !u.settled() && !fresh {
		return false
	}
	for _, l := range u.retired {
		u.uninstall(l)
	}
	u.updateNeighbours()
	for _, l := range changed {
		u.install(l)
	}
	for _, owner := range owners {
		u.refreshChains(owner)
	}
	return true
}

// readSet reads the record of a ListenerSet, which may be new, changed or gone.
func (u *update) readSet(k record.Key) {
	old, next := u.g.setsByKey[k], u.s.setOf(u.g, k)
	if old != nil {
		u.takeOut(old)
	}
	if old != nil && next != nil && old.same(next) {
		old.live, old.withheld = next.live, next.withheld
		return
	}
	if old != nil {
		u.retire(old)
		delete(u.owners, old)
		u.g.removeSet(old)
	}
	if next != nil {
		u.g.setsByKey[k], u.owners[next] = next, nil
		u.takeOutRivals(next)
	}
}

// takeOut takes the listeners of an owner out of their ports.
func (u *update) takeOut(owner *listenerSet) {
	if _, out := u.owners[owner]; out {
		return
	}
	shapes := []shape{}
	for _, l := range u.g.of(owner) {
		shapes = append(shapes, l.shape())
		u.remember(l)
		l.port.leave(l)
		u.g.countSecrets(l, -1)
		u.g.budget.release(l.certified)
	}
	u.g.countNamed(filterBackends(u.g.of(owner)), -1)
	delete(u.g.crowded, owner)
	if owner != nil && owner.accepted {
		owner.accepted = false
		u.g.acceptedSets--
	}
	u.owners[owner] = shapes
	u.takeOutRivals(owner)
}

// takeOutRivals takes out the owners of the listeners that have the hostnames of an owner's.
func (u *update) takeOutRivals(owner *listenerSet) {
	records := u.g.recordsOf(owner)
	for i := range records {
		l := listener{Listener: &records[i]}
		if p := u.g.ports[l.socket(u.g.fleet)]; p != nil {
			for _, m := range slices.Clone(p.byHost[anyHost(l.Hostname)]) {
				u.takeOut(m.set)
			}
		}
	}
}

// remember notes the state of a listener's port and hostname before they first change.
func (u *update) remember(l *listener) {
	p := l.port
	if _, known := u.ports[p]; !known {
		u.ports[p] = portBefore{p.first, p.mixed(), p.guarded > 0, slices.Sorted(maps.Keys(p.serving))}
	}
	k := hostKey{p, l.hostname}
	if _, known := u.hosts[k]; !known {
		u.hosts[k] = k.usage()
	}
}

// judge decides again which listeners of an owner are served. If what routes attach to has changed, it returns them.
func (u *update) judge(owner *listenerSet) (changed []*listener) {
	g := u.g
	listeners := g.judge(u.s, owner)
	var shapes []shape
	for _, l := range listeners {
		shapes = append(shapes, l.shape())
		u.remember(l)
	}
	for _, l := range listeners {
		l.port.enter(l)
		g.countSecrets(l, 1)
	}
	g.countNamed(filterBackends(listeners), 1)
	if owner != nil {
		owner.accepted = setAccepted(g, owner).Status == metav1.ConditionTrue
		if owner.accepted {
			g.acceptedSets++
		}
	}
	u.markStatus(owner)
	if before := u.owners[owner]; before != nil && slices.Equal(before, shapes) {
		return nil
	}
	u.retire(owner)
	return listeners
}

// retire notes that the routes of an owner must be attached again.
func (u *update) retire(owner *listenerSet) {
	u.retired = append(u.retired, u.g.of(owner)...)
	u.markStatus(owner)
	u.touch(filterBackends(u.g.of(owner)))
	for k := range u.s.childrenOf(u.g, owner) {
		u.reattach(k)
	}
}

func (u *update) markStatus(owner *listenerSet) { u.w.status[u.g.keyOf(owner)] = struct{}{} }

// reattach makes the next evaluation of a route attach it to the Gateway again.
func (u *update) reattach(k record.Key) {
	u.w.routes[k] = struct{}{}
	if r := u.s.routes[k]; r != nil {
		if a := r.shown.to(u.g.key); a != nil {
			a.stale = true
		}
	}
}

// settled reports whether the listeners that were not judged again would be judged as before, and whether their
// RouteConfigurations can be kept.
func (u *update) settled() bool {
	ok := u.settleHTTP3()
	for p, before := range u.ports {
		if p.first != before.first {
			p.first = u.g.firstOf(p)
		}
		ok = u.g.settleElection(p) && ok && (p.first == before.first || !before.mixed && !p.mixed())
	}
	for _, l := range u.retired { // the filters of a plaintext port are set all at once
		ok = ok && (l.Protocol != protocolHTTP || !u.ports[l.port].guarded && l.port.guarded == 0)
	}
	entrance := u.g.entrance
	u.g.entrance = false
	for _, p := range u.g.ports {
		u.g.entrance = u.g.entrance || p.serving[protocolEastWest] > 0
	}
	return ok && entrance == u.g.entrance && u.g.budgetInOrder()
}

// uninstall removes what a listener has added to its Gateway. The routes follow when they are attached again.
func (u *update) uninstall(l *listener) {
	g := u.g
	if l.Protocol != protocolHTTP {
		u.dropConfigs(l.configs)
	}
	for _, st := range l.flows {
		for _, r := range st.routes {
			u.touch(r.backends())
		}
		g.dropStream(st)
	}
	l.configs = nil
	g.unserveChains(l)
}

func (u *update) dropConfigs(configs []*config) {
	for _, c := range configs {
		u.touch(u.g.dropConfig(c))
	}
}

// touch marks backends whose use by the Gateway may have changed.
func (u *update) touch(backends []record.Key) {
	for _, b := range backends {
		u.w.backend(u.g.key, b)
	}
}

// install gives a listener its RouteConfigurations or its stream, without routes.
func (u *update) install(l *listener) {
	switch {
	case !l.served():
	case l.streams():
		u.g.stream(l, domain(l.hostname))
	case l.http():
		u.g.configure(l)
	}
}

// refreshChains serves the filter chains of an owner's listeners, which may have other certificates.
func (u *update) refreshChains(owner *listenerSet) {
	for _, l := range u.g.of(owner) {
		u.g.serveChains(l)
	}
}

// updateNeighbours updates what the other listeners of the ports know about the hostnames that came or went.
func (u *update) updateNeighbours() {
	for k := range u.hosts {
		holder := k.port.holder(k.hostname)
		k.port.directory.note(k.hostname, holder != nil && (holder.tls() || !holder.valid()))
	}
	for p, before := range u.ports {
		if !slices.Equal(before.protocols, slices.Sorted(maps.Keys(p.serving))) {
			p.chains.own = nil
		}
		u.g.dirtyPorts[p], u.g.plaintext[p] = struct{}{}, struct{}{}
		if p.serving[protocolHTTP] == 0 {
			delete(u.g.plaintext, p)
			u.dropConfigs(p.shared)
			p.shared = nil
		}
		wasUsed := p.directory.used
		p.directory.used = len(p.directory.domains) > u.g.listedUpTo
		if p.directory.dirty && (!wasUsed || !p.directory.used) {
			p.listAll()
		}
	}
	covered := map[*listener][]string{} // by listener: the hostnames below it that came or went
	for k, before := range u.hosts {
		now := k.usage()
		if now.secured != before.secured {
			u.markOverlapping(k)
		}
		if now.held == before.held {
			continue
		}
		if len(k.port.shared) > 0 {
			k.port.plaintext().listHost(k.hostname)
		}
		for w := range wider(k.hostname) {
			if l := k.port.holder(w); l != nil && l.served() {
				covered[l] = append(covered[l], k.hostname)
			}
		}
	}
	for l, hostnames := range covered {
		u.updateWider(l, hostnames)
	}
}

// listAll updates the statuses in the RouteConfigurations of all HTTPS listeners of a port.
func (p *port) listAll() {
	for _, d := range p.directory.domains {
		if l := p.holder(anyHost(d)); len(l.configs) > 0 {
			l.listHosts()
		}
	}
}

// plaintext returns a listener that stands for all plaintext listeners of a port.
func (p *port) plaintext() *listener {
	return &listener{Listener: &record.Listener{Protocol: protocolHTTP, Port: p.number}, port: p, configs: p.shared}
}

// updateWider updates a listener whose hostname covers some that came or went. It gains or loses these hosts.
func (u *update) updateWider(l *listener, hostnames []string) {
	if l.Protocol == protocolHTTPS && len(l.configs) > 0 {
		for _, h := range hostnames {
			l.listHost(h)
		}
	}
	if l.certificates != nil {
		u.g.serveChains(l)
	}
	if len(l.configs) == 0 && len(l.flows) == 0 {
		return // it is not installed yet, so all its routes are attached again
	}
	changed := map[string]bool{}
	for _, h := range hostnames {
		changed[h] = true
	}
	for k := range u.s.childrenOf(u.g, l.set) {
		if u.s.routes[k].names(u.g.fleet, changed) {
			u.reattach(k)
		}
	}
}

// names reports whether one of some hostnames covers a hostname of the route, in any content that is in use.
func (r *routeState) names(fleet string, hostnames map[string]bool) bool {
	if r == nil {
		return false
	}
	for _, d := range [...]*decoded{r.newest(), r.in(fleet).decoded} {
		if d == nil {
			continue
		}
		for _, h := range d.route().Hostnames {
			if coveredBy(hostnames, anyHost(h)) {
				return true
			}
		}
	}
	return false
}

func coveredBy(hostnames map[string]bool, host string) bool {
	if len(hostnames) <= 8 { // usually there is one, and comparing allocates nothing
		for h := range hostnames {
			if covers(h, host) {
				return true
			}
		}
		return false
	}
	for w := range wider(host) {
		if hostnames[w] {
			return true
		}
	}
	return hostnames[host]
}

// markOverlapping marks the statuses of the listeners whose hostnames overlap with one.
func (u *update) markOverlapping(k hostKey) {
	for _, h := range slices.AppendSeq(slices.Collect(wider(k.hostname)), k.port.below[k.hostname].All()) {
		for _, l := range k.port.byHost[h] {
			u.markStatus(l.set)
		}
	}
}
