// Package kinds lists every kind of Kubernetes object that Fleetgate reads. The code that watches, shards and compiles
// objects derives its lists of kinds from this one table, so that none of it can miss a kind.
package kinds

import (
	"reflect"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Kind describes one kind of Kubernetes object. It is read-only.
type Kind struct {
	Name     string
	Group    string   // "" is the core group
	Resource string   // the plural, as in URLs
	Versions []string // versions that Fleetgate can read; the Go type belongs to the first
	// Record is the kind of record that each object compiles to. It is "" if the objects only contribute to the records
	// of other objects.
	Record record.Kind
	// Quota names the per-namespace limit that an object counts towards, or is "" if there is none. An object above the
	// limit is ignored, so a kind that restricts access must not have a quota.
	Quota string

	traits               Trait
	objectType, listType reflect.Type
}

// Trait is a set of properties of a kind.
type Trait uint

// The traits.
const (
	ClusterScoped Trait = 1 << iota
	// Custom means that a CRD defines the kind.
	Custom
	// Local means that an object affects only the records of its own namespace. Compilers that are responsible for
	// other namespaces therefore do not need the object.
	Local
	// ByName means that Fleetgate reads an object of this kind only while another object refers to it by name.
	ByName
	// Status means that Fleetgate writes the status of objects.
	Status
	// Policy means that the compiler keeps an object's whole spec. If the spec has targetRefs, the compiler looks the
	// object up by those targets.
	Policy
	// Later means that Fleetgate began to read the kind after its first release. A cluster that still has the older
	// RBAC rules may not allow Fleetgate to read it.
	Later
)

const (
	gatewayGroup   = gatewayv1.GroupName
	gatewayXGroup  = gatewayxv1alpha1.GroupName
	mcsGroup       = mcsv1beta1.GroupName
	fleetgateGroup = policyv1.Group
)

// table lists all kinds. Within one batch, watch events are delivered in this order of kinds. Each kind comes before
// the kinds that refer to it.
var table = []*Kind{
	newKind[metav1.PartialObjectMetadata, metav1.PartialObjectMetadataList]("apiextensions.k8s.io",
		"customresourcedefinitions", ClusterScoped, "v1").withName("CustomResourceDefinition"),
	newKind[corev1.Namespace, corev1.NamespaceList]("", "namespaces", ClusterScoped,
		"v1").withRecord(record.KindNamespace),
	newKind[fleetv1.EnvoyFleet, fleetv1.EnvoyFleetList](fleetgateGroup, fleetv1.Resource, Custom, fleetv1.Version),
	newKind[gatewayv1.GatewayClass, gatewayv1.GatewayClassList](gatewayGroup, "gatewayclasses",
		Custom|ClusterScoped|Status, "v1", "v1beta1").withRecord(record.KindClass),
	newKind[gatewayv1.ReferenceGrant, gatewayv1.ReferenceGrantList](gatewayGroup, "referencegrants", Custom,
		"v1", "v1beta1"),
	newKind[corev1.ConfigMap, corev1.ConfigMapList]("", "configmaps", Local|ByName, "v1"),
	newKind[certificatesv1.ClusterTrustBundle, certificatesv1.ClusterTrustBundleList](certificatesv1.GroupName,
		"clustertrustbundles", ClusterScoped|ByName, "v1", "v1beta1"),
	newKind[corev1.Secret, corev1.SecretList]("", "secrets", Local|ByName, "v1"),
	newKind[corev1.Service, corev1.ServiceList]("", "services", 0, "v1"),
	newKind[discoveryv1.EndpointSlice, discoveryv1.EndpointSliceList](discoveryv1.GroupName, "endpointslices",
		Local, "v1"),

	policyKind[gatewayv1.BackendTLSPolicy, gatewayv1.BackendTLSPolicyList](gatewayGroup, "backendtlspolicies", Local,
		"v1", "v1alpha3"),
	newKind[gatewayxv1alpha1.XBackend, gatewayxv1alpha1.XBackendList](gatewayXGroup, "xbackends", Custom|Status,
		"v1alpha1").withRecord(record.KindPolicy),
	policyKind[gatewayxv1alpha1.XBackendTrafficPolicy, gatewayxv1alpha1.XBackendTrafficPolicyList](gatewayXGroup,
		"xbackendtrafficpolicies", Local, "v1alpha1"),
	policyKind[gatewayxv1alpha1.XTelemetryPolicy, gatewayxv1alpha1.XTelemetryPolicyList](gatewayXGroup,
		"xtelemetrypolicies", Local, "v1alpha1"),
	policyKind[policyv1.AccessPolicy, policyv1.AccessPolicyList](fleetgateGroup, "accesspolicies", Local|Later,
		policyv1.Version),
	policyKind[policyv1.TrafficPolicy, policyv1.TrafficPolicyList](fleetgateGroup, "trafficpolicies", Later,
		policyv1.Version),
	newKind[policyv1.RouteFilter, policyv1.RouteFilterList](fleetgateGroup, "routefilters", Custom|Policy|Local|Later,
		policyv1.Version),

	newKind[inferencev1.InferencePool, inferencev1.InferencePoolList](inferencev1.GroupName, "inferencepools",
		Custom|Status|Later, "v1").withRecord(record.KindPolicy),

	// The two versions of the Multi-Cluster Services API have the same fields, as far as we use them.
	newKind[mcsv1beta1.ServiceImport, mcsv1beta1.ServiceImportList](mcsGroup, "serviceimports", Custom|Local|Later,
		"v1beta1", "v1alpha1"),
	newKind[mcsv1beta1.ServiceExport, mcsv1beta1.ServiceExportList](mcsGroup, "serviceexports", Custom|Local|Later|Status,
		"v1beta1", "v1alpha1").withRecord(record.KindExport),

	newKind[gatewayv1.Gateway, gatewayv1.GatewayList](gatewayGroup, "gateways", Custom|Status, "v1",
		"v1beta1").withRecord(record.KindGateway).withQuota("gateways"),
	newKind[gatewayv1.ListenerSet, gatewayv1.ListenerSetList](gatewayGroup, "listenersets", Custom|Status,
		"v1").withRecord(record.KindListenerSet).withQuota("listener-sets"),
	routeKind[gatewayv1.HTTPRoute, gatewayv1.HTTPRouteList]("httproutes", "v1", "v1beta1"),
	routeKind[gatewayv1.GRPCRoute, gatewayv1.GRPCRouteList]("grpcroutes", "v1", "v1alpha2"),
	routeKind[gatewayv1.TLSRoute, gatewayv1.TLSRouteList]("tlsroutes", "v1", "v1alpha3", "v1alpha2"),
	routeKind[gatewayv1.TCPRoute, gatewayv1.TCPRouteList]("tcproutes", "v1", "v1alpha2"),
	routeKind[gatewayv1.UDPRoute, gatewayv1.UDPRouteList]("udproutes", "v1", "v1alpha2"),

	newKind[appsv1.Deployment, appsv1.DeploymentList](appsv1.GroupName, "deployments", 0, "v1"),
	newKind[corev1.Pod, corev1.PodList]("", "pods", 0, "v1"),
}

// newKind returns a Kind that is named after the Go type of its objects.
func newKind[Object, List any](group, resource string, traits Trait, versions ...string) *Kind {
	object := reflect.TypeFor[Object]()
	return &Kind{Name: object.Name(), Group: group, Resource: resource, Versions: versions,
		traits: traits | backendTraits(group, object.Name()), objectType: object, listType: reflect.TypeFor[List]()}
}

func policyKind[Object, List any](group, resource string, traits Trait, versions ...string) *Kind {
	return newKind[Object, List](group, resource, traits|Custom|Status|Policy, versions...).withRecord(record.KindPolicy)
}

func routeKind[Object, List any](resource string, versions ...string) *Kind {
	return newKind[Object, List](gatewayGroup, resource, Custom|Status|Local, versions...).
		withRecord(record.KindRoute).withQuota("routes")
}

func (k *Kind) withName(name string) *Kind        { k.Name = name; return k }
func (k *Kind) withRecord(kind record.Kind) *Kind { k.Record = kind; return k }
func (k *Kind) withQuota(quota string) *Kind      { k.Quota = quota; return k }

// Is reports whether the kind has all of the given traits.
func (k *Kind) Is(traits Trait) bool { return k.traits&traits == traits }

// Proxied reports whether objects of the kind are served by proxies. That is true for Gateways, ListenerSets and
// routes.
func (k *Kind) Proxied() bool {
	return k.Record == record.KindGateway || k.Record == record.KindListenerSet || k.Record == record.KindRoute
}

// New returns an empty object.
func (k *Kind) New() event.Object { return reflect.New(k.objectType).Interface().(event.Object) }

// NewList returns an empty list of objects.
func (k *Kind) NewList() runtime.Object { return reflect.New(k.listType).Interface().(runtime.Object) }

// All returns all kinds. Each kind comes before the kinds that refer to it.
func All() []*Kind { return slices.Clone(table) }

var kindsByName = func() map[string]*Kind {
	out := make(map[string]*Kind, len(table))
	for _, k := range named {
		out[k.Name] = k
	}
	return out
}()

var unknownKind Kind

// Named returns the kind with the given name. For an unknown name, it returns a Kind whose fields are empty.
func Named(name string) *Kind {
	if k := kindsByName[name]; k != nil {
		return k
	}
	return &unknownKind
}
