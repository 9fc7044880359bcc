// Package v1alpha1 is the API group fleetgate.io/v1alpha1: EnvoyFleet configures how the Envoys of a Gateway run.
//
// All fields are optional, and an unset field differs from a zero one. A field comes from the Gateway's EnvoyFleet if
// it is set there, else from the GatewayClass's EnvoyFleet (see Merge), else from Fleetgate's defaults.
//
// `make generate` makes the deep copies and the CRD. The schemas of the fields marked Schemaless are in internal/crd.
//
// +kubebuilder:object:generate=true
package v1alpha1

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/translate/event"
)

// Group, Version, Kind and Resource of EnvoyFleet.
const (
	Group    = "fleetgate.io"
	Version  = "v1alpha1"
	Kind     = "EnvoyFleet"
	Resource = "envoyfleets"
)

// LabelXBackend labels the Service and the EndpointSlices of an XBackend that selects pods. Its value is the UID of the
// XBackend. In a directory of manifests, where objects have no known UID, the value is the name of the XBackend.
const LabelXBackend = Group + "/xbackend"

// LabelInferencePool has the name of the InferencePool that an EndpointSlice in a directory of manifests belongs to. In
// a cluster, pools use LabelXBackend.
const LabelInferencePool = Group + "/inferencepool"

// GroupVersion is the API group and version of this package.
var GroupVersion = schema.GroupVersion{Group: Group, Version: Version}

// AddToScheme registers EnvoyFleet in a scheme.
func AddToScheme(s *runtime.Scheme) error {
	s.AddKnownTypes(GroupVersion, &EnvoyFleet{}, &EnvoyFleetList{})
	metav1.AddToGroupVersion(s, GroupVersion)
	return nil
}

// EnvoyFleet configures how the Envoys of a Gateway run. A GatewayClass or a Gateway names it in its parametersRef.
//
// +kubebuilder:object:generate=false
type EnvoyFleet struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec EnvoyFleetSpec `json:"spec,omitempty"`
}

// EnvoyFleetList is a list of EnvoyFleets.
//
// +kubebuilder:object:generate=false
type EnvoyFleetList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []EnvoyFleet `json:"items"`
}

// Kinds of workload.
const (
	KindDeployment = "Deployment"
	KindDaemonSet  = "DaemonSet"
)

// On, Off and Auto are the values of ScopedRoutes; Admin, HoldFailingEdits and LoadBalancerIP are On or Off.
const (
	On   = "On"
	Off  = "Off"
	Auto = "Auto"
)

