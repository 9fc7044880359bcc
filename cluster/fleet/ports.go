// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Only one Service can have a node port, and only one pod of a node can have a host port. Kubernetes enforces both, and
// the Gateway's status quotes its refusal. This file keeps a fleet from blocking its own replacement.

// fixNodePorts sets the node ports that an EnvoyFleet names. The port's name includes the node port, because the API
// server keeps the node port of a name even after Fleetgate has stopped asking for it. So does the name of
// the same port of the other protocol, to which the API server gives the same node port.
func fixNodePorts(ports []corev1.ServicePort, fixed []v1alpha1.NodePort) {
	for i, p := range ports {
		for _, f := range fixed {
			if f.Port != p.Port {
				continue
			}
			ports[i].Name = fmt.Sprintf("%s-%d", p.Name, f.NodePort)
			if cmp.Or(f.Protocol, corev1.ProtocolTCP) == p.Protocol {
				ports[i].NodePort = f.NodePort
				break
			}
		}
	}
}

// withoutHeldNodePorts returns a Gateway without the node ports that an outdated Service of its own still has. The new
// Service is thus created before the outdated one is deleted, and gets these node ports afterwards.
func (g Gateway) withoutHeldNodePorts(have []Object) Gateway {
	service := g.service()
	if len(service.NodePorts) == 0 {
		return g
	}
	wanted, held := services(g, Name(g.Name, g.Class)), map[float64]bool{}
	for _, o := range have {
		isWanted := slices.ContainsFunc(wanted, func(s *corev1.Service) bool { return s.Name == o.Name() })
		if o.Kind() == kindService && !isWanted {
			for _, port := range items(at(o, "spec")["ports"]) {
				held[number(port["nodePort"])] = true
			}
		}
	}
	service.NodePorts = slices.DeleteFunc(slices.Clone(service.NodePorts),
		func(p v1alpha1.NodePort) bool { return held[float64(p.NodePort)] })
	g.Parameters.Service = &service
	return g
}

// hostPorts returns the host ports of a fleet's pods. They do not depend on the listeners, so that a new listener
// starts no rollout.
func (g Gateway) hostPorts() (out []corev1.ContainerPort) {
	if !g.open() {
		return nil
	}
	for _, p := range g.pod().HostPorts {
		out = append(out, corev1.ContainerPort{ContainerPort: p.Port, HostPort: p.HostPort,
			Protocol: cmp.Or(p.Protocol, corev1.ProtocolTCP)})
	}
	return out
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
