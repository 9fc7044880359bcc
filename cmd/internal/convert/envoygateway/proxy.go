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

// fleetNamespace holds the EnvoyFleets of GatewayClasses. Envoy Gateway's own namespace is deleted after a move.
const fleetNamespace = "fleetgate-system"

// class is a GatewayClass of the output. Only the EnvoyFleet of a class may describe the Service, so each EnvoyProxy
// gets a class, also that of a Gateway.
type class struct {
	notes   *convert.Notes
	name    string
	fleet   Map
	written Map // the spec of its EnvoyFleet in the output
	denial  string
	tracing *tracing // nil = none
	merges  field    // mergeGateways of the EnvoyProxy of the GatewayClass
	// what the EnvoyProxy says about the Service, and only a Gateway can request
	serviceLabels Map
	address       string
	// what its Gateways request
	addresses, annotations, labels []string
}

// classOf returns the class for the copy of a Gateway.
func (c *converter) classOf(g *parent) *class {
	source := ref{kind: "GatewayClass", name: text(g.spec["gatewayClassName"])}
	o, known := c.in.Get(convert.GatewayGroup, source.kind, "", source.name)
	spec, _ := nested(o, "spec").(Map)
	var proxies []ref
	if spec["parametersRef"] != nil {
		proxies = append(proxies, referent(spec["parametersRef"], "", ""))
	}
	merges := false
	if proxies != nil {
		shared, _ := c.in.Get(group, proxies[0].kind, proxies[0].namespace, proxies[0].name)
		merges = nested(shared, "spec", "mergeGateways") == true
	}
	if own := nested(g.Object, "spec", "infrastructure", "parametersRef"); own != nil && merges {
		if o, found := c.get(referent(own, "", g.GetNamespace())); found {
			c.out.About(o).NoEffect("", "Envoy Gateway ignores the EnvoyProxy of a Gateway that it merges")
		}
	} else if own != nil {
		proxy := referent(own, "", g.GetNamespace())
		if o, _ := c.get(proxy); cmp.Or(text(nested(o, "spec", "mergeType")), "Replace") == "Replace" {
			proxies = nil
		}
		proxies, source = append(proxies, proxy), proxy.at(source.name)
	}
	if c.classes[source] != nil {
		return c.classes[source]
	}
	out := &class{notes: c.out.About(g.Object),
		fleet: Map{"service": Map{"externalTrafficPolicy": "Local"}, "accessLog": Map{"type": "JSON"}},
		name:  c.unusedName("GatewayClass", "", c.options.GatewayClass, source.namespace, source.name)}
	c.classes[source] = out
	if !known || o.Doubt != "" {
		out.notes.NotConverted("spec.gatewayClassName", cmp.Or(o.Doubt, "its class is not in the input. Add it"))
		out.denial = "the GatewayClass is unknown, and may keep the load balancer private"
	}
	for _, proxy := range proxies {
		c.convertProxy(out, proxy, merges)
	}
	return out
}

func (c *converter) convertProxy(into *class, proxy ref, merges bool) {
	o, found := c.get(proxy)
	if !found {
		into.notes.NotConverted("", proxy.String()+" is not in the input. Add it")
		into.denial = proxy.String() + " is unknown, and may keep the load balancer private"
		return
	}
	const service = "spec.provider.kubernetes.envoyService"
	spec := c.read(o, service+".patch", service+".annotations", service+".labels", service+".loadBalancer",
		service+".type", service+".allocateLoadBalancerNodePorts", "spec.filterOrder")
	spec.at("mergeType").take()
	if merges {
		into.merges = spec.at("mergeGateways")
		into.merges.different("the oldest Gateway keeps its kind, and the other Gateways become its ListenerSets")
	} else {
		spec.at("mergeGateways").needless("only the EnvoyProxy of a GatewayClass merges Gateways")
	}
	spec.at("provider.type").ignore("Kubernetes")
	spec.at("routingType").ignore("Endpoint")
	spec.at("logging").needless("Envoys log warnings and errors")
	spec.at("telemetry.metrics.prometheus").needless("Envoys always have metrics for Prometheus")
	// All checks apply in any order, but an authorization server may trust a header that an earlier one sets.
	if order := spec.at("filterOrder"); !strings.Contains(key(order.value), "ext_authz") {
		order.forgo("checks run in a fixed order")
	}
	k := spec.at("provider.kubernetes")
	fleet := merged(workload(k), compact(Map{"service": into.convertService(k.at("envoyService"), spec.at("ipFamily")),
		"concurrency": spec.at("concurrency").take(), "accessLog": c.accessLog(spec.at("telemetry.accessLog")),
		"drain": orNil(Map{"timeout": spec.at("shutdown.drainTimeout").text(),
			"delay": spec.at("shutdown.minDrainDuration").text()})}))
	spec.keepValid("EnvoyFleet", fleet, func(name string) field { return proxySource(spec, name) })
	into.override(fleet)
	into.tracing = cmp.Or(c.convertTracing(spec.at("telemetry.tracing")), into.tracing)
	spec.loseRest()
	into.notes, into.denial = spec.notes, cmp.Or(into.denial, spec.denial)
}

