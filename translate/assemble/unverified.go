package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The owner of a Service may ask for TLS without certificate verification. A Gateway serves such an unverified backend
// only if the Gateway's owner allows it, and never as a trace collector or through a ServiceImport. Otherwise the
// Gateway gets no Envoy cluster for the backend, as if the Service were missing. The compiler has already rejected
// unverified authorization servers.

func (g *gateway) allowsUnverified() bool {
	return g.record.Infrastructure != nil && g.record.Infrastructure.UnverifiedTLS
}

// refuses reports whether a Gateway refuses to serve a backend: either its certificate would not be verified, or it is
// a processor or a hostname in a namespace that processorNamespaces does not allow.
func (g *gateway) refuses(k record.Key, b *record.Backend) bool {
	return b.Unverified() && (!g.allowsUnverified() || g.serverRoleOf(k) != "") || g.refusesProcessor(k) ||
		g.refusesHostname(k, b)
}

const collectorsAreVerified = "a collector must be verified: create a BackendTLSPolicy, or use another port"

// explainRefusal explains why the Gateway refuses a backend.
func (g *gateway) explainRefusal(k record.Key, b *record.Backend) record.Problem {
	if g.refusesHostname(k, b) {
		return g.hostnameRefusal(k)
	}
	if g.refusesProcessor(k) {
		return g.processorRefusal(k)
	}
	if g.serverRoleOf(k) != "" {
		return unverifiedRefusal(k, collectorsAreVerified)
	}
	return unverifiedRefusal(k, fmt.Sprintf("Gateway %s/%s does not allow that: create a BackendTLSPolicy, or have "+
		"unverifiedBackendTLS set to Allow in the Gateway's EnvoyFleet", g.key.Namespace, g.key.Name))
}

// unverifiedRefusal returns the problem of a refused unverified backend. The problem has no Cause, because the same
// backend may work for another Gateway or in another role.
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

// cluster is like State.cluster, but treats the backends that the Gateway refuses as missing.
func (g *gateway) cluster(s *State) func(record.Key) (string, bool) {
	ofFleet := s.cluster(g.fleet)
	return func(k record.Key) (string, bool) {
		name, there := ofFleet(k)
		return name, there && !g.refuses(k, liveAs[record.Backend](s.entries[k].forFleet(g.fleet)))
	}
}

// unverifiedOfRoute returns the problems that a route's status reports for a backend whose certificate is not verified.
func (s *State) unverifiedOfRoute(k record.Key, b *record.Backend, a *attachment) []record.Problem {
	encrypts := func(at binding) bool { return !at.listener.streams() || at.listener.terminates() }
	switch {
	case a.gateway.refusesProcessor(k), a.gateway.refusesHostname(k, b):
		return []record.Problem{a.gateway.explainRefusal(k, b)}
	case b.Import != nil:
		return s.unverifiedMemberProblems(k, b.Import)
	case !b.Unverified() || b.Missing || !slices.ContainsFunc(a.bindings, encrypts):
		return nil
	case a.gateway.refuses(k, b):
		return []record.Problem{a.gateway.explainRefusal(k, b)}
	}
	return []record.Problem{unverifiedNotice(k)}
}

// unverifiedMemberProblems returns a problem for each member cluster whose exported Service gets no traffic through a
// ServiceImport, because the Service asks for TLS without certificate verification.
func (s *State) unverifiedMemberProblems(k record.Key, i *record.Import) (out []record.Problem) {
	for _, m := range s.members(k, i) {
		if liveAs[record.Backend](s.entries[m.Key]).Unverified() {
			out = append(out, unverifiedRefusal(m.Key, "a ServiceImport cannot use that: create a BackendTLSPolicy "+
				"in cluster "+m.Cluster+", or name the Service in backendRefs"))
		}
	}
	return out
}

// backendMadeUnverified returns a backend's record if the given policy sets unverifiedTLS for it, and nil otherwise. It
// ignores the backends of L4 routes, for which the listener decides whether the proxy speaks TLS.
func backendMadeUnverified(policy record.Object, k record.Key, l live) *record.Backend {
	asks := func(a record.Attached) bool { return hasField(a, record.FieldUnverifiedTLS) }
	name, _ := backendref.Parse(k.Name)
	if k.Kind != record.KindBackend || name.Consumer == backendref.ConsumerTCP ||
		!slices.ContainsFunc(entriesForPolicy(l.decoded, policy), asks) {
		return nil
	}
	return l.value.(*record.Backend)
}

// unverifiedTLSGap returns why a Gateway does not serve a backend for which a policy sets unverifiedTLS, or nil if
// there is no such obstacle.
func (g *gateway) unverifiedTLSGap(policy record.Object, k record.Key, l live) *policyGap {
	switch b := backendMadeUnverified(policy, k, l); {
	case b != nil && b.Missing:
		return &policyGap{reason: record.ReasonNotEnforced, message: whyUnserved(k, b)}
	case g.refuses(k, b):
		return &policyGap{reason: record.ReasonNotEnforced, message: g.explainRefusal(k, b).Message}
	}
	return nil
}

// unverifiedNotices returns a notice for each backend that a Gateway serves without verification because of a policy.
func (s *State) unverifiedNotices(g *gateway, policy record.Object, uses []affectedObject) (out []record.Problem) {
	for _, u := range uses {
		if u.key.Kind != record.KindBackend {
			continue
		}
		if b := backendMadeUnverified(policy, u.key, s.contentServedBy(g, u.key)); b != nil && !b.Missing &&
			!g.refuses(u.key, b) {
			out = append(out, unverifiedNotice(u.key))
		}
	}
	return out
}

// WhyUnverified returns why a Gateway sends nothing to a backend whose certificate would not be verified, or to a
// processor or a hostname in a namespace that processorNamespaces does not allow. It returns "" in all other cases.
func (s *State) WhyUnverified(gateway, backend record.Key) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f, b := s.fleets[gateway], liveAs[record.Backend](s.entries[backend])
	switch {
	case f == nil || b == nil:
	case b.Import != nil:
		_, message, _ := summary(s.unverifiedMemberProblems(backend, b.Import),
			string(gatewayv1.RouteConditionResolvedRefs))
		return message
	case f.gateway.refuses(backend, b):
		return f.gateway.explainRefusal(backend, b).Message
	}
	return ""
}
