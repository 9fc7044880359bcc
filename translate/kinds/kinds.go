// Package kinds declares each kind of Kubernetes object that Fleetgate reads, once. The sources, the shards and the
// compiler derive their lists from this table, so that none of them can forget a kind.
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
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Kind is a row of the table. It is read-only.
type Kind struct {
	Name     string
	Group    string   // "" is the core group
	Resource string   // the plural, as in URLs
	Versions []string // readable versions; the first is that of the Go type
	// Record is the kind of the record that each object has, "" = objects only contribute to the records of others.
	Record record.Kind
	// Quota names the limit of its namespace that an object counts towards, "" = none. An object above the limit is
	// ignored, so a kind that restricts access must have none.
	Quota string

	traits       Trait
	object, list reflect.Type
}

// Trait is a set of properties of a kind.
type Trait uint

// The traits.
const (
	ClusterScoped Trait = 1 << iota
	// Custom means that a CRD defines the kind.
	Custom
	// Local means that objects affect only records of their own namespace, so other shards do not need them.
	Local
	// ByName means that an object is read only while another one refers to it.
	ByName
	// Status means that Fleetgate writes the status of objects.
	Status
	// Policy means that the compiler keeps the whole spec of an object, and finds it by spec.targetRefs, if it has any.
	Policy
	// Later means that the first release did not read the kind, so the RBAC of a cluster may not allow that.
	Later
)

const (
	gateway      = gatewayv1.GroupName
	experimental = gatewayxv1alpha1.GroupName
	mcs          = mcsv1beta1.GroupName
	own          = policyv1.Group
)

// table is in the order in which the events of one batch are delivered: objects come before those that refer to them.
var table = []*Kind{
	row[metav1.PartialObjectMetadata, metav1.PartialObjectMetadataList]("apiextensions.k8s.io",
		"customresourcedefinitions", ClusterScoped, "v1").named("CustomResourceDefinition"),
	row[corev1.Namespace, corev1.NamespaceList]("", "namespaces", ClusterScoped, "v1").to(record.KindNamespace),
	row[fleetv1.EnvoyFleet, fleetv1.EnvoyFleetList](own, fleetv1.Resource, Custom, fleetv1.Version),
	row[gatewayv1.GatewayClass, gatewayv1.GatewayClassList](gateway, "gatewayclasses", Custom|ClusterScoped|Status,
		"v1", "v1beta1").to(record.KindClass),
	row[gatewayv1.ReferenceGrant, gatewayv1.ReferenceGrantList](gateway, "referencegrants", Custom, "v1", "v1beta1"),
	row[corev1.ConfigMap, corev1.ConfigMapList]("", "configmaps", Local|ByName, "v1"),
	row[certificatesv1.ClusterTrustBundle, certificatesv1.ClusterTrustBundleList](certificatesv1.GroupName,
		"clustertrustbundles", ClusterScoped|ByName, "v1", "v1beta1"),
	row[corev1.Secret, corev1.SecretList]("", "secrets", Local|ByName, "v1"),
	row[corev1.Service, corev1.ServiceList]("", "services", 0, "v1"),
	row[discoveryv1.EndpointSlice, discoveryv1.EndpointSliceList](discoveryv1.GroupName, "endpointslices", Local, "v1"),

	policy[gatewayv1.BackendTLSPolicy, gatewayv1.BackendTLSPolicyList](gateway, "backendtlspolicies", Local, "v1",
		"v1alpha3"),
	row[gatewayxv1alpha1.XBackend, gatewayxv1alpha1.XBackendList](experimental, "xbackends", Custom|Status,
		"v1alpha1").to(record.KindPolicy),
	policy[gatewayxv1alpha1.XBackendTrafficPolicy, gatewayxv1alpha1.XBackendTrafficPolicyList](experimental,
		"xbackendtrafficpolicies", Local, "v1alpha1"),
	policy[gatewayxv1alpha1.XTelemetryPolicy, gatewayxv1alpha1.XTelemetryPolicyList](experimental,
		"xtelemetrypolicies", Local, "v1alpha1"),
	policy[policyv1.AccessPolicy, policyv1.AccessPolicyList](own, "accesspolicies", Local|Later, policyv1.Version),
	policy[policyv1.TrafficPolicy, policyv1.TrafficPolicyList](own, "trafficpolicies", Later, policyv1.Version),
	row[policyv1.RouteFilter, policyv1.RouteFilterList](own, "routefilters", Custom|Policy|Local|Later,
		policyv1.Version),

	// The two versions of the Multi-Cluster Services API have the same fields, as far as we use them.
	row[mcsv1beta1.ServiceImport, mcsv1beta1.ServiceImportList](mcs, "serviceimports", Custom|Local|Later, "v1beta1",
		"v1alpha1"),
	row[mcsv1beta1.ServiceExport, mcsv1beta1.ServiceExportList](mcs, "serviceexports", Custom|Local|Later|Status,
		"v1beta1", "v1alpha1").to(record.KindExport),

	row[gatewayv1.Gateway, gatewayv1.GatewayList](gateway, "gateways", Custom|Status, "v1",
		"v1beta1").to(record.KindGateway).limited("gateways"),
	row[gatewayv1.ListenerSet, gatewayv1.ListenerSetList](gateway, "listenersets", Custom|Status,
		"v1").to(record.KindListenerSet).limited("listener-sets"),
	route[gatewayv1.HTTPRoute, gatewayv1.HTTPRouteList]("httproutes", "v1", "v1beta1"),
	route[gatewayv1.GRPCRoute, gatewayv1.GRPCRouteList]("grpcroutes", "v1", "v1alpha2"),
	route[gatewayv1.TLSRoute, gatewayv1.TLSRouteList]("tlsroutes", "v1", "v1alpha3", "v1alpha2"),
	route[gatewayv1.TCPRoute, gatewayv1.TCPRouteList]("tcproutes", "v1", "v1alpha2"),
	route[gatewayv1.UDPRoute, gatewayv1.UDPRouteList]("udproutes", "v1", "v1alpha2"),

	row[appsv1.Deployment, appsv1.DeploymentList](appsv1.GroupName, "deployments", 0, "v1"),
	row[corev1.Pod, corev1.PodList]("", "pods", 0, "v1"),
}

