package fleet

import (
	"encoding/json"
	"maps"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// authorityKey is the key of the CA certificate in the ConfigMap.
const authorityKey = "ca.crt"

// Render returns all objects of a Gateway's fleet, in the order of Kinds.
func Render(g Gateway, in Install) ([]Object, error) {
	return render(g, in, mark{Release: in.target(g)})
}

// render returns the objects of a fleet with the release of a mark.
func render(g Gateway, in Install, m mark) ([]Object, error) {
	name := Name(g.Name, g.Class)
	in.Image = m.Image
	pod := template(g, in, name)
	for _, revise := range revisions[:m.Revision] {
		revise(&pod, g)
	}
	if !m.keepsInboundSidecar() {
		bypassInboundSidecar(&pod, g)
	}
	pod.Spec.ImagePullSecrets = m.pullSecrets(g)
	g.customize(&pod)
	workload := g.meta(name)
	raw, _ := json.Marshal(m) // a mark can always be encoded
	workload.Annotations[annotationRollout] = string(raw)
	made := map[string][]runtime.Object{
		"ServiceAccount": {&corev1.ServiceAccount{ObjectMeta: g.meta(name), AutomountServiceAccountToken: new(false)}},
		// The CA certificate is not part of the pod template, so that a new one starts no rollout.
		"ConfigMap": {&corev1.ConfigMap{ObjectMeta: g.meta(name),
			Data: map[string]string{authorityKey: string(in.Authority)}}},
	}
	if len(g.Ports) > 0 {
		for _, s := range services(g, name) {
			addLabels(s.Labels, g.service().Labels)
			made["Service"] = append(made["Service"], s)
		}
	}
	if g.kind() == v1alpha1.KindDaemonSet {
		made[v1alpha1.KindDaemonSet] = []runtime.Object{daemonSet(g, workload, pod, m.minReady(g))}
	} else {
		made[v1alpha1.KindDeployment] = []runtime.Object{deployment(g, workload, pod, m.minReady(g))}
		made["PodDisruptionBudget"] = []runtime.Object{disruptionBudget(g, name)}
		if a := g.Parameters.Autoscaling; a != nil {
			made["HorizontalPodAutoscaler"] = []runtime.Object{autoscaler(g, name, *a)}
		}
	}
	var out []Object
	for _, k := range Kinds {
		for _, o := range made[k.Kind] {
			one, err := applied(o, k, g.meta(name))
			if err != nil {
				return nil, err
			}
			out = append(out, one)
		}
	}
	return out, nil
}

func (g Gateway) pod() v1alpha1.Pod { return value(g.Parameters.Pod, v1alpha1.Pod{}) }

// customize applies spec.pod of the EnvoyFleet. The fleet keeps its own ServiceAccount even if its pods use another,
// because the tokens of older pods depend on it.
func (g Gateway) customize(pod *corev1.PodTemplateSpec) {
	maps.Copy(pod.Annotations, g.pod().Annotations)
	addLabels(pod.Labels, g.pod().Labels)
	pod.Spec.ServiceAccountName = value(g.pod().ServiceAccountName, pod.Spec.ServiceAccountName)
	pod.Spec.Containers[0].Ports = append(pod.Spec.Containers[0].Ports, g.hostPorts()...)
	if g.pod().ServiceAccountName != nil || len(g.hostPorts()) > 0 {
		pod.Annotations[annotationGranted] = "true"
	}
}

// addLabels copies the labels of an EnvoyFleet to those of an object, except Fleetgate's selector labels.
func addLabels(to, from map[string]string) {
	for key, v := range from {
		if key != LabelFleet && key != LabelGateway && key != LabelClass && key != LabelManagedBy {
			to[key] = v
		}
	}
}

// kind returns the kind of the fleet's workload.
func (g Gateway) kind() string { return value(g.Parameters.Kind, v1alpha1.KindDeployment) }

// meta returns the metadata of all objects of a fleet. spec.infrastructure cannot override Fleetgate's own labels.
func (g Gateway) meta(name string) metav1.ObjectMeta {
	labels, annotations := g.marks(name)
	return metav1.ObjectMeta{
		Namespace: g.Namespace, Name: name, Labels: labels, Annotations: annotations,
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: gatewayv1.GroupVersion.String(), Kind: "Gateway", Name: g.Name, UID: uid(g.UID),
			Controller: new(true),
		}},
	}
}

// marks returns the labels and annotations of all objects and pods.
func (g Gateway) marks(name string) (labels, annotations map[string]string) {
	labels, annotations = maps.Clone(g.Labels), maps.Clone(g.Annotations)
	if labels == nil {
		labels = map[string]string{}
	}
	if annotations == nil {
		annotations = map[string]string{}
	}
	delete(annotations, AnnotationHash)
	delete(annotations, AnnotationAddress)
	delete(annotations, annotationRollout)
	labels[LabelGateway], labels[LabelClass] = labelValue(g.Name), labelValue(g.Class)
	labels[LabelManagedBy], labels[LabelFleet] = ManagedBy, name
	annotations[AnnotationGateway] = g.Name
	return labels, annotations
}

// disruptionBudget allows draining a node, one Envoy at a time. Unhealthy Envoys do not block it.
func disruptionBudget(g Gateway, name string) *policyv1.PodDisruptionBudget {
	one := intstr.FromInt32(1)
	return &policyv1.PodDisruptionBudget{ObjectMeta: g.meta(name), Spec: policyv1.PodDisruptionBudgetSpec{
		MaxUnavailable: &one, Selector: &metav1.LabelSelector{MatchLabels: map[string]string{LabelFleet: name}},
		UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
	}}
}

func autoscaler(g Gateway, name string, a v1alpha1.Autoscaling) *autoscalingv2.HorizontalPodAutoscaler {
	return &autoscalingv2.HorizontalPodAutoscaler{ObjectMeta: g.meta(name),
		Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
			ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1",
				Kind: v1alpha1.KindDeployment,
				Name: name},
			MinReplicas: new(min(value(a.MinReplicas, defaultReplicas), a.MaxReplicas)),
			MaxReplicas: a.MaxReplicas,
			Metrics: []autoscalingv2.MetricSpec{{Type: autoscalingv2.ResourceMetricSourceType,
				Resource: &autoscalingv2.ResourceMetricSource{
					Name: corev1.ResourceCPU,
					Target: autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType,
						AverageUtilization: new(value(a.TargetCPUUtilization, 70))},
				}}},
		}}
}

func value[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}
