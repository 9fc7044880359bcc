package kube

import (
	"reflect"
	"slices"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/member"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// API groups of CRDs, and of the kinds that they define.
const (
	gatewayGroup      = gatewayv1.GroupName
	experimentalGroup = "gateway.networking.x-k8s.io"
	crdGroup          = "apiextensions.k8s.io"
)

// kindCRD is the kind of the events that report which of our CRDs exist, with their annotations.
const kindCRD = "CustomResourceDefinition"

const kindNamespace = "Namespace"

// FleetSelector selects the Pods that a Source watches: those of fleets that Fleetgate runs.
const FleetSelector = "app.kubernetes.io/managed-by=fleetgate,gateway.networking.k8s.io/gateway-name"

// kind describes a kind of object that a Source follows.
type kind struct {
	name, resource, group string
	versions              []string // readable versions, best first; objects are delivered as the first
	namespaced            bool
	// Built into only some releases of Kubernetes. If it is served, it is reported like a CRD.
	optional bool
	// Fleetgate began to read it after its first release, so the RBAC of a cluster may not allow that. See newer.go.
	newer    bool
	custom   bool   // defined by a CRD, which may be missing, older, or removed
	byName   bool   // only requested objects are read, each by its name
	metadata bool   // only metadata is read
	guarded  bool   // written by people: losing many at once is suspicious
	status   bool   // we write its status
	selector string // label selector
	object   func() member.Object
	list     func() runtime.Object
	trim     func(member.Object) // drops unused fields
}

// kinds is in the order in which the events of one batch are delivered: objects come before those that refer to them.
var kinds = []*kind{
	{name: kindCRD, resource: "customresourcedefinitions", group: crdGroup, versions: []string{"v1"}, metadata: true,
		trim: trimDefinition},
	{name: kindNamespace, resource: "namespaces", versions: []string{"v1"}, metadata: true, guarded: true},
	own(v1alpha1.Kind, v1alpha1.Resource, &v1alpha1.EnvoyFleet{}, &v1alpha1.EnvoyFleetList{}),
	custom("GatewayClass", "gatewayclasses", &gatewayv1.GatewayClass{}, &gatewayv1.GatewayClassList{},
		"v1beta1").clusterScoped().withStatus(),
	custom("ReferenceGrant", "referencegrants", &gatewayv1.ReferenceGrant{}, &gatewayv1.ReferenceGrantList{},
		"v1beta1"),
	core("ConfigMap", "configmaps", &corev1.ConfigMap{}, &corev1.ConfigMapList{}).onDemand(),
	{name: "ClusterTrustBundle", resource: "clustertrustbundles", group: certificatesv1.GroupName,
		versions: []string{"v1", "v1beta1"}, optional: true, byName: true,
		object: maker(&certificatesv1.ClusterTrustBundle{}), list: lister(&certificatesv1.ClusterTrustBundleList{})},
	core("Secret", "secrets", &corev1.Secret{}, &corev1.SecretList{}).onDemand(),
	core("Service", "services", &corev1.Service{}, &corev1.ServiceList{}).guard(),
	{name: "EndpointSlice", resource: "endpointslices", group: discoveryv1.GroupName, versions: []string{"v1"},
		namespaced: true,
		object:     maker(&discoveryv1.EndpointSlice{}), list: lister(&discoveryv1.EndpointSliceList{}),
		trim: trimSlice},
	custom("BackendTLSPolicy", "backendtlspolicies", &gatewayv1.BackendTLSPolicy{}, &gatewayv1.BackendTLSPolicyList{},
		"v1alpha3").withStatus(),
	experimental("XBackend", "xbackends", &gatewayxv1alpha1.XBackend{}, &gatewayxv1alpha1.XBackendList{}),
	experimental("XBackendTrafficPolicy", "xbackendtrafficpolicies", &gatewayxv1alpha1.XBackendTrafficPolicy{},
		&gatewayxv1alpha1.XBackendTrafficPolicyList{}),
	experimental("XTelemetryPolicy", "xtelemetrypolicies", &gatewayxv1alpha1.XTelemetryPolicy{},
		&gatewayxv1alpha1.XTelemetryPolicyList{}),
	own(policyv1.KindAccess, "accesspolicies", &policyv1.AccessPolicy{},
		&policyv1.AccessPolicyList{}).addedLater().withStatus(),
	own(policyv1.KindTraffic, "trafficpolicies", &policyv1.TrafficPolicy{},
		&policyv1.TrafficPolicyList{}).addedLater().withStatus(),
	own(policyv1.KindRouteFilter, "routefilters", &policyv1.RouteFilter{}, &policyv1.RouteFilterList{}).addedLater(),
	mcs(mcsv1beta1.ServiceImportKindName, mcsv1beta1.ServiceImportPluralName, &mcsv1beta1.ServiceImport{},
		&mcsv1beta1.ServiceImportList{}).trimmed(trimImport),
	mcs(mcsv1beta1.ServiceExportKindName, mcsv1beta1.ServiceExportPluralName, &mcsv1beta1.ServiceExport{},
		&mcsv1beta1.ServiceExportList{}).withStatus(),
	custom("Gateway", "gateways", &gatewayv1.Gateway{}, &gatewayv1.GatewayList{}, "v1beta1").withStatus(),
	custom("ListenerSet", "listenersets", &gatewayv1.ListenerSet{}, &gatewayv1.ListenerSetList{}).withStatus(),
	custom("HTTPRoute", "httproutes", &gatewayv1.HTTPRoute{}, &gatewayv1.HTTPRouteList{}, "v1beta1").withStatus(),
	custom("GRPCRoute", "grpcroutes", &gatewayv1.GRPCRoute{}, &gatewayv1.GRPCRouteList{}, "v1alpha2").withStatus(),
	custom("TLSRoute", "tlsroutes", &gatewayv1.TLSRoute{}, &gatewayv1.TLSRouteList{}, "v1alpha3",
		"v1alpha2").withStatus(),
	custom("TCPRoute", "tcproutes", &gatewayv1.TCPRoute{}, &gatewayv1.TCPRouteList{}, "v1alpha2").withStatus(),
	custom("UDPRoute", "udproutes", &gatewayv1.UDPRoute{}, &gatewayv1.UDPRouteList{}, "v1alpha2").withStatus(),
	{name: "Pod", resource: "pods", versions: []string{"v1"}, namespaced: true, selector: FleetSelector,
		object: maker(&corev1.Pod{}), list: lister(&corev1.PodList{}), trim: trimPod},
}

// rank maps the name of a kind to its place in the order of delivery.
var rank = func() map[string]int {
	out := make(map[string]int, len(kinds))
	for i, k := range kinds {
		out[k.name] = i
	}
	return out
}()

func kindOf(name string) *kind {
	if i, ok := rank[name]; ok {
		return kinds[i]
	}
	return nil
}

func core(name, resource string, object member.Object, list runtime.Object) *kind {
	return &kind{name: name, resource: resource, versions: []string{"v1"}, namespaced: true, object: maker(object),
		list: lister(list)}
}

func custom(name, resource string, object member.Object, list runtime.Object, older ...string) *kind {
	k := core(name, resource, object, list)
	k.group, k.custom, k.guarded = gatewayGroup, true, true
	k.versions = append(k.versions, older...)
	return k
}

// own returns a kind that Fleetgate itself defines.
func own(name, resource string, object member.Object, list runtime.Object) *kind {
	k := custom(name, resource, object, list)
	k.group, k.versions = v1alpha1.Group, []string{v1alpha1.Version}
	return k
}

func experimental(name, resource string, object member.Object, list runtime.Object) *kind {
	k := custom(name, resource, object, list).withStatus()
	k.group, k.versions = experimentalGroup, []string{"v1alpha1"}
	return k
}

// mcs returns a kind of the Multi-Cluster Services API, whose two versions have the same fields as far as we use them.
func mcs(name, resource string, object member.Object, list runtime.Object) *kind {
	k := custom(name, resource, object, list)
	k.group, k.versions = mcsv1beta1.GroupName, []string{"v1beta1", "v1alpha1"}
	return k.addedLater()
}

func (k *kind) clusterScoped() *kind { k.namespaced = false; return k }
func (k *kind) withStatus() *kind    { k.status = true; return k }
func (k *kind) onDemand() *kind      { k.byName = true; return k }
func (k *kind) addedLater() *kind    { k.newer = true; return k }
func (k *kind) guard() *kind         { k.guarded = true; return k }

func (k *kind) trimmed(trim func(member.Object)) *kind { k.trim = trim; return k }

// definition returns the name of the CRD that defines a kind.
func (k *kind) definition() string { return k.resource + "." + k.group }

func (k *kind) gvk(version string) schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: k.group, Version: version, Kind: k.name}
}

