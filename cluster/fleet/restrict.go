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

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Whoever writes a Gateway can make its parameters invalid, and that must not stop the operator's restrictions. Such a
// fleet cannot be rendered, because nothing has checked the Gateway's labels, annotations and addresses. So this file
// edits the live objects.

// restrict gives a fleet the source ranges of its parameters, and takes away the privileges that they do not name.
func (p *Provisioner) restrict(ctx context.Context, g Gateway, have []Object) error {
	var errs []error
	for _, live := range have {
		if live.deleting() || !live.isMainService() && !live.isWorkload() {
			continue
		}
		meta := map[string]any{}
		// With uid and resourceVersion, the API server refuses an edit that is based on an outdated view.
		for _, field := range []string{"namespace", "name", "uid", "resourceVersion", "labels", "annotations",
			"ownerReferences"} {
			meta[field] = live.metadata()[field]
		}
		o := Object(runtime.DeepCopyJSON(map[string]any{"apiVersion": live["apiVersion"], "kind": live["kind"],
			"metadata": meta, "spec": live["spec"]}))
		restrictObject := g.restrictService
		if o.isWorkload() {
			restrictObject = g.restrictPods
		}
		if !restrictObject(o) {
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

// restrictService sets the source ranges of a Service and releases its withdrawn node ports. It reports any change.
func (g Gateway) restrictService(o Object) (changed bool) {
	spec := at(o, "spec")
	ranges := g.sourceRanges()
	if len(ranges) > 0 && text(spec["type"]) == string(corev1.ServiceTypeLoadBalancer) &&
		!slices.Equal(ranges, texts(spec["loadBalancerSourceRanges"])) {
		spec["loadBalancerSourceRanges"], changed = ranges, true
		delete(spec, "externalIPs") // They bypass the ranges.
	}
	for _, live := range items(spec["ports"]) {
		port := servicePorts(Gateway{Ports: []Port{{int32(number(live["port"])), text(live["protocol"])}}})
		wasFixed := strings.HasPrefix(text(live["name"]), port[0].Name+"-")
		fixNodePorts(port, g.service().NodePorts)
		if !wasFixed || text(live["name"]) == port[0].Name {
			continue
		}
		live["name"], live["nodePort"], changed = port[0].Name, int64(port[0].NodePort), true
		if port[0].NodePort == 0 {
			delete(live, "nodePort")
		}
	}
	return changed
}

// restrictPods takes a withdrawn service account and withdrawn host ports from a workload. It reports any change.
func (g Gateway) restrictPods(o Object) (changed bool) {
	pod, own := at(o, "spec", "template", "spec"), o.label(LabelFleet)
	account := value(g.pod().ServiceAccountName, own)
	if live := text(pod["serviceAccountName"]); live != own && live != account {
		pod["serviceAccountName"], changed = account, true
		delete(pod, "serviceAccount") // This is the API server's copy of the name.
	}
	isWithdrawn := func(item any) bool {
		port, _ := item.(map[string]any)
		onHost := int32(number(port["hostPort"]))
		return onHost > 0 && !slices.ContainsFunc(g.pod().HostPorts, func(p v1alpha1.HostPort) bool {
			return p.HostPort == onHost && (p.Protocol == corev1.ProtocolUDP) == (port["protocol"] == "UDP")
		})
	}
	for _, container := range items(pod["containers"]) {
		if ports, _ := container["ports"].([]any); slices.ContainsFunc(ports, isWithdrawn) {
			container["ports"], changed = slices.DeleteFunc(ports, isWithdrawn), true
		}
	}
	return changed
}
