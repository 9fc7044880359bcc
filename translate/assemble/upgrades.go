package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A connection manager either ignores offers of envoy.Upgrades, or leaves them to its routes, which can only accept
// them or answer 403. It ignores them until a policy allows one. This is the one part of a listener that depends on
// policies and routes, so it does so only where their authors could take the requests that it drains anyway.

// upgradingRoutes tracks the routes of a Gateway whose policies allow upgrades. Connection managers are named by
// configName.
type upgradingRoutes struct {
	listeners map[record.Key][]*listener // by route: those that accept it
	counts    map[string]int             // by manager
	dirty     map[string]*listener       // by manager that gained its first or lost its last: one of its listeners
}

func newUpgradingRoutes() upgradingRoutes {
	return upgradingRoutes{map[record.Key][]*listener{}, map[string]int{}, map[string]*listener{}}
}

// namesUpgrades reports whether a policy allows any protocol. It does not look at the compiled rules, which lose their
// upgrades while a backend is missing.
func namesUpgrades(a record.Attached) bool {
	return slices.ContainsFunc(a.Settings,
		func(s record.Setting) bool { return s.Field == "upgrades" && s.Enabled() })
}

// placeUpgrades replaces the attachment of a route. It counts for all listeners that accept it, also if another
// listener has taken its hostnames, or else the owner of that one could drain them.
func (g *gateway) placeUpgrades(k record.Key, s *served, a *attachment) {
	u := g.upgrading
	before := u.listeners[k]
	delete(u.listeners, k)
	if a != nil && s != nil && slices.ContainsFunc(s.route.Policies, namesUpgrades) {
		for _, o := range a.outcomes {
			u.listeners[k] = append(u.listeners[k], o.taken...)
		}
	}
	count := func(listeners []*listener, more int) {
		for _, l := range listeners {
			name := configName(g.fleet, l)
			had := u.counts[name] > 0
			tally(u.counts, name, more)
			if had != (u.counts[name] > 0) {
				u.dirty[name] = l
			}
		}
	}
	count(u.listeners[k], 1)
	count(before, -1)
}

// ignoresUpgrades reports whether the connection manager of a listener ignores offers of envoy.Upgrades.
func (g *gateway) ignoresUpgrades(l *listener) bool {
	if !g.applies(format.IgnoredUpgrades) || g.upgrading.counts[configName(g.fleet, l)] > 0 {
		return false
	}
	allows := func(policies []record.Attached, section string) bool {
		return slices.ContainsFunc(policies,
			func(a record.Attached) bool { return a.Section == section && namesUpgrades(a) })
	}
	switch own := g.record.Policies; {
	case allows(own, ""):
		return false
	case l.Protocol == protocolHTTP:
		sharing := filter(g.record.Listeners,
			func(m record.Listener) bool { return m.Protocol == protocolHTTP && m.Port == l.Port })
		return !g.admitsSets() && !slices.ContainsFunc(sharing,
			func(m record.Listener) bool { return m.Allowed != sharing[0].Allowed || allows(own, m.Name) })
	case l.set != nil:
		return !allows(l.set.record.Policies, "") && !allows(l.set.record.Policies, l.Name)
	default:
		return !allows(own, l.Name)
	}
}

func (g *gateway) admitsSets() bool {
	return g.record.AllowedListeners != nil && g.record.AllowedListeners.From != "None"
}

// flushUpgrades rebuilds the filter chains whose routes have gained their first upgrade, or lost their last.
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
				l.block, l.managers, _ = g.blockOf(l) // check has built them before
				g.serveChains(l)
				g.dirtyPorts[l.port] = struct{}{}
			}
		}
	}
}