// maker returns a function that creates empty objects of the given object's type.
func maker(of member.Object) func() member.Object {
	t := reflect.TypeOf(of).Elem()
	return func() member.Object { return reflect.New(t).Interface().(member.Object) }
}

func lister(of runtime.Object) func() runtime.Object {
	t := reflect.TypeOf(of).Elem()
	return func() runtime.Object { return reflect.New(t).Interface().(runtime.Object) }
}

// scheme decodes every readable version of a kind into the one type that is delivered.
var scheme = func() *runtime.Scheme {
	s := runtime.NewScheme()
	for _, k := range kinds {
		if k.metadata {
			continue
		}
		for _, v := range k.versions {
			s.AddKnownTypeWithName(k.gvk(v), k.object())
			s.AddKnownTypeWithName(k.gvk(v).GroupVersion().WithKind(k.name+"List"), k.list())
			metav1.AddToGroupVersion(s, schema.GroupVersion{Group: k.group, Version: v})
		}
	}
	metav1.AddToGroupVersion(s, schema.GroupVersion{Version: "v1"}) // Status and request options
	return s
}()

// shape turns an object from the API server into its delivered form. It is idempotent.
func (k *kind) shape(in any) (member.Object, bool) {
	o, ok := in.(member.Object)
	if !ok {
		return nil, false
	}
	if meta, ok := o.(*metav1.PartialObjectMetadata); ok && k.name == kindNamespace {
		o = &corev1.Namespace{ObjectMeta: meta.ObjectMeta}
	}
	o.GetObjectKind().SetGroupVersionKind(k.gvk(k.versions[0]))
	o.SetManagedFields(nil)
	annotations := o.GetAnnotations()
	if _, has := annotations[corev1.LastAppliedConfigAnnotation]; has {
		delete(annotations, corev1.LastAppliedConfigAnnotation)
		o.SetAnnotations(annotations)
	}
	if k.trim != nil {
		k.trim(o)
	}
	return o, true
}

