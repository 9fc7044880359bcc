// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Whoever writes a Gateway can make its parameters invalid, and that must not stop the operator's restrictions. Such a
// fleet cannot be rendered, because nothing has checked the Gateway's labels, annotations and addresses. So this file
// edits the live objects. It does the same for an object whose update the cluster refuses, and for an outdated object
// that stays until its replacement works.

// restrict gives some live objects of a fleet the source ranges of its parameters, and takes away the privileges that
// the parameters do not name. have holds all live objects of the fleet.
func (p *Provisioner) restrict(ctx context.Context, g Gateway, objects, have []Object) error {
	var errs []error
	for _, live := range objects {
		o, changed := g.restricted(live, have)
		if !changed {
			continue
		}
		delete(at(o, "metadata", "annotations"), AnnotationHash) // Valid parameters will be applied again.
		p.Log.Info("restricting", "object", o.String())
		if err := p.Cluster.Apply(ctx, o, false); err != nil {
			errs = append(errs, fmt.Errorf("restricting %s: %w", o, err))
		}
	}
	return errors.Join(errs...)
}

// restricted returns a copy of a live object with the restrictions of a Gateway, and whether they change it.
func (g Gateway) restricted(live Object, have []Object) (o Object, changed bool) {
	if live.deleting() || !live.isMainService() && !live.isWorkload() {
		return nil, false
	}
	o = editableCopy(live)
	if o.isMainService() {
		return o, g.restrictService(o)
	}
	changed = Object(at(o, "spec", "template")).annotation(annotationGranted) != "" &&
		g.restrictPod(at(o, "spec", "template", "spec"), o.label(LabelFleet))
	if rollingUpdateOf(live)["maxUnavailable"] != allPods && g.mustStopOldPods(live, have) {
		at(o, "spec")[strategyField[o.Kind()]] = map[string]any{"type": "RollingUpdate",
			"rollingUpdate": map[string]any{"maxUnavailable": allPods}}
		changed = true
	}
	return o, changed
}

// editableCopy returns a deep copy of the fields of a live object that can be applied.
func editableCopy(live Object) Object {
	meta := map[string]any{}
	// With uid and resourceVersion, the API server refuses an edit that is based on an outdated view.
	for _, field := range []string{"namespace", "name", "uid", "resourceVersion", "labels", "annotations",
		"ownerReferences"} {
		meta[field] = live.metadata()[field]
	}
	return runtime.DeepCopyJSON(map[string]any{"apiVersion": live["apiVersion"], "kind": live["kind"],
		"metadata": meta, "spec": live["spec"]})
}

// restrictService sets the source ranges of a Service and releases its withdrawn node ports. It reports any change.
// It asks for no new node port, which may be taken.
func (g Gateway) restrictService(o Object) (changed bool) {
	spec := at(o, "spec")
	ranges := g.sourceRanges()
	if len(ranges) > 0 && text(spec["type"]) == string(corev1.ServiceTypeLoadBalancer) &&
		!slices.Equal(ranges, texts(spec["loadBalancerSourceRanges"])) {
		spec["loadBalancerSourceRanges"], changed = ranges, true
		delete(spec, "externalIPs") // They bypass the ranges.
	}
	granted := g.grantedNodePorts()
	for _, live := range items(spec["ports"]) {
		port := Port{int32(number(live["port"])), text(live["protocol"])}
		name := servicePorts(Gateway{Ports: []Port{port}})[0].Name
		wasFixed := strings.HasPrefix(text(live["name"]), name+"-")
		if wasFixed && int32(number(live["nodePort"])) != granted[port] {
			live["name"], changed = name, true
			delete(live, "nodePort")
		}
	}
	return changed
}

// restrictPod takes a withdrawn service account and withdrawn host ports from the spec of a pod. It reports any change.
// own is the account that Fleetgate has created for the pod.
func (g Gateway) restrictPod(pod map[string]any, own string) (changed bool) {
	account := value(g.pod().ServiceAccountName, own)
	if live := text(pod["serviceAccountName"]); live != own && live != account {
		pod["serviceAccountName"], changed = account, true
		delete(pod, "serviceAccount") // This is the API server's copy of the name.
	}
	granted := g.grantedHostPorts()
	isWithdrawn := func(item any) bool {
		port, _ := item.(map[string]any)
		onHost := int32(number(port["hostPort"]))
		return onHost > 0 && onHost != granted[Port{int32(number(port["containerPort"])), text(port["protocol"])}]
	}
	for _, container := range items(pod["containers"]) {
		if ports, _ := container["ports"].([]any); slices.ContainsFunc(ports, isWithdrawn) {
			container["ports"], changed = slices.DeleteFunc(ports, isWithdrawn), true
		}
	}
	return changed
}