// EnvoyFleetSpec is the desired configuration of a fleet.
//
// +kubebuilder:validation:XValidation:rule="!(has(self.replicas) && has(self.autoscaling))",message="replicas and autoscaling are mutually exclusive"
// +kubebuilder:validation:XValidation:rule="!(has(self.kind) && self.kind == 'DaemonSet' && (has(self.replicas) || has(self.autoscaling)))",message="a DaemonSet runs one Envoy on each node and cannot have replicas or autoscaling"
// +kubebuilder:validation:XValidation:rule="!has(self.http3) || has(self.http3.disabled) && self.http3.disabled || !has(self.tls) || !has(self.tls.maxVersion) || self.tls.maxVersion == '1.3'",message="http3 needs TLS 1.3"
type EnvoyFleetSpec struct {
	// kind is the kind of workload: Deployment (the default), or DaemonSet, which runs one Envoy on each node.
	// +kubebuilder:validation:Enum=Deployment;DaemonSet
	Kind *string `json:"kind,omitempty"`
	// replicas is the number of pods of a Deployment. The default is 2. It cannot be combined with autoscaling.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	Replicas *int32 `json:"replicas,omitempty"`
	// autoscaling leaves the number of replicas to a HorizontalPodAutoscaler. It cannot be combined with replicas.
	Autoscaling *Autoscaling `json:"autoscaling,omitempty"`
	// image is the container image, which must contain fleetgate and envoy, and have a numeric user other than root.
	// The default is the image of the control plane.
	// +kubebuilder:validation:MinLength=1
	Image *string `json:"image,omitempty"`
	// imagePullSecrets name the Secrets, in the namespace of the Gateway, with which nodes pull the image. The default
	// is the Secrets of the setting --proxy-image-pull-secret.
	// +kubebuilder:validation:Schemaless
	ImagePullSecrets *[]corev1.LocalObjectReference `json:"imagePullSecrets,omitempty"`
	// resources are the requests and limits of the container. By default it requests 100m CPU and 256Mi of memory. If
	// there is a memory limit, Envoy starts to reject load before the container reaches it.
	// +kubebuilder:validation:Schemaless
	Resources *corev1.ResourceRequirements `json:"resources,omitempty"`
	// service configures the Service in front of the Envoys.
	Service *Service `json:"service,omitempty"`
	// pod sets the labels, the annotations, the service account and the host ports of the pods.
	Pod *Pod `json:"pod,omitempty"`
	// placement restricts where pods may run, as in the spec of a pod.
	Placement *Placement `json:"placement,omitempty"`
	// concurrency is the number of Envoy's worker threads. The default is the CPU limit, else the CPU request, in whole
	// CPUs and at least 1; it is 2 if neither is set.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1024
	Concurrency *int32 `json:"concurrency,omitempty"`
	// accessLog configures the access log of all HTTP listeners. The default is the setting --access-log, which is off
	// on Kubernetes.
	AccessLog *AccessLog `json:"accessLog,omitempty"`
	// routeMetrics makes the Envoys count and time the requests of each HTTPRoute and GRPCRoute. Without it, they have
	// metrics only for ports and backends. After a change, existing connections are closed once their drain time is
	// over.
	RouteMetrics *RouteMetrics `json:"routeMetrics,omitempty"`
	// clientIPDetection lists the trusted proxies in front of the Envoys, such as a load balancer. The client's address
	// is taken from their X-Forwarded-For or another header, and their other X-Forwarded headers are kept. By default
	// no proxy is trusted, and these headers are removed from all requests. After a change, existing connections are
	// closed once their drain time is over.
	ClientIPDetection *ClientIPDetection `json:"clientIPDetection,omitempty"`
	// proxyProtocol requires that all TCP connections start with a PROXY header, version 1 or 2, which contains the
	// client's address. Other connections are closed. Whoever can reach an Envoy can claim any address with this
	// header, so only the load balancer should be able to. After a change, existing connections are closed once their
	// drain time is over.
	ProxyProtocol *ProxyProtocol `json:"proxyProtocol,omitempty"`
	// path configures how unusual paths of requests are handled before a route is selected. After a change, existing
	// connections are closed once their drain time is over.
	Path *Path `json:"path,omitempty"`
	// headers configures which headers of requests are removed, kept and added. After a change, existing connections
	// are closed once their drain time is over.
	Headers *Headers `json:"headers,omitempty"`
	// http3 serves each HTTPS port over QUIC too, on the UDP port with the same number, and tells clients so with the
	// header Alt-Svc. The condition fleetgate.io/HTTP3 of a listener says why it has none. A change keeps all TCP
	// connections.
	HTTP3 *HTTP3 `json:"http3,omitempty"`
	// tls restricts the handshakes of clients with HTTPS listeners, and with TLS listeners that terminate. After a
	// change, their existing TCP connections are closed once their drain time is over.
	TLS *TLS `json:"tls,omitempty"`
	// forwardClientCertificate sends backends the header X-Forwarded-Client-Cert if the client's certificate passed the
	// validation in tls.frontend of the Gateway. A client's own header is always removed. After a change, existing
	// connections are closed once their drain time is over.
	ForwardClientCertificate *ForwardClientCertificate `json:"forwardClientCertificate,omitempty"`
	// clientTimeouts limit how long the clients of HTTP and HTTPS listeners may take; 0s means no limit. After a
	// change, existing connections are closed once their drain time is over.
	ClientTimeouts *ClientTimeouts `json:"clientTimeouts,omitempty"`
	// tcpKeepalive configures the probes on the TCP connections of clients. A change replaces the sockets of all TCP
	// ports, and their existing connections are closed once their drain time is over.
	TCPKeepalive *TCPKeepalive `json:"tcpKeepalive,omitempty"`
	// unverifiedBackendTLS says whether the TrafficPolicy of a Service may ask for TLS without a check of the backend's
	// certificate: Allow, or Refuse (the default), with which requests to such a Service get 500.
	// +kubebuilder:validation:Enum=Allow;Refuse
	UnverifiedBackendTLS *string `json:"unverifiedBackendTLS,omitempty"`
	// scopedRoutes divides the routes of each HTTP listener by hostname: Auto (the default), On or Off. A changed route
	// then costs an Envoy some 3 ms instead of 250 ms for 10,000 hostnames, and each request some 10 us more. With
	// Auto, Envoys that start when a listener has 1,000 hostnames or more have it, except if more than 100 matches of
	// routes are for wildcards, since these are copied into each of the 128 parts. Running Envoys switch too, which
	// drains their HTTP connections once. They switch back only above 1,000 such matches. After a change of this field,
	// existing connections are closed once their drain time is over.
	// +kubebuilder:validation:Enum=Auto;On;Off
	ScopedRoutes *string `json:"scopedRoutes,omitempty"`
	// connectionLimit is the maximum number of client connections of one Envoy. The default is 50000. Connections above
	// the limit are closed.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	ConnectionLimit *int32 `json:"connectionLimit,omitempty"`
	// minReadySeconds is how long a new pod must be ready before a rollout goes on, so that load balancers can add it.
	// The default is 10 with a Service of type LoadBalancer, and otherwise 0.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=300
	MinReadySeconds *int32 `json:"minReadySeconds,omitempty"`
	// drain configures how an Envoy shuts down.
	Drain *Drain `json:"drain,omitempty"`
	// admin opens Envoy's admin interface on 127.0.0.1:19000 of the pod, for kubectl port-forward: On or Off (the
	// default).
	// +kubebuilder:validation:Enum=On;Off
	Admin *string `json:"admin,omitempty"`
	// allowed lists what Gateways of the GatewayClass may request in their own spec.
	Allowed *Allowed `json:"allowed,omitempty"`
	// allowedHostnames says which hostnames the routes and ListenerSets of each namespace may use. A namespace that it
	// does not cover may use none, and the Gateway's own namespace may use all. The default is no restriction.
	AllowedHostnames *AllowedHostnames `json:"allowedHostnames,omitempty"`
	// processorNamespaces lists the namespaces whose external processors, endpoint pickers and XBackends with a
	// hostname the Gateway calls, besides its own. To allow no other, list only the Gateway's. "*" stands for all.
	// The default is all, with a notice once another namespace has one.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$`
	ProcessorNamespaces []string `json:"processorNamespaces,omitempty"`
	// modelRouting makes listeners copy the field model of a JSON body into the headers X-Gateway-Model-Name and
	// X-Gateway-Base-Model-Name before they choose a route. When a listener gains or loses it, existing connections are
	// closed once their drain time is over.
	ModelRouting *ModelRouting `json:"modelRouting,omitempty"`
	// holdFailingEdits keeps serving a route as it was if an edit is known to make requests fail, until the edit would
	// work: On or Off (the default).
	// +kubebuilder:validation:Enum=On;Off
	HoldFailingEdits *string `json:"holdFailingEdits,omitempty"`

	// Unreadable is the reason why the spec could not be read. No other field is set in that case.
	Unreadable *string `json:"-"`
}

