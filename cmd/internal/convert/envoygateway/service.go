// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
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
	annotations := patchedServiceMetadata(f, "annotations", field.warn,
		"an address or a DNS name that they claim is taken while the old Service exists")
	for _, p := range mapsIn(valueAt(patch.value, "spec", "ports")) {
		k.portNames.Add(scalarText(p["name"]), scalarText(p["protocol"]), scalarText(p["port"]))
	}
	k.serviceLabels = mergeMaps(k.serviceLabels, patchedServiceMetadata(f, "labels", field.markDifferent,
		"they move to spec.infrastructure of the Gateways, so the pods get them too"))
	ranges := setting("loadBalancerSourceRanges")
	list := ranges.takeTexts()
	if list != nil && ranges.validateOrMarkLost("EnvoyFleet", Map{"service": Map{"loadBalancerSourceRanges": list}}) {
		k.sourceRanges = list
	}
	reportNodePorts(setting("allocateLoadBalancerNodePorts"), ranges.isSet())
	out := deleteEmptyValues(Map{"annotations": annotations, "type": setting("type").takeText(),
		"loadBalancerClass":     setting("loadBalancerClass").takeText(),
		"externalTrafficPolicy": setting("externalTrafficPolicy").takeText()})
	// The old Service keeps its name, and may be in the Gateway's namespace.
	for _, name := range []field{f.at("name"), patch.at("metadata.name")} {
		if name.isSet() {
			out["name"] = convert.Name(name.peekText(), copyNameSuffix)
			name.warn("a tunnel or a proxy that connects to this Service by name must connect to " +
				scalarText(out["name"]) + ", in the Gateway's namespace")
		}
	}
	out["nodePorts"] = convertNodePorts(patch.at("spec.ports"), f.at("patch.type").peekText() == "JSONMerge")
	address := setting("loadBalancerIP")
	if cmp.Or(scalarText(out["type"]), "LoadBalancer") != "LoadBalancer" {
		address.markNoEffect("the Service has no load balancer")
	} else if address.takeText() != "" {
		k.loadBalancerIP = address.peekText()
		address.warn("it moves to spec.addresses of the Gateways, and is taken while the old Service exists")
	}
	reportPatchedFields(patch.at("spec"))
	return deleteEmptyValuesOrNil(mergeMaps(out, convertIPFamilies(family, patch.at("spec"))))
}

// patchedServiceMetadata returns the labels or the annotations of a Service with its patch applied, or nil if there are
// none.
func patchedServiceMetadata(service field, name string, report func(field, string), difference string) Map {
	var out Map
	for _, f := range []field{service.at(name), service.at("patch.value.metadata." + name)} {
		if values, ok := f.value.(Map); ok {
			out = mergeMaps(out, values)
			report(f, difference)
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

// reportPatchedFields marks the unsupported fields in the patch of a Service's spec as not converted.
func reportPatchedFields(spec field) {
	spec.at("externalIPs").markLostNoDeny(convert.SetAddresses.After("the Service lacks them") + ", and " +
		convert.SetAllowedAddresses.String())
	defaults := Map{"internalTrafficPolicy": "Cluster", "sessionAffinity": "None"}
	for _, name := range []string{"clusterIP", "clusterIPs", "healthCheckNodePort", "internalTrafficPolicy",
		"sessionAffinity", "sessionAffinityConfig", "trafficDistribution"} {
		if f := spec.at(name); f.value == defaults[name] {
			f.takeValue()
		} else {
			f.markLostNoDeny("an EnvoyFleet has no such setting. Set it with a mutating policy")
		}
	}
}

// dropSharedServiceName removes the name from an EnvoyFleet's service if two Gateways of a namespace would claim it.
func (k *gatewayClass) dropSharedServiceName(service Map) {
	if service["name"] != nil && len(sortedSet(k.namespaces)) < len(k.namespaces) {
		delete(service, "name")
		k.notes.NotConverted("spec.provider.kubernetes.envoyService.name", "two Gateways of a namespace cannot share "+
			"it, so Fleetgate names their Services. Give each Gateway an EnvoyProxy, and convert again")
	}
}

// addPortNames records Envoy Gateway's Service port name, such as https-443, for each listener of g.
func (k *gatewayClass) addPortNames(g *parent) {
	for _, l := range g.allListeners() {
		k.portNames.Add(strings.ToLower(l.protocol)+"-"+l.port, l.protocol, l.port)
	}
}

// renamePorts rewrites the port names in the annotations of an output Service or infrastructure.
func (k *gatewayClass) renamePorts(owner Map) {
	annotations, _ := owner["annotations"].(Map)
	for key, value := range annotations {
		if text, isText := value.(string); isText {
			owner["annotations"] = mergeMaps(owner["annotations"].(Map), Map{key: k.portNames.Rewrite(key, text)})
		}
	}
}
