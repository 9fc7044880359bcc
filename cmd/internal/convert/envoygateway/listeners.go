// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
	"slices"
)

// clientPolicyOf returns the ClientTrafficPolicy of a listener, or an empty policy if there is none.
func (c *converter) clientPolicyOf(l *listener) *clientPolicy {
	return cmp.Or(mostSpecificPolicy(c.clientPolicies, l.policyTargets()...), &clientPolicy{})
}

// isAffectedByFleetField reports whether the named EnvoyFleet field has an effect on the listener.
func (l *listener) isAffectedByFleetField(name string) bool {
	switch name {
	case "tls":
		return l.protocol == "HTTPS" || l.terminatesTLS
	case "http3", "forwardClientCertificate":
		return l.protocol == "HTTPS"
	case "proxyProtocol", "tcpKeepalive", "connectionLimit":
		return l.protocol != "UDP"
	}
	return l.isHTTP()
}

// applyClientPolicies applies the ClientTrafficPolicies to a Gateway's listeners, and returns the spec of the Gateway's
// EnvoyFleet. It also decides which listeners must deny requests.
func (c *converter) applyClientPolicies(g *parent) Map {
	listeners := g.allListeners()
	for _, l := range listeners {
		if p := c.clientPolicyOf(l); p.fieldTracker != nil {
			l.denyReason = cmp.Or(l.denyReason, p.denyReasonFor(l), c.earlyHeaderDenyReason(l, p))
			l.noClientIPReason = p.noClientIPReason
		}
	}
	fleet := c.commonFleetSettings(listeners)
	g.perPortTLS = c.perPortClientCertValidation(g, listeners)
	c.adjustHTTP3(g, fleet)
	return fleet
}

// adjustHTTP3 removes HTTP/3 from an EnvoyFleet spec if the Gateway cannot serve it. Otherwise, if numTrustedHops is
// set, it sets bypassProxies, so that HTTP/3 clients connect directly and their X-Forwarded-For is not trusted.
func (c *converter) adjustHTTP3(g *parent, fleet Map) {
	var sources []field
	for _, l := range g.allListeners() {
		if p := c.clientPolicyOf(l); p.fleetSpec["http3"] != nil {
			sources = append(sources, p.root().at("http3"))
		}
	}
	if why := http3Problem(g, fleet); why != "" {
		delete(fleet, "http3")
		for _, f := range sources {
			f.markLost(why)
		}
	} else if http3, on := fleet["http3"].(Map); on &&
		valueAt(fleet, "clientIPDetection", "xForwardedFor", "numTrustedHops") != nil {
		fleet["http3"] = mergeMaps(http3, Map{"bypassProxies": true})
		for _, f := range sources {
			f.markDifferent("over QUIC, X-Forwarded-For is not trusted, and the client is the peer. " +
				"Let proxies use TCP")
		}
	}
}

// commonFleetSettings returns the EnvoyFleet fields on which the ClientTrafficPolicies of all the listeners agree. It
// marks the other fields as not converted.
func (c *converter) commonFleetSettings(listeners []*listener) Map {
	all, common := Map{}, Map{}
	for _, l := range listeners {
		maps.Copy(all, c.clientPolicyOf(l).fleetSpec)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		values := map[string]any{}
		for _, l := range listeners {
			if value := c.clientPolicyOf(l).fleetSpec[name]; l.isAffectedByFleetField(name) {
				values[jsonKey(value)], common[name] = value, value
			}
		}
		if len(values) > 1 {
			delete(common, name)
			c.markFleetFieldLost(name, listeners)
		}
	}
	return deleteEmptyValues(common)
}

