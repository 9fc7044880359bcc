// SPDX-License-Identifier: Apache-2.0

package translate

import "slices"

// The ports of a Service and of its EndpointSlices are matched by name. When a port is renamed, the Service and each
// slice change at different times, and their events arrive in any order. This file bridges that time.

// sliceController is the value of the label endpointslice.kubernetes.io/managed-by on the slices that Kubernetes writes
// for a Service with a selector.
const sliceController = "endpointslice-controller.k8s.io"

// awaitsSlices reports whether Kubernetes has yet to write the EndpointSlices of a Service's port: there are none, or
// one is from another version of the Service. Proxies then keep their current endpoints.
func (v *view) awaitsSlices(namespace, name string, port servicePort, all []*sliceFact) bool {
	service := fact[serviceFact](v, "Service", namespace, name)
	return v.slicesFollow(namespace, name) && (len(all) == 0 ||
		slices.ContainsFunc(all, func(s *sliceFact) bool { return s.byKubernetes && s.contradicts(service, port) }))
}

// contradicts reports whether a slice that Kubernetes has written names its ports differently than the Service does, so
// that the name of port may stand for other servers. Kubernetes copies a numeric targetPort to the slice, so that
// number can confirm a name or refute it.
func (s *sliceFact) contradicts(service *serviceFact, port servicePort) bool {
	confirms := func(p servicePort) bool { return slices.Contains(s.ports, slicePort{p.name, p.target, p.protocol}) }
	refutes := func(p servicePort) bool { return !confirms(p) && slices.ContainsFunc(s.ports, p.targets) }
	return !confirms(port) && (slices.ContainsFunc(service.ports, refutes) || len(s.unknownPorts(service)) > 0)
}

// unknownPorts returns the ports of a slice whose names the Service does not have.
func (s *sliceFact) unknownPorts(service *serviceFact) (out []slicePort) {
	for _, p := range s.ports {
		if !slices.ContainsFunc(service.ports, p.belongsTo) {
			out = append(out, p)
		}
	}
	return out
}

func (p slicePort) belongsTo(port servicePort) bool {
	return p.name == port.name && p.protocol == port.protocol
}

func (s *sliceFact) has(port servicePort) bool {
	return slices.ContainsFunc(s.ports, func(p slicePort) bool { return p.belongsTo(port) })
}

func (p servicePort) targets(in slicePort) bool {
	return in.port == p.target && in.protocol == p.protocol
}

// asNamedInSlices returns a port of the Service under the name that its slices use for it. It is for slices that
// Kubernetes does not write, which may never follow a rename. If no slice has the port's name, it uses a name that the
// Service lacks: the one whose number is the targetPort or, for a named targetPort, the only possible one.
func (f *serviceFact) asNamedInSlices(port servicePort, all []*sliceFact) servicePort {
	if f == nil || slices.ContainsFunc(all, func(s *sliceFact) bool { return s.has(port) }) {
		return port
	}
	for _, s := range all {
		unknown := s.unknownPorts(f)
		i := slices.IndexFunc(unknown, port.targets)
		// The slice and the Service each have exactly one port without a counterpart.
		isLast := len(unknown) == 1 && len(s.ports) == len(f.ports) && unknown[0].protocol == port.protocol
		if i < 0 && isLast && port.target == 0 {
			i = 0
		}
		if i >= 0 {
			port.name = unknown[i].name
			break
		}
	}
	return port
}
