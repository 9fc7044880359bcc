// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file checks a Gateway against spec.allowed of its class's EnvoyFleet. Each refusal includes the YAML with which
// the operator can allow the request. The YAML is in flow style, so it survives tools that reflow a message.

// allowingClass is the GatewayClass whose EnvoyFleet says what a Gateway may request.
type allowingClass struct {
	name       string
	parameters *parametersRef // nil = it has no EnvoyFleet
}

func (v *view) allowingClassOf(g *gatewayFact) allowingClass {
	return allowingClass{string(g.spec.GatewayClassName), v.parametersOfClass(g)}
}

// howToAllow says how the operator adds some lists, each from formatList, to spec.allowed.
// present is the current spec.allowed, or nil.
func (c allowingClass) howToAllow(present *v1alpha1.Allowed, lists ...string) string {
	if ref := c.parameters; ref != nil && present != nil { // A pasted block would replace the present entries.
		return fmt.Sprintf("have these entries appended to the lists in spec.allowed of %s %s/%s: {%s}", v1alpha1.Kind,
			ref.namespace, ref.name, strings.Join(lists, ", "))
	}
	allowed := "allowed: {" + strings.Join(lists, ", ") + "}"
	if ref := c.parameters; ref != nil {
		return fmt.Sprintf("have this added to the spec of %s %s/%s: %s", v1alpha1.Kind, ref.namespace, ref.name,
			allowed)
	}
	name := fmt.Sprintf("name: %q, namespace: fleetgate-system", c.name)
	return fmt.Sprintf("have this object created: {apiVersion: %s, kind: %s, metadata: {%s}, spec: {%s}} and this "+
		"added to the spec of the GatewayClass: parametersRef: {group: %s, kind: %[2]s, %[3]s}",
		v1alpha1.GroupVersion, v1alpha1.Kind, name, allowed, v1alpha1.Group)
}

// formatList returns a field with a list of strings, as YAML.
func formatList(field string, items []string) string {
	quoted := make([]string, len(items))
	for i, item := range items {
		quoted[i] = strconv.Quote(item)
	}
	return field + ": [" + strings.Join(quoted, ", ") + "]"
}

// checkMetadata rejects labels and annotations that would make other controllers, or Fleetgate itself, act on the
// objects of the fleet. It also rejects labels by which other Services and NetworkPolicies may select the fleet's pods.
func checkMetadata(labels, annotations map[string]string, spec v1alpha1.EnvoyFleetSpec, class allowingClass) error {
	refusedLabels, labelErr := unlistedLabels(labels, spec.Allowed)
	refusedAnnotations, annotationErr := unlistedAnnotations(annotations, spec)
	var lists []string
	if refusedAnnotations != nil {
		lists = append(lists, formatList("annotations", refusedAnnotations))
	}
	if refusedLabels != nil {
		toList := refusedLabels
		if value(spec.Allowed).Labels == nil { // Without "*", a new list would refuse other Gateways' labels.
			toList = append([]string{"*"}, toList...)
		}
		lists = append(lists, formatList("labels", toList))
	}
	if lists == nil {
		return errors.Join(labelErr, annotationErr)
	}
	return errors.Join(labelErr, annotationErr, fmt.Errorf("spec.infrastructure has keys that GatewayClass %s does "+
		"not allow (%s): remove them, or %s", class.name,
		strings.Join(slices.Concat(refusedAnnotations, refusedLabels), ", "), class.howToAllow(spec.Allowed, lists...)))
}

// replacedLabels are the labels that Fleetgate overwrites on the objects of a fleet, so allowing one would not help.
var replacedLabels = []string{"app.kubernetes.io/managed-by", "gateway.networking.k8s.io/gateway-name",
	"gateway.networking.k8s.io/gateway-class-name"}

// unlistedLabels returns the refused keys that the operator could allow, and an error for the other refused keys.
func unlistedLabels(labels map[string]string, allowed *v1alpha1.Allowed) (keys []string, err error) {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		switch {
		case strings.HasPrefix(key, v1alpha1.Group+"/"), slices.Contains(replacedLabels, key) && !allowed.Label(key):
			err = errors.Join(err, fmt.Errorf("spec.infrastructure.labels: %s is reserved: remove it", key))
		case allowed.Label(key):
		case !isMetadataKey(key):
			err = errors.Join(err, fmt.Errorf("spec.infrastructure.labels: %.80q is no valid key: remove it", key))
		default:
			keys = append(keys, key)
		}
	}
	return keys, err
}

// unlistedAnnotations is like unlistedLabels. The annotations of the class's Service win over those of a Gateway, so
// allowing one would not help: a Gateway that asks for an internal load balancer might silently get a public one. A
// Gateway that repeats such an annotation asks for nothing new.
func unlistedAnnotations(annotations map[string]string, spec v1alpha1.EnvoyFleetSpec) (keys []string, err error) {
	for _, key := range slices.Sorted(maps.Keys(annotations)) {
		switch ofClass, isSet := value(spec.Service).Annotations[key]; {
		case spec.Allowed.Annotation(key), isSet && ofClass == annotations[key]:
		case !isMetadataKey(key):
			err = errors.Join(err, fmt.Errorf("spec.infrastructure.annotations: %.80q is no valid key: remove it", key))
		case strings.HasPrefix(key, v1alpha1.Group+"/"):
			err = errors.Join(err, fmt.Errorf("spec.infrastructure.annotations: %s is reserved: remove it", key))
		case isSet:
			err = errors.Join(err, fmt.Errorf("spec.infrastructure.annotations: the EnvoyFleet of the GatewayClass "+
				"gives %s another value, which would win: remove it, or use another class", key))
		default:
			keys = append(keys, key)
		}
	}
	return keys, err
}

// isMetadataKey reports whether Kubernetes accepts a key. Any other text, such as example.com/*, must not get into the
// YAML that an operator pastes.
func isMetadataKey(key string) bool {
	return len(validation.IsQualifiedName(strings.ToLower(key))) == 0
}

// refuseAddresses marks the IP addresses that the GatewayClass does not allow as refused. An externalIP of a Service
// diverts traffic from the owner of the address (CVE-2020-8554). ClusterIPs are safe, because the API server never
// assigns one to two Services.
func refuseAddresses(addresses []record.Address, allowed *v1alpha1.Allowed, class allowingClass) {
	for i := range addresses {
		a := &addresses[i]
		ip, err := netip.ParseAddr(a.Value)
		if err != nil || a.Refused != "" || a.Routability == string(gatewayv1.GatewayAddressRoutabilityCluster) ||
			allowed.Address(ip) {
			continue
		}
		only := netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen())
		a.Refused = fmt.Sprintf("not allowed by GatewayClass %s: %s", class.name,
			class.howToAllow(allowed, formatList("addresses", []string{only.String()})))
	}
}
