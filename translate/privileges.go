// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A port of a node receives traffic that may be meant for somebody else, and a service account may carry a cloud
// identity. Only the EnvoyFleet of a GatewayClass can name either. That alone is not the operator's consent, because
// anybody who may write a Gateway can choose any class. So the class also says which namespaces get these privileges.

// withholdPrivileges removes node ports, host ports and the service account from the valid parameters of a Gateway,
// unless its class allows them for the Gateway's namespace. The parameters stay valid, so that a fleet loses what the
// operator withdraws. class may be nil.
func withholdPrivileges(merged *v1alpha1.EnvoyFleetSpec, g *gatewayFact, class *parametersRef) []record.Problem {
	allowed := value(merged.Allowed).Namespaces
	if allowed == nil && class != nil {
		allowed = []string{class.namespace}
	}
	if slices.Contains(allowed, g.object.Namespace) {
		return nil
	}
	var withheld []string
	service, pod := value(merged.Service), value(merged.Pod) // The originals belong to the EnvoyFleet.
	if len(service.NodePorts) > 0 {
		withheld, service.NodePorts, merged.Service = append(withheld, "spec.service.nodePorts"), nil, &service
	}
	if len(pod.HostPorts) > 0 {
		withheld, pod.HostPorts, merged.Pod = append(withheld, "spec.pod.hostPorts"), nil, &pod
	}
	code := ""
	if withheld != nil {
		code = record.CodePortsWithheld
	}
	if pod.ServiceAccountName != nil {
		withheld, pod.ServiceAccountName, merged.Pod = append(withheld, "spec.pod.serviceAccountName"), nil, &pod
	}
	if withheld == nil {
		return nil
	}
	return []record.Problem{accepted("InvalidParameters", fmt.Sprintf("the fleet runs without %s of GatewayClass %s: "+
		"use another class, or have %s added to spec.allowed.namespaces of the EnvoyFleet of the class",
		strings.Join(withheld, ", "), g.spec.GatewayClassName, g.object.Namespace)).CausedBy(code, record.Cause{})}
}

// withRestrictionsOfClass returns the last valid parameters of a Gateway with the present source ranges of its class,
// and without the privileges that the class has withdrawn. A tenant could otherwise avoid both with invalid parameters.
func (v *view) withRestrictionsOfClass(g *gatewayFact, parameters string) string {
	ref := v.parametersOfClass(g)
	class, err := v.parameters(ref)
	var last v1alpha1.EnvoyFleetSpec
	if err != nil || v.checkLevel(class) != nil || json.Unmarshal([]byte(parameters), &last) != nil ||
		fact[classFact](v, "GatewayClass", "", string(g.spec.GatewayClassName)) == nil {
		return parameters
	}
	withholdPrivileges(&class, g, ref)
	service, pod := value(last.Service), value(last.Pod)
	if ranges := value(class.Service).LoadBalancerSourceRanges; ranges != nil {
		service.LoadBalancerSourceRanges = ranges
	}
	service.NodePorts = stillGranted(service.NodePorts, value(class.Service).NodePorts)
	pod.HostPorts = stillGranted(pod.HostPorts, value(class.Pod).HostPorts)
	if pod.ServiceAccountName != nil {
		pod.ServiceAccountName = value(class.Pod).ServiceAccountName
	}
	next := last
	if !reflect.DeepEqual(service, value(last.Service)) {
		next.Service = &service
	}
	if last.Pod != nil {
		next.Pod = &pod
	}
	text, err := json.Marshal(next)
	if err != nil || reflect.DeepEqual(next, last) {
		return parameters
	}
	return string(text)
}

// stillGranted returns the held ports that are among the granted ones. A port without a protocol is a TCP port.
func stillGranted[P v1alpha1.NodePort | v1alpha1.HostPort](held, granted []P) (out []P) {
	key := func(p P) (key v1alpha1.HostPort) {
		switch p := any(p).(type) {
		case v1alpha1.NodePort:
			key = v1alpha1.HostPort{Port: p.Port, Protocol: p.Protocol, HostPort: p.NodePort}
		case v1alpha1.HostPort:
			key = p
		}
		key.Protocol = cmp.Or(key.Protocol, "TCP")
		return key
	}
	for _, p := range held {
		if slices.ContainsFunc(granted, func(q P) bool { return key(p) == key(q) }) {
			out = append(out, p)
		}
	}
	return out
}

// checkFleetService rejects settings that the schema allows, but for which Kubernetes would refuse a Service.
func checkFleetService(s v1alpha1.Service) error {
	for _, cidr := range s.LoadBalancerSourceRanges {
		if prefix, err := netip.ParsePrefix(cidr); err == nil && prefix.Addr().Is4In6() {
			return fmt.Errorf("spec.service.loadBalancerSourceRanges: %q is an IPv4-mapped range: write it like "+
				"10.0.0.0/8", cidr)
		}
	}
	for i, p := range s.NodePorts {
		repeats := func(q v1alpha1.NodePort) bool { return q.NodePort == p.NodePort }
		if s.PerProtocol && slices.ContainsFunc(s.NodePorts[:i], repeats) {
			return fmt.Errorf("spec.service.nodePorts[%d]: the two Services of perProtocol cannot share node port %d: "+
				"choose another", i, p.NodePort)
		}
	}
	return nil
}

// exposureFields returns the names of the fields that are set in s and require format.FleetExposure.
func exposureFields(s v1alpha1.EnvoyFleetSpec) (names []string) {
	service := value(s.Service)
	for name, set := range map[string]bool{
		"clientIPDetection.header": value(s.ClientIPDetection).Header != nil, "pod": s.Pod != nil,
		"service.loadBalancerSourceRanges": service.LoadBalancerSourceRanges != nil,
		"service.name":                     service.Name != nil, "service.nodePorts": service.NodePorts != nil,
	} {
		if set {
			names = append(names, "spec."+name)
		}
	}
	slices.Sort(names)
	return names
}