// proxySource returns the field of an EnvoyProxy from which a field of an EnvoyFleet comes.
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

// override adds the fields of an EnvoyFleet to those of the class, and removes those that do not go with them.
func (k *class) override(fleet Map) {
	exclusive := []string{"kind", "replicas", "autoscaling"}
	if slices.ContainsFunc(exclusive, func(name string) bool { return fleet[name] != nil }) {
		maps.DeleteFunc(k.fleet, func(name string, _ any) bool {
			return slices.Contains(exclusive, name) && fleet[name] == nil
		})
	}
	if fleet["accessLog"] != nil {
		delete(k.fleet, "accessLog")
	}
	k.fleet = merged(k.fleet, fleet)
}

func workloadOf(k field) field {
	if set := k.at("envoyDaemonSet"); set.isSet() {
		return set
	}
	return k.at("envoyDeployment")
}

func workload(k field) Map {
	w, out := workloadOf(k), Map{}
	if hpa := k.at("envoyHpa"); k.at("envoyDaemonSet").isSet() {
		out["kind"] = "DaemonSet"
		hpa.needless("a DaemonSet has one Envoy on each node")
	} else if hpa.isSet() {
		w.at("replicas").needless("the autoscaler decides")
		out["autoscaling"] = compact(Map{"minReplicas": hpa.at("minReplicas").take(),
			"maxReplicas": hpa.at("maxReplicas").take(), "targetCPUUtilization": cpuTarget(hpa.at("metrics"))})
	} else {
		out["replicas"] = w.at("replicas").take()
	}
	for _, name := range []string{"image", "imageRepository"} {
		w.at("container." + name).needless("Envoys run Fleetgate's image")
	}
	w.at("strategy").different(ownRollout)
	w.at("name").needless("Fleetgate names the workload")
	k.at("envoyPDB").different("a fleet has a disruption budget of Fleetgate's own")
	for _, name := range []string{"labels", "annotations"} {
		w.at("pod." + name).lose("move them to spec.infrastructure of the Gateways")
	}
	out["placement"], out["resources"] = placement(w), w.at("container.resources").take()
	readRollout(w.at("patch"))
	out["imagePullSecrets"] = w.at("pod.imagePullSecrets").take()
	w.at("pod.imagePullSecrets").different("the pods run in the namespaces of their Gateways, which need the Secrets")
	return compact(out)
}

// placement returns that field of an EnvoyFleet. A patch supplies the fields that the pod does not set.
func placement(workload field) Map {
	out := Map{}
	for _, name := range []string{"affinity", "nodeSelector", "tolerations", "topologySpreadConstraints",
		"priorityClassName"} {
		f := workload.at("pod." + name)
		if !f.isSet() {
			f = workload.at("patch.value.spec.template.spec." + name)
		}
		out[name] = f.take()
		if name == "affinity" || name == "topologySpreadConstraints" {
			f.different("the pods have other labels, so check its selectors")
		}
	}
	return orNil(out)
}

// readRollout judges the fields of a workload's patch that concern only how its pods are replaced.
func readRollout(patch field) {
	patch.at("type").take()
	for _, name := range []string{"strategy", "updateStrategy", "minReadySeconds", "progressDeadlineSeconds",
		"revisionHistoryLimit"} {
		patch.at("value.spec." + name).different(ownRollout)
	}
	patch.at("value.spec.template.spec.terminationGracePeriodSeconds").different("a pod gets the time that drain " +
		"of the EnvoyFleet needs")
}

const ownRollout = "pods are replaced by a rolling update of Fleetgate's own"

func cpuTarget(metrics field) any {
	for _, m := range metrics.items() {
		if m.at("resource.name").peek() == "cpu" && m.at("resource.target.averageUtilization").isSet() {
			m.take()
			return m.at("resource.target.averageUtilization").value
		}
	}
	return nil
}

// allow permits all Gateways of a class to request what the spec of one of them requests.
func (k *class) allow(gateway Map) {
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

func (c *converter) writeClass(k *class) {
	if k.written != nil {
		return
	}
	fleet := compact(merged(k.fleet, nil))
	allowed := Map{"addresses": sortedSet(k.addresses), "annotations": sortedSet(k.annotations)}
	// A list of labels replaces the default, which allows most.
	if slices.ContainsFunc(k.labels, func(name string) bool { return !new(v1alpha1.Allowed).Label(name) }) {
		allowed["labels"] = sortedSet(k.labels)
	}
	if orNil(allowed) != nil {
		fleet["allowed"] = allowed
	}
	if service := fleet["service"].(Map); service["type"] == "ClusterIP" {
		delete(service, "externalTrafficPolicy")
	}
	k.written = fleet
	c.add(k.notes, convert.Fleetgate, "EnvoyFleet", fleetNamespace, k.name, fleet)
	c.add(k.notes, convert.GatewayAPI, "GatewayClass", "", k.name, Map{
		"controllerName": convert.ControllerName,
		"parametersRef": Map{"group": convert.FleetgateGroup, "kind": "EnvoyFleet", "namespace": fleetNamespace,
			"name": k.name}})
}
