package fleet

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Defaults for a fleet behind a load balancer, whose health checks take tens of seconds to notice a change.
const (
	loadBalancerDrainDelay      = 30 * time.Second
	loadBalancerMinReadySeconds = int32(10)
)

// adaptToPlatforms is the first revision of the Envoy pod template. It adapts the pods to OpenShift, to bare metal and
// to load balancers.
func adaptToPlatforms(pod *corev1.PodTemplateSpec, g Gateway) {
	// Leave the user and group IDs unset. OpenShift accepts only IDs from the namespace's range, and sets them itself.
	// On other platforms, the image's IDs apply.
	s := pod.Spec.SecurityContext
	s.RunAsUser, s.RunAsGroup, s.FSGroup = nil, nil, nil
	if value(g.Parameters.Placement, v1alpha1.Placement{}).TopologySpreadConstraints == nil {
		spreadByAntiAffinity(pod)
	}
	if g.wantsLoadBalancer() && value(g.Parameters.Drain, v1alpha1.Drain{}).Delay == nil {
		args := pod.Spec.Containers[0].Args
		args[slices.Index(args, delayFlag(defaultDelay))] = delayFlag(loadBalancerDrainDelay)
		*pod.Spec.TerminationGracePeriodSeconds += int64((loadBalancerDrainDelay - defaultDelay) / time.Second)
	}
}

// addLocationEnv is the second revision of the Envoy pod template. It tells each proxy its node and zone, which are
// needed to honor a Service's trafficDistribution. Since version 1.35, Kubernetes copies the zone label from the node
// to the pod. Without the label, POD_ZONE is empty.
func addLocationEnv(pod *corev1.PodTemplateSpec, _ Gateway) {
	c := &pod.Spec.Containers[0]
	c.Env = append(c.Env, fieldEnv("NODE_NAME", "spec.nodeName"),
		fieldEnv("POD_ZONE", "metadata.labels['"+corev1.LabelTopologyZone+"']"))
}

// nameMetricsPort is the third revision of the Envoy pod template. It names the metrics port, because a PodMonitor
// selects ports by name.
func nameMetricsPort(pod *corev1.PodTemplateSpec, _ Gateway) {
	c := &pod.Spec.Containers[0]
	c.Ports = append(c.Ports, corev1.ContainerPort{Name: "metrics", ContainerPort: HealthPort,
		Protocol: corev1.ProtocolTCP})
}

// spreadEachVersion is the fourth revision of the Envoy pod template. It makes the default spreading count only the
// pods of one ReplicaSet. Otherwise a rollout places new pods around the old ones, and may leave them all on one node.
func spreadEachVersion(pod *corev1.PodTemplateSpec, g Gateway) {
	if g.kind() == v1alpha1.KindDaemonSet ||
		value(g.Parameters.Placement, v1alpha1.Placement{}).TopologySpreadConstraints != nil {
		return
	}
	keys := []string{appsv1.DefaultDeploymentUniqueLabelKey}
	for i := range pod.Spec.TopologySpreadConstraints {
		pod.Spec.TopologySpreadConstraints[i].MatchLabelKeys = keys
	}
	// The user's terms precede the term that spreadByAntiAffinity adds.
	terms := pod.Spec.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution
	terms[len(terms)-1].PodAffinityTerm.MatchLabelKeys = keys
}

// fitNeighbours is the fifth revision of the Envoy pod template. It adapts the pods to admission rules, to
// cluster-autoscaler and to load balancers. A user's label or annotation with the same key wins.
func fitNeighbours(pod *corev1.PodTemplateSpec, g Gateway) {
	// With the name fleetgate, the replicas' Services would select the Envoys that run in their namespace.
	setDefault(pod.Labels, "app.kubernetes.io/name", "fleetgate-proxy")
	// cluster-autoscaler keeps a node if a pod has an emptyDir that is not listed here. The last four come with
	// Istio's sidecar. The broader annotation safe-to-evict would also cover volumes that a policy adds.
	setDefault(pod.Annotations, "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes",
		"state,istio-data,credential-socket,workload-certs,workload-socket")
	if g.wantsLoadBalancer() {
		maps.DeleteFunc(pod.Annotations, func(key, _ string) bool { return isForLoadBalancer(key) })
	}
}

// sidecarRevision is the revision from which new fleets get bypassInboundSidecar.
const sidecarRevision = 5

// bypassInboundSidecar lets clients reach Envoy without passing Istio's sidecar, which would hide their addresses. The
// sidecar stays, and still provides mutual TLS to backends. A user who has configured its inbound side keeps it.
//
// Ambient mode needs nothing, because ztunnel preserves the client's address.
func bypassInboundSidecar(pod *corev1.PodTemplateSpec, g Gateway) {
	const inboundPorts = "traffic.sidecar.istio.io/includeInboundPorts"
	for _, key := range []string{inboundPorts, "traffic.sidecar.istio.io/excludeInboundPorts",
		"sidecar.istio.io/interceptionMode"} {
		_, ofGateway := g.Annotations[key]
		_, ofClass := g.pod().Annotations[key]
		if ofGateway || ofClass {
			return
		}
	}
	pod.Annotations[inboundPorts] = ""
	// Without this label, the sidecars of clients in the mesh would send Istio's mutual TLS to the listeners.
	setDefault(pod.Labels, "security.istio.io/tlsMode", "disabled")
}

// isForLoadBalancer reports whether an annotation configures the load balancer of a Service, or its DNS records. In
// the pod template, each change of it would replace the pods for nothing. The list is a part of the fifth revision, so
// a further key needs another revision.
func isForLoadBalancer(key string) bool {
	return slices.ContainsFunc([]string{
		"service.beta.kubernetes.io/", "service.kubernetes.io/", // AWS, Azure and others
		"cloud.google.com/l4-rbs", "cloud.google.com/network-tier", // GKE's prefixes also have keys for pods.
		"networking.gke.io/load-balancer-", "networking.gke.io/internal-load-balancer-",
		"networking.gke.io/weighted-load-balancing",
		"lbipam.cilium.io/", "io.cilium/lb-ipam-", "metallb.io/", "metallb.universe.tf/", "kube-vip.io/",
		"external-dns.alpha.kubernetes.io/", "external-dns.kubernetes.io/",
	}, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// setDefault adds an entry to m unless m has the key.
func setDefault(m map[string]string, key, value string) {
	if _, ok := m[key]; !ok {
		m[key] = value
	}
}

// spreadByAntiAffinity spreads pods over nodes with anti-affinity instead of a topology spread constraint. Bare-metal
// nodes often have no zone label. If a node lacks the topology label of one soft constraint, the scheduler ignores all
// soft constraints for that node, including the one that spreads by host name.
func spreadByAntiAffinity(pod *corev1.PodTemplateSpec) {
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

// wantsLoadBalancer reports whether the parameters ask for a Service of type LoadBalancer. It ignores spec.addresses,
// because a change of the addresses must not restart pods.
func (g Gateway) wantsLoadBalancer() bool {
	return value(g.service().Type, corev1.ServiceTypeLoadBalancer) == corev1.ServiceTypeLoadBalancer
}

// minReady returns the minReadySeconds of a fleet's workload.
func (r Release) minReady(g Gateway) int32 {
	if g.wantsLoadBalancer() && r.Revision > 0 {
		return value(g.Parameters.MinReadySeconds, loadBalancerMinReadySeconds)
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
