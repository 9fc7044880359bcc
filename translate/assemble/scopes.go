package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// forms says in which forms the HTTP listeners of a Gateway are served: plain, with one RouteConfiguration for all
// routes, or scoped, with routes divided by host (see envoy.ScopeRoutes). Scoped listeners make changes cheaper for a
// proxy, but each request more expensive, so they pay off only with many hosts.
//
// Changing the form of a listener drains its connections. So a Gateway whose number of hosts grows offers both forms,
// and a third for the proxies that started with the plain one: it has the chains of both, and only old connections use
// the plain ones. Package xds moves these proxies on to the scoped form, one after another. A Gateway that shrinks
// offers all three for as long as a proxy runs scoped listeners.
type forms int

const (
	onlyPlain   forms = iota
	plainFirst        // both; proxies that start take the plain one
	scopedFirst       // both; proxies that start take the scoped one
	onlyScoped
)

// scoped reports whether there are scoped listeners.
func (f forms) scoped() bool { return f != onlyPlain }

// listeners returns the types of resources that the forms are served as.
func (f forms) listeners() []resource.Type {
	if f == plainFirst || f == scopedFirst {
		return listenerForms
	}
	return []resource.Type{resource.Listener}
}

const (
	// scopedFrom is the number of exact hosts of a listener from which starting proxies get scoped listeners. They are
	// prepared from half as many.
	scopedFrom = 1000
	// policyWeight is the number of further hosts that one with policies counts as: Envoy takes ten times as long for
	// it.
	policyWeight = 9
	// maxCopied is the number of matches in wildcard hosts up to which scoped listeners are worthwhile, because each scope
	// has a copy of these matches. They are prepared up to twice this number.
	maxCopied = 100
	// maxKept is the number of such matches up to which proxies keep their scoped listeners. Beyond it, the copies
	// would cost a proxy more than draining the connections does.
	maxKept = 10 * maxCopied
)

// formsAsked returns the forms that the parameters of a Gateway ask for, and false if they leave it to its hosts.
func (g *gateway) formsAsked() (forms, bool) {
	i := g.record.Infrastructure
	if i == nil || i.ScopedRoutes == "" {
		return 0, false
	}
	if i.ScopedRoutes == "On" {
		return onlyScoped, true
	}
	return onlyPlain, true
}

// formsBefore returns the forms that a Gateway has until its routes are attached: those that its fleet had, if any.
func (g *gateway) formsBefore(f *fleet) forms {
	if asked, ok := g.formsAsked(); ok || f == nil || f.gateway.forms == onlyScoped {
		return asked
	}
	return f.gateway.forms
}

// formsFor returns the forms that a Gateway should have, according to its parameters or else to its hosts.
func (g *gateway) formsFor(scopedFrom int) forms {
	if asked, ok := g.formsAsked(); ok {
		return asked
	}
	exact, copied := 0, 0
	measure := func(configs []*config) {
		if len(configs) > 0 {
			c := configs[0]
			hosts := len(c.hosts) - len(c.wildcards)
			exact, copied = max(exact, hosts+policyWeight*min(hosts, c.withPolicies)), max(copied, c.copied())
		}
	}
	for p := range g.plaintext {
		measure(p.shared)
	}
	for _, l := range g.listeners {
		if l.Protocol == protocolHTTPS && l.scopable() {
			measure(l.configs)
		}
	}
	switch {
	case exact >= scopedFrom && copied <= maxCopied:
		return scopedFirst
	case exact >= scopedFrom/2 && copied <= 2*maxCopied,
		copied <= maxKept && g.config.keepsScopes(g.fleet):
		return plainFirst
	}
	return onlyPlain
}

// KeepsScopes reports whether a proxy of a fleet runs scoped listeners: see Config.KeepsScopes.
func (s *State) KeepsScopes(fleet string) bool { return s.config.keepsScopes(fleet) }

func (c Config) keepsScopes(fleet string) bool { return c.KeepsScopes != nil && c.KeepsScopes(fleet) }

// Reform serves the listeners of a fleet in the forms that Config.KeepsScopes now calls for.
func (s *State) Reform(fleet string) Delta {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := newWork()
	if f := s.fleet(fleet); f != nil {
		w.fleet(f.key)
	}
	d, crash := s.try(nil, w)
	if crash != "" {
		return s.repair(nil, w.gone)
	}
	return d
}

