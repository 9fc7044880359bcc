// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"fmt"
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
	if pod.ServiceAccountName != nil {
		withheld, pod.ServiceAccountName, merged.Pod = append(withheld, "spec.pod.serviceAccountName"), nil, &pod
	}
	if withheld == nil {
		return nil
	}
	return []record.Problem{accepted("InvalidParameters", fmt.Sprintf("the fleet runs without %s of GatewayClass %s: "+
		"use another class, or have %s added to spec.allowed.namespaces of the EnvoyFleet of the class",
		strings.Join(withheld, ", "), g.spec.GatewayClassName, g.object.Namespace))}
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
