// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// classFleetNamespace holds the EnvoyFleets of GatewayClasses. Envoy Gateway's own namespace is not used, because it is
// deleted after the migration.
const classFleetNamespace = "fleetgate-system"

// gatewayClass is a GatewayClass in the output. Each EnvoyProxy gets its own GatewayClass, even if it belongs to a
// single Gateway. The reason is that an EnvoyProxy can configure the Envoys' Service, and Fleetgate accepts such
// settings only in the EnvoyFleet of a GatewayClass.
type gatewayClass struct {
	notes            *convert.Notes
	name             string
	fleetSpec        Map
	writtenFleetSpec Map // spec of the class's EnvoyFleet in the output
	denyReason       string
	sourceRanges     []string       // kept apart from fleetSpec, because a later EnvoyProxy may change the Service's type
	routingType      string         // Service or Endpoint, or ""
	tracing          *tracingConfig // nil if tracing is off
	mergeGateways    field          // the mergeGateways field of the GatewayClass's EnvoyProxy
	// Settings from the EnvoyProxy that move to the Gateways, because an EnvoyFleet has no such fields.
	serviceLabels, podLabels Map
	backendCertificate       field // not set unless it is converted
	loadBalancerIP           string
	portNames                convert.PortNames
	// Values that the class's Gateways request, and that the class must therefore allow.
	allowedAddresses, allowedAnnotations, allowedLabels []string
	namespaces                                          []string // of the class's Gateways
}

// classOf returns the output GatewayClass for a Gateway, and converts it on first use.
func (c *converter) classOf(g *parent) *gatewayClass {
	source := objectRef{kind: "GatewayClass", name: scalarText(g.spec["gatewayClassName"])}
	o, known := c.in.Get(convert.GatewayGroup, source.kind, "", source.name)
	spec, _ := objectValueAt(o, "spec").(Map)
	var proxies []objectRef
	if spec["parametersRef"] != nil {
		proxies = append(proxies, parseRef(spec["parametersRef"], "", ""))
	}
	merges := false
	if proxies != nil {
		shared, _ := c.in.Get(envoyGatewayGroup, proxies[0].kind, proxies[0].namespace, proxies[0].name)
		merges = objectValueAt(shared, "spec", "mergeGateways") == true
	}
	if own := objectValueAt(g.Object, "spec", "infrastructure", "parametersRef"); own != nil && merges {
		if o, found := c.getAndMarkUsed(parseRef(own, "", g.GetNamespace())); found {
			c.out.NotesFor(o).NoEffect("", "Envoy Gateway ignores the EnvoyProxy of a Gateway that it merges")
		}
	} else if own != nil {
		proxy := parseRef(own, "", g.GetNamespace())
		if o, _ := c.getAndMarkUsed(proxy); cmp.Or(scalarText(objectValueAt(o, "spec", "mergeType")),
			"Replace") == "Replace" {
			proxies = nil
		}
		proxies, source = append(proxies, proxy), proxy.withSection(source.name)
	}
	if c.classes[source] != nil {
		return c.classes[source]
	}
	out := &gatewayClass{notes: c.out.NotesFor(g.Object), portNames: convert.PortNames{},
		fleetSpec: Map{"service": Map{"externalTrafficPolicy": "Local"}, "accessLog": Map{"type": "JSON"}},
		name:      c.reserveName("GatewayClass", "", c.options.GatewayClass, source.namespace, source.name)}
	c.classes[source] = out
	if !known || o.Uncertainty != "" {
		out.notes.NotConverted("spec.gatewayClassName", cmp.Or(o.Uncertainty, "its class is not in the input. Add it"))
		out.denyReason = "the GatewayClass is unknown, and may keep the load balancer private"
	}
	for _, proxy := range proxies {
		c.convertEnvoyProxy(out, proxy, merges)
	}
	return out
}

