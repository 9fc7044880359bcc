// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Only one Service can have a node port, and only one pod of a node can have a host port. Kubernetes enforces both, and
// the Gateway's status quotes its refusal. This file keeps a fleet from blocking its own replacement.

// fixedPorts maps the port of a listener to its node port or its host port.
type fixedPorts map[Port]int32

func portOf(number int32, protocol corev1.Protocol) Port {
	return Port{number, string(cmp.Or(protocol, corev1.ProtocolTCP))}
}

// extendTo copies each mapping to the given protocol: for UDP, a mapping from 443/TCP to 30443 adds one from 443/UDP to
// 30443. It skips a mapping if either of its ports is already in use for that protocol.
func (f fixedPorts) extendTo(protocol corev1.Protocol) {
	taken := map[Port]bool{}
	for port, fixed := range f {
		taken[Port{fixed, port.Protocol}] = true
	}
	for port, fixed := range maps.Clone(f) {
		if twin := portOf(port.Number, protocol); f[twin] == 0 && !taken[portOf(fixed, protocol)] {
			f[twin] = fixed
		}
	}
}

// grantedNodePorts returns the node ports that a fleet may have. TCP and UDP share a node port if they share a Service.
// The API server does the same, but only when it creates the Service.
func (g Gateway) grantedNodePorts() fixedPorts {
	out := fixedPorts{}
	for _, p := range g.service().NodePorts {
		out[portOf(p.Port, p.Protocol)] = p.NodePort
	}
	if !g.service().PerProtocol || !g.wantsLoadBalancer() {
		out.extendTo(corev1.ProtocolUDP)
		out.extendTo(corev1.ProtocolTCP)
	}
	return out
}

// grantedHostPorts returns the host ports that a fleet may have. With HTTP/3, each TCP port is open for UDP too.
func (g Gateway) grantedHostPorts() fixedPorts {
	out := fixedPorts{}
	for _, p := range g.pod().HostPorts {
		out[portOf(p.Port, p.Protocol)] = p.HostPort
	}
	if h := g.Parameters.HTTP3; h != nil && !h.Disabled {
		out.extendTo(corev1.ProtocolUDP)
	}
	return out
}

// fixNodePorts sets the fixed node ports. The port's name includes the node port, because the API server keeps the node
// port of a name even after Fleetgate has stopped asking for it.
func fixNodePorts(ports []corev1.ServicePort, fixed fixedPorts) {
	for i, p := range ports {
		if n := fixed[portOf(p.Port, p.Protocol)]; n > 0 {
			ports[i].Name, ports[i].NodePort = fmt.Sprintf("%s-%d", p.Name, n), n
		}
	}
}

// withoutHeldNodePorts returns a Gateway without the node ports that an outdated Service of its own still has. The new
// Service is thus created before the outdated one is deleted, and gets these node ports afterwards.
func (g Gateway) withoutHeldNodePorts(have []Object) Gateway {
	if len(g.service().NodePorts) == 0 {
		return g
	}
	wanted := services(g, Name(g.Name, g.Class))
	return g.withoutNodePortsOf(slices.DeleteFunc(slices.Clone(have), func(o Object) bool {
		return slices.ContainsFunc(wanted, func(s *corev1.Service) bool { return s.Name == o.Name() })
	}))
}

// withoutNodePortsOf returns a Gateway without the node ports of the Services among some objects.
func (g Gateway) withoutNodePortsOf(objects []Object) Gateway {
	service, held := g.service(), map[float64]bool{}
	for _, o := range objects {
		for _, port := range items(at(o, "spec")["ports"]) {
			held[number(port["nodePort"])] = true
		}
	}
	service.NodePorts = slices.DeleteFunc(slices.Clone(service.NodePorts),
		func(p v1alpha1.NodePort) bool { return held[float64(p.NodePort)] })
	g.Parameters.Service = &service
	return g
}

// withoutConflictedPorts returns a Gateway without the ports whose listeners conflict, which the Gateway API forbids
// to expose. A conflict may last only a moment, so a live Service keeps what it would not get back: a port with a node
// port, and its only remaining ports, without which it would lose its address.
func (g Gateway) withoutConflictedPorts(have []Object) Gateway {
	if len(g.Conflicted) == 0 {
		return g
	}
	kept := map[Port]bool{}
	for _, p := range g.Conflicted {
		outlasts := func(other Port) bool {
			return !slices.Contains(g.Conflicted, other) && (other.Protocol == p.Protocol || !g.service().PerProtocol)
		}
		kept[p] = !slices.ContainsFunc(g.Ports, outlasts) && slices.ContainsFunc(have, Object.isMainService)
	}
	for _, o := range have {
		for _, p := range items(at(o, "spec")["ports"]) {
			if number(p["nodePort"]) > 0 {
				kept[portOf(int32(number(p["port"])), corev1.Protocol(text(p["protocol"])))] = true
			}
		}
	}
	g.Ports = slices.DeleteFunc(slices.Clone(g.Ports),
		func(p Port) bool { return slices.Contains(g.Conflicted, p) && !kept[p] })
	return g
}

// hostPorts returns the host ports of a fleet's pods. They do not depend on the listeners, so that a new listener
// starts no rollout.
func (g Gateway) hostPorts() (out []corev1.ContainerPort) {
	if !g.open() {
		return nil
	}
	for port, onHost := range g.grantedHostPorts() {
		out = append(out, corev1.ContainerPort{ContainerPort: port.Number, HostPort: onHost,
			Protocol: corev1.Protocol(port.Protocol)})
	}
	slices.SortFunc(out, func(a, b corev1.ContainerPort) int {
		return cmp.Or(cmp.Compare(a.ContainerPort, b.ContainerPort), cmp.Compare(a.Protocol, b.Protocol))
	})
	return out
}

// hostPortsProblem returns a message if clients depend on host ports, and none of them leads to a listener. A single
// unused entry is no problem, because the entries of a class are for all its Gateways and their future listeners.
func (g Gateway) hostPortsProblem() string {
	granted := g.grantedHostPorts()
	if len(g.hostPorts()) == 0 || len(g.Ports) == 0 || value(g.service().Type, "") != corev1.ServiceTypeClusterIP ||
		slices.ContainsFunc(g.Ports, func(p Port) bool { return granted[p] > 0 }) {
		return ""
	}
	return "no host port leads to a listener: name the port and the protocol of a listener in spec.pod.hostPorts of " +
		"the EnvoyFleet of GatewayClass " + g.Class
}

// hostPortsOf returns the host ports of the workloads among some objects.
func hostPortsOf(objects ...Object) (out []Port) {
	for _, o := range objects {
		for _, c := range items(at(o, "spec", "template", "spec")["containers"]) {
			for _, p := range items(c["ports"]) {
				if n := number(p["hostPort"]); n > 0 {
					out = append(out, Port{int32(n), text(p["protocol"])})
				}
			}
		}
	}
	return out
}

// blocksHostPorts reports whether an object is a workload that has a host port of the wanted workload.
func blocksHostPorts(o Object, want []Object) bool {
	return slices.ContainsFunc(hostPortsOf(o), func(p Port) bool { return slices.Contains(hostPortsOf(want...), p) })
}
