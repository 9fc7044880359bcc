// SPDX-License-Identifier: Apache-2.0

package convert

// Port names a port of a Service, or all its ports if Name is "".
type Port struct{ Namespace, Service, Name string }

// Target returns a policy targetRef for the port.
func (p Port) Target() Map {
	target := Map{"group": "", "kind": "Service", "name": p.Service}
	if p.Name != "" {
		target["sectionName"] = p.Name
	}
	return target
}

// Namer returns a name that is unique among the output objects of a kind.
type Namer func(kind, namespace string, parts ...string) string

// PortPolicies holds the TrafficPolicy spec of each Service port. A port gets only one policy, since two would
// conflict.
type PortPolicies map[Port]Map

// Of returns the spec of a port's TrafficPolicy, so that the caller can add fields. The first call for a port adds the
// policy to the output.
func (all PortPolicies) Of(p Port, from *Notes, name Namer) Map {
	if all[p] == nil {
		all[p] = Map{"targetRefs": []Map{p.Target()}}
		from.Add(New(FleetgateAPI, "TrafficPolicy", p.Namespace,
			name("TrafficPolicy", p.Namespace, p.Service, p.Name, "backend"), all[p]))
	}
	return all[p]
}
