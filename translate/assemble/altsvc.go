package assemble

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
)

// A browser uses one QUIC connection for all hosts that its certificate covers and that advertise HTTP/3. A connection
// belongs to one listener, which answers 421 for the hosts of other listeners. Chromium then repeats the request over
// TCP, and makes the same mistake with its next request. So only the first of the listeners that share a certificate
// advertises HTTP/3. The other listeners keep their QUIC chains, for clients that remember an advertisement.

// certificateNames holds the DNS names of a certificate.
type certificateNames struct {
	hosts []string
	key   string // The key is the same for all certificates with these names, such as the copies of a Secret.
}

// certificateNamesOf returns the names in each certificate of a listener, or nil if Alt-Svc does not depend on them.
func (g *gateway) certificateNamesOf(s *State, l *listener) (out []certificateNames) {
	if g.http3Settings() == nil || !g.applies(format.EverydayTraffic) {
		return nil
	}
	for _, k := range l.certified {
		if secret, _ := s.secretsOf(g.fleet)(k); secret != nil {
			out = append(out, certificateNames{secret.Hosts, strings.Join(secret.Hosts, " ")})
		}
	}
	return out
}

// chooseAdvertisers decides which listeners of a port advertise HTTP/3. It reports whether the RouteConfigurations
// that already exist agree with the decision.
func (g *gateway) chooseAdvertisers(p *port) bool {
	agree, taken := true, map[string]bool{}
	for l := range g.all() {
		if l.set != nil && !p.http3.forListenerSets {
			break
		}
		if l.port != p || !l.hasHTTP3() {
			continue
		}
		shares := slices.ContainsFunc(l.names, func(c certificateNames) bool { return taken[c.key] && l.presents(c) })
		agree = agree && (shares == l.unadvertised || len(l.configs) == 0)
		l.unadvertised = shares
		for _, c := range l.names {
			if !shares && l.presents(c) {
				taken[c.key] = true
			}
		}
	}
	return agree
}

// presents reports whether a certificate is for a host that the listener serves. No browser connects with any other
// certificate, so the names in it do not count.
func (l *listener) presents(c certificateNames) bool {
	return slices.ContainsFunc(c.hosts, func(name string) bool {
		host, ok := intersect(l.hostname, name)
		return ok && !l.ownedByOther(host)
	})
}

// altSvc returns the marshalled Alt-Svc header that advertises HTTP/3 in a listener's RouteConfigurations, or nil if
// the listener does not advertise HTTP/3.
func (g *gateway) altSvc(l *listener) []byte {
	if !l.hasHTTP3() || l.unadvertised {
		return nil
	}
	return envoy.AdvertiseHTTP3(cmp.Or(g.http3Settings().Advertised[l.Port], l.Port))
}
