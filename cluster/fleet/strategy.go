// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Kubernetes stops an old pod only while enough other pods are available. This file decides when a rollout must not
// wait for that: the old pod has the host ports that a new one needs, or a privilege that the operator has withdrawn.

// annotationGranted marks the pods to which an EnvoyFleet has given host ports or a service account. Other pods can
// have these only from a mutating policy, and Fleetgate does not stop them for that.
const annotationGranted = "fleetgate.io/granted"

// allPods is the maxUnavailable with which Kubernetes stops all old pods at once.
const allPods = "100%"

// withMaxUnavailable returns a Gateway with the maxUnavailable that the state of its live workload requires.
func (g Gateway) withMaxUnavailable(have []Object) Gateway {
	switch live := workloadOf(g, have); {
	case live.Kind() != g.kind() || live.Name() != Name(g.Name, g.Class):
	case g.mustStopOldPods(live, have):
		g.maxUnavailable = new(intstr.FromString(allPods))
	case live.Kind() == v1alpha1.KindDeployment && len(g.hostPorts()) > 0 && g.Parameters.Autoscaling == nil:
		// An autoscaler could lower the replicas to maxUnavailable, and Kubernetes would then stop all old pods.
		replicas := value(g.Parameters.Replicas, defaultReplicas)
		g.maxUnavailable = new(intstr.FromInt32(max(1, replicas-podsToKeep(live))))
	}
	return g
}

// podsToKeep returns how many pods of a Deployment with host ports stay available in a rollout: one fewer than before
// it. The replicas do not tell, since they may exceed the nodes. During the rollout, the number is not lowered below
// the available pods, because new pods that fail would then stop one old pod after the other.
func podsToKeep(deployment Object) int32 {
	status := at(deployment, "status")
	now := int32(number(status["availableReplicas"]))
	kept := int32(number(at(deployment, "spec")["replicas"]) - number(rollingUpdateOf(deployment)["maxUnavailable"]))
	switch {
	case !isObserved(deployment):
		return kept
	case number(status["updatedReplicas"]) == number(status["replicas"]):
		return max(0, now-1)
	}
	return min(kept, now) // With more, Kubernetes would not even stop the old pods that are unavailable.
}

// strategyField maps the kind of a workload to the field of its spec that configures rollouts.
var strategyField = map[string]string{v1alpha1.KindDeployment: "strategy", v1alpha1.KindDaemonSet: "updateStrategy"}

func rollingUpdateOf(workload Object) map[string]any {
	return at(workload, "spec", strategyField[workload.Kind()], "rollingUpdate")
}

// mustStopOldPods reports whether a pod of a workload has a withdrawn privilege, and new pods fail to replace it.
// Whoever writes the Gateway can make them fail, for example with a huge request for CPU.
func (g Gateway) mustStopOldPods(workload Object, have []Object) bool {
	hasWithdrawn := func(o Object) bool {
		return o.Kind() == kindPod && !o.deleting() && o.label(LabelFleet) == workload.label(LabelFleet) &&
			o.annotation(annotationGranted) != "" && isActive(o) && g.hasLostConsent(o)
	}
	switch {
	case !slices.ContainsFunc(have, hasWithdrawn):
		return false
	case rollingUpdateOf(workload)["maxUnavailable"] == allPods:
		return true
	}
	// Failures from before the withdrawal say nothing about the new pods.
	return isObserved(workload) && !g.hasLostConsent(at(workload, "spec", "template")) &&
		isStalled(workload, slices.DeleteFunc(slices.Clone(have), hasWithdrawn))
}

// hasLostConsent reports whether a pod has a kind of privilege that its fleet no longer gets at all. A replaced account
// or port does not count, because a typo in the new one must not stop the pods that work.
func (g Gateway) hasLostConsent(pod Object) bool {
	spec := at(pod, "spec")
	if g.pod().ServiceAccountName == nil && text(spec["serviceAccountName"]) != pod.label(LabelFleet) {
		return true
	}
	isOnHost := func(port map[string]any) bool { return number(port["hostPort"]) > 0 }
	return len(g.pod().HostPorts) == 0 && slices.ContainsFunc(items(spec["containers"]),
		func(container map[string]any) bool { return slices.ContainsFunc(items(container["ports"]), isOnHost) })
}

// isActive is false for a pod that has ended, such as an evicted one, which Kubernetes may keep for a long time.
func isActive(pod Object) bool {
	phase := at(pod, "status")["phase"]
	return phase != "Failed" && phase != "Succeeded"
}

// isStalled reports whether Kubernetes says that the pods of a workload do not start.
func isStalled(workload Object, have []Object) bool {
	// In a sound rollout, a new pod may wait for a node or a host port. A Deployment has a deadline for that.
	hasDeadline := workload.Kind() == v1alpha1.KindDeployment
	// With the zero time, no pod fails for its age alone.
	return workloadFailureReason(workload, have, time.Time{}) != "" || !hasDeadline && podsProblem(have) != ""
}