// UnmarshalJSON reads a spec. If the schema accepted a value that these types cannot hold, such as an invalid affinity,
// Validate reports it later: that way, the status of its Gateways names the field.
func (s *EnvoyFleetSpec) UnmarshalJSON(b []byte) error {
	type plain EnvoyFleetSpec
	var p plain
	if err := event.Decode(b, &p); err != nil {
		*s = EnvoyFleetSpec{Unreadable: new(err.Error())}
		return nil
	}
	*s = EnvoyFleetSpec(p)
	return nil
}

// LosesInJSON reports whether the spec is unreadable, which its JSON does not show: it would come back as an empty
// spec, and so with the defaults.
func (f *EnvoyFleet) LosesInJSON() bool { return f.Spec.Unreadable != nil }

// Allowed lists what the authors of Gateways may request beyond the defaults. It is empty by default: Fleetgate creates
// the requested objects with its own permissions, so everyone who may write a Gateway would otherwise have these
// permissions too (CVE-2020-8554 is the best known example).
type Allowed struct {
	// addresses are the CIDRs that addresses in spec.addresses of a Gateway must be in. By default, no address is
	// allowed.
	Addresses []string `json:"addresses,omitempty"`
	// annotations are the keys with a prefix that spec.infrastructure.annotations of a Gateway may have:
	// example.com/key, or example.com/* for all keys with that prefix. Keys without a prefix are always allowed,
	// because no controller may read them.
	// +kubebuilder:validation:items:Pattern=`^[^/]+/[^/]+$`
	Annotations []string `json:"annotations,omitempty"`
	// labels are the keys that spec.infrastructure.labels of a Gateway may have: key, example.com/key, or example.com/*
	// for all keys with that prefix. The pods of the Gateway get these labels too, so Services and NetworkPolicies of
	// its namespace that select by one of them may select its pods. By default, all keys are allowed except those by
	// which applications are usually selected (app, app.kubernetes.io/*, ...). A list replaces that default, unless it
	// has the entry "*", which stands for the keys that the default allows.
	// +kubebuilder:validation:items:Pattern=`^([^/*]+/)?[^/]+$`
	Labels []string `json:"labels,omitempty"`
	// namespaces are the namespaces whose Gateways get service.nodePorts, pod.hostPorts and pod.serviceAccountName.
	// Other Gateways of the class run without these fields, and are not accepted. Once any class of a cluster sets this
	// field, only the namespaces that some class lists can have default Gateways. The default is the namespace of this
	// EnvoyFleet, and no restriction of default Gateways.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespaces []string `json:"namespaces,omitempty"`
}