func (c *converter) convertEnvoyProxy(into *gatewayClass, proxy objectRef, merges bool) {
	o, found := c.getAndMarkUsed(proxy)
	if !found {
		into.notes.NotConverted("", proxy.String()+" is not in the input. Add it")
		into.denyReason = proxy.String() + " is unknown, and may keep the load balancer private"
		return
	}
	const service = "spec.provider.kubernetes.envoyService"
	spec := c.readSpec(o, service+".patch", service+".annotations", service+".labels", service+".loadBalancer",
		service+".type", service+".allocateLoadBalancerNodePorts", "spec.filterOrder", "spec.preserveRouteOrder")
	spec.at("mergeType").takeValue()
	if merges {
		into.mergeGateways = spec.at("mergeGateways")
		into.mergeGateways.markDifferent("the oldest Gateway keeps its kind, and the other Gateways become its " +
			"ListenerSets")
	} else {
		spec.at("mergeGateways").markNoEffect("only the EnvoyProxy of a GatewayClass merges Gateways")
	}
	spec.at("provider.type").ignoreIfOneOf("Kubernetes")
	into.routingType = cmp.Or(spec.at("routingType").takeText(), into.routingType)
	// In another order, a request may miss the rule that refuses it.
	if order := spec.at("preserveRouteOrder"); order.isSet() && !c.someRuleMayRefuse() {
		order.markLostNoDeny(routeOrderRemedy)
	}
	// Do not deny requests for an unconverted filterOrder, since a request must pass every check in any order. The
	// exception is an order that mentions ext_authz: an authorization server may trust a header that an earlier filter
	// sets.
	if order := spec.at("filterOrder"); !strings.Contains(jsonKey(order.value), "ext_authz") {
		order.markLostNoDeny(filterOrderRemedy)
	}
	k := spec.at("provider.kubernetes")
	fleet := mergeMaps(convertWorkload(k), deleteEmptyValues(Map{
		"pod":         c.convertPod(k),
		"service":     into.convertService(k.at("envoyService"), spec.at("ipFamily")),
		"concurrency": spec.at("concurrency").takeValue(), "accessLog": c.convertAccessLog(spec.at("telemetry.accessLog")),
		"drain": deleteEmptyValuesOrNil(Map{"timeout": spec.at("shutdown.drainTimeout").takeText(),
			"delay": convertDrainDelay(spec)})}))
	spec.dropInvalidFields("EnvoyFleet", fleet, func(name string) field { return envoyProxySourceField(spec, name) })
	into.overrideFleet(fleet)
	into.tracing = cmp.Or(c.convertTracing(spec.at("telemetry.tracing")), into.tracing)
	into.podLabels = mergeMaps(into.podLabels, convertPodLabels(workloadOf(k)))
	into.readBackendTLS(spec.at("backendTLS"))
	spec.reportRest()
	into.notes, into.denyReason = spec.notes, cmp.Or(into.denyReason, spec.denyReason)
}

// someRuleMayRefuse reports whether a policy or a rule of the input may keep a request from the backends.
func (c *converter) someRuleMayRefuse() bool {
	for _, t := range c.trafficPolicies {
		if len(t.limits) > 0 || t.denyReason != "" {
			return true
		}
	}
	hasWeight := func(backend Map) bool { return scalarText(backend["weight"]) != "0" }
	mayAnswer := func(filter Map) bool { return filter["type"] == "ExtensionRef" || filter["type"] == "ExternalAuth" }
	return len(c.securityPolicies)+len(c.deniedTargets) > 0 || slices.ContainsFunc(c.routes, func(r *route) bool {
		return slices.ContainsFunc(mapsIn(r.spec["rules"]), func(rule Map) bool {
			return !slices.ContainsFunc(mapsIn(rule["backendRefs"]), hasWeight) ||
				slices.ContainsFunc(mapsIn(rule["filters"]), mayAnswer)
		})
	})
}

