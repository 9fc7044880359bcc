package fleet

import (
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Defaults of a fleet.
const (
	defaultReplicas = int32(2)
	defaultDelay    = 5 * time.Second
	defaultTimeout  = 30 * time.Second
)

// Paths in the pod.
const (
	// the pod's certificate, bootstrap and admin socket; it survives container restarts
	StateDir     = "/var/lib/fleetgate"
	IdentityDir  = "/var/run/fleetgate"           // the pod's token and the CA certificate
	TokenFile    = IdentityDir + "/token"         // only valid for the control plane
	AuthorityPEM = IdentityDir + "/authority.pem" // the CA of the control plane's certificates
)

// HealthPort answers /ready and /live for the kubelet, and /metrics and /stats/prometheus for Prometheus.
const HealthPort = 19003

const containerName = "proxy"

// user is the user that Envoy runs as before the first revision: an arbitrary one other than root.
const user = int64(65532)

// Audience returns the audience of the tokens that pods of a member cluster present. It contains the cluster's name, so
// that a token of one cluster is not valid in another, even if both sign with the same key, as a restored copy does.
func Audience(cluster string) string { return "fleetgate/" + cluster }

func uid(s string) types.UID { return types.UID(s) }

// deployment omits the number of replicas if an autoscaler manages it, since applying the field would overwrite the
// autoscaler's value.
func deployment(g Gateway, meta metav1.ObjectMeta, pod corev1.PodTemplateSpec, minReady int32) *appsv1.Deployment {
	replicas := new(value(g.Parameters.Replicas, defaultReplicas))
	if g.Parameters.Autoscaling != nil {
		replicas = nil
	}
	unavailable, one := intstr.FromInt32(0), intstr.FromInt32(1)
	if len(g.hostPorts()) > 0 { // There may be no node on which the ports are free for another pod.
		unavailable = one
	}
	unavailable = value(g.maxUnavailable, unavailable)
	return &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{
		Replicas: replicas,
		Selector: &metav1.LabelSelector{MatchLabels: map[string]string{LabelFleet: meta.Name}},
		Strategy: appsv1.DeploymentStrategy{Type: appsv1.RollingUpdateDeploymentStrategyType,
			RollingUpdate: &appsv1.RollingUpdateDeployment{MaxUnavailable: &unavailable, MaxSurge: &one}},
		Template: pod, MinReadySeconds: minReady,
	}}
}

func daemonSet(g Gateway, meta metav1.ObjectMeta, pod corev1.PodTemplateSpec, minReady int32) *appsv1.DaemonSet {
	var strategy appsv1.DaemonSetUpdateStrategy
	if g.maxUnavailable != nil {
		strategy.RollingUpdate = &appsv1.RollingUpdateDaemonSet{MaxUnavailable: g.maxUnavailable}
	}
	return &appsv1.DaemonSet{ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: map[string]string{LabelFleet: meta.Name}},
		Template: pod, MinReadySeconds: minReady, UpdateStrategy: strategy,
	}}
}

// template returns the pod template before any revision. Do not change its result: see revisions.
func template(g Gateway, in Install, name string) corev1.PodTemplateSpec {
	labels, annotations := g.marks(name)
	delay, timeout := g.drain()
	return corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: labels, Annotations: annotations},
		Spec: withPlacement(corev1.PodSpec{
			ServiceAccountName:            name,
			AutomountServiceAccountToken:  new(false),
			EnableServiceLinks:            new(false),
			TerminationGracePeriodSeconds: new(int64((delay+timeout)/time.Second) + 10),
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot: new(true), RunAsUser: new(user), RunAsGroup: new(user), FSGroup: new(user),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
				Sysctls:        []corev1.Sysctl{{Name: "net.ipv4.ip_unprivileged_port_start", Value: "0"}},
			},
			Containers: []corev1.Container{container(g, in)},
			Volumes: []corev1.Volume{
				{Name: "state", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
				identityVolume(g.Cluster, name),
			},
		}, name, g.Parameters.Placement),
	}
}

// identityVolume holds what a pod needs to request its certificate: a token that is valid only for that, and the CA
// certificate.
func identityVolume(cluster, name string) corev1.Volume {
	return corev1.Volume{Name: "identity",
		VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{Sources: []corev1.VolumeProjection{
			{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{Path: "token", Audience: Audience(cluster),
				ExpirationSeconds: new(int64(3600))}},
			{ConfigMap: &corev1.ConfigMapProjection{LocalObjectReference: corev1.LocalObjectReference{Name: name},
				Items: []corev1.KeyToPath{{Key: authorityKey, Path: "authority.pem"}}}},
		}}}}
}

