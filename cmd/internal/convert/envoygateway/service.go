// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// convertService returns the service field of an EnvoyFleet. It also stores the labels and the address that the class's
// Gateways must request.
func (k *gatewayClass) convertService(f, family field) Map {
	patch := f.at("patch.value")
	f.at("patch.type").takeValue()
	setting := func(name string) field {
		if patched := patch.at("spec." + name); patched.value != nil {
			f.at(name).markNoEffect("the patch replaces it")
			return patched
		}
		return f.at(name)
	}
	annotations := patchedServiceMetadata(f, "annotations",
		"an address or a DNS name that they claim is taken while the old Service exists")
	k.serviceLabels = mergeMaps(k.serviceLabels, patchedServiceMetadata(f, "labels",
		"they move to spec.infrastructure of the Gateways, so the pods get them too"))
	ranges := setting("loadBalancerSourceRanges")
	if ranges.takeTexts() != nil {
		annotations = mergeMaps(annotations,
			Map{"service.beta.kubernetes.io/load-balancer-source-ranges": strings.Join(ranges.takeTexts(), ",")})
		ranges.markDifferent("it becomes an annotation, which not every load balancer reads. Check yours, or add an " +
			"AccessPolicy with these addresses")
	}
	reportNodePorts(setting("allocateLoadBalancerNodePorts"), ranges.isSet())
	for _, name := range []field{f.at("name"), patch.at("metadata.name")} {
		name.warn("the new Service has another name. Change every tunnel or proxy that connects to the old one")
	}
	out := deleteEmptyValues(Map{"annotations": annotations, "type": setting("type").takeText(),
		"loadBalancerClass":     setting("loadBalancerClass").takeText(),
		"externalTrafficPolicy": setting("externalTrafficPolicy").takeText()})
	if address := setting("loadBalancerIP"); cmp.Or(scalarText(out["type"]), "LoadBalancer") != "LoadBalancer" {
		address.markNoEffect("the Service has no load balancer")
	} else if address.takeText() != "" {
		k.loadBalancerIP = address.peekText()
		address.markDifferent("it moves to spec.addresses of the Gateways, and is taken while the old Service exists")
	}
	reportPatchedFields(patch.at("spec"), f.at("patch.type").peekText() == "JSONMerge")
	return deleteEmptyValuesOrNil(mergeMaps(out, convertIPFamilies(family, patch.at("spec"))))
}

// patchedServiceMetadata returns the labels or the annotations of a Service with its patch applied, or nil if there are
// none.
func patchedServiceMetadata(service field, name, difference string) Map {
	var out Map
	for _, f := range []field{service.at(name), service.at("patch.value.metadata." + name)} {
		if values, ok := f.value.(Map); ok {
			out = mergeMaps(out, values)
			f.markDifferent(difference)
		}
	}
	maps.DeleteFunc(out, func(_ string, value any) bool { return value == nil }) // In a patch, null removes a key.
	return out
}

// reportNodePorts marks allocateLoadBalancerNodePorts: false as not converted, because Fleetgate's Service gets node
// ports anyway. If the Service has loadBalancerSourceRanges, the output also denies requests, because clients could
// bypass those ranges through the node ports.
func reportNodePorts(allocate field, hasSourceRanges bool) {
	const remedy = "the Service also has ports on the nodes. Remove them with a mutating policy"
	switch {
	case allocate.value != false:
		allocate.takeValue()
	case hasSourceRanges:
		allocate.forceMarkLost(remedy)
	default:
		allocate.recordLoss(remedy)
	}
}

// convertIPFamilies returns the ipFamilyPolicy and ipFamilies fields of a Service.
func convertIPFamilies(family, patched field) Map {
	policy, names := patched.at("ipFamilyPolicy").takeText(), patched.at("ipFamilies").takeTexts()
	switch own := family.takeText(); {
	case own == "DualStack" && policy == "" && names == nil, policy == "" && len(names) > 1:
		policy = "RequireDualStack"
	case names == nil && own != "" && own != "DualStack":
		names = []string{own}
	}
	if len(names) == 1 && strings.HasSuffix(policy, "DualStack") { // Fleetgate requires both families to be listed.
		names = append(names, map[string]string{"IPv4": "IPv6", "IPv6": "IPv4"}[names[0]])
	}
	return deleteEmptyValues(Map{"ipFamilyPolicy": policy, "ipFamilies": names})
}

// reportPatchedFields marks the unsupported fields in the patch of a Service's spec as not converted. If the patch of
// spec.ports may have made a listener unreachable, the output denies requests, so that the listener is not exposed.
// replacesLists means that the patch's ports replace all other ports.
func reportPatchedFields(spec field, replacesLists bool) {
	spec.at("externalIPs").markLostNoDeny(convert.SetAddresses.After("the Service lacks them") + ", and " +
		convert.SetAllowedAddresses.String())
	for _, name := range []string{"clusterIP", "clusterIPs", "healthCheckNodePort", "internalTrafficPolicy",
		"sessionAffinity", "sessionAffinityConfig", "trafficDistribution"} {
		spec.at(name).markLostNoDeny("an EnvoyFleet has no such setting. Set it with a mutating policy")
	}
	const remedy = "the Service has the ports of the listeners, and Kubernetes chooses their node ports. Change them " +
		"with a mutating policy"
	if ports := spec.at("ports"); replacesLists || slices.ContainsFunc(mapsIn(ports.value), patchHidesListener) {
		ports.markLost(remedy)
	} else {
		ports.markLostNoDeny(remedy)
	}
}

// patchHidesListener reports whether the patch of a Service port may make the port's listener unreachable, by deleting
// the port or by pointing targetPort elsewhere. Envoy Gateway's pods listen on the Service port, or on the Service port
// plus 10,000.
func patchHidesListener(port Map) bool {
	own := atoi(scalarText(port["port"]))
	return port["$patch"] != nil ||
		port["targetPort"] != nil && !slices.Contains([]int{own, own + 10000}, atoi(scalarText(port["targetPort"])))
}
