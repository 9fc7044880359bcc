// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	autoscalingv2 "k8s.io/api/autoscaling/v2"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// addScheduling copies the controller's replica count and node placement to fleet, the spec of an EnvoyFleet.
func (c *conversion) addScheduling(fleet Map, hasHostPorts bool) {
	w := c.controller.workload
	if !w.exists() {
		return
	}
	notes, placement := c.out.NotesFor(w.Object), w.placement()
	for _, field := range slices.Sorted(maps.Keys(placement)) {
		fleet["placement"] = placement
		notes.Exact(field)
	}
	w.reportPodConstraints(notes)
	w.reportContainers(notes)
	spec, _ := w.Object.Object["spec"].(Map)
	replicas, _ := strconv.Atoi(scalarText(spec["replicas"]))
	switch autoscaling := c.convertAutoscaler(w); {
	case w.GetKind() == "DaemonSet":
		fleet["kind"] = "DaemonSet"
		notes.Exact("kind")
	case autoscaling != nil:
		fleet["autoscaling"] = autoscaling
	case replicas > 0:
		fleet["replicas"] = replicas
		notes.Exact("spec.replicas")
	case hasHostPorts: // A second Envoy would need a second node.
		fleet["replicas"] = 1
		notes.Different("spec.replicas", convert.SetReplicas.After("it is unset or 0, and the Gateway gets one Envoy"))
	default:
		notes.Different("spec.replicas", convert.SetReplicas.After("it is unset or 0, and a Gateway gets two Envoys"))
	}
}

// reportPodConstraints reports the scheduling settings that depend on the labels of nginx's pods.
func (w workload) reportPodConstraints(notes *convert.Notes) {
	report := func(field string, isRequired bool) {
		verdict := convert.Different
		if isRequired {
			verdict = convert.NotConverted
		}
		notes.RetractExact(field)
		notes.Record(field, verdict, convert.SetPlacement.After("its rules about other pods are left out. The Envoys "+
			"have other labels, and spread over nodes and zones only if possible"))
	}
	pod := w.podTemplate("spec")
	affinity, _ := pod["affinity"].(Map)
	for _, field := range []string{"podAffinity", "podAntiAffinity"} {
		if rules, _ := affinity[field].(Map); len(rules) > 0 {
			report("affinity", rules["requiredDuringSchedulingIgnoredDuringExecution"] != nil)
		}
	}
	constraints, _ := pod["topologySpreadConstraints"].([]any)
	for _, item := range constraints {
		constraint, _ := item.(Map)
		report("topologySpreadConstraints", constraint["whenUnsatisfiable"] != "ScheduleAnyway")
	}
}

// reportContainers reports the sidecars and the resources of nginx's pods.
func (w workload) reportContainers(notes *convert.Notes) {
	containers, _ := w.podTemplate("spec")["containers"].([]any)
	starters, _ := w.podTemplate("spec")["initContainers"].([]any)
	stays := func(item any) bool { container, _ := item.(Map); return container["restartPolicy"] == "Always" }
	if len(containers) > 1 || slices.ContainsFunc(starters, stays) {
		notes.NotConverted("containers", "the Envoys lack the sidecars of nginx, such as a tunnel. Run them in "+
			"other pods, or add them with a mutating policy")
	}
	for _, item := range containers {
		container, _ := item.(Map)
		if resources, _ := container["resources"].(Map); len(resources) > 0 {
			notes.Different("resources", convert.SetResources.After("they suit nginx, so the Envoys get the defaults"))
		}
	}
}

// convertAutoscaler returns the autoscaling field of an EnvoyFleet, or nil if no autoscaler targets the workload.
func (c *conversion) convertAutoscaler(w workload) Map {
	const defaultUtilization = 80 // This is the default of Kubernetes.
	for _, o := range c.in.All("autoscaling", "HorizontalPodAutoscaler") {
		var in struct {
			Spec struct {
				autoscalingv2.HorizontalPodAutoscalerSpec
				Utilization int32 `json:"targetCPUUtilizationPercentage"` // Only autoscaling/v1 has it.
			} `json:"spec"`
		}
		if o.GetNamespace() != w.GetNamespace() || o.Decode(&in) != nil ||
			in.Spec.ScaleTargetRef.Kind != w.GetKind() || in.Spec.ScaleTargetRef.Name != w.GetName() {
			continue
		}
		spec, notes := in.Spec, c.out.NotesFor(o)
		for _, m := range spec.Metrics {
			if m.Resource != nil && m.Resource.Name == "cpu" && m.Resource.Target.AverageUtilization != nil {
				spec.Utilization = *m.Resource.Target.AverageUtilization
			} else {
				notes.NotConverted("spec.metrics",
					"the autoscaler follows only the utilization of CPU. Check that this suits your load")
			}
		}
		notes.Different("", "each Gateway gets an autoscaler with these bounds, and the default scaling behavior")
		return Map{"minReplicas": *cmp.Or(spec.MinReplicas, new(int32(1))), "maxReplicas": spec.MaxReplicas,
			"targetCPUUtilization": cmp.Or(spec.Utilization, defaultUtilization)}
	}
	return nil
}
