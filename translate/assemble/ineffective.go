package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A policy may be compiled into a target that cannot run it. East-west listeners run no policy, and L4 listeners and
// routes run only a part of a policy. This file finds these targets, so that the policy's status does not report
// Programmed for them.

func isL4Route(r *record.Route) bool {
	return r.Object.Kind != "HTTPRoute" && r.Object.Kind != "GRPCRoute"
}

// has reports whether a listener has a policy.
func (p listenerPolicies) has(policy record.Object) bool {
	return slices.ContainsFunc(slices.Concat(p.access, p.traffic),
		func(a *record.Attached) bool { return a.Policy == policy })
}

// isPublicPolicy reports whether an AccessPolicy allows all requests, so that its only effect is to replace other
// policies.
func isPublicPolicy(a record.Attached) bool { return a.Enforces() && !a.Restricts() }

// affectsL4 reports whether a policy changes what a TLS, TCP or UDP listener does.
func affectsL4(a record.Attached) bool {
	if a.Guard == nil {
		return slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return len(s.Cluster) > 0 })
	}
	return isPublicPolicy(a) || a.Enforces() && (a.Guard.Addresses != nil || a.RefusesStreams(false) != nil)
}

// gapInL4Route returns why a policy has no effect on an L4 route. It returns nil if the policy has an effect, or if the
// route is not an L4 route.
func gapInL4Route(r *record.Route, entries []record.Attached) *policyGap {
	if !isL4Route(r) || slices.ContainsFunc(entries, affectsL4) {
		return nil
	}
	return &policyGap{reason: ReasonNotServed, harmless: true,
		message: "the policy has only settings for HTTP requests: target another route"}
}

// appliesToListenerSets reports whether a policy is inherited by ListenerSets. That is the case if it targets the whole
// Gateway (owner is nil and section is empty), and the Gateway allows ListenerSets to attach.
func (g *gateway) appliesToListenerSets(owner *listenerSet, section string) bool {
	sets := g.record.AllowedListeners
	return owner == nil && section == "" && sets != nil && sets.From != string(gatewayv1.NamespacesFromNone)
}

// gapInProtocols returns why a policy has no effect on the listeners that it targets, or nil if it affects at least
// one. If the policy restricts client addresses and targets an east-west listener, which ignores that restriction, it
// always returns a reason, because the policy's author may rely on the restriction.
func (g *gateway) gapInProtocols(owner *listenerSet, a record.Attached) (idle *policyGap) {
	acts := g.appliesToListenerSets(owner, a.Section)
	for _, l := range g.of(owner) {
		switch {
		case a.Section != "" && a.Section != l.Name:
		case !g.policiesFor(l).has(a.Policy):
			idle = &policyGap{reason: "Overridden", harmless: true,
				message: "each listener that could run it has an AccessPolicy of its own"}
		case l.Protocol == protocolEastWest && !isPublicPolicy(a):
			idle = &policyGap{reason: ReasonNotServed, harmless: !a.Enforces() || a.Guard.Addresses == nil,
				message: fmt.Sprintf("listener %q serves other clusters, and runs no policy: name other listeners in "+
					"sectionName, and restrict its addresses at its load balancer", l.Name)}
			if !idle.harmless {
				return idle
			}
		case l.streams() && !affectsL4(a):
			idle = &policyGap{reason: ReasonNotServed, harmless: true,
				message: fmt.Sprintf("listener %q has the protocol %s, and the policy has only "+
					"settings for HTTP requests: target another listener", l.Name, l.Protocol)}
		default:
			acts = true
		}
	}
	if acts {
		return nil
	}
	return idle
}
