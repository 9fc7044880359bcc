package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Applied is a policy together with the object that it applies to.
type Applied struct {
	record.Attached
	Owner record.Object // the object whose record lists the policy
	// ReplacedBy is the listener's own AccessPolicy that applies instead of this policy, or nil if there is none.
	ReplacedBy *record.Object
	Global     bool // the policy is a global policy that selects Owner
	// Forged lists the client-supplied headers that are removed before Owner's auth checks. It is set only if Owner is
	// a Gateway or a ListenerSet.
	Forged []string
}

// HostPolicies describes the policies and filters that run before the routes of a host.
type HostPolicies struct {
	Applied []Applied // the Gateway's policies, then the ListenerSet's; each from least to most specific
	// Filters means that the listener has filters of its own. The order is then: AccessPolicies, these filters, CORS.
	Filters bool
	Closed  string // why the listener's policies deny all requests; empty if they do not
	// Vouched lists the headers that the listener's own filters may set, and that otherwise keep the client's value.
	Vouched []string
	// Hostname is that of the listener that owns the host. It is empty if that listener takes any host, or if none does.
	Hostname string
}

// HostPolicies returns the policies of the Gateway listener that owns a host on a port. An empty host means any host.
func (s *State) HostPolicies(gateway record.Key, port int32, udp bool, host string) (out HostPolicies) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f := s.fleets[gateway]
	if f == nil {
		return out
	}
	g, name := f.gateway, portName(f.name, port)
	if udp {
		name += udpSuffix
	}
	if g.ports[name] == nil {
		return out
	}
	l, guard := g.ports[name].owner(anyHost(host)), g.inherited
	if l != nil {
		out.Hostname = l.hostname
	}
	if l != nil && !l.served() {
		l = nil
	}
	if l != nil {
		guard = l.guard
	}
	if guard == nil {
		return out
	}
	out.Filters = guard.reroutes
	if len(guard.problems) > 0 {
		out.Closed = guard.problems[0].Message
	}
	for _, c := range guard.checks {
		if c.KeepsClientValue {
			out.Vouched = append(out.Vouched, c.Sets...)
		}
	}
	out.Applied = guard.policies.appliedPoliciesOf(g.record.Object, g.record.Policies)
	if l != nil && l.set != nil {
		out.Applied = append(out.Applied, guard.policies.appliedPoliciesOf(l.set.record.Object, l.set.record.Policies)...)
	}
	for i, a := range out.Applied {
		out.Applied[i].Forged = guard.owners[1].stripHeaders
		if guard.policies.gatewayPolicyCount > 0 && a.Owner == g.record.Object {
			out.Applied[i].Forged = guard.owners[0].stripHeaders
		}
		if guard.crowded && a.Guard != nil && a.Guard.Reports {
			out.Applied[i].Guard = &record.Guard{Reports: true} // The policy does not run on this listener.
		}
	}
	return out
}

// appliedPoliciesOf returns those policies of a Gateway or ListenerSet (owner) that apply to the listener. It also
// returns, with ReplacedBy set, each AccessPolicy that targets the whole owner but is replaced by the listener's own
// policy.
func (p listenerPolicies) appliedPoliciesOf(owner record.Object, policies []record.Attached) (out []Applied) {
	var guard *record.Attached
	for i := range policies {
		if a := &policies[i]; guard == nil && a.Enforces() && slices.Contains(p.access, a) {
			guard = a
		}
	}
	for i := range policies { // The policies are sorted by section.
		switch a := &policies[i]; {
		case slices.Contains(p.access, a) || slices.Contains(p.traffic, a):
			out = append(out, Applied{Attached: *a, Owner: owner})
		case guard != nil && a.Guard != nil && a.Section == "":
			out = append(out, Applied{Attached: *a, Owner: owner, ReplacedBy: &guard.Policy})
		}
	}
	return out
}
