// SPDX-License-Identifier: Apache-2.0

package convert

// Port names a port of a Service, or all its ports if Name is "".
type Port struct{ Namespace, Service, Name string }

// Target returns a policy's reference to the port.
func (p Port) Target() Map {
	target := Map{"group": "", "kind": "Service", "name": p.Service}
	if p.Name != "" {
		target["sectionName"] = p.Name
	}
	return target
}

// Namer returns a name that no other object of a kind has in the output.
type Namer func(kind, namespace string, parts ...string) string

// PortPolicies holds the specs of the TrafficPolicies of Services. A port gets only one, since a second one would be in
// conflict with it.
type PortPolicies map[Port]Map

// Of returns the spec of a port's policy, to which the caller adds its fields. The first call adds it to the output.
func (all PortPolicies) Of(p Port, from *Notes, name Namer) Map {
	if all[p] == nil {
		all[p] = Map{"targetRefs": []Map{p.Target()}}
		from.Add(New(Fleetgate, "TrafficPolicy", p.Namespace,
			name("TrafficPolicy", p.Namespace, p.Service, p.Name, "backend"), all[p]))
	}
	return all[p]
}
