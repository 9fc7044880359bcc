package assemble

import (
	"fmt"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// add marshals filter chains into a block.
func (b *block) add(chains []*listenerv3.FilterChain, err error) error {
	for _, chain := range chains {
		if err == nil {
			b.bytes, err = envoy.AppendChain(b.bytes, chain)
		}
	}
	b.chains += len(chains)
	return err
}

// blockOf returns what a ListenerSet's listener adds to its port, and the connection managers that this names. The
// chains of streams are blocks of their own, and plaintext listeners share the chain of their port.
func (g *gateway) blockOf(l *listener) (b block, managers []resource.Resource, err error) {
	b = block{index: l.set.live.Index, parts: map[string]string{l.set.part: l.set.live.form}}
	switch l.Protocol {
	case protocolEastWest:
		err = b.add(g.entranceChains())
	case protocolHTTPS:
		err = b.add(g.variants(l, func(part certified, edge envoy.Edge, trusted bool) (*listenerv3.FilterChain, error) {
			m, err := g.manager(l, edge, trusted)
			if err != nil {
				return nil, err
			}
			if !slices.ContainsFunc(managers, func(r resource.Resource) bool { return r.Name == m.Name }) {
				managers = append(managers, m)
			}
			return envoy.DiscoveredChain(l.id+part.name, part.names(), part.secrets, l.port.clients.downstream(), m.Name)
		}))
	}
	return b, managers, err
}

func (g *gateway) entranceChains() ([]*listenerv3.FilterChain, error) {
	return envoy.EastWestChains(identityName(g.fleet), trustName(g.fleet), g.accessLog(g.config))
}

// managerKey identifies the settings of a connection manager within a Gateway.
type managerKey struct {
	protocol string
	port     int32
	trusted  bool
	ignoring bool // offers of envoy.Upgrades
}

// managerSettings are the marshalled settings that the connection managers of a port share.
type managerSettings struct {
	bytes []byte
	hash  string
	err   error
}

// settings returns the settings of a listener's connection manager, for connections from trusted proxies or others.
func (g *gateway) settings(l *listener, edge envoy.Edge, trusted bool) managerSettings {
	k := managerKey{l.Protocol, l.Port, trusted, g.ignoresUpgrades(l)}
	out, known := g.managers[k]
	if known {
		return out
	}
	m, err := g.connectionManager(l, edge)
	out.err = err
	if err == nil {
		out.bytes, out.err = envoy.ManagerSettings(m)
	}
	out.hash = record.Hash(out.bytes)
	g.managers[k] = out
	return out
}

// manager returns the connection manager of a ListenerSet's listener. Other settings get another name, and so drain the
// chain as they do if it contains its manager. If Envoy replaced a manager in place, old connections would keep the old
// settings for good, and new ones might get the manager before its routes.
func (g *gateway) manager(l *listener, edge envoy.Edge, trusted bool) (resource.Resource, error) {
	settings, routes := g.settings(l, edge, trusted), configName(g.fleet, l)
	if settings.err != nil {
		return resource.Resource{}, settings.err
	}
	name := routes + "@" + settings.hash
	pieces, err := envoy.ManagerExtension(name, settings.bytes, routes)
	return resource.Resource{Type: resource.Extension, Name: name, Version: settings.hash, Bytes: pieces,
		Index: g.live.Index, Parts: g.parts}, err
}

func (g *gateway) connectionManager(l *listener, edge envoy.Edge) (*hcmv3.HttpConnectionManager, error) {
	m, err := envoy.HTTPConnectionManager(fmt.Sprintf("%s_%d", l.Protocol, l.Port), configName(g.fleet, l),
		g.accessLog(g.config), g.tracing(), edge)
	if err == nil && g.applies(format.GlobalPolicies) {
		envoy.RunGlobalFilter(m, l.hasGlobalsInRoutes())
	}
	if err == nil && g.ignoresUpgrades(l) {
		envoy.IgnoreUpgrades(m)
	}
	if err == nil && l.Protocol == protocolHTTPS && l.port.clients != nil {
		err = edge.ForwardCertificate.Configure(m)
	}
	if i := g.record.Infrastructure; err == nil && i != nil && i.RouteMetrics > 0 {
		m.AccessLog = append(m.AccessLog, envoy.RouteMetrics(i.RouteMetrics))
	}
	return m, err
}

// chainMaker makes one filter chain of a listener.
type chainMaker func(part certified, edge envoy.Edge, trusted bool) (*listenerv3.FilterChain, error)

// variants returns the filter chains of an HTTP or HTTPS listener. If there are trusted proxies, each chain is preceded
// by one for connections from them.
func (g *gateway) variants(l *listener, chain chainMaker) (out []*listenerv3.FilterChain, err error) {
	edge := g.edge()
	parts := []certified{{}}
	if l.Protocol == protocolHTTPS {
		parts = l.certifiedChains()
	}
	for _, part := range parts {
		direct, err := chain(part, edge.Direct(), false)
		if err != nil {
			return nil, err
		}
		if len(edge.TrustedRanges) > 0 {
			trusted, err := chain(part, edge, true)
			if err != nil {
				return nil, err
			}
			out = append(out, edge.Trusting(trusted, direct)...)
		}
		out = append(out, direct)
	}
	for _, c := range out {
		if err := edge.ConfigureTLS(c); err != nil {
			return nil, err
		}
		g.tieToRanges(c)
	}
	return out, nil
}

// inlineChains returns filter chains of an HTTP or HTTPS listener that contain their connection managers.
func (g *gateway) inlineChains(l *listener, scoped bool, over transport) ([]*listenerv3.FilterChain, error) {
	return g.variants(l, func(part certified, edge envoy.Edge, _ bool) (*listenerv3.FilterChain, error) {
		if over == overQUIC {
			edge.TrustedHops = 0 // its clients have bypassed these proxies
		}
		hcm, err := g.connectionManager(l, edge)
		if err == nil && scoped {
			err = envoy.ScopeRoutes(hcm, configName(g.fleet, l))
		}
		switch {
		case err != nil:
			return nil, err
		case l.Protocol == protocolHTTP:
			return envoy.HTTPChain("http", hcm)
		case over == overQUIC:
			return envoy.QUICChain(l.id+part.name, part.names(), part.secrets, hcm)
		}
		return envoy.HTTPSChain(l.id+part.name, part.names(), part.secrets, l.port.clients.downstream(), hcm)
	})
}

// trialChains returns chains with the settings that the connection managers of a port's tenants have.
func (g *gateway) trialChains(p *port) ([]*listenerv3.FilterChain, error) {
	l := &listener{Listener: &record.Listener{Protocol: protocolHTTPS, Port: p.number}, port: p}
	return g.variants(l, func(_ certified, edge envoy.Edge, _ bool) (*listenerv3.FilterChain, error) {
		hcm, err := g.connectionManager(l, edge)
		if err != nil {
			return nil, err
		}
		return envoy.TrialChain(hcm)
	})
}

// addInline adds the chains that an HTTP or HTTPS listener has in a form of its port.
func (g *gateway) addInline(b *block, l *listener, t resource.Type, over transport) error {
	scoped := l.scopable() && (t == resource.ScopedListener || g.forms == onlyScoped)
	if !scoped {
		b.uses = append(b.uses, configName(g.fleet, l))
	}
	if err := b.add(g.inlineChains(l, scoped, over)); err != nil || t != resource.GrownListener || !l.scopable() {
		return err
	}
	chains, err := g.inlineChains(l, true, over)
	for _, chain := range chains {
		envoy.Supersede(chain)
	}
	return b.add(chains, err)
}

// check returns why Envoy would reject a listener, nil = it would not.
func (g *gateway) check(l *listener) error {
	if _, _, err := g.around(l.port, l.kind()); err != nil {
		return err
	}
	switch {
	case l.Protocol == protocolUDP:
		return nil
	case l.streams():
		_, err := g.streamBlock(g.newStream(l, domain(l.hostname)))
		return err
	case l.Protocol == protocolHTTP:
		return g.settings(l, g.edge(), true).err
	case l.set != nil:
		b, managers, err := g.blockOf(l)
		if err == nil {
			l.block, l.managers = b, managers
		}
		return err
	case l.Protocol == protocolEastWest:
		return new(block).add(g.entranceChains())
	}
	return new(block).add(g.inlineChains(l, false, overTCP))
}
