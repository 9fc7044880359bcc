package fleet

import (
	"cmp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Defaults behind a load balancer, whose health checks need tens of seconds to notice a change.
const (
	balancedDelay    = 30 * time.Second
	balancedMinReady = int32(10)
)

// suitPlatforms is the first revision.
func suitPlatforms(pod *corev1.PodTemplateSpec, g Gateway) {
	// OpenShift admits only the IDs of the namespace's range, and fills them in. Elsewhere those of the image apply.
	s := pod.Spec.SecurityContext
	s.RunAsUser, s.RunAsGroup, s.FSGroup = nil, nil, nil
	if value(g.Parameters.Placement, v1alpha1.Placement{}).TopologySpreadConstraints == nil {
		avoidOwnNodes(pod)
	}
	if g.balanced() && value(g.Parameters.Drain, v1alpha1.Drain{}).Delay == nil {
		args := pod.Spec.Containers[0].Args
		args[slices.Index(args, delayFlag(defaultDelay))] = delayFlag(balancedDelay)
		*pod.Spec.TerminationGracePeriodSeconds += int64((balancedDelay - defaultDelay) / time.Second)
	}
}

// tellLocation is the second revision: proxies learn where they run, for the trafficDistribution of Services. Since
// version 1.35, Kubernetes copies the zone's label from the node to the pod. Without the label, the variable is empty.
func tellLocation(pod *corev1.PodTemplateSpec, _ Gateway) {
	c := &pod.Spec.Containers[0]
	c.Env = append(c.Env, fieldEnv("NODE_NAME", "spec.nodeName"),
		fieldEnv("POD_ZONE", "metadata.labels['"+corev1.LabelTopologyZone+"']"))
}

// nameMetricsPort is the third revision: a PodMonitor selects a port by its name.
func nameMetricsPort(pod *corev1.PodTemplateSpec, _ Gateway) {
	c := &pod.Spec.Containers[0]
	c.Ports = append(c.Ports, corev1.ContainerPort{Name: "metrics", ContainerPort: HealthPort,
		Protocol: corev1.ProtocolTCP})
}

// avoidOwnNodes spreads pods over nodes by anti-affinity instead of a spread constraint. The scheduler ignores all
// soft constraints on a node that lacks the label of one, and nodes on bare metal often have no zone.
func avoidOwnNodes(pod *corev1.PodTemplateSpec) {
	pod.Spec.TopologySpreadConstraints = slices.DeleteFunc(pod.Spec.TopologySpreadConstraints,
		func(c corev1.TopologySpreadConstraint) bool { return c.TopologyKey == corev1.LabelHostname })
	pod.Spec.Affinity = cmp.Or(pod.Spec.Affinity.DeepCopy(), &corev1.Affinity{})
	anti := cmp.Or(pod.Spec.Affinity.PodAntiAffinity, &corev1.PodAntiAffinity{})
	anti.PreferredDuringSchedulingIgnoredDuringExecution = append(anti.PreferredDuringSchedulingIgnoredDuringExecution,
		corev1.WeightedPodAffinityTerm{Weight: 100, PodAffinityTerm: corev1.PodAffinityTerm{
			TopologyKey:   corev1.LabelHostname,
			LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{LabelFleet: pod.Labels[LabelFleet]}},
		}})
	pod.Spec.Affinity.PodAntiAffinity = anti
}

// balanced reports whether the parameters ask for a load balancer. It ignores spec.addresses, whose changes must
// replace no pod.
func (g Gateway) balanced() bool {
	return value(g.service().Type, corev1.ServiceTypeLoadBalancer) == corev1.ServiceTypeLoadBalancer
}

// minReady returns the minReadySeconds of a fleet's workload.
func (r Release) minReady(g Gateway) int32 {
	if g.balanced() && r.Revision > 0 {
		return value(g.Parameters.MinReadySeconds, balancedMinReady)
	}
	return value(g.Parameters.MinReadySeconds, 0)
}

// pullSecrets returns the imagePullSecrets of a fleet's pods.
func (r Release) pullSecrets(g Gateway) []corev1.LocalObjectReference {
	if own := g.Parameters.ImagePullSecrets; own != nil {
		return *own
	}
	var out []corev1.LocalObjectReference
	for name := range strings.FieldsSeq(r.PullSecrets) {
		out = append(out, corev1.LocalObjectReference{Name: name})
	}
	return out
}
