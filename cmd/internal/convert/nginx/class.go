// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// writeClass adds a GatewayClass with an EnvoyFleet that exposes the Gateways as ingress-nginx is exposed. If that
// needs no special settings, it adds neither, and the Gateways use Options.GatewayClass.
func (c *conversion) writeClass() {
	k, b := c.controller, c.controller.balancer
	spec, pod := Map{}, Map{}
	if annotations := c.convertPodAnnotations(); annotations != nil {
		pod["annotations"] = annotations
	}
	c.addNodePorts()
	c.addHostPorts(pod)
	c.addScheduling(spec, pod["hostPorts"] != nil)
	if pod["hostPorts"] != nil || b.service["nodePorts"] != nil {
		spec["allowed"] = Map{"namespaces": []string{c.gateways[0].namespace}}
	}
	if b.clusterIPOnly {
		b.service["type"] = "ClusterIP"
	} else if b.service["type"] == "ClusterIP" && b.serviceName != "" && len(c.gateways) == 1 {
		// Clients reach this Service only by its name, so the new one gets a name that people can type.
		b.service["name"] = convert.Name(b.serviceName, "fleetgate")
	}
	b.addSourceRanges()
	for field, value := range map[string]Map{"service": b.service, "pod": pod} {
		if len(value) > 0 {
			spec[field] = value
		}
	}
	if len(spec) == 0 {
		b.gatewayClassName = c.GatewayClass
	} else {
		notes := cmp.Or(b.notes, k.notes)
		notes.Add(convert.New(convert.FleetgateAPI, "EnvoyFleet", classFleetNamespace, b.gatewayClassName, spec))
		notes.Add(convert.New(convert.GatewayAPI, "GatewayClass", "", b.gatewayClassName, Map{
			"controllerName": convert.ControllerName, "parametersRef": Map{"group": convert.FleetgateGroup,
				"kind": "EnvoyFleet", "namespace": classFleetNamespace, "name": b.gatewayClassName}}))
	}
	c.warnOfNewServiceNames()
}

func (c *conversion) warnOfNewServiceNames() {
	b := c.controller.balancer
	var names []string
	for _, g := range c.gateways {
		name, _ := b.service["name"].(string)
		names = append(names, cmp.Or(name, fleet.Name(g.name, b.gatewayClassName))+"."+g.namespace+".svc")
	}
	if b.serviceName != "" && names != nil {
		b.notes.Warn("metadata.name", "a tunnel or a proxy that connects to this Service by name must connect to "+
			strings.Join(names, " or ")+". To choose the name, set "+convert.SetServiceName.String())
	}
}

// addSourceRanges adds loadBalancerSourceRanges to the Gateways' Services. Kubernetes refuses both that field and its
// annotation on a Service of type ClusterIP, so the user must set the ranges when changing the type.
func (b *loadBalancer) addSourceRanges() {
	if !b.clusterIPOnly {
		if b.sourceRanges != nil {
			b.service["loadBalancerSourceRanges"] = b.sourceRanges
		}
		return
	}
	const annotation = corev1.AnnotationLoadBalancerSourceRangesKey
	annotations, _ := b.service["annotations"].(map[string]string)
	field, ranges := annotation, annotations[annotation]
	if b.sourceRanges != nil { // As in Kubernetes, the field wins.
		field, ranges = sourceRangesField, strings.Join(b.sourceRanges, ", ")
	}
	delete(annotations, annotation)
	if len(annotations) == 0 {
		delete(b.service, "annotations")
	}
	if ranges != "" {
		b.notes.RetractExact(annotation)
		b.notes.RetractExact(sourceRangesField)
		b.notes.NotConverted(field, convert.SetSourceRanges.After("a Service of type ClusterIP cannot have them")+
			" to "+ranges+" in the same edit as the type, or the load balancer admits everybody")
	}
}

// addNodePorts gives the Gateway the node ports of ingress-nginx. Several Gateways cannot share them.
func (c *conversion) addNodePorts() {
	const field = "node ports"
	switch b := c.controller.balancer; {
	case b.nodePorts == nil || b.clusterIPOnly:
	case len(c.gateways) != 1:
		b.notes.Warn(field, "there are several Gateways, so their Services get other node ports")
	default:
		b.service["nodePorts"] = b.nodePorts
		b.notes.Warn(field, "the Gateway gets its Service only when ingress-nginx has released them. To run both, "+
			"change "+convert.SetNodePorts.String())
	}
}

