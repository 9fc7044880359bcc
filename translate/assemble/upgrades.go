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
	listeners map[record.Key][]*listener // by route: those that it is bound to
	counts    map[string]int             // by manager
	dirty     map[string]*listener       // by manager whose count has changed: a listener that had or has it
}

func newUpgradingRoutes() upgradingRoutes {
	return upgradingRoutes{map[record.Key][]*listener{}, map[string]int{}, map[string]*listener{}}
}

// namesUpgrades reports whether a policy allows any protocol. It does not look at the compiled rules, which lose their
// upgrades while a backend is missing.
func namesUpgrades(a record.Attached) bool {
	return slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return s.Field == "upgrades" && s.Value != "off" })
}

// placeUpgrades replaces the bindings of a route.
func (g *gateway) placeUpgrades(k record.Key, s *served, bindings []binding) {
	u := g.upgrading
	count := func(more int) {
		for _, l := range u.listeners[k] {
			name := configName(g.fleet, l)
			tally(u.counts, name, more)
			u.dirty[name] = l
		}
	}
	count(-1)
	delete(u.listeners, k)
	for _, b := range bindings {
		if len(b.configs) > 0 && !b.claims && slices.ContainsFunc(s.route.Policies, namesUpgrades) {
			u.listeners[k] = append(u.listeners[k], b.listener)
		}
	}
	count(1)
}

// ignoresUpgrades reports whether the connection manager of a listener ignores offers of envoy.Upgrades.
func (g *gateway) ignoresUpgrades(l *listener) bool {
	if !g.applies(format.IgnoredUpgrades) || g.upgrading.counts[configName(g.fleet, l)] > 0 {
		return false
	}
	allows := func(policies []record.Attached, section string) bool {
		return slices.ContainsFunc(policies, func(a record.Attached) bool { return a.Section == section && namesUpgrades(a) })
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

// flushUpgrades rebuilds the filter chains whose routes may have gained their first upgrade, or lost their last.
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