// envoyProxySourceField returns the EnvoyProxy field from which the named EnvoyFleet field is converted.
func envoyProxySourceField(spec field, name string) field {
	k := spec.at("provider.kubernetes")
	switch name {
	case "service":
		return k.at("envoyService")
	case "autoscaling":
		return k.at("envoyHpa")
	case "accessLog":
		return spec.at("telemetry.accessLog")
	case "drain":
		return spec.at("shutdown")
	case "pod":
		return workloadOf(k)
	case "concurrency":
		return spec.at(name)
	case "replicas":
		return workloadOf(k).at(name)
	case "resources":
		return workloadOf(k).at("container.resources")
	}
	return workloadOf(k).at("pod")
}

// overrideFleet merges the given fields into the class's EnvoyFleet spec, and removes existing fields that conflict
// with them.
func (k *gatewayClass) overrideFleet(fleet Map) {
	exclusive := []string{"kind", "replicas", "autoscaling"}
	if slices.ContainsFunc(exclusive, func(name string) bool { return fleet[name] != nil }) {
		maps.DeleteFunc(k.fleetSpec, func(name string, _ any) bool {
			return slices.Contains(exclusive, name) && fleet[name] == nil
		})
	}
	if fleet["accessLog"] != nil {
		delete(k.fleetSpec, "accessLog")
	}
	k.fleetSpec = mergeMaps(k.fleetSpec, fleet)
}

// allowInfrastructure lets all Gateways of the class request the addresses, annotations and labels that one Gateway's
// spec requests.
func (k *gatewayClass) allowInfrastructure(gateway Map) {
	for _, address := range mapsIn(gateway["addresses"]) {
		if ip, err := netip.ParseAddr(scalarText(address["value"])); err == nil {
			k.allowedAddresses = append(k.allowedAddresses, netip.PrefixFrom(ip, ip.BitLen()).String())
		}
	}
	annotations, _ := valueAt(gateway, "infrastructure", "annotations").(Map)
	for name := range maps.Keys(annotations) {
		if strings.Contains(name, "/") {
			k.allowedAnnotations = append(k.allowedAnnotations, name)
		}
	}
	labels, _ := valueAt(gateway, "infrastructure", "labels").(Map)
	k.allowedLabels = slices.AppendSeq(k.allowedLabels, maps.Keys(labels))
}

func (c *converter) writeClass(k *gatewayClass) {
	if k.writtenFleetSpec != nil {
		return
	}
	fleet := deleteEmptyValues(mergeMaps(k.fleetSpec, nil))
	allowed := Map{"addresses": sortedSet(k.allowedAddresses), "annotations": sortedSet(k.allowedAnnotations)}
	// List the allowed labels only if the default rejects one that is needed. An explicit list replaces the default,
	// which allows most labels.
	if slices.ContainsFunc(k.allowedLabels, func(name string) bool { return !new(v1alpha1.Allowed).Label(name) }) {
		allowed["labels"] = sortedSet(k.allowedLabels)
	}
	if valueAt(fleet, "service", "nodePorts") != nil || valueAt(fleet, "pod", "hostPorts") != nil ||
		valueAt(fleet, "pod", "serviceAccountName") != nil {
		allowed["namespaces"] = sortedSet(k.namespaces)
	}
	if deleteEmptyValuesOrNil(allowed) != nil {
		fleet["allowed"] = allowed
	}
	if service := fleet["service"].(Map); service["type"] == "ClusterIP" {
		delete(service, "externalTrafficPolicy")
	}
	if service := fleet["service"].(Map); k.sourceRanges != nil &&
		cmp.Or(scalarText(service["type"]), "LoadBalancer") == "LoadBalancer" {
		service["loadBalancerSourceRanges"] = k.sourceRanges
	}
	k.renamePorts(fleet["service"].(Map))
	k.dropSharedServiceName(fleet["service"].(Map))
	k.writtenFleetSpec = fleet
	c.addOutputObject(k.notes, convert.FleetgateAPI, "EnvoyFleet", classFleetNamespace, k.name, fleet)
	c.addOutputObject(k.notes, convert.GatewayAPI, "GatewayClass", "", k.name, Map{
		"controllerName": convert.ControllerName,
		"parametersRef": Map{"group": convert.FleetgateGroup, "kind": "EnvoyFleet", "namespace": classFleetNamespace,
			"name": k.name}})
}
