package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A policy may be compiled into a target that cannot run it: east-west listeners run no policy, and streams only a part
// of one. This file finds such targets, so that the policy does not say Programmed for them.

func isStream(r *record.Route) bool {
	return r.Object.Kind != "HTTPRoute" && r.Object.Kind != "GRPCRoute"
}

// has reports whether a listener has a policy.
func (p listenerPolicies) has(policy record.Object) bool {
	return slices.ContainsFunc(slices.Concat(p.access, p.traffic),
		func(a *record.Attached) bool { return a.Policy == policy })
}

// isPublic reports whether a policy is an exception, whose only effect is to replace others.
func isPublic(a record.Attached) bool { return a.Enforces() && !a.Restricts() }

// actsOnStreams reports whether a policy changes what a TLS, TCP or UDP listener does.
func actsOnStreams(a record.Attached) bool {
	if a.Guard == nil {
		return slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return len(s.Cluster) > 0 })
	}
	return isPublic(a) || a.Enforces() && (a.Guard.Addresses != nil || a.RefusesStreams(false) != nil)
}

// lapseOfStream returns why a policy has no effect on a route of streams, nil = it has, or the route is of another
// kind.
func lapseOfStream(r *record.Route, entries []record.Attached) *lapse {
	if !isStream(r) || slices.ContainsFunc(entries, actsOnStreams) {
		return nil
	}
	return &lapse{reason: ReasonNotServed, idle: true,
		message: "the policy has only settings for HTTP requests: target another route"}
}

// passesToSets reports whether a policy with a target also applies to the ListenerSets that the Gateway may get.
func (g *gateway) passesToSets(owner *listenerSet, section string) bool {
	sets := g.record.AllowedListeners
	return owner == nil && section == "" && sets != nil && sets.From != string(gatewayv1.NamespacesFromNone)
}

// lapseOfProtocols returns why a policy has no effect on the listeners that it targets, nil = it has on one of them.
// Addresses that an east-west listener ignores always count, since their author may rely on them.
func (g *gateway) lapseOfProtocols(owner *listenerSet, a record.Attached) (idle *lapse) {
	acts := g.passesToSets(owner, a.Section)
	for _, l := range g.of(owner) {
		switch {
		case a.Section != "" && a.Section != l.Name:
		case !g.policiesFor(l).has(a.Policy):
			idle = &lapse{reason: "Overridden", idle: true,
				message: "each listener that could run it has an AccessPolicy of its own"}
		case l.Protocol == protocolEastWest && !isPublic(a):
			idle = &lapse{reason: ReasonNotServed, idle: !a.Enforces() || a.Guard.Addresses == nil,
				message: fmt.Sprintf("listener %q serves other clusters, and runs no policy: name other listeners in "+
					"sectionName, and restrict its addresses at its load balancer", l.Name)}
			if !idle.idle {
				return idle
			}
		case l.streams() && !actsOnStreams(a):
			idle = &lapse{reason: ReasonNotServed, idle: true,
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
