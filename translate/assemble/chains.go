package assemble

import (
	"errors"
	"fmt"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/fastpath"
	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
	"github.com/fleetgate/fleetgate/translate/internal/querymark"
	"github.com/fleetgate/fleetgate/translate/internal/ruledefaults"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// add marshals filter chains and appends them to the block. It accepts the error of the call that built the chains. If
// that error is not nil, it marshals nothing and returns the error.
func (b *block) add(chains []*listenerv3.FilterChain, err error) error {
	for _, chain := range chains {
		if err == nil {
			b.bytes, err = envoy.AppendChain(b.bytes, chain)
		}
	}
	b.numChains += len(chains)
	return err
}

// listenerSetChains returns the marshalled filter chains that a ListenerSet's listener adds to its port, and the HTTP
// connection managers that the chains refer to. The result is empty for L4 listeners, whose chains are built elsewhere,
// and for plaintext HTTP listeners, which share their port's chain.
func (g *gateway) listenerSetChains(l *listener) (b block, managers []resource.Resource, err error) {
	b = block{index: l.set.live.Index, parts: map[string]string{l.set.part: l.set.live.form}}
	switch l.Protocol {
	case protocolEastWest:
		err = b.add(g.eastWestChains())
	case protocolHTTPS:
		err = b.add(g.buildChains(l, func(part certified, edge envoy.Edge, trusted bool) (*listenerv3.FilterChain, error) {
			m, err := g.managerResource(l, edge, trusted)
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

func (g *gateway) eastWestChains() ([]*listenerv3.FilterChain, error) {
	chains, err := envoy.EastWestChains(identityName(g.fleet), trustName(g.fleet), g.accessLog(g.config))
	g.retryConnections(chains...)
	if err == nil && g.applies(format.Processing) {
		chains = append(chains, envoy.PoolChain(chains[0], poolRoutesName(g.fleet)))
	}
	return chains, err
}

// managerKey identifies the settings of a connection manager within a Gateway.
type managerKey struct {
	protocol         string
	port             int32
	fromTrustedProxy bool
	ignoresUpgrades  bool // the manager ignores a client's offer to upgrade to one of envoy.Upgrades
	hasModelSlots    bool
}

// managerSettings are the marshalled settings that the connection managers of a port share.
type managerSettings struct {
	bytes []byte
	hash  string
	err   error
}

// managerSettingsFor returns the settings of a listener's connection manager. trusted selects the settings for
// connections from trusted proxies.
func (g *gateway) managerSettingsFor(l *listener, edge envoy.Edge, trusted bool) managerSettings {
	k := managerKey{l.Protocol, l.Port, trusted, g.ignoresUpgrades(l), g.hasModelSlots(l)}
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

// managerResource returns the HTTP connection manager of a ListenerSet's listener as an xDS resource. The resource name
// includes a hash of the settings. New settings therefore change the filter chain that refers to the name, and Envoy
// drains that chain, as it does for an inline manager. If the name stayed the same, old connections would keep the old
// settings forever, and new connections might get the new manager before its routes.
func (g *gateway) managerResource(l *listener, edge envoy.Edge, trusted bool) (resource.Resource, error) {
	settings, routes := g.managerSettingsFor(l, edge, trusted), configName(g.fleet, l)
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
	if err != nil {
		return nil, err
	}
	safe, badSafe := ruledefaults.RetrySafeMethods()
	fast, badFast := fastpath.Config()
	httpfilter.Add(m, httpfilter.OfGateway, httpfilter.Configs{httpfilter.SafeMethods: safe, httpfilter.FastPath: fast})
	if g.applies(format.GlobalPolicies) {
		envoy.RunGlobalFilter(m, l.hasGlobalsInRoutes())
	}
	if g.hasModelSlots(l) {
		httpfilter.Add(m, httpfilter.WithModels, nil)
		m.Proxy_100Continue = false // No backend is known before the body has arrived.
	}
	if g.marksQueries() {
		httpfilter.Add(m, httpfilter.HidesQueries, httpfilter.Configs{querymark.Name: querymark.Config})
	}
	if g.ignoresUpgrades(l) {
		envoy.IgnoreUpgrades(m)
	}
	if l.Protocol == protocolHTTPS && l.port.clients != nil {
		err = edge.ForwardCertificate.Configure(m)
	}
	if i := g.record.Infrastructure; i != nil && i.RouteMetrics > 0 {
		m.AccessLog = append(m.AccessLog, envoy.RouteMetrics(i.RouteMetrics))
	}
	return m, errors.Join(badSafe, badFast, err)
}

// filterChainBuilder makes one filter chain of a listener.
type filterChainBuilder func(part certified, edge envoy.Edge, trusted bool) (*listenerv3.FilterChain, error)

// buildChains returns the filter chains of an HTTP or HTTPS listener. If there are trusted proxies, each chain is
// preceded by a variant for connections from those proxies.
func (g *gateway) buildChains(l *listener, chain filterChainBuilder) (out []*listenerv3.FilterChain, err error) {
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
		g.addTrustedRangesHash(c)
	}
	return out, nil
}

// inlineChains returns the filter chains of an HTTP or HTTPS listener, with their connection managers inline.
func (g *gateway) inlineChains(l *listener, scoped bool, over transport) ([]*listenerv3.FilterChain, error) {
	return g.buildChains(l, func(part certified, edge envoy.Edge, _ bool) (*listenerv3.FilterChain, error) {
		if over == overQUIC {
			edge.TrustedHops = 0 // QUIC clients bypass the trusted proxies.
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

// validationOnlyChains returns dummy filter chains whose inline connection managers have the same settings as the
// managers of a port's ListenerSets. The real managers are separate xDS resources, so Envoy does not validate them
// together with the listener. The dummy chains make Envoy reject the whole listener update if the settings are invalid.
// See envoy.TrialChain.
func (g *gateway) validationOnlyChains(p *port) ([]*listenerv3.FilterChain, error) {
	l := &listener{Listener: &record.Listener{Protocol: protocolHTTPS, Port: p.number}, port: p}
	return g.buildChains(l, func(_ certified, edge envoy.Edge, _ bool) (*listenerv3.FilterChain, error) {
		hcm, err := g.connectionManager(l, edge)
		if err != nil {
			return nil, err
		}
		return envoy.TrialChain(hcm)
	})
}

// addInlineChains adds the filter chains of an HTTP or HTTPS listener to a block. The resource type says which variant
// of the port's Envoy listener the chains are for, such as the one with scoped routes.
func (g *gateway) addInlineChains(b *block, l *listener, t resource.Type, over transport) error {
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

// check builds the Envoy configuration of a listener, and returns the reason why Envoy would reject it, or nil. For a
// ListenerSet's listener, it keeps the built chains and connection managers in the listener.
func (g *gateway) check(l *listener) error {
	if _, _, err := g.listenerHeadAndTail(l.port, l.protocolFamily()); err != nil {
		return err
	}
	switch {
	case l.Protocol == protocolUDP:
		return nil
	case l.streams():
		_, err := g.streamBlock(g.newStream(l, domain(l.hostname)))
		return err
	case l.Protocol == protocolHTTP:
		return g.managerSettingsFor(l, g.edge(), true).err
	case l.set != nil:
		b, managers, err := g.listenerSetChains(l)
		if err == nil {
			l.block, l.managers = b, managers
		}
		return err
	case l.Protocol == protocolEastWest:
		return new(block).add(g.eastWestChains())
	}
	return new(block).add(g.inlineChains(l, false, overTCP))
}
