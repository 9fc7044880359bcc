// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"maps"
	"regexp"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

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
		out["autoscaling"] = deleteEmptyValues(Map{"minReplicas": hpa.at("minReplicas").takeValue(),
			"maxReplicas":          hpa.at("maxReplicas").takeValue(),
			"targetCPUUtilization": targetCPUUtilization(hpa.at("metrics"))})
	} else {
		out["replicas"] = w.at("replicas").takeValue()
	}
	out["placement"], out["resources"] = convertPlacement(w), convertResources(w)
	reportRolloutFields(w.at("patch"))
	reportSecurityContexts(w)
	out["imagePullSecrets"] = podField(w, "imagePullSecrets").takeValue()
	podField(w, "imagePullSecrets").markDifferent("the pods run in the namespaces of their Gateways, " +
		"which need the Secrets")
	return deleteEmptyValues(out)
}

// convertPod returns the pod field of an EnvoyFleet.
func (c *converter) convertPod(k field) Map {
	w, account := workloadOf(k), k.at("envoyServiceAccount.name")
	patch := w.at("patch.value.spec.template")
	var annotations Map
	for _, f := range []field{w.at("pod.annotations"), patch.at("metadata.annotations")} {
		if values, isMap := f.value.(Map); isMap {
			annotations = mergeMaps(annotations, values)
			f.markDifferent("the pods have other containers and ports, so check the annotations that name one")
		}
	}
	account.warn("the pods start only if the namespace of each Gateway has this ServiceAccount. Create it")
	patch.at("spec.dnsPolicy").ignoreIfOneOf("ClusterFirst")
	patch.at("spec.hostNetwork").markLost(convert.SetHostPorts.After("the pods have a network of their own"))
	return deleteEmptyValuesOrNil(Map{"annotations": annotations, "serviceAccountName": account.peekText(),
		"hostPorts": c.convertHostPorts(envoyContainerPatch(w))})
}

// convertPlacement returns the placement field of an EnvoyFleet.
func convertPlacement(workload field) Map {
	out := Map{}
	for _, name := range []string{"affinity", "nodeSelector", "tolerations", "topologySpreadConstraints",
		"priorityClassName"} {
		f := podField(workload, name)
		out[name] = f.takeValue()
		if name == "affinity" || name == "topologySpreadConstraints" {
			f.markDifferent("the pods have other labels, so check its selectors")
		}
	}
	return deleteEmptyValuesOrNil(out)
}

// reportRolloutFields records verdicts for the fields of a workload patch that affect only how pods are replaced.
func reportRolloutFields(patch field) {
	patch.at("type").takeValue()
	for _, name := range []string{"strategy", "updateStrategy", "minReadySeconds", "progressDeadlineSeconds",
		"revisionHistoryLimit"} {
		patch.at("value.spec." + name).markDifferent(rolloutDifferenceMessage)
	}
	patch.at("value.spec.template.spec.terminationGracePeriodSeconds").markDifferent("a pod gets the time that drain " +
		"of the EnvoyFleet needs")
}

const rolloutDifferenceMessage = "pods are replaced by a rolling update of Fleetgate's own"

func targetCPUUtilization(metrics field) (percent any) {
	for _, m := range metrics.items() {
		utilization := valueAt(m.value, "resource", "target", "averageUtilization")
		if percent == nil && valueAt(m.value, "resource", "name") == "cpu" && utilization != nil {
			m.takeValue()
			percent = utilization
		} else {
			m.markLost("the autoscaler follows only the utilization of CPU. Check that this suits your load")
		}
	}
	return percent
}

// envoyContainerPatch returns the part of a workload's patch that applies to Envoy's container. The field is not set
// if there is none.
func envoyContainerPatch(workload field) field {
	containers := workload.at("patch.value.spec.template.spec.containers")
	for _, container := range containers.items() {
		if valueAt(container.value, "name") == "envoy" {
			container.at("name").takeValue()
			return container
		}
	}
	return containers.at("envoy")
}

// sleepHook matches the JSON of a container's lifecycle that replaces Envoy Gateway's preStop hook with a sleep.
var sleepHook = regexp.MustCompile(`^{"preStop":{"\$patch":"replace",(?:"sleep":{"seconds":(\d+)}|` +
	`"exec":{"command":\["(?:(?:/usr)?/bin/)?(?:sleep","|(?:ba)?sh","-c","sleep )(\d+)s?"\]})}}$`)

