package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A connection manager handles a request to upgrade to a protocol in envoy.Upgrades in one of two ways. It ignores the
// upgrade offer, or it leaves the offer to its routes, which can only accept it or respond with 403. The manager
// ignores offers until a policy allows one of these protocols.
//
// This choice is the only part of an Envoy listener that depends on policies and routes, and changing it drains
// connections. So a policy or a route may change the choice only for a connection manager whose requests the object's
// author could already route to their own backends.

// upgradingRoutes tracks the routes of a Gateway whose policies allow HTTP upgrades. It identifies a connection manager
// by its configName.
type upgradingRoutes struct {
	listenersByRoute    map[record.Key][]*listener // by route: the listeners that accept the route
	routeCountByManager map[string]int             // number of routes, by connection manager
	dirty               map[string]*listener       // a listener of each manager that got its first or lost its last route
}

func newUpgradingRoutes() upgradingRoutes {
	return upgradingRoutes{map[record.Key][]*listener{}, map[string]int{}, map[string]*listener{}}
}

// allowsUpgrades reports whether a policy's settings allow an upgrade to any protocol. It reads the settings rather
// than the compiled rules, because a compiled rule has no upgrade configuration while its backend is missing.
func allowsUpgrades(a record.Attached) bool {
	return slices.ContainsFunc(a.Settings,
		func(s record.Setting) bool { return s.Field == "upgrades" && s.Enabled() })
}

// placeUpgrades updates the number of routes that allow upgrades on each connection manager, after a route was attached
// or detached. A route counts for every listener that accepts it, even if a more specific listener has taken the
// route's hostnames. Otherwise, adding or removing that more specific listener would drain the connections of listeners
// that belong to someone else.
func (g *gateway) placeUpgrades(k record.Key, s *served, a *attachment) {
	u := g.upgrading
	before := u.listenersByRoute[k]
	delete(u.listenersByRoute, k)
	if a != nil && s != nil && slices.ContainsFunc(s.route.Policies, allowsUpgrades) {
		for _, o := range a.outcomes {
			u.listenersByRoute[k] = append(u.listenersByRoute[k], o.taken...)
		}
	}
	count := func(listeners []*listener, more int) {
		for _, l := range listeners {
			name := configName(g.fleet, l)
			had := u.routeCountByManager[name] > 0
			tally(u.routeCountByManager, name, more)
			if had != (u.routeCountByManager[name] > 0) {
				u.dirty[name] = l
			}
		}
	}
	count(u.listenersByRoute[k], 1)
	count(before, -1)
}

// ignoresUpgrades reports whether the connection manager of a listener ignores requests to upgrade to one of
// envoy.Upgrades.
func (g *gateway) ignoresUpgrades(l *listener) bool {
	if !g.applies(format.IgnoredUpgrades) || g.upgrading.routeCountByManager[configName(g.fleet, l)] > 0 {
		return false
	}
	allows := func(policies []record.Attached, section string) bool {
		return slices.ContainsFunc(policies,
			func(a record.Attached) bool { return a.Section == section && allowsUpgrades(a) })
	}
	switch own := g.record.Policies; {
	case allows(own, ""):
		return false
	case l.Protocol == protocolHTTP:
		sharing := filter(g.record.Listeners,
			func(m record.Listener) bool { return m.Protocol == protocolHTTP && m.Port == l.Port })
		return !g.allowsListenerSets() && !slices.ContainsFunc(sharing,
			func(m record.Listener) bool { return m.Allowed != sharing[0].Allowed || allows(own, m.Name) })
	case l.set != nil:
		return !allows(l.set.record.Policies, "") && !allows(l.set.record.Policies, l.Name)
	default:
		return !allows(own, l.Name)
	}
}

func (g *gateway) allowsListenerSets() bool {
	return g.record.AllowedListeners != nil && g.record.AllowedListeners.From != "None"
}

// flushUpgrades rebuilds the filter chains that have gained their first route with upgrades, or lost their last.
func (g *gateway) flushUpgrades() {
	for name, was := range g.upgrading.dirty {
		delete(g.upgrading.dirty, name)
		if was.set == nil {
			if p := g.ports[was.port.name]; p != nil {
				p.chains.own, g.dirtyPorts[p] = nil, struct{}{}
			}
			continue
		}
		set := g.setsByKey[was.set.key]
		for i := 0; set != nil && i < len(set.listeners); i++ {
			if l := set.listeners[i]; l.id == was.id && l.Protocol == protocolHTTPS && l.served() {
				g.unserveChains(l)
				l.block, l.managers, _ = g.listenerSetChains(l) // This cannot fail: gateway.check has built the chains before.
				g.serveChains(l)
				g.dirtyPorts[l.port] = struct{}{}
			}
		}
	}
}
