package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Applied is a policy as an object has it.
type Applied struct {
	record.Attached
	Owner record.Object // the object whose record lists it
	// ReplacedBy is the AccessPolicy of a section that applies instead of this one, nil = none.
	ReplacedBy *record.Object
	Global     bool // it is a global policy, which selects Owner
	// Forged are the headers of a client that are removed before the checks of Owner, if that has listeners.
	Forged []string
}

// HostPolicies is what runs before the routes of a host.
type HostPolicies struct {
	Applied []Applied // the Gateway's policies, then the ListenerSet's; each from least to most specific
	// Filters means that the listener has filters of its own. They follow the AccessPolicies, and all of these then
	// come before CORS.
	Filters bool
	Closed  string // why its policies admit nobody, "" = they do not
	// Vouched are the headers that the listener's own filters may set.
	Vouched []string
}

// HostPolicies returns the policies of the listener of a Gateway that owns a host on a port, "" = any host.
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
		if c.Optional {
			out.Vouched = append(out.Vouched, c.Sets...)
		}
	}
	out.Applied = guard.policies.of(g.record.Object, g.record.Policies)
	if l != nil && l.set != nil {
		out.Applied = append(out.Applied, guard.policies.of(l.set.record.Object, l.set.record.Policies)...)
	}
	for i, a := range out.Applied {
		out.Applied[i].Forged = guard.owners[1].forged
		if guard.policies.ofGateway > 0 && a.Owner == g.record.Object {
			out.Applied[i].Forged = guard.owners[0].forged
		}
		if guard.crowded && a.Guard != nil && a.Guard.Reports {
			out.Applied[i].Guard = &record.Guard{Reports: true} // it does not run here
		}
	}
	return out
}

// of returns those of an owner's policies that a listener has, and the AccessPolicy that one of them replaces.
func (p listenerPolicies) of(owner record.Object, policies []record.Attached) (out []Applied) {
	var guard *record.Attached
	for i := range policies {
		if a := &policies[i]; guard == nil && a.Enforces() && slices.Contains(p.access, a) {
			guard = a
		}
	}
	for i := range policies { // they are sorted by section
		switch a := &policies[i]; {
		case slices.Contains(p.access, a) || slices.Contains(p.traffic, a):
			out = append(out, Applied{Attached: *a, Owner: owner})
		case guard != nil && a.Guard != nil && a.Section == "":
			out = append(out, Applied{Attached: *a, Owner: owner, ReplacedBy: &guard.Policy})
		}
	}
	return out
}
