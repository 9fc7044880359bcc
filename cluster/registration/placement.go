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

// CheckPlacement returns warnings about the replicas in a namespace: pods that no node takes, and voters that share a
// node or a zone whose loss would take the quorum. voters names the pods of all voters of the group, in whichever
// cluster. What the user may not read causes no warning.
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
			warnings = append(warnings, unschedulable(&pod)...)
		} else if slices.Contains(voters, pod.Name) {
			places = append(places, place{pod.Name, pod.Spec.NodeName, p.zoneOf(ctx, &pod)})
		}
	}
	shared := sharedPlaces(places, len(voters))
	if len(shared) > 0 && places[0].zone == "" && p.hasOneNode(ctx) {
		return warnings // The cluster is a laptop's, such as kind's.
	}
	return append(warnings, shared...)
}

func placementWarning(detail, remedy string) Point {
	return Point{What: "placement", OK: true, Warning: true, Detail: kubeclient.SanitizeText(detail), Remedy: remedy}
}

func unschedulable(pod *corev1.Pod) []Point {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable {
			return []Point{placementWarning("no node takes the pod "+pod.Name+" ("+c.Message+")",
				"add a node for it, or "+seeSpreading)}
		}
	}
	return nil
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
	if err != nil || list.GetContinue() != "" { // A part of a large cluster proves nothing.
		return nil
	}
	zones := map[string]bool{}
	for _, node := range list.Items {
		if zone := node.GetLabels()[corev1.LabelTopologyZone]; zone != "" {
			zones[zone] = true
		}
	}
	const consequence = ", so voters will share one, or with spreadVotersBy stay Pending"
	switch {
	case len(zones) > 0 && len(zones) < placesNeeded:
		return []Point{placementWarning("the nodes are in fewer than three zones ("+
			strings.Join(slices.Sorted(maps.Keys(zones)), ", ")+")"+consequence,
			"let the cluster add nodes in three zones, or "+seeSpreading)}
	case len(list.Items) > 1 && len(list.Items) < placesNeeded: // One node without a zone is a laptop's.
		return []Point{placementWarning("the cluster has only two nodes"+consequence, "add a third node")}
	}
	return nil
}
