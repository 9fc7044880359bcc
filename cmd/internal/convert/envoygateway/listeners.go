// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
	"slices"
)

// clientOf returns the ClientTrafficPolicy of a listener, which is empty if it has none.
func (c *converter) clientOf(l *listener) *client {
	return cmp.Or(mostSpecific(c.clients, l.scopes()...), &client{})
}

// concerns reports whether a field of an EnvoyFleet has an effect on a listener.
func (l *listener) concerns(name string) bool {
	switch name {
	case "tls":
		return l.protocol == "HTTPS" || l.terminates
	case "http3", "forwardClientCertificate":
		return l.protocol == "HTTPS"
	case "proxyProtocol", "tcpKeepalive", "connectionLimit":
		return l.protocol != "UDP"
	}
	return l.isHTTP()
}

// clientSettings applies the ClientTrafficPolicies to the listeners of a Gateway, and returns the spec of its
// EnvoyFleet. It also decides which listeners deny.
func (c *converter) clientSettings(g *parent) Map {
	listeners := g.allListeners()
	for _, l := range listeners {
		if p := c.clientOf(l); p.reader != nil {
			l.denial, l.blind = cmp.Or(l.denial, p.denialOn(l), c.earlyDenial(l, p)), p.blind
		}
	}
	fleet := c.commonSettings(listeners)
	g.validated = c.validatedPorts(g, listeners)
	c.settleHTTP3(g, fleet)
	return fleet
}

// settleHTTP3 removes HTTP/3 from a fleet that cannot serve it, and lets it bypass the proxies of numTrustedHops.
func (c *converter) settleHTTP3(g *parent, fleet Map) {
	var sources []field
	for _, l := range g.allListeners() {
		if p := c.clientOf(l); p.fleet["http3"] != nil {
			sources = append(sources, p.root().at("http3"))
		}
	}
	if why := obstacleToHTTP3(g, fleet); why != "" {
		delete(fleet, "http3")
		for _, f := range sources {
			f.lose(why)
		}
	} else if http3, on := fleet["http3"].(Map); on &&
		valueAt(fleet, "clientIPDetection", "xForwardedFor", "numTrustedHops") != nil {
		fleet["http3"] = merged(http3, Map{"bypassProxies": true})
		for _, f := range sources {
			f.different("over QUIC, X-Forwarded-For is not trusted, and the client is the peer. Let proxies use TCP")
		}
	}
}

// commonSettings returns the fields of an EnvoyFleet on which all listeners of a Gateway agree. It loses the others.
func (c *converter) commonSettings(listeners []*listener) Map {
	all, common := Map{}, Map{}
	for _, l := range listeners {
		maps.Copy(all, c.clientOf(l).fleet)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		values := map[string]any{}
		for _, l := range listeners {
			if value := c.clientOf(l).fleet[name]; l.concerns(name) {
				values[key(value)], common[name] = value, value
			}
		}
		if len(values) > 1 {
			delete(common, name)
			c.loseSetting(name, listeners)
		}
	}
	return compact(common)
}

// loseSetting loses a field of an EnvoyFleet. Only the defaults of TLS admit clients that another value refuses: a
// path that is normalized meets the rules of its normal form.
func (c *converter) loseSetting(name string, listeners []*listener) {
	for _, l := range listeners {
		p := c.clientOf(l)
		if p.fleet[name] == nil || !l.concerns(name) {
			continue
		}
		p.root().source(name).recordLoss("it applies to all listeners of a Gateway or to none. Move the listeners " +
			"that differ to a Gateway of their own")
		why := "spec." + name + " of " + p.object.String() + " is not converted"
		switch value := p.fleet[name]; name {
		case "clientIPDetection", "proxyProtocol":
			l.blind = why
		case "tls":
			if valueAt(value, "minVersion") == "1.3" || valueAt(value, "cipherSuites") != nil {
				l.denial = why
			}
		}
	}
}

// validatedPorts returns the entries of tls.frontend.perPort for the ClientTrafficPolicies of a Gateway.
func (c *converter) validatedPorts(g *parent, listeners []*listener) (ports []Map) {
	seen, mixed := map[string]string{}, map[string]bool{}
	for _, l := range listeners {
		if first, ok := seen[l.port]; ok && l.protocol == "HTTPS" && first != key(c.clientOf(l).validation) {
			mixed[l.port] = true
		} else if l.protocol == "HTTPS" {
			seen[l.port] = key(c.clientOf(l).validation)
		}
	}
	for _, l := range listeners {
		switch p := c.clientOf(l); {
		case p.validation == nil || !l.concerns("tls"):
		case mixed[l.port] || l.protocol == "TLS" || l.of.GetNamespace() != g.GetNamespace():
			p.root().at("tls.clientValidation").recordLoss("a Gateway validates the clients of all HTTPS listeners " +
				"of a port alike. Give the listener " + l.name + " a port or a Gateway of its own")
			l.denial = "the listener " + l.name + " would accept clients without a certificate"
		case seen[l.port] != "":
			ports = append(ports, Map{"port": number(l.port), "tls": Map{"validation": p.validation}})
			seen[l.port] = ""
		}
	}
	return ports
}

// validates reports whether a ClientTrafficPolicy validates the clients of a Gateway's port.
func (p *parent) validates(port string) bool {
	return slices.ContainsFunc(p.validated, func(entry Map) bool { return text(entry["port"]) == port })
}

// obstacleToHTTP3 returns why Fleetgate would refuse the HTTP/3 that a Gateway asks for, "" if it would not.
func obstacleToHTTP3(g *parent, fleet Map) string {
	const outcome = ", so clients use TCP. "
	switch {
	case fleet["http3"] == nil:
		return ""
	case fleet["proxyProtocol"] != nil:
		return "QUIC cannot carry the PROXY protocol" + outcome + "Remove one of the two"
	}
	listeners := g.allListeners()
	for _, l := range listeners {
		switch {
		case l.protocol != "HTTPS":
		case g.validates(l.port) || valueAt(g.spec, "tls", "frontend") != nil:
			return "certificates of clients are not validated over QUIC" + outcome + "Give " + l.name +
				" a Gateway of its own"
		case slices.ContainsFunc(listeners, func(other *listener) bool {
			return other.port == l.port && (other.protocol == "TLS" || other.protocol == "UDP")
		}):
			return "port " + l.port + " has a TLS or UDP listener too" + outcome + "Give that one another port"
		}
	}
	return ""
}

// earlyDenial returns why a listener cannot do without the early changes of headers, "" if its rules can make them.
func (c *converter) earlyDenial(l *listener, p *client) string {
	if !l.isHTTP() {
		return ""
	}
	for _, name := range changedHeaders(p.requestHeaders) {
		uses := func(r *route) bool { return r.matchesOn(name) || c.policiesUse(r, l, name) }
		if slices.ContainsFunc(l.routes, uses) {
			p.root().at("headers.earlyRequestHeaders").recordLoss("a rule changes headers only after its match and " +
				"its checks, which use " + name + ". Let them use a header that clients may send")
			return "clients of the listener " + l.name + " could choose the header " + name
		}
	}
	return ""
}
