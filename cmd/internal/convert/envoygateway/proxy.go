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

// fleetNamespace holds the EnvoyFleets of GatewayClasses. Envoy Gateway's own namespace is not used, because it is
// deleted after the migration.
const fleetNamespace = "fleetgate-system"

// gatewayClass is a GatewayClass in the output. Only the EnvoyFleet of a class may configure the Service, so each
// EnvoyProxy gets its own class, even if it belongs to a single Gateway.
type gatewayClass struct {
	notes         *convert.Notes
	name          string
	fleet         Map
	writtenFleet  Map // spec of the class's EnvoyFleet in the output
	denyReason    string
	tracing       *tracing // nil if tracing is off
	mergeGateways field    // the mergeGateways field of the GatewayClass's EnvoyProxy
	// Service settings from the EnvoyProxy that only a Gateway can request in Fleetgate.
	serviceLabels Map
	address       string
	// Values that the class's Gateways request, and that the class must therefore allow.
	addresses, annotations, labels []string
}

// classOf returns the class for the copy of a Gateway.
func (c *converter) classOf(g *parent) *gatewayClass {
	source := ref{kind: "GatewayClass", name: text(g.spec["gatewayClassName"])}
	o, known := c.in.Get(convert.GatewayGroup, source.kind, "", source.name)
	spec, _ := fieldAt(o, "spec").(Map)
	var proxies []ref
	if spec["parametersRef"] != nil {
		proxies = append(proxies, parseRef(spec["parametersRef"], "", ""))
	}
	merges := false
	if proxies != nil {
		shared, _ := c.in.Get(group, proxies[0].kind, proxies[0].namespace, proxies[0].name)
		merges = fieldAt(shared, "spec", "mergeGateways") == true
	}
	if own := fieldAt(g.Object, "spec", "infrastructure", "parametersRef"); own != nil && merges {
		if o, found := c.get(parseRef(own, "", g.GetNamespace())); found {
			c.out.NotesFor(o).NoEffect("", "Envoy Gateway ignores the EnvoyProxy of a Gateway that it merges")
		}
	} else if own != nil {
		proxy := parseRef(own, "", g.GetNamespace())
		if o, _ := c.get(proxy); cmp.Or(text(fieldAt(o, "spec", "mergeType")), "Replace") == "Replace" {
			proxies = nil
		}
		proxies, source = append(proxies, proxy), proxy.withSection(source.name)
	}
	if c.classes[source] != nil {
		return c.classes[source]
	}
	out := &gatewayClass{notes: c.out.NotesFor(g.Object),
		fleet: Map{"service": Map{"externalTrafficPolicy": "Local"}, "accessLog": Map{"type": "JSON"}},
		name:  c.unusedName("GatewayClass", "", c.options.GatewayClass, source.namespace, source.name)}
	c.classes[source] = out
	if !known || o.Uncertainty != "" {
		out.notes.NotConverted("spec.gatewayClassName", cmp.Or(o.Uncertainty, "its class is not in the input. Add it"))
		out.denyReason = "the GatewayClass is unknown, and may keep the load balancer private"
	}
	for _, proxy := range proxies {
		c.convertProxy(out, proxy, merges)
	}
	return out
}

