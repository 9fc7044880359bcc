package translate

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayv1beta1 "sigs.k8s.io/gateway-api/apis/v1beta1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Facts are the parts of objects that affect a record. An event that does not change an object's fact is ignored, so a
// new resourceVersion, status, managed field or unrelated annotation does not compile anything.

// identity is the metadata that is copied from every object to its record.
type identity struct {
	object  record.Object
	created time.Time // seconds, UTC
}

type classFact struct {
	identity
	controller string
	parameters *parametersRef
}

type namespaceFact struct {
	labels      map[string]string
	terminating bool
}

func isTerminating(namespace any) bool {
	f, _ := namespace.(*namespaceFact)
	return f != nil && f.terminating
}

type gatewayFact struct {
	identity
	labels  map[string]string
	spec    *gatewayv1.GatewaySpec
	issuing bool   // see asksCertManager
	dns     string // see dnsValue
}

type listenerSetFact struct {
	identity
	spec    *gatewayv1.ListenerSetSpec
	issuing bool // see asksCertManager
}

// routeFact holds exactly one of these specs. The conversion to a common shape happens during compilation, under the
// panic guard.
type routeFact struct {
	identity
	dns  *record.RouteDNS
	http *gatewayv1.HTTPRouteSpec
	grpc *gatewayv1.GRPCRouteSpec
	tls  *gatewayv1.TLSRouteSpec
	tcp  *gatewayv1.TCPRouteSpec
	udp  *gatewayv1.UDPRouteSpec
}

type serviceFact struct {
	external  bool // has type ExternalName
	selects   bool // has a selector for pods
	generated bool // created by Fleetgate for an XBackend
	headless  bool
	unhinted  bool   // its endpoints cannot have topology hints
	nodeLocal bool   // see backendref.IgnoredFields
	clusterIP string // that of the primary family
	family    string // the primary one of a dual-stack Service: IPv4, IPv6; "" = it has only one
	affinity  sessionAffinity
	ports     []servicePort
}

// sessionAffinity is the session affinity of a Service. It matters only for exports and notices, because proxies do
// not implement it.
type sessionAffinity struct {
	kind    string // ClientIP, "" = none
	timeout int32  // seconds
}

type servicePort struct {
	name     string
	port     int32
	protocol string // TCP, UDP, SCTP
	app      string // appProtocol
	target   int32  // targetPort, 0 = it is a name
}

type sliceFact struct {
	service     string // or, for an XBackend, the backendref.Target of the value of LabelXBackend
	family      string // IPv4, IPv6
	ports       []slicePort
	addresses   []string // of ready endpoints
	terminating []string // addresses of endpoints that are terminating, and still serve
	notReady    []string // addresses of endpoints that are neither ready nor terminating
	// hints are by address, nil = none has any.
	hints map[string]*discoveryv1.EndpointHints
	// byKubernetes means that Kubernetes writes the slice, from the Service's selector and ports.
	byKubernetes bool
}

type slicePort struct {
	name     string
	port     int32
	protocol string
}

type grantFact struct {
	from []gatewayv1.ReferenceGrantFrom
	to   []gatewayv1.ReferenceGrantTo
}

type xbackendFact struct {
	identity
	spec *gatewayxv1alpha1.BackendSpec
}

type exportFact struct{ identity }

// importFact says that a ServiceImport exists.
type importFact struct{}

// authoritiesFact is a ConfigMap or a ClusterTrustBundle.
type authoritiesFact struct {
	pem  string
	data map[string][]byte // of a ConfigMap
}

type secretFact struct {
	kind             string // the Secret's type
	certificate, key []byte
	authorities      string // ca.crt
	data             map[string][]byte
}

// factOf returns the fact of an object, or nil if its kind is not used. A fact has a copy of the spec, so that it does
// not keep the rest of the object in memory.
func factOf(kind string, o event.Object) any {
	if kinds.Named(kind).Is(kinds.Policy) {
		return policyFact(identityOf(kind, o), o)
	}
	switch o := o.(type) {
	case *gatewayv1.GatewayClass:
		return &classFact{identityOf(kind, o), string(o.Spec.ControllerName), classParameters(o)}
	case *v1alpha1.EnvoyFleet:
		return &fleetFact{o.Spec}
	case *metav1.PartialObjectMetadata:
		return definitionOf(o)
	case *corev1.Namespace:
		return &namespaceFact{o.Labels, o.DeletionTimestamp != nil}
	case *gatewayv1.Gateway:
		return &gatewayFact{identityOf(kind, o), o.Labels, new(o.Spec), asksCertManager(o), dnsValue(o)}
	case *gatewayv1.ListenerSet:
		return &listenerSetFact{identityOf(kind, o), new(o.Spec), asksCertManager(o)}
	case *gatewayv1.HTTPRoute:
		return &routeFact{identity: identityOf(kind, o), http: new(o.Spec), dns: routeDNS(o)}
	case *gatewayv1.GRPCRoute:
		return &routeFact{identity: identityOf(kind, o), grpc: new(o.Spec), dns: routeDNS(o)}
	case *gatewayv1.TLSRoute:
		return &routeFact{identity: identityOf(kind, o), tls: new(o.Spec), dns: routeDNS(o)}
	case *gatewayv1.TCPRoute:
		return &routeFact{identity: identityOf(kind, o), tcp: new(o.Spec)}
	case *gatewayv1.UDPRoute:
		return &routeFact{identity: identityOf(kind, o), udp: new(o.Spec)}
	case *corev1.Service:
		return serviceOf(o)
	case *discoveryv1.EndpointSlice:
		return sliceOf(o)
	case *gatewayxv1alpha1.XBackend:
		return &xbackendFact{identityOf(kind, o), new(o.Spec)}
	case *inferencev1.InferencePool:
		return &poolFact{identityOf(kind, o), new(o.Spec), o.Annotations[record.AnnotationExport]}
	case *mcsv1beta1.ServiceExport:
		return &exportFact{identityOf(kind, o)}
	case *mcsv1beta1.ServiceImport:
		return &importFact{}
	case *corev1.ConfigMap:
		return configMapOf(o)
	case *certificatesv1.ClusterTrustBundle:
		return &authoritiesFact{pem: o.Spec.TrustBundle}
	case *corev1.Secret:
		return &secretFact{string(o.Type), o.Data[corev1.TLSCertKey], o.Data[corev1.TLSPrivateKeyKey],
			string(o.Data["ca.crt"]), o.Data}
	case *gatewayv1.ReferenceGrant:
		return &grantFact{o.Spec.From, o.Spec.To}
	case *gatewayv1beta1.ReferenceGrant:
		return &grantFact{o.Spec.From, o.Spec.To}
	}
	return nil
}

