// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

var nodes = corev1.SchemeGroupVersion.WithResource("nodes")

const (
	// placementTimeout is short, because `fleetgate status` must also answer without an API server.
	placementTimeout = 3 * time.Second
	// placesNeeded is the number of nodes or zones with which the voters can survive the loss of any one.
	placesNeeded = 3
	seeSpreading = `see "Spread the voters" in scaling.md`
)

// place is where a voter runs.
type place struct {
	pod, node string
	zone      string // "" = unknown
}

// CheckPlacement returns warnings about the replicas in a namespace: unschedulable pods, and voters that share a node
// or a zone whose loss would cost the quorum. voters names the pods of all voters of the group, in any cluster. Objects
// that the user may not read cause no warning.
func (p *Person) CheckPlacement(ctx context.Context, namespace string, voters []string) (warnings []Point) {
	ctx, cancel := context.WithTimeout(ctx, placementTimeout)
	defer cancel()
	var pods corev1.PodList
	list, err := p.client.Resource(corev1.SchemeGroupVersion.WithResource("pods")).Namespace(namespace).List(ctx,
		metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=" + account})
	if err != nil || runtime.DefaultUnstructuredConverter.FromUnstructured(list.UnstructuredContent(), &pods) != nil {
		return nil
	}
	var places []place
	for _, pod := range pods.Items {
		if pod.Spec.NodeName == "" {
			warnings = append(warnings, p.unschedulable(ctx, &pod)...)
		} else if slices.Contains(voters, pod.Name) {
			places = append(places, place{pod.Name, pod.Spec.NodeName, p.zoneOf(ctx, &pod)})
		}
	}
	shared := sharedPlaces(places, len(voters))
	if len(shared) > 0 && places[0].zone == "" && p.hasOneNode(ctx) {
		return warnings // This is a development cluster, such as kind.
	}
	return append(warnings, shared...)
}

func placementWarning(detail, remedy string) Point {
	return Point{What: "placement", OK: true, Warning: true, Detail: kubeclient.SanitizeText(detail), Remedy: remedy}
}

func (p *Person) unschedulable(ctx context.Context, pod *corev1.Pod) []Point {
	for _, c := range pod.Status.Conditions {
		if c.Type != corev1.PodScheduled || c.Reason != corev1.PodReasonUnschedulable {
			continue
		}
		for _, v := range pod.Spec.Volumes {
			if v.PersistentVolumeClaim == nil {
				continue
			}
			if cause, remedy := p.whyUnbound(ctx, pod.Namespace, v.PersistentVolumeClaim.ClaimName); cause != "" {
				return []Point{placementWarning("the pod "+pod.Name+" has no volume, because "+cause, remedy)}
			}
		}
		return []Point{placementWarning("no node takes the pod "+pod.Name+" ("+c.Message+")",
			"add a node for it, or "+seeSpreading)}
	}
	return nil
}

// whyUnbound says why a claim has no volume. The cause is "" if the claim is bound or waits for a node, or if the cause
// is unknown.
func (p *Person) whyUnbound(ctx context.Context, namespace, name string) (cause, remedy string) {
	claim, err := p.client.Resource(claims).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return "", ""
	}
	volume, _, _ := unstructured.NestedString(claim.Object, "spec", "volumeName")
	className, _, _ := unstructured.NestedString(claim.Object, "spec", "storageClassName")
	class, err := p.findStorageClass(ctx, className)
	switch {
	case volume != "" || err != nil || class != nil && class.Object["volumeBindingMode"] == "WaitForFirstConsumer":
		return "", ""
	case class == nil:
		return describeMissingClass(className),
			"create it, or uninstall, delete the unbound claims, and install with another storage.className"
	}
	return "StorageClass " + class.GetName() + " has provided none",
		"find out why: kubectl -n " + namespace + " describe pvc " + name
}

// zoneOf returns the zone of a pod, "" = unknown. Kubernetes labels pods with it from version 1.35.
func (p *Person) zoneOf(ctx context.Context, pod *corev1.Pod) string {
	if zone := pod.Labels[corev1.LabelTopologyZone]; zone != "" {
		return zone
	}
	node, err := p.client.Resource(nodes).Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
	if err != nil {
		return ""
	}
	return node.GetLabels()[corev1.LabelTopologyZone]
}

func (p *Person) hasOneNode(ctx context.Context) bool {
	list, err := p.client.Resource(nodes).List(ctx, metav1.ListOptions{Limit: 2})
	return err == nil && len(list.Items) == 1
}

// sharedPlaces warns of each node and zone with several voters, unless the other voters are a majority.
func sharedPlaces(places []place, voters int) (warnings []Point) {
	pods := map[string][]string{}
	for _, p := range places {
		pods["the node "+p.node] = append(pods["the node "+p.node], p.pod)
		if p.zone != "" {
			pods["the zone "+p.zone] = append(pods["the zone "+p.zone], p.pod)
		}
	}
	for _, where := range slices.Sorted(maps.Keys(pods)) {
		if n := len(pods[where]); n > 1 && voters-n <= voters/2 {
			warnings = append(warnings, placementWarning(fmt.Sprintf("the voters %s share %s, whose loss would stop all "+
				"changes", strings.Join(pods[where], ", "), where), seeSpreading))
		}
	}
	return warnings
}

// checkNodes warns before an installation if the cluster has too few zones or nodes to spread the voters.
func (p *Person) checkNodes(ctx context.Context) []Point {
	list, err := p.client.Resource(nodes).List(ctx, metav1.ListOptions{Limit: 100})
	if err != nil || list.GetContinue() != "" { // A partial list of nodes proves nothing.
		return nil
	}
	zones, total := map[string]bool{}, len(list.Items)
	usable := slices.DeleteFunc(list.Items, repelsPods)
	for _, node := range usable {
		if zone := node.GetLabels()[corev1.LabelTopologyZone]; zone != "" {
			zones[zone] = true
		}
	}
	const consequence = ", so voters will share one, or with spreadVotersBy stay Pending"
	switch {
	case len(zones) > 0 && len(zones) < placesNeeded:
		return []Point{placementWarning("the nodes without a taint or cordon are in fewer than three zones ("+
			strings.Join(slices.Sorted(maps.Keys(zones)), ", ")+")"+consequence,
			"let the cluster add nodes in three zones, or "+seeSpreading)}
	case len(usable) < placesNeeded && total > min(len(usable), 1): // One node without a zone is a test cluster.
		return []Point{placementWarning(fmt.Sprintf("the cluster has fewer than three nodes without a taint or cordon "+
			"(%d of %d)%s", len(usable), total, consequence), "add nodes, or set the chart's placement.tolerations")}
	}
	return nil
}

// repelsPods reports whether a node rejects all pods that have no tolerations.
func repelsPods(object unstructured.Unstructured) bool {
	var node corev1.Node
	err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &node)
	return err == nil && (node.Spec.Unschedulable || slices.ContainsFunc(node.Spec.Taints,
		func(t corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule }))
}