// Autoscaling is a HorizontalPodAutoscaler on CPU.
//
// +kubebuilder:validation:XValidation:rule="!has(self.minReplicas) || self.minReplicas <= self.maxReplicas",message="minReplicas must not exceed maxReplicas"
type Autoscaling struct {
	// minReplicas is the minimum number of replicas. The default is 2.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	MinReplicas *int32 `json:"minReplicas,omitempty"`
	// maxReplicas is the maximum number of replicas.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	MaxReplicas int32 `json:"maxReplicas"`
	// targetCPUUtilization is the target for the average CPU usage, in percent of the requested CPU. The default is 70.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	TargetCPUUtilization *int32 `json:"targetCPUUtilization,omitempty"`
}

// Service is the Service in front of the Envoys.
//
// +kubebuilder:validation:XValidation:rule="!has(self.ipFamilies) || size(self.ipFamilies) == 0 || (has(self.ipFamilyPolicy) && self.ipFamilyPolicy != 'SingleStack' ? 'IPv4' in self.ipFamilies && 'IPv6' in self.ipFamilies : size(self.ipFamilies) == 1)",message="ipFamilies has both families if ipFamilyPolicy is PreferDualStack or RequireDualStack, and otherwise one"
// +kubebuilder:validation:XValidation:rule="!has(self.loadBalancerSourceRanges) || !has(self.type) || self.type == 'LoadBalancer'",message="loadBalancerSourceRanges needs type LoadBalancer"
// +kubebuilder:validation:XValidation:rule="!has(self.nodePorts) || !has(self.type) || self.type != 'ClusterIP'",message="nodePorts needs type NodePort or LoadBalancer"
type Service struct {
	// name is the name of the Service, which only one Gateway of a namespace can have. A change replaces the Service,
	// and so its load balancer. The default is the name of the fleet's other objects.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z]([-a-z0-9]*[a-z0-9])?$`
	Name *string `json:"name,omitempty"`
	// type is LoadBalancer (the default), NodePort or ClusterIP. If all addresses of a Gateway have a routability, its
	// Service has type ClusterIP regardless of this field.
	// +kubebuilder:validation:Enum=LoadBalancer;NodePort;ClusterIP
	Type *corev1.ServiceType `json:"type,omitempty"`
	// annotations are added to the Service, for example to configure a cloud's load balancer.
	Annotations map[string]string `json:"annotations,omitempty"`
	// labels are added to all Services of the fleet, for example to choose an address pool. They win over the labels of
	// a Gateway's spec.infrastructure.
	// +kubebuilder:validation:MaxProperties=64
	Labels map[string]string `json:"labels,omitempty"`
	// loadBalancerClass selects the load balancer implementation.
	LoadBalancerClass *string `json:"loadBalancerClass,omitempty"`
	// externalTrafficPolicy is Local, which preserves the client's address, or Cluster. If it is not set, a fleet that
	// already runs keeps its policy. The default is Local, but Cluster for a Deployment behind node ports or several
	// fixed IP addresses.
	// +kubebuilder:validation:Enum=Cluster;Local
	ExternalTrafficPolicy *corev1.ServiceExternalTrafficPolicy `json:"externalTrafficPolicy,omitempty"`
	// ipFamilies are the address families of the Service, as in its spec. The default is the cluster's primary family.
	// Kubernetes does not change the first family of an existing Service: delete the Service to have it replaced.
	// +kubebuilder:validation:MaxItems=2
	// +kubebuilder:validation:items:Enum=IPv4;IPv6
	IPFamilies []corev1.IPFamily `json:"ipFamilies,omitempty"`
	// ipFamilyPolicy is SingleStack (the default), PreferDualStack or RequireDualStack, as in the spec of a Service.
	// +kubebuilder:validation:Enum=SingleStack;PreferDualStack;RequireDualStack
	IPFamilyPolicy *corev1.IPFamilyPolicy `json:"ipFamilyPolicy,omitempty"`
	// perProtocol gives the UDP listeners a Service of their own, for load balancers that refuse TCP and UDP together.
	// It applies only to type LoadBalancer.
	PerProtocol bool `json:"perProtocol,omitempty"`
	// loadBalancerIP is On (the default) or Off. With On, the first address that a Gateway requests becomes the
	// loadBalancerIP of its Service, and the others its externalIPs. Off is for load balancers that refuse that field:
	// select the addresses with their annotations, and the Gateway has them once the load balancer reports them.
	// +kubebuilder:validation:Enum=On;Off
	LoadBalancerIP *string `json:"loadBalancerIP,omitempty"`
	// loadBalancerSourceRanges are the only CIDRs from which the load balancer accepts clients, if it supports that
	// field. They do not restrict node ports. The Service then gets no externalIPs. The default is no restriction.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:Pattern=`^[0-9a-fA-F.:]+/[0-9]{1,3}$`
	LoadBalancerSourceRanges []string `json:"loadBalancerSourceRanges,omitempty"`
	// nodePorts fixes the node ports of listeners, for the Gateways of allowed.namespaces. By default, Kubernetes
	// chooses them.
	// +kubebuilder:validation:MaxItems=64
	NodePorts []NodePort `json:"nodePorts,omitempty"`
}

