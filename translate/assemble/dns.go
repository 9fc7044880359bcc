// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// DNSHost is a hostname that a route has on one listener of a Gateway with DNS enabled.
type DNSHost struct {
	Name   string
	Fleet  string
	Parent record.Parent
	Index  uint64 // Index is the log index of the last change to the route, the listener or its certificates.
	Served bool   // Served means that the listener accepts connections.
	Broken bool   // Broken means that the route responds only with errors.
	// Reason and Message say why DNS should not start sending clients to the Gateway for this hostname. They are empty
	// if there is no such reason.
	Reason, Message string
}

// Ref returns the parentRef in the form that the route's status uses.
func (h DNSHost) Ref() gatewayv1.ParentReference { return reference(h.Parent) }

// DNSHosts returns the hostnames of the served version of a route, on the Gateways with DNS enabled.
func (s *State) DNSHosts(route record.Key) (out []DNSHost) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.routes[route]
	if r == nil {
		return nil
	}
	for _, a := range r.attachments {
		if !a.gateway.record.DNS {
			continue
		}
		for _, o := range a.outcomes {
			for _, l := range o.taken {
				out = append(out, s.dnsHostsOn(r, a, o, l)...)
			}
		}
	}
	return out
}

func (s *State) dnsHostsOn(r *routeState, a *attachment, o outcome, l *listener) (out []DNSHost) {
	g := a.gateway
	served, index := r.in(g.fleet), max(r.indexIn(g.fleet), g.index)
	if l.set != nil {
		index = max(index, l.set.index)
	}
	if l.requiresCertificate() {
		index = max(index, l.port.clients.index)
	}
	for _, p := range domains(l, served.route(), a.allowed) {
		if p.host == "" || l.ownedByOther(p.host) {
			continue
		}
		h := DNSHost{Name: p.host, Fleet: g.fleet, Parent: *o.parent, Index: index, Served: l.served(),
			Broken: !l.forwards() || served.degraded || o.reason != gatewayv1.RouteReasonAccepted}
		h.Reason, h.Message, _ = summary(g.record.Problems, record.ConditionDNS)
		// Skip invalid listeners: one that has lost a conflict must not keep the winning listener's hostname out of
		// DNS.
		if h.Reason == "" && l.terminates() && l.valid() && !s.hasCertificateFor(g, l, p.host) {
			h.Reason, h.Message = "NoCertificate", "listener "+l.id+" has no certificate for it: add one"
		}
		out = append(out, h)
	}
	return out
}

// hasCertificateFor reports whether a listener has a certificate that clients accept for a hostname. A wildcard in a
// certificate stands for exactly one label (RFC 9525, 6.3).
func (s *State) hasCertificateFor(g *gateway, l *listener, host string) bool {
	_, parent, _ := strings.Cut(host, ".")
	return slices.ContainsFunc(l.certified, func(k record.Key) bool {
		secret, _ := s.secretsOf(g.fleet)(k)
		return secret != nil && (slices.Contains(secret.Hosts, host) || slices.Contains(secret.Hosts, "*."+parent))
	})
}

// Recertified returns a version string that changes whenever a certificate of a Gateway or ListenerSet with DNS enabled
// changes. The second argument is the version from an earlier call. If the versions differ, Recertified also returns
// the object's routes, because a new certificate may change their DNSHosts and no Delta lists these routes.
func (s *State) Recertified(owner record.Key, known string) (version string, routes []record.Key) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	gateways := []record.Key{owner}
	if e := s.entries[owner]; e != nil && owner.Kind == record.KindListenerSet {
		gateways = setParents(e)
	}
	for _, k := range gateways {
		f := s.fleets[k]
		if f == nil || !f.gateway.record.DNS || k != owner && f.gateway.setsByKey[owner] == nil {
			continue
		}
		set := f.gateway.setsByKey[owner]
		version = s.versionOfCertificates(f.gateway, set)
		if version != known {
			routes = slices.Collect(s.childrenOf(f.gateway, set))
		}
	}
	return version, routes
}

func (s *State) versionOfCertificates(g *gateway, set *listenerSet) string {
	var out strings.Builder
	for _, l := range g.of(set) {
		for _, k := range l.certified {
			if secret, _ := s.secretsOf(g.fleet)(k); secret != nil {
				out.WriteString(secret.Version)
			}
		}
		if l.requiresCertificate() {
			fmt.Fprint(&out, l.port.clients.parts)
		}
	}
	return out.String()
}
