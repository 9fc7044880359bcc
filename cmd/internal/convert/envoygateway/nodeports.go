// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// privilegedPortOffset is what Envoy Gateway adds to a listener's port below 1024 to get the port of the container.
const privilegedPortOffset = 10000

// convertNodePorts returns the node ports that the patch of a Service fixes. It converts nothing if the patch may have
// made a listener unreachable, so that the output denies requests. replacesLists means that the patch's ports replace
// all other ports.
func convertNodePorts(ports field, replacesLists bool) (out []Map) {
	if replacesLists || slices.ContainsFunc(mapsIn(ports.value), patchHidesListener) {
		ports.markLost("the Service has the ports of all listeners. Remove the listeners that the patch hides")
		return nil
	}
	for _, p := range ports.items() {
		for _, name := range []string{"name", "port", "protocol", "targetPort"} {
			p.at(name).takeValue()
		}
		p.at("appProtocol").markLostNoDeny(patchRemedy)
		if p.at("nodePort").isSet() {
			out = append(out, deleteEmptyValues(Map{"port": p.at("port").value, "protocol": p.at("protocol").value,
				"nodePort": p.at("nodePort").value}))
			p.at("nodePort").warn("the Gateway gets its Service only when the old Service has released this port. To " +
				"run both, choose another one")
		}
	}
	return out
}

// patchHidesListener reports whether the patch of a Service port may make the port's listener unreachable, by deleting
// the port or by pointing targetPort elsewhere.
func patchHidesListener(port Map) bool {
	own, target := atoi(scalarText(port["port"])), atoi(scalarText(port["targetPort"]))
	return port["$patch"] != nil || port["targetPort"] != nil && target != own && target != own+privilegedPortOffset
}

// convertHostPorts returns the host ports that the patch of a workload gives Envoy's container. A port with a hostIP is
// left out, because an EnvoyFleet would open it on all addresses.
func (c *converter) convertHostPorts(container field) (out []Map) {
	for _, p := range container.at("ports").items() {
		if valueAt(p.value, "hostPort") == nil || valueAt(p.value, "hostIP") != nil {
			continue
		}
		port := c.listenerPortFor(refTo(container.object), atoi(p.at("containerPort").takeText()))
		if port == 0 {
			p.markLost("only a listener can have a host port, and none has this port. Connect to the pods instead")
			continue
		}
		p.at("name").takeValue()
		out = append(out, deleteEmptyValues(Map{"port": port, "protocol": p.at("protocol").takeValue(),
			"hostPort": p.at("hostPort").value}))
		p.at("hostPort").warn("a new Envoy starts only on a node where the old one has released this port. To " +
			"run both, choose another one")
	}
	return out
}

// namesProxy reports whether a Gateway or its class refers to an EnvoyProxy.
func (c *converter) namesProxy(g *parent, proxy objectRef) bool {
	class, _ := c.in.Get(convert.GatewayGroup, "GatewayClass", "", scalarText(g.spec["gatewayClassName"]))
	return parseRef(objectValueAt(class, "spec", "parametersRef"), "", "") == proxy ||
		parseRef(objectValueAt(g.Object, "spec", "infrastructure", "parametersRef"), "", g.GetNamespace()) == proxy
}

// listenerPortFor returns the port of the listener that a container's port leads to, or 0 if there is none.
func (c *converter) listenerPortFor(proxy objectRef, containerPort int) (port int) {
	for _, p := range c.parents {
		if p.gateway == nil || !c.namesProxy(p.gateway, proxy) {
			continue
		}
		for _, l := range p.listeners {
			if own := atoi(l.port); own == containerPort || own < 1024 && own+privilegedPortOffset == containerPort {
				port = max(port, own)
			}
		}
	}
	return port
}