// Placement restricts where pods may run. Without topologySpreadConstraints, the pods of a fleet are spread over nodes
// and zones if possible.
type Placement struct {
	// nodeSelector lists the labels that a node must have.
	NodeSelector map[string]string `json:"nodeSelector,omitempty"`
	// tolerations are the taints of nodes that the pods tolerate.
	// +kubebuilder:validation:Schemaless
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`
	// affinity contains the scheduling constraints of the pods.
	// +kubebuilder:validation:Schemaless
	Affinity *corev1.Affinity `json:"affinity,omitempty"`
	// topologySpreadConstraints configure how pods are spread. By default, they are spread over nodes and zones if
	// possible.
	// +kubebuilder:validation:Schemaless
	TopologySpreadConstraints []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`
	// priorityClassName is the PriorityClass of the pods.
	PriorityClassName string `json:"priorityClassName,omitempty"`
}

// Types of access log.
const (
	AccessLogOff  = "Off"
	AccessLogText = "Text"
	AccessLogJSON = "JSON"
	AccessLogOTLP = "OTLP"
)

// AccessLog is one access log. Text and JSON go to the container's stdout.
//
// +kubebuilder:validation:XValidation:rule="(self.type == 'OTLP') == has(self.collector)",message="collector is required for type OTLP, and cannot be set for other types"
// +kubebuilder:validation:XValidation:rule="!has(self.format) || self.type == 'Text'",message="format can only be set for type Text"
// +kubebuilder:validation:XValidation:rule="!has(self.fields) || self.type == 'JSON' || self.type == 'OTLP'",message="fields can only be set for types JSON and OTLP"
type AccessLog struct {
	// type is Text, JSON, OTLP or Off. Text and JSON logs are written to standard output.
	// +kubebuilder:validation:Enum=Text;JSON;OTLP;Off
	Type string `json:"type"`
	// format is the line of a Text log, with Envoy's command operators. The default is Fleetgate's own format.
	// +kubebuilder:validation:MinLength=1
	Format *string `json:"format,omitempty"`
	// fields maps the names of a JSON log's fields, or of an OTLP log's attributes, to Envoy's command operators. By
	// default, Fleetgate's own fields are used.
	Fields map[string]string `json:"fields,omitempty"`
	// collector is host:port of an OTLP/gRPC collector. It is required for type OTLP.
	// +kubebuilder:validation:Pattern=`^.+:[0-9]+$`
	Collector *string `json:"collector,omitempty"`
}

