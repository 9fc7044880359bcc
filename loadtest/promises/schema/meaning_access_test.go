package schema

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
)

// This file reads AccessPolicies and EnvoyFleets for their plain meaning. Where that is in doubt, they refuse nothing.

// visit is a request as the policies of one listener are meant to see it.
type visit struct {
	request
	address netip.Addr // of its client; invalid = the manifests do not tell
	stream  bool
}

func (m *meaning) visitOf(l listenerOf, q request) visit {
	out := visit{q, q.From, l.Protocol != gatewayv1.HTTPProtocolType && l.Protocol != gatewayv1.HTTPSProtocolType}
	if q.forwarded.IsValid() && !out.stream {
		out.address = m.behindBalancer(q)
	}
	return out
}

// behindBalancer returns the client of a request that a balancer forwards. A reference to an EnvoyFleet that leads
// nowhere is meant for the one that it had.
func (m *meaning) behindBalancer(q request) netip.Addr {
	detection := m.fleetOfClass().ClientIPDetection
	if ref := deref(m.in[gatewayRef].object.(*gatewayv1.Gateway).Spec.Infrastructure).ParametersRef; ref != nil {
		o := m.in[event.Ref{Kind: string(ref.Kind), Namespace: gatewayRef.Namespace, Name: ref.Name}]
		fleet, ok := deref(o).object.(*fleetv1.EnvoyFleet)
		if !ok || ref.Group != fleetv1.Group || fleet.Spec.Unreadable != nil {
			return q.forwarded
		}
		detection = cmp.Or(fleet.Spec.ClientIPDetection, detection)
	}
	trusted, header := deref(deref(detection).XForwardedFor), deref(deref(detection).Header)
	if deref(trusted.NumTrustedHops) == 1 || covers(trusted.TrustedCIDRs, q.From, true) ||
		strings.EqualFold(header.Name, addressHeader) && covers(header.TrustedCIDRs, q.From, true) {
		return q.forwarded
	}
	return netip.Addr{}
}

// fleetOfClass returns the spec of the EnvoyFleet that the Gateway's class names, or an empty one.
func (m *meaning) fleetOfClass() fleetv1.EnvoyFleetSpec {
	name := m.in[gatewayRef].object.(*gatewayv1.Gateway).Spec.GatewayClassName
	class, _ := deref(m.in[event.Ref{Kind: "GatewayClass", Name: string(name)}]).object.(*gatewayv1.GatewayClass)
	ref := deref(deref(class).Spec.ParametersRef)
	o := m.in[event.Ref{Kind: string(ref.Kind), Namespace: string(deref(ref.Namespace)), Name: ref.Name}]
	fleet, _ := deref(o).object.(*fleetv1.EnvoyFleet)
	return deref(fleet).Spec
}

// covers reports whether one of some ranges has an address. doubt is the answer for an invalid range or address.
func covers(ranges []string, address netip.Addr, doubt bool) bool {
	return slices.ContainsFunc(ranges, func(text string) bool {
		if !address.IsValid() {
			return doubt
		}
		if one, err := netip.ParseAddr(text); err == nil {
			return one == address
		}
		prefix, err := netip.ParsePrefix(text)
		return err != nil && doubt || prefix.Contains(address)
	})
}

// ofGlobals returns the global policy that refuses a request. One with a selector or an end may be meant for others.
func (m *meaning) ofGlobals(v visit) string {
	for _, p := range m.policies {
		g := p.Spec.Global
		if g == nil || p.Namespace != home || g.ClusterSelector != nil || g.GatewaySelector != nil || g.Until != nil {
			continue
		}
		spec := p.Spec
		if v.stream {
			spec.Rules, spec.Firewall = nil, nil
		}
		if refuses(spec, v) {
			return "the global policy " + p.Name
		}
	}
	return ""
}

func refuses(p policyv1.AccessPolicySpec, v visit) bool {
	addresses, known := deref(p.Addresses), v.address.IsValid()
	allowed := covers(addresses.Allow, v.address, !known)
	lacksLogin := p.Authentication != nil && !deref(p.Authentication.JWT).Optional && !v.member &&
		!slices.ContainsFunc(p.SkipAuthentication, func(m policyv1.RequestMatch) bool { return v.matches(m, true) })
	switch {
	case p.Mode == policyv1.ModeReport:
		return false
	case p.Firewall != nil: // Any request may be an attack.
		return true
	case covers(addresses.Deny, v.address, known), len(p.Rules) > 0 && !v.passes(p.Rules):
		return true
	case p.Satisfy == policyv1.SatisfyAny:
		return lacksLogin && !allowed
	}
	return lacksLogin || len(addresses.Allow) > 0 && !allowed
}

// passes reports whether the first rule that matches may be one that allows.
func (v visit) passes(rules []policyv1.AccessRule) bool {
	for _, r := range rules {
		allows := r.Action == policyv1.ActionAllow
		if r.Match == nil || v.matches(*r.Match, allows) {
			return allows
		}
	}
	return false
}

// matches reports whether a match selects a request. doubt is the answer for claims, and for headers, which proxies and
// logins change.
func (v visit) matches(m policyv1.RequestMatch, doubt bool) bool {
	hasPath := func(p policyv1.PathMatch) bool {
		return p.Exact == v.URL.Path ||
			p.Prefix != "" && strings.HasPrefix(v.URL.Path+"/", strings.TrimSuffix(p.Prefix, "/")+"/")
	}
	return (len(m.Paths) == 0 || slices.ContainsFunc(m.Paths, hasPath)) &&
		(len(m.Methods) == 0 || slices.Contains(m.Methods, v.Method)) &&
		(len(m.Addresses) == 0 || covers(m.Addresses, v.address, doubt)) &&
		(len(m.Headers)+len(m.Claims) == 0 || doubt)
}