// row returns a kind that is named after the Go type of its objects.
func row[Object, List any](group, resource string, traits Trait, versions ...string) *Kind {
	object := reflect.TypeFor[Object]()
	return &Kind{Name: object.Name(), Group: group, Resource: resource, Versions: versions,
		traits: traits | backendTraits(group, object.Name()), object: object, list: reflect.TypeFor[List]()}
}

func policy[Object, List any](group, resource string, traits Trait, versions ...string) *Kind {
	return row[Object, List](group, resource, traits|Custom|Status|Policy, versions...).to(record.KindPolicy)
}

func route[Object, List any](resource string, versions ...string) *Kind {
	return row[Object, List](gateway, resource, Custom|Status|Local, versions...).to(record.KindRoute).limited("routes")
}

func (k *Kind) named(name string) *Kind    { k.Name = name; return k }
func (k *Kind) to(kind record.Kind) *Kind  { k.Record = kind; return k }
func (k *Kind) limited(quota string) *Kind { k.Quota = quota; return k }

// Is reports whether the kind has all of some traits.
func (k *Kind) Is(traits Trait) bool { return k.traits&traits == traits }

// Proxied reports whether proxies run objects of the kind: Gateways, ListenerSets and routes.
func (k *Kind) Proxied() bool {
	return k.Record == record.KindGateway || k.Record == record.KindListenerSet || k.Record == record.KindRoute
}

// New returns an empty object.
func (k *Kind) New() event.Object { return reflect.New(k.object).Interface().(event.Object) }

// NewList returns an empty list of objects.
func (k *Kind) NewList() runtime.Object { return reflect.New(k.list).Interface().(runtime.Object) }

// All returns all kinds, each before those whose objects refer to it.
func All() []*Kind { return slices.Clone(table) }

var byName = func() map[string]*Kind {
	out := make(map[string]*Kind, len(table))
	for _, k := range table {
		out[k.Name] = k
	}
	return out
}()

var none Kind

// Named returns the kind of a name. For another name, it returns a kind whose fields are empty.
func Named(name string) *Kind {
	if k := byName[name]; k != nil {
		return k
	}
	return &none
}