func identityOf(kind string, o event.Object) identity {
	return identity{
		object: record.Object{
			Kind: kind, Namespace: o.GetNamespace(), Name: o.GetName(), UID: string(o.GetUID()),
			Generation: o.GetGeneration(),
		},
		created: o.GetCreationTimestamp().UTC().Truncate(time.Second),
	}
}

func configMapOf(m *corev1.ConfigMap) *authoritiesFact {
	f := &authoritiesFact{pem: m.Data["ca.crt"] + string(m.BinaryData["ca.crt"]), data: map[string][]byte{}}
	maps.Copy(f.data, m.BinaryData)
	for key, text := range m.Data {
		f.data[key] = []byte(text)
	}
	return f
}

func serviceOf(s *corev1.Service) *serviceFact {
	f := &serviceFact{external: s.Spec.Type == corev1.ServiceTypeExternalName, selects: len(s.Spec.Selector) > 0,
		generated: s.Labels[v1alpha1.LabelXBackend] != "", headless: s.Spec.ClusterIP == corev1.ClusterIPNone,
		clusterIP: s.Spec.ClusterIP, affinity: affinityOf(s), unhinted: isUnhinted(s)}
	f.nodeLocal = value(s.Spec.InternalTrafficPolicy) == corev1.ServiceInternalTrafficPolicyLocal &&
		value(s.Spec.TrafficDistribution) != corev1.ServiceTrafficDistributionPreferSameNode
	if len(s.Spec.IPFamilies) > 1 {
		f.family = string(s.Spec.IPFamilies[0])
	}
	for _, p := range s.Spec.Ports {
		port := servicePort{name: p.Name, port: p.Port, protocol: protocolOf(&p.Protocol), target: p.TargetPort.IntVal}
		if p.AppProtocol != nil {
			port.app = *p.AppProtocol
		}
		f.ports = append(f.ports, port)
	}
	return f
}

func affinityOf(s *corev1.Service) (out sessionAffinity) {
	if s.Spec.SessionAffinity != corev1.ServiceAffinityClientIP {
		return out
	}
	out = sessionAffinity{kind: string(s.Spec.SessionAffinity), timeout: corev1.DefaultClientIPServiceAffinitySeconds}
	if c := s.Spec.SessionAffinityConfig; c != nil && c.ClientIP != nil && c.ClientIP.TimeoutSeconds != nil {
		out.timeout = *c.ClientIP.TimeoutSeconds
	}
	return out
}

// sliceOf returns the fact of an EndpointSlice. It keeps addresses that are ready, which with publishNotReadyAddresses
// includes those that are not serving; an unset condition means true. It omits invalid IP addresses and ports, because
// one of them would make Envoy reject the whole response, including the endpoints of other Services.
func sliceOf(s *discoveryv1.EndpointSlice) *sliceFact {
	f := &sliceFact{service: serviceOfSlice(s), family: string(s.AddressType),
		byKubernetes: s.Labels[discoveryv1.LabelManagedBy] == sliceController}
	for _, p := range s.Ports {
		if p.Port == nil || *p.Port < 1 || *p.Port > 65535 {
			continue
		}
		port := slicePort{port: *p.Port, protocol: protocolOf(p.Protocol)}
		if p.Name != nil {
			port.name = *p.Name
		}
		f.ports = append(f.ports, port)
	}
	for _, e := range s.Endpoints {
		f.noteHints(&e)
		into := &f.addresses
		switch c := e.Conditions; {
		case trueByDefault(c.Ready):
		case !value(c.Terminating):
			into = &f.notReady
		case trueByDefault(c.Serving):
			into = &f.terminating
		default:
			continue
		}
		for _, a := range e.Addresses {
			if ip, err := netip.ParseAddr(a); err == nil && ip.Zone() == "" {
				*into = append(*into, a)
			}
		}
	}
	slices.Sort(f.addresses)
	slices.Sort(f.terminating)
	slices.Sort(f.notReady)
	return f
}

// serviceOfSlice returns sliceFact.service.
func serviceOfSlice(s *discoveryv1.EndpointSlice) string {
	if of := s.Labels[v1alpha1.LabelXBackend]; of != "" {
		return backendref.Target(kindXBackend, of)
	}
	if of := s.Labels[v1alpha1.LabelInferencePool]; of != "" {
		return backendref.Target(record.InferencePool, of)
	}
	return s.Labels[discoveryv1.LabelServiceName]
}

func protocolOf(p *corev1.Protocol) string {
	if p == nil || *p == "" {
		return string(corev1.ProtocolTCP)
	}
	return string(*p)
}

func trueByDefault(b *bool) bool { return b == nil || *b }