// markFleetFieldLost reports that the named EnvoyFleet field is omitted, so that Fleetgate's default applies. It marks
// the corresponding field of each listener's ClientTrafficPolicy as not converted.
//
// A listener denies requests only if a TLS setting is omitted, because only the TLS defaults accept clients that the
// setting rejected. Omitting a path setting is safe: Fleetgate normalizes the path before it applies any rule.
func (c *converter) markFleetFieldLost(name string, listeners []*listener) {
	for _, l := range listeners {
		p := c.clientPolicyOf(l)
		if p.fleetSpec[name] == nil || !l.isAffectedByFleetField(name) {
			continue
		}
		p.root().sourceField(name).recordLoss("it applies to all listeners of a Gateway or to none. " +
			"Move the listeners that differ to a Gateway of their own")
		why := "spec." + name + " of " + p.object.String() + " is not converted"
		switch value := p.fleetSpec[name]; name {
		case "clientIPDetection", "proxyProtocol":
			l.noClientIPReason = why
			if p.requiresClientIP {
				l.denyReason = why
			}
		case "tls":
			if valueAt(value, "minVersion") == "1.3" || valueAt(value, "cipherSuites") != nil {
				l.denyReason = why
			}
		}
	}
}

// perPortClientCertValidation returns the tls.frontend.perPort entries for a Gateway's ClientTrafficPolicies.
func (c *converter) perPortClientCertValidation(g *parent, listeners []*listener) (ports []Map) {
	seen, mixed := map[string]string{}, map[string]bool{}
	for _, l := range listeners {
		if first, ok := seen[l.port]; ok && l.protocol == "HTTPS" &&
			first != jsonKey(c.clientPolicyOf(l).clientCertValidation) {
			mixed[l.port] = true
		} else if l.protocol == "HTTPS" {
			seen[l.port] = jsonKey(c.clientPolicyOf(l).clientCertValidation)
		}
	}
	for _, l := range listeners {
		switch p := c.clientPolicyOf(l); {
		case p.clientCertValidation == nil || !l.isAffectedByFleetField("tls"):
		case mixed[l.port] || l.protocol == "TLS" || l.parent.GetNamespace() != g.GetNamespace():
			p.root().at("tls.clientValidation").recordLoss("a Gateway validates the clients of all HTTPS listeners " +
				"of a port alike. Give the listener " + l.name + " a port or a Gateway of its own")
			l.denyReason = "the listener " + l.name + " would accept clients without a certificate"
		case seen[l.port] != "":
			ports = append(ports, Map{"port": atoi(l.port), "tls": Map{"validation": p.clientCertValidation}})
			seen[l.port] = ""
		}
	}
	return ports
}

// validatesClientsOn reports whether a ClientTrafficPolicy validates client certificates on a port of the Gateway.
func (p *parent) validatesClientsOn(port string) bool {
	return slices.ContainsFunc(p.perPortTLS, func(entry Map) bool { return scalarText(entry["port"]) == port })
}

// http3Problem returns why Fleetgate would reject HTTP/3 for the Gateway. It returns "" if HTTP/3 is off or valid.
func http3Problem(g *parent, fleet Map) string {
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
		case g.validatesClientsOn(l.port) || valueAt(g.spec, "tls", "frontend") != nil:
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

// earlyHeaderDenyReason returns a reason to deny a listener's requests if a route match or a policy uses a header that
// earlyRequestHeaders changes, and "" otherwise. Fleetgate changes headers only after matching and checking a request,
// so the match or policy would see a value that the client chose.
func (c *converter) earlyHeaderDenyReason(l *listener, p *clientPolicy) string {
	if !l.isHTTP() {
		return ""
	}
	for _, name := range changedHeaders(p.requestHeaders) {
		uses := func(r *route) bool { return r.matchesOnHeader(name) || c.policiesUseHeader(r, l, name) }
		if slices.ContainsFunc(l.routes, uses) {
			p.root().at("headers.earlyRequestHeaders").recordLoss("a rule changes headers only after its match and " +
				"its checks, which use " + name + ". Let them use a header that clients may send")
			return "clients of the listener " + l.name + " could choose the header " + name
		}
	}
	return ""
}
