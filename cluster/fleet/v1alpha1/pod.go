// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// Pod holds settings of a fleet's pods.
type Pod struct {
	// annotations are added to the pods alone. They win over the annotations of a Gateway's spec.infrastructure.
	Annotations map[string]string `json:"annotations,omitempty"`
	// labels are added to the pods alone. They win over the labels of a Gateway's spec.infrastructure.
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
	// serviceAccountName names an existing service account in the Gateway's namespace, for the Gateways of
	// allowed.namespaces. The pods get no token for the Kubernetes API. The default is an account that Fleetgate
	// creates.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	ServiceAccountName *string `json:"serviceAccountName,omitempty"`
	// hostPorts opens ports of listeners on the nodes of the pods, for the Gateways of allowed.namespaces. A node then
	// runs at most one of the pods, and a rollout stops an old pod before the new one is ready.
	// +kubebuilder:validation:MaxItems=64
	HostPorts []HostPort `json:"hostPorts,omitempty"`
}

// HostPort is a port of a pod's node that leads to a listener.
type HostPort struct {
	// port is the port of the listener.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`
	// protocol is TCP (the default) or UDP.
	// +kubebuilder:validation:Enum=TCP;UDP
	Protocol corev1.Protocol `json:"protocol,omitempty"`
	// hostPort is the port of the node.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	HostPort int32 `json:"hostPort"`
}

// NodePort is a port of all nodes that leads to a listener.
type NodePort struct {
	// port is the port of the listener.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`
	// protocol is TCP (the default) or UDP.
	// +kubebuilder:validation:Enum=TCP;UDP
	Protocol corev1.Protocol `json:"protocol,omitempty"`
	// nodePort is the port of the nodes. It must be in the cluster's range, which is usually 30000 to 32767.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	NodePort int32 `json:"nodePort"`
}

// healthPort equals fleet.HealthPort.
const healthPort = 19003

func (p HostPort) isHealthPort() bool {
	return p.Port == healthPort && p.Protocol != corev1.ProtocolUDP
}

func (p *Pod) validate() error {
	if p == nil {
		return nil
	}
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(p.Annotations)) {
		if len(validation.IsQualifiedName(strings.ToLower(key))) > 0 || strings.HasPrefix(key, Group+"/") {
			errs = append(errs, fmt.Errorf("spec.pod.annotations: %.80q is invalid or reserved: write a key such as "+
				"example.com/key", key))
		}
	}
	if name := p.ServiceAccountName; name != nil && len(validation.IsDNS1123Subdomain(*name)) > 0 {
		errs = append(errs, fmt.Errorf("spec.pod.serviceAccountName %.80q: write a name in lower case, without a "+
			"namespace", *name))
	}
	if i := slices.IndexFunc(p.HostPorts, HostPort.isHealthPort); i >= 0 {
		errs = append(errs, fmt.Errorf("spec.pod.hostPorts[%d].port %d is reserved for probes and metrics: write the "+
			"port of a listener", i, healthPort))
	}
	errs = append(errs, validateLabels("spec.pod.labels", p.Labels), validatePorts("spec.pod.hostPorts", p.HostPorts))
	return errors.Join(errs...)
}

// reservedLabels are the keys by which Fleetgate and the controllers of workloads select the objects of a fleet.
var reservedLabels = []string{Group + "/*", "app.kubernetes.io/managed-by", "gateway.networking.k8s.io/gateway-name",
	"gateway.networking.k8s.io/gateway-class-name", "pod-template-hash", "controller-revision-hash",
	"pod-template-generation"}

// validateLabels returns an error for each label that is reserved, or that Kubernetes would refuse.
func validateLabels(field string, labels map[string]string) error {
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		switch {
		case len(validation.IsQualifiedName(key)) > 0:
			errs = append(errs, fmt.Errorf("%s: %.80q is invalid: write a key such as example.com/key", field, key))
		case listed(reservedLabels, key):
			errs = append(errs, fmt.Errorf("%s: %s is reserved: remove it", field, key))
		case len(validation.IsValidLabelValue(labels[key])) > 0:
			errs = append(errs, fmt.Errorf("%s: %s has the value %.80q: write up to 63 letters, digits, dashes, dots "+
				"and underscores, with a letter or digit first and last", field, key, labels[key]))
		}
	}
	return errors.Join(errs...)
}

// validateExposure returns the errors of the fields that say under which name, at which ports and for whom the Service
// is reachable.
func (s EnvoyFleetSpec) validateExposure() error {
	var errs []error
	wrong := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	service := value(s.Service, Service{})
	kind := value(service.Type, corev1.ServiceTypeLoadBalancer)
	if name := service.Name; name != nil && len(validation.IsDNS1035Label(*name)) > 0 {
		wrong("spec.service.name %.80q: write up to 63 small letters, digits and dashes, with a letter first", *name)
	}
	if len(service.NodePorts) > 0 && kind == corev1.ServiceTypeClusterIP {
		wrong("spec.service.nodePorts: set type to NodePort or LoadBalancer")
	}
	const ranges = "spec.service.loadBalancerSourceRanges"
	switch _, err := parseRanges(service.LoadBalancerSourceRanges); {
	case service.LoadBalancerSourceRanges == nil:
	case err != nil:
		wrong("%s: %w", ranges, err)
	case len(service.LoadBalancerSourceRanges) == 0:
		wrong("%s is empty, which would admit everybody: add a range, or remove the field", ranges)
	case kind != corev1.ServiceTypeLoadBalancer || len(value(s.Pod, Pod{}).HostPorts) > 0:
		wrong("%s restricts only a load balancer: use type LoadBalancer without pod.hostPorts, or an AccessPolicy",
			ranges)
	}
	var ports []HostPort
	for _, p := range service.NodePorts {
		ports = append(ports, HostPort{p.Port, p.Protocol, p.NodePort})
	}
	return errors.Join(append(errs, validatePorts("spec.service.nodePorts", ports))...)
}

// validatePorts returns the first error in a list of host ports or node ports.
func validatePorts(field string, ports []HostPort) error {
	protocolOf := func(p HostPort) corev1.Protocol { return cmp.Or(p.Protocol, corev1.ProtocolTCP) }
	for i, p := range ports {
		repeats := func(q HostPort) bool {
			return protocolOf(p) == protocolOf(q) && (p.Port == q.Port || p.HostPort == q.HostPort)
		}
		switch {
		case min(p.Port, p.HostPort) < 1 || max(p.Port, p.HostPort) > 65535:
			return fmt.Errorf("%s[%d]: write ports from 1 to 65535", field, i)
		case protocolOf(p) != corev1.ProtocolTCP && protocolOf(p) != corev1.ProtocolUDP:
			return fmt.Errorf("%s[%d].protocol %.80q: write TCP or UDP", field, i, p.Protocol)
		case slices.ContainsFunc(ports[:i], repeats):
			return fmt.Errorf("%s[%d] repeats a port of an earlier entry: remove one of the two", field, i)
		}
	}
	return nil
}