// ClientIPDetection, ProxyProtocol and Path have the structure of the same fields of Envoy Gateway's
// ClientTrafficPolicy.
//
// +kubebuilder:validation:XValidation:rule="has(self.xForwardedFor) != has(self.header)",message="set exactly one of xForwardedFor and header"
type ClientIPDetection struct {
	// xForwardedFor configures which entries of the X-Forwarded-For header are trusted. Exactly one of its fields must
	// be set.
	XForwardedFor *XForwardedFor `json:"xForwardedFor,omitempty"`
	// header takes the client's address from another header, and begins a new X-Forwarded-For with that address.
	Header *AddressHeader `json:"header,omitempty"`
	// trust says what is taken from the proxies: AllHeaders (the default), or only the client's Address. With Address,
	// their other X-Forwarded headers, Forwarded and X-Real-IP are removed like those of a client.
	// +kubebuilder:validation:Enum=AllHeaders;Address
	Trust *string `json:"trust,omitempty"`
}

// AddressHeader is a header in which trusted proxies send the client's address.
type AddressHeader struct {
	// name is the name of the header, such as CF-Connecting-IP. If it does not hold exactly one address, the client is
	// unknown, and has the address 0.0.0.0.
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9]{1,64}$`
	Name string `json:"name"`
	// trustedCIDRs are the addresses of the proxies. The header is removed from the requests of other addresses.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:Pattern=`^[0-9a-fA-F.:]+/[0-9]{1,3}$`
	TrustedCIDRs []string `json:"trustedCIDRs"`
}

// XForwardedFor determines which entries of the X-Forwarded-For header are trusted. X-Forwarded-Proto and the other
// X-Forwarded headers are kept if they come from a trusted proxy. Exactly one of the two fields is set.
//
// +kubebuilder:validation:XValidation:rule="has(self.numTrustedHops) != has(self.trustedCIDRs)",message="set exactly one of numTrustedHops and trustedCIDRs"
type XForwardedFor struct {
	// numTrustedHops is the number of proxies that every request passes, each of which appends to the header. A client
	// that can reach an Envoy directly can claim any address, so prefer trustedCIDRs.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	NumTrustedHops *int32 `json:"numTrustedHops,omitempty"`
	// trustedCIDRs are the addresses of the proxies, such as 10.0.0.0/8. The client is the last address in the header
	// that is not one of them. Headers from other addresses are not trusted.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:Pattern=`^[0-9a-fA-F.:]+/[0-9]{1,3}$`
	TrustedCIDRs []string `json:"trustedCIDRs,omitempty"`
}

// Prefixes returns TrustedCIDRs, each range once.
func (x *XForwardedFor) Prefixes() ([]netip.Prefix, error) { return parseRanges(x.TrustedCIDRs) }

func parseRanges(cidrs []string) ([]netip.Prefix, error) {
	var out []netip.Prefix
	for _, text := range cidrs {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("%q is not an address range: write it like 10.0.0.0/8 or 2001:db8::/32", text)
		}
		if p = p.Masked(); !slices.Contains(out, p) { // Envoy rejects a listener that names a range twice
			out = append(out, p)
		}
	}
	return out, nil
}

// ProxyProtocol configures the PROXY protocol. Every client that reaches an Envoy can claim any address with it, so
// only load balancers should be able to.
// +structType=atomic
type ProxyProtocol struct {
	// optional also accepts connections without the header.
	Optional bool `json:"optional,omitempty"`
}

// Actions for requests whose path has escaped slashes.
const (
	UnescapeAndRedirect = "UnescapeAndRedirect"
	UnescapeAndForward  = "UnescapeAndForward"
	KeepUnchanged       = "KeepUnchanged"
	RejectRequest       = "RejectRequest"
)

// Path configures how unusual paths are handled before a route is selected.
type Path struct {
	// escapedSlashesAction applies to paths with %2F or %5C: UnescapeAndRedirect (the default), UnescapeAndForward,
	// RejectRequest or KeepUnchanged. GitLab, npm and RabbitMQ need KeepUnchanged. A backend that interprets %2F as a
	// slash may then serve a path that no route allows.
	// +kubebuilder:validation:Enum=UnescapeAndRedirect;UnescapeAndForward;KeepUnchanged;RejectRequest
	EscapedSlashesAction *string `json:"escapedSlashesAction,omitempty"`
	// disableMergeSlashes keeps repeated slashes, which object storage needs. By default, they become one slash.
	DisableMergeSlashes bool `json:"disableMergeSlashes,omitempty"`
}

// Actions for request headers whose names have an underscore.
const (
	DropHeader = "DropHeader"
	Allow      = "Allow"
)

// Headers configures how unusual headers of requests are handled.
type Headers struct {
	// withUnderscoresAction applies to headers such as x_user: DropHeader (the default), RejectRequest or Allow. Many
	// backends (CGI, WSGI, PHP) treat x_user and X-User as the same header. With Allow, a client can therefore set
	// headers that only a filter, such as ExternalAuth, should set.
	// +kubebuilder:validation:Enum=DropHeader;RejectRequest;Allow
	WithUnderscoresAction *string `json:"withUnderscoresAction,omitempty"`
	// setForwarded sends backends X-Real-IP, X-Forwarded-Host, X-Forwarded-Port, X-Forwarded-Scheme and X-Scheme, and
	// behind trusted proxies X-Original-Forwarded-For and X-Original-Forwarded-Host. Those of a client are removed.
	SetForwarded bool `json:"setForwarded,omitempty"`
	// keepRequestID passes the X-Request-ID of a client on instead of replacing it. A request without one gets one.
	KeepRequestID bool `json:"keepRequestID,omitempty"`
	// answerExpect makes Envoy answer Expect: 100-continue at once, so that no client waits where a firewall, a picker
	// or a processor needs the body first. Clients then get no 103, and upload their body before a refusal.
	AnswerExpect bool `json:"answerExpect,omitempty"`
}

// Drain configures how an Envoy shuts down. It first becomes unready, but keeps serving for Delay, so that load
// balancers can remove it. Then its listeners drain for at most Timeout.
type Drain struct {
	// delay is how long an Envoy that shuts down keeps serving while it is not ready, so that load balancers can remove
	// it. The default is 30s with a Service of type LoadBalancer, and otherwise 5s.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms)){1,4}$`
	Delay *metav1.Duration `json:"delay,omitempty"`
	// timeout is the maximum time for which the listeners drain after that. The default is 30s.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms)){1,4}$`
	Timeout *metav1.Duration `json:"timeout,omitempty"`
}