// copied returns how many matches each scope has to copy.
func (c *config) copied() (n int) {
	if len(c.wildcards) > maxKept {
		return len(c.wildcards)
	}
	for _, h := range c.wildcards {
		n += len(h.items)
	}
	return n
}

// scopable reports whether the routes of an HTTP listener can be divided by host. They cannot if TLS admits only one
// host. Those of a ListenerSet's HTTPS listener are not, because a Gateway can have thousands of these.
func (l *listener) scopable() bool {
	return l.Protocol == protocolHTTP || l.set == nil && inAllScopes(domain(l.hostname))
}

// inAllScopes reports whether requests of every scope can match a domain.
func inAllScopes(domain string) bool { return domain == "*" || wildcard(domain) }

// changeForms changes the forms in which a Gateway's listeners are served.
func (g *gateway) changeForms(next forms, s *State) {
	before := g.forms
	g.forms = next
	for _, p := range g.ports {
		p.chains.own, g.dirtyPorts[p] = nil, struct{}{}
	}
	if before.scoped() == next.scoped() {
		return
	}
	for _, c := range g.configs {
		if c.scoped {
			g.dropConfig(c) // the plain configuration uses the same backends
		}
	}
	for _, p := range g.ports {
		p.shared = nil
	}
	for l := range g.all() {
		if l.served() && l.http() && l.scopable() {
			g.configure(l)
		}
	}
	for k := range s.attached[g.key].All() {
		s.routes[k].scope(k, g)
	}
}

// scope adds a route to the RouteConfigurations of scopes that its Gateway has gained, or drops those that it has lost.
func (r *routeState) scope(k record.Key, g *gateway) {
	for _, a := range []*attachment{r.shown.to(g.key), r.attachments.to(g.key)} {
		if a == nil {
			continue
		}
		for i := range a.bindings {
			if b := &a.bindings[i]; len(b.configs) > 0 {
				b.configs = configsFor(b.listener.configs, b.domain)
			}
		}
	}
	a := r.attachments.to(g.key)
	if a == nil {
		return
	}
	by, content := map[*config][]binding{}, map[*config]*member{}
	for _, b := range a.bindings {
		for _, c := range b.configs {
			if m := b.configs[0].members[k]; c.scoped && m != nil {
				by[c], content[c] = append(by[c], b), m
			}
		}
	}
	for c, own := range by {
		c.set(k, content[c].served, own) // the plain configuration uses the same backends
		c.refresh(k, content[c].latest)
	}
}

// configure sets the RouteConfigurations of a listener, and creates them if necessary: the plain one, if there is one,
// and then one for each scope.
func (g *gateway) configure(l *listener) {
	if l.configs = l.port.shared; l.configs != nil {
		return
	}
	name := configName(g.fleet, l)
	if g.forms != onlyScoped || !l.scopable() {
		l.configs = append(l.configs, g.configOf(l, name, false))
	}
	if g.forms.scoped() && l.scopable() {
		for n := range envoy.Scopes {
			l.configs = append(l.configs, g.configOf(l, resource.ScopeName(name, n), true))
		}
	}
	if l.Protocol == protocolHTTP {
		l.port.shared = slices.Clip(l.configs)
	}
	l.listHosts()
}

// configOf returns a RouteConfiguration of a listener, and creates it and its scope if necessary.
func (g *gateway) configOf(l *listener, name string, scoped bool) *config {
	if c := g.configs[name]; c != nil {
		return c
	}
	c := newConfig(g, l, name, scoped)
	g.configs[name] = c
	c.own(PartID(g.key), g.live)
	c.protect(l)
	if !scoped {
		return c
	}
	if b, err := envoy.Scope(name); err == nil { // it fails only for invalid UTF-8
		g.offer(g.own(resource.Scope, name, b))
	}
	return c
}

// configsFor returns those of a listener's RouteConfigurations that have a domain.
func configsFor(all []*config, domain string) []*config {
	if len(all) <= 1 || inAllScopes(domain) {
		return all
	}
	n := envoy.ScopeOf(domain)
	if all[0].scoped {
		return all[n : n+1]
	}
	return []*config{all[0], all[1+n]}
}