func container(g Gateway, in Install) corev1.Container {
	p := g.Parameters
	return corev1.Container{
		Name: containerName, Image: value(p.Image, in.Image), Args: arguments(g, in),
		Resources: value(p.Resources, defaultResources()),
		Env:       []corev1.EnvVar{fieldEnv("POD_NAME", "metadata.name"), fieldEnv("POD_UID", "metadata.uid")},
		SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
			Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		},
		VolumeMounts: []corev1.VolumeMount{{Name: "state", MountPath: StateDir},
			{Name: "identity", MountPath: IdentityDir, ReadOnly: true}},
		// A proxy has 10 minutes to receive its first configuration. Later it is never restarted because the control
		// plane is unavailable.
		StartupProbe:   probe("/live", 1, 600),
		ReadinessProbe: probe("/ready", 1, 1),
		LivenessProbe:  probe("/live", 10, 3),
	}
}

func fieldEnv(name, path string) corev1.EnvVar {
	return corev1.EnvVar{Name: name,
		ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: path}}}
}

func probe(path string, period, failures int32) *corev1.Probe {
	return &corev1.Probe{PeriodSeconds: period, TimeoutSeconds: 5, FailureThreshold: failures,
		ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(HealthPort),
			Scheme: corev1.URISchemeHTTP}}}
}

// arguments returns the arguments of `fleetgate proxy run`. The Gateway's name only makes logs readable: the pod is
// identified by its certificate.
func arguments(g Gateway, in Install) []string {
	delay, timeout := g.drain()
	out := []string{
		"proxy", "run", "--cluster=" + g.Cluster, "--namespace=" + g.Namespace, "--gateway=" + g.Name,
		"--xds=" + in.XDS, "--certificates=" + in.Certificates,
		"--server-name=" + in.ServerName, fmt.Sprintf("--concurrency=%d", concurrency(g.Parameters)),
		delayFlag(delay), fmt.Sprintf("--drain-timeout=%s", timeout),
	}
	if limit := g.Parameters.ConnectionLimit; limit != nil {
		out = append(out, fmt.Sprintf("--connection-limit=%d", *limit))
	}
	if value(g.Parameters.Admin, v1alpha1.Off) == v1alpha1.On {
		out = append(out, "--admin")
	}
	if l := g.Parameters.AccessLog; l != nil && l.Type == v1alpha1.AccessLogOTLP {
		out = append(out, "--access-log-collector="+value(l.Collector, ""))
	}
	return out
}

func delayFlag(delay time.Duration) string { return "--drain-delay=" + delay.String() }

func (g Gateway) drain() (delay, timeout time.Duration) {
	d := value(g.Parameters.Drain, v1alpha1.Drain{})
	return value(d.Delay, metav1.Duration{Duration: defaultDelay}).Duration,
		value(d.Timeout, metav1.Duration{Duration: defaultTimeout}).Duration
}

// defaultResources sets only requests: a CPU limit adds latency, and a memory limit kills a proxy whose routes have
// grown.
func defaultResources() corev1.ResourceRequirements {
	return corev1.ResourceRequirements{Requests: corev1.ResourceList{
		corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("256Mi"),
	}}
}

// concurrency returns the number of worker threads. Envoy's default, one for each CPU of the node, wastes memory and
// connections on big nodes.
func concurrency(p v1alpha1.EnvoyFleetSpec) int32 {
	if p.Concurrency != nil {
		return *p.Concurrency
	}
	r := value(p.Resources, corev1.ResourceRequirements{})
	for _, list := range []corev1.ResourceList{r.Limits, r.Requests} {
		if cpu, ok := list[corev1.ResourceCPU]; ok && !cpu.IsZero() {
			return int32(min(1024, cpu.Value())) // rounded up to whole CPUs
		}
	}
	return 2
}

// withPlacement applies the placement parameters to a pod. By default, the pods of a fleet spread over zones and nodes.
func withPlacement(spec corev1.PodSpec, name string, p *v1alpha1.Placement) corev1.PodSpec {
	wish := value(p, v1alpha1.Placement{})
	spec.NodeSelector, spec.Tolerations, spec.Affinity, spec.PriorityClassName = wish.NodeSelector, wish.Tolerations,
		wish.Affinity, wish.PriorityClassName
	spec.TopologySpreadConstraints = wish.TopologySpreadConstraints
	if spec.TopologySpreadConstraints != nil {
		return spec
	}
	for _, key := range []string{corev1.LabelTopologyZone, corev1.LabelHostname} {
		spec.TopologySpreadConstraints = append(spec.TopologySpreadConstraints, corev1.TopologySpreadConstraint{
			MaxSkew: 1, TopologyKey: key, WhenUnsatisfiable: corev1.ScheduleAnyway,
			LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{LabelFleet: name}},
		})
	}
	return spec
}