// addHostPorts copies the controller's host ports to pod, the pod settings of an EnvoyFleet.
func (c *conversion) addHostPorts(pod Map) {
	const field = "host ports"
	k, b := c.controller, c.controller.balancer
	ports := k.hostPorts()
	switch {
	case ports == nil || b.clusterIPOnly:
	case len(c.gateways) == 1 && k.opensHTTPOnNodes() && b.sourceRanges == nil && !b.tlsOffloaded:
		pod["hostPorts"] = ports
		if b.serviceName == "" {
			b.service["type"] = "ClusterIP"
		}
		b.notes.Warn(field, "an Envoy starts only on a node where ingress-nginx has released them. To run both, "+
			"change "+convert.SetHostPorts.String())
	case b.serviceName == "":
		b.service["type"], b.service["externalTrafficPolicy"] = "NodePort", "Local"
		b.notes.Warn(field, "several Gateways cannot share them, so each gets a Service of type NodePort")
	default:
		b.notes.Warn(field, convert.SetHostPorts.After("clients reach the Envoys only through their Service"))
	}
}

// hostPorts returns the ports of nodes that lead to a listener, as the entries of an EnvoyFleet.
func (k *controller) hostPorts() (out []Map) {
	for _, listener := range []struct {
		scheme string
		port   int
	}{{"http", 80}, {"https", 443}} {
		i := slices.IndexFunc(k.ports, func(p corev1.ContainerPort) bool {
			return p.HostPort != 0 && k.schemeOfServicePort(corev1.ServicePort{Port: p.ContainerPort}) == listener.scheme
		})
		if k.hostNetwork {
			own, _ := strconv.Atoi(k.flags[listener.scheme+"-port"])
			out = append(out, Map{"port": listener.port, "hostPort": cmp.Or(own, listener.port)})
		} else if i >= 0 {
			out = append(out, Map{"port": listener.port, "hostPort": k.ports[i].HostPort})
		}
	}
	for _, s := range k.streams {
		for i, port := range k.hostPortsOf(s) {
			if i < len(s.exposedPorts) { // Each listener of the stream can have one host port.
				out = append(out, Map{"port": s.exposedPorts[i], "protocol": s.protocol, "hostPort": port})
			}
		}
	}
	return out
}

// podTemplate returns the metadata or the spec of the workload's pods.
func (w workload) podTemplate(part string) Map {
	if !w.exists() {
		return nil
	}
	spec, _ := w.Object.Object["spec"].(Map)
	template, _ := spec["template"].(Map)
	out, _ := template[part].(Map)
	return out
}

// placement returns the fields of the pods that choose their nodes, and do not depend on the pods' labels.
func (w workload) placement() Map {
	pod, out := w.podTemplate("spec"), Map{}
	for _, field := range []string{"nodeSelector", "tolerations", "priorityClassName"} {
		if pod[field] != nil {
			out[field] = pod[field]
		}
	}
	if affinity, _ := pod["affinity"].(Map); affinity["nodeAffinity"] != nil {
		out["affinity"] = Map{"nodeAffinity": affinity["nodeAffinity"]}
	}
	if node := scalarText(pod["nodeName"]); node != "" {
		term := Map{"matchFields": []Map{{"key": "metadata.name", "operator": "In", "values": []string{node}}}}
		out["affinity"] = Map{"nodeAffinity": Map{
			"requiredDuringSchedulingIgnoredDuringExecution": Map{"nodeSelectorTerms": []Map{term}}}}
		own, _ := out["tolerations"].([]any) // A pod with a nodeName bypasses the scheduler, and so these taints.
		out["tolerations"] = append(slices.Clip(own), Map{"operator": "Exists", "effect": "NoSchedule"})
	}
	return out
}

// nginxPodAnnotation matches the annotations that describe nginx's container, its metrics, its logs or its rollouts.
var nginxPodAnnotation = regexp.MustCompile(`(?i)prometheus|checksum|datadoghq|apparmor|fluentbit|co\.elastic|` +
	`k8s\.grafana\.com|reloader|^fleetgate\.io/`)

// convertPodAnnotations returns the annotations for the Envoys' pods, such as the one that asks for a mesh's sidecar.
// The service account is not converted, because it may read all Secrets.
func (c *conversion) convertPodAnnotations() map[string]string {
	written, _ := c.controller.podTemplate("metadata")["annotations"].(Map)
	all := map[string]string{}
	for key, value := range written {
		if !nginxPodAnnotation.MatchString(key) {
			all[key] = scalarText(value)
		}
	}
	all = convert.WithoutOwnerKeys(all)
	if all != nil {
		c.out.NotesFor(c.controller.Object).Different("annotations of the pods", "the Envoys get "+
			strings.Join(slices.Sorted(maps.Keys(all)), ", ")+". They have other ports, and not nginx's service "+
			"account. If a mesh needs an account, set "+convert.SetServiceAccount.String())
	}
	return all
}