func (c *converter) convertProxy(into *gatewayClass, proxy ref, merges bool) {
	o, found := c.get(proxy)
	if !found {
		into.notes.NotConverted("", proxy.String()+" is not in the input. Add it")
		into.denyReason = proxy.String() + " is unknown, and may keep the load balancer private"
		return
	}
	const service = "spec.provider.kubernetes.envoyService"
	spec := c.readSpec(o, service+".patch", service+".annotations", service+".labels", service+".loadBalancer",
		service+".type", service+".allocateLoadBalancerNodePorts", "spec.filterOrder")
	spec.at("mergeType").take()
	if merges {
		into.mergeGateways = spec.at("mergeGateways")
		into.mergeGateways.markDifferent("the oldest Gateway keeps its kind, and the other Gateways become its " +
			"ListenerSets")
	} else {
		spec.at("mergeGateways").markNoEffect("only the EnvoyProxy of a GatewayClass merges Gateways")
	}
	spec.at("provider.type").ignore("Kubernetes")
	spec.at("routingType").ignore("Endpoint")
	spec.at("logging").markNoEffect("Envoys log warnings and errors")
	spec.at("telemetry.metrics.prometheus").markNoEffect("Envoys always have metrics for Prometheus")
	// The order of checks does not matter, except that an authorization server may trust a header that an earlier
	// filter sets.
	if order := spec.at("filterOrder"); !strings.Contains(jsonKey(order.value), "ext_authz") {
		order.markLostNoDeny("checks run in a fixed order")
	}
	k := spec.at("provider.kubernetes")
	fleet := mergeMaps(convertWorkload(k), compact(Map{
		"service":     into.convertService(k.at("envoyService"), spec.at("ipFamily")),
		"concurrency": spec.at("concurrency").take(), "accessLog": c.accessLog(spec.at("telemetry.accessLog")),
		"drain": compactOrNil(Map{"timeout": spec.at("shutdown.drainTimeout").text(),
			"delay": spec.at("shutdown.minDrainDuration").text()})}))
	spec.dropInvalid("EnvoyFleet", fleet, func(name string) field { return proxySource(spec, name) })
	into.overrideFleet(fleet)
	into.tracing = cmp.Or(c.convertTracing(spec.at("telemetry.tracing")), into.tracing)
	spec.markRestLost()
	into.notes, into.denyReason = spec.notes, cmp.Or(into.denyReason, spec.denyReason)
}

// proxySource returns the EnvoyProxy field from which the named EnvoyFleet field is converted.
func proxySource(spec field, name string) field {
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
	case "concurrency":
		return spec.at(name)
	case "replicas":
		return workloadOf(k).at(name)
	case "resources":
		return workloadOf(k).at("container.resources")
	}
	return workloadOf(k).at("pod")
}

// overrideFleet merges fleet into the class's EnvoyFleet, and removes existing fields that conflict with fleet.
func (k *gatewayClass) overrideFleet(fleet Map) {
	exclusive := []string{"kind", "replicas", "autoscaling"}
	if slices.ContainsFunc(exclusive, func(name string) bool { return fleet[name] != nil }) {
		maps.DeleteFunc(k.fleet, func(name string, _ any) bool {
			return slices.Contains(exclusive, name) && fleet[name] == nil
		})
	}
	if fleet["accessLog"] != nil {
		delete(k.fleet, "accessLog")
	}
	k.fleet = mergeMaps(k.fleet, fleet)
}

func workloadOf(k field) field {
	if set := k.at("envoyDaemonSet"); set.isSet() {
		return set
	}
	return k.at("envoyDeployment")
}

func convertWorkload(k field) Map {
	w, out := workloadOf(k), Map{}
	if hpa := k.at("envoyHpa"); k.at("envoyDaemonSet").isSet() {
		out["kind"] = "DaemonSet"
		hpa.markNoEffect("a DaemonSet has one Envoy on each node")
	} else if hpa.isSet() {
		w.at("replicas").markNoEffect("the autoscaler decides")
		out["autoscaling"] = compact(Map{"minReplicas": hpa.at("minReplicas").take(),
			"maxReplicas": hpa.at("maxReplicas").take(), "targetCPUUtilization": cpuTarget(hpa.at("metrics"))})
	} else {
		out["replicas"] = w.at("replicas").take()
	}
	for _, name := range []string{"image", "imageRepository"} {
		w.at("container." + name).markNoEffect("Envoys run Fleetgate's image")
	}
	w.at("strategy").markDifferent(rolloutMessage)
	w.at("name").markNoEffect("Fleetgate names the workload")
	k.at("envoyPDB").markDifferent("a fleet has a disruption budget of Fleetgate's own")
	for _, name := range []string{"labels", "annotations"} {
		w.at("pod." + name).markLost("move them to spec.infrastructure of the Gateways")
	}
	out["placement"], out["resources"] = convertPlacement(w), w.at("container.resources").take()
	reportRolloutFields(w.at("patch"))
	out["imagePullSecrets"] = w.at("pod.imagePullSecrets").take()
	w.at("pod.imagePullSecrets").markDifferent("the pods run in the namespaces of their Gateways, " +
		"which need the Secrets")
	return compact(out)
}

