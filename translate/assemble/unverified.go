package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The owner of a Service may ask for TLS without a check of its certificate. A Gateway serves such a backend only if
// its own owner allows that, and never as a collector or through an import. It then lacks the cluster, as if the
// Service were missing. The compiler has already refused authorization servers.

func (g *gateway) allowsUnverified() bool {
	return g.record.Infrastructure != nil && g.record.Infrastructure.UnverifiedTLS
}

// refuses reports whether a Gateway does not serve a backend because its certificate would not be checked.
func (g *gateway) refuses(k record.Key, b *record.Backend) bool {
	return b.Unverified() && (!g.allowsUnverified() || g.roleOf(k) != "")
}

const collectorsAreVerified = "a collector must be verified: create a BackendTLSPolicy, or use another port"

// refusal explains refuses.
func (g *gateway) refusal(k record.Key) record.Problem {
	if g.roleOf(k) != "" {
		return unverifiedRefusal(k, collectorsAreVerified)
	}
	return unverifiedRefusal(k, fmt.Sprintf("Gateway %s/%s does not allow that: create a BackendTLSPolicy, or have "+
		"unverifiedBackendTLS set to Allow in the Gateway's EnvoyFleet", g.key.Namespace, g.key.Name))
}

// unverifiedRefusal has no cause, because the same backend may work for another Gateway or in another role.
func unverifiedRefusal(k record.Key, why string) record.Problem {
	return record.Problem{Condition: string(gatewayv1.RouteConditionResolvedRefs), Rule: -1,
		Reason:  string(gatewayv1.RouteReasonUnsupportedProtocol),
		Message: describe(k) + " has unverifiedTLS in its TrafficPolicy, but " + why,
		Code:    record.CodeReferentInvalid}
}

func unverifiedNotice(k record.Key) record.Problem {
	return record.Problem{Condition: record.ConditionUnverifiedTLS, Reason: "AllowedByGateway", Rule: -1,
		Message: "proxies accept any certificate of " + describe(k) + "; a BackendTLSPolicy would verify it"}
}

// cluster is like State.cluster, and lacks the backends that the Gateway refuses.
func (g *gateway) cluster(s *State) func(record.Key) (string, bool) {
	ofFleet := s.cluster(g.fleet)
	return func(k record.Key) (string, bool) {
		name, there := ofFleet(k)
		return name, there && !g.refuses(k, liveAs[record.Backend](s.entries[k].forFleet(g.fleet)))
	}
}

// unverifiedOfRoute returns what the status of a route says about a backend whose certificate is not checked.
func (s *State) unverifiedOfRoute(k record.Key, b *record.Backend, a *attachment) []record.Problem {
	encrypts := func(at binding) bool { return !at.listener.streams() || at.listener.terminates() }
	switch {
	case b.Import != nil:
		return s.unverifiedMembers(k, b.Import)
	case !b.Unverified() || b.Missing || !slices.ContainsFunc(a.bindings, encrypts):
		return nil
	case a.gateway.refuses(k, b):
		return []record.Problem{a.gateway.refusal(k)}
	}
	return []record.Problem{unverifiedNotice(k)}
}

// unverifiedMembers returns a problem for each member of an import that gets no traffic for that reason.
func (s *State) unverifiedMembers(k record.Key, i *record.Import) (out []record.Problem) {
	for _, m := range s.members(k, i) {
		if liveAs[record.Backend](s.entries[m.Key]).Unverified() {
			out = append(out, unverifiedRefusal(m.Key, "a ServiceImport cannot use that: create a BackendTLSPolicy "+
				"in cluster "+m.Cluster+", or name the Service in backendRefs"))
		}
	}
	return out
}

// asksUnverified returns a backend if a policy has made it unverified, and else nil. It leaves out those of streams,
// for which the listener decides whether the proxy speaks TLS.
func asksUnverified(policy record.Object, k record.Key, l live) *record.Backend {
	asks := func(a record.Attached) bool { return hasField(a, record.FieldUnverifiedTLS) }
	name, _ := backendref.Parse(k.Name)
	if k.Kind != record.KindBackend || name.Consumer == backendref.ConsumerTCP ||
		!slices.ContainsFunc(listed(l.decoded, policy), asks) {
		return nil
	}
	return l.value.(*record.Backend)
}

// lapseOfUnverified returns why a Gateway does not serve a backend that a policy has made unverified.
func (g *gateway) lapseOfUnverified(policy record.Object, k record.Key, l live) *lapse {
	switch b := asksUnverified(policy, k, l); {
	case b != nil && b.Missing:
		return &lapse{reason: record.ReasonNotEnforced, message: whyUnserved(k, b)}
	case g.refuses(k, b):
		return &lapse{reason: record.ReasonNotEnforced, message: g.refusal(k).Message}
	}
	return nil
}

// unverifiedOfPolicy returns a notice for each backend that a Gateway serves unverified because of a policy.
func (s *State) unverifiedOfPolicy(g *gateway, policy record.Object, uses []use) (out []record.Problem) {
	for _, u := range uses {
		if u.key.Kind != record.KindBackend {
			continue
		}
		if b := asksUnverified(policy, u.key, s.liveOn(g, u.key)); b != nil && !b.Missing && !g.refuses(u.key, b) {
			out = append(out, unverifiedNotice(u.key))
		}
	}
	return out
}

// WhyUnverified returns why a Gateway sends nothing to a backend because a certificate would not be checked, "" = that
// is no obstacle.
func (s *State) WhyUnverified(gateway, backend record.Key) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f, b := s.fleets[gateway], liveAs[record.Backend](s.entries[backend])
	switch {
	case f == nil || b == nil:
	case b.Import != nil:
		_, message, _ := summary(s.unverifiedMembers(backend, b.Import), string(gatewayv1.RouteConditionResolvedRefs))
		return message
	case f.gateway.refuses(backend, b):
		return f.gateway.refusal(backend).Message
	}
	return ""
}