// lastManager returns the field manager that last changed an object from the API server, apart from its status. It
// returns "" if the object does not say.
func lastManager(in any) string {
	o, ok := in.(member.Object)
	if !ok {
		return ""
	}
	var last metav1.ManagedFieldsEntry
	for _, e := range o.GetManagedFields() {
		if e.Subresource == "" && e.Time != nil && (last.Time == nil || last.Time.Before(e.Time)) {
			last = e
		}
	}
	return last.Manager
}

// trimDefinition keeps the name of a CRD, and the annotations that contain its Gateway API release.
func trimDefinition(o member.Object) {
	o.SetLabels(nil)
	o.SetOwnerReferences(nil)
}

// trimImport keeps the name of a ServiceImport, because only its existence matters.
func trimImport(o member.Object) {
	i := o.(*mcsv1beta1.ServiceImport)
	i.Spec, i.Status = mcsv1beta1.ServiceImportSpec{}, mcsv1beta1.ServiceImportStatus{}
}

func trimSlice(o member.Object) {
	s := o.(*discoveryv1.EndpointSlice)
	s.Annotations = nil
	for i := range s.Endpoints {
		e := &s.Endpoints[i]
		e.TargetRef, e.NodeName, e.DeprecatedTopology = nil, nil, nil
	}
}

// trimPod keeps what identifies the proxy, its location and its readiness.
func trimPod(o member.Object) {
	p := o.(*corev1.Pod)
	p.Annotations = nil
	p.Spec = corev1.PodSpec{NodeName: p.Spec.NodeName}
	p.Status = corev1.PodStatus{Phase: p.Status.Phase, Conditions: p.Status.Conditions, PodIP: p.Status.PodIP,
		PodIPs: p.Status.PodIPs, HostIP: p.Status.HostIP, StartTime: p.Status.StartTime}
}

// discovered lists the kinds that a server may not serve.
var discovered = func() (out []*kind) {
	for _, k := range kinds {
		if k.custom || k.optional {
			out = append(out, k)
		}
	}
	return out
}()

// definitions lists the names of the CRDs that a Source looks for, sorted.
var definitions = func() []string {
	var out []string
	for _, k := range kinds {
		if k.custom {
			out = append(out, k.definition())
		}
	}
	slices.Sort(out)
	return out
}()