// convertPlacement returns the placement field of an EnvoyFleet. If the pod settings omit a field, it is read from the
// workload's patch.
func convertPlacement(workload field) Map {
	out := Map{}
	for _, name := range []string{"affinity", "nodeSelector", "tolerations", "topologySpreadConstraints",
		"priorityClassName"} {
		f := workload.at("pod." + name)
		if !f.isSet() {
			f = workload.at("patch.value.spec.template.spec." + name)
		}
		out[name] = f.take()
		if name == "affinity" || name == "topologySpreadConstraints" {
			f.markDifferent("the pods have other labels, so check its selectors")
		}
	}
	return compactOrNil(out)
}

// reportRolloutFields records verdicts for the fields of a workload patch that affect only how pods are replaced.
func reportRolloutFields(patch field) {
	patch.at("type").take()
	for _, name := range []string{"strategy", "updateStrategy", "minReadySeconds", "progressDeadlineSeconds",
		"revisionHistoryLimit"} {
		patch.at("value.spec." + name).markDifferent(rolloutMessage)
	}
	patch.at("value.spec.template.spec.terminationGracePeriodSeconds").markDifferent("a pod gets the time that drain " +
		"of the EnvoyFleet needs")
}

const rolloutMessage = "pods are replaced by a rolling update of Fleetgate's own"

func cpuTarget(metrics field) any {
	for _, m := range metrics.items() {
		if m.at("resource.name").peek() == "cpu" && m.at("resource.target.averageUtilization").isSet() {
			m.take()
			return m.at("resource.target.averageUtilization").value
		}
	}
	return nil
}

// allowInfrastructure lets all Gateways of the class request the addresses, annotations and labels that one Gateway's
// spec requests.
func (k *gatewayClass) allowInfrastructure(gateway Map) {
	for _, address := range mapsIn(gateway["addresses"]) {
		if ip, err := netip.ParseAddr(text(address["value"])); err == nil {
			k.addresses = append(k.addresses, netip.PrefixFrom(ip, ip.BitLen()).String())
		}
	}
	annotations, _ := valueAt(gateway, "infrastructure", "annotations").(Map)
	for name := range maps.Keys(annotations) {
		if strings.Contains(name, "/") {
			k.annotations = append(k.annotations, name)
		}
	}
	labels, _ := valueAt(gateway, "infrastructure", "labels").(Map)
	k.labels = slices.AppendSeq(k.labels, maps.Keys(labels))
}

func (c *converter) writeClass(k *gatewayClass) {
	if k.writtenFleet != nil {
		return
	}
	fleet := compact(mergeMaps(k.fleet, nil))
	allowed := Map{"addresses": sortedSet(k.addresses), "annotations": sortedSet(k.annotations)}
	// An explicit list of labels replaces the default, which allows most labels.
	if slices.ContainsFunc(k.labels, func(name string) bool { return !new(v1alpha1.Allowed).Label(name) }) {
		allowed["labels"] = sortedSet(k.labels)
	}
	if compactOrNil(allowed) != nil {
		fleet["allowed"] = allowed
	}
	if service := fleet["service"].(Map); service["type"] == "ClusterIP" {
		delete(service, "externalTrafficPolicy")
	}
	k.writtenFleet = fleet
	c.add(k.notes, convert.FleetgateAPI, "EnvoyFleet", fleetNamespace, k.name, fleet)
	c.add(k.notes, convert.GatewayAPI, "GatewayClass", "", k.name, Map{
		"controllerName": convert.ControllerName,
		"parametersRef": Map{"group": convert.FleetgateGroup, "kind": "EnvoyFleet", "namespace": fleetNamespace,
			"name": k.name}})
}