// convertDrainDelay returns how long an Envoy keeps serving once its pod is deleted, or "" for the default.
func convertDrainDelay(spec field) string {
	minimum := spec.at("shutdown.minDrainDuration")
	hook := envoyContainerPatch(workloadOf(spec.at("provider.kubernetes"))).at("lifecycle")
	seconds := sleepHook.FindStringSubmatch(jsonKey(hook.value))
	if seconds == nil {
		return minimum.takeText()
	}
	minimum.markNoEffect("the preStop hook decides how long an Envoy keeps serving")
	hook.markDifferent("its sleep becomes drain.delay, so an Envoy keeps serving as long. Connections are drained " +
		"after that time instead of during it")
	return seconds[1] + seconds[2] + "s"
}

// convertResources returns the resources of Envoy's container with its patch applied, or nil.
func convertResources(workload field) any {
	own, patch := workload.at("container.resources").takeValue(), envoyContainerPatch(workload).at("resources")
	patched, isMap := patch.value.(Map)
	if !isMap {
		return own
	}
	patch.takeValue()
	base, _ := own.(Map)
	out := deleteEmptyValues(mergeMaps(base, patched)) // In a patch, null removes a value.
	for _, part := range out {
		if amounts, ok := part.(Map); ok {
			deleteEmptyValues(amounts)
		}
	}
	return out
}

// podField returns a field of a workload's pod settings. If they omit it, it is read from the workload's patch.
func podField(workload field, name string) field {
	if f := workload.at("pod." + name); f.isSet() {
		return f
	}
	return workload.at("patch.value.spec.template.spec." + name)
}

// convertPodLabels returns the labels of a workload's pods with its patch applied.
func convertPodLabels(workload field) (labels Map) {
	for _, f := range []field{workload.at("pod.labels"), workload.at("patch.value.spec.template.metadata.labels")} {
		if values, isMap := f.value.(Map); isMap {
			labels = mergeMaps(labels, values)
			f.warn("they move to spec.infrastructure of the Gateways, so the Services get them too. Whatever selects " +
				"the old pods by them also selects the new ones, which have other ports")
		}
	}
	maps.DeleteFunc(labels, func(_ string, value any) bool { return value == nil }) // In a patch, null removes a key.
	return labels
}

// infrastructureLabels returns the labels for a Gateway's Service and pods, and the names of the pod labels that do
// not fit. A label of the Service wins, because it may choose a private address pool.
func (p *parent) infrastructureLabels() (labels Map, omitted []string) {
	const maxLabels = 8 // The Gateway API allows no more.
	labels, _ = valueAt(p.spec, "infrastructure", "labels").(Map)
	labels = mergeMaps(labels, p.class.serviceLabels)
	for _, name := range slices.Sorted(maps.Keys(p.class.podLabels)) {
		if labels[name] == nil && len(labels) < maxLabels {
			labels[name] = p.class.podLabels[name]
		}
		if jsonKey(labels[name]) != jsonKey(p.class.podLabels[name]) {
			omitted = append(omitted, name)
		}
	}
	return labels, omitted
}

// satisfiedSecurityContext holds the values of a pod's or a container's security context that Fleetgate's pods
// satisfy, as JSON. They bind low ports without a capability.
var satisfiedSecurityContext = map[string][]string{
	"runAsNonRoot": {"true"}, "runAsUser": {"65532"}, "runAsGroup": {"65532"}, "fsGroup": {"65532"},
	"privileged": {"false"}, "allowPrivilegeEscalation": {"false"}, "readOnlyRootFilesystem": {"true"},
	"seccompProfile": {`{"type":"RuntimeDefault"}`},
	"sysctls":        {`[{"name":"net.ipv4.ip_unprivileged_port_start","value":"0"}]`},
	"capabilities": {`{"drop":["ALL"]}`, `{"add":["NET_BIND_SERVICE"]}`,
		`{"add":["NET_BIND_SERVICE"],"drop":["ALL"]}`},
}

// reportSecurityContexts gives a verdict to each security context that Fleetgate's own satisfies. Any other context
// remains a loss.
func reportSecurityContexts(workload field) {
	for _, f := range []field{podField(workload, "securityContext"), workload.at("container.securityContext"),
		envoyContainerPatch(workload).at("securityContext")} {
		context, satisfied := f.value.(Map)
		for name, value := range context {
			satisfied = satisfied && slices.Contains(satisfiedSecurityContext[name], jsonKey(value))
		}
		if satisfied {
			f.markDifferent("the pods have Fleetgate's security context, which is at least as strict. The image or " +
				"the platform chooses their user and group")
		}
	}
}
