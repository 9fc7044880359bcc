package kube

import (
	"maps"
	"slices"
	"unique"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/member"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	table "github.com/fleetgate/fleetgate/translate/kinds"
)

// API groups of CRDs, and of the kinds that they define.
const (
	gatewayGroup = gatewayv1.GroupName
	crdGroup     = "apiextensions.k8s.io"
)

// kindCRD is the kind of the events that report which of our CRDs exist, with their annotations.
const kindCRD = "CustomResourceDefinition"

const kindNamespace = "Namespace"

// kindGrant is the kind whose deletions revoke access, so they are never held back.
const kindGrant = "ReferenceGrant"

// massLoss is the number of lost objects below which a loss is accepted, as in shard.Guard.
const massLoss = 10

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
	status   bool   // we write its status
	selector string // label selector
	object   func() member.Object
	list     func() runtime.Object
	trim     func(member.Object) // drops unused fields
	// Losing this many objects at once is suspicious if they are most of the kind. With 0, no loss is suspicious.
	fewestHeld int
}

// kinds is in the order in which the events of one batch are delivered: objects come before those that refer to them.
var kinds = func() (out []*kind) {
	for _, row := range table.All() {
		if row.Name != "Deployment" { // only directories have them: a cluster runs them itself
			out = append(out, newKind(row))
		}
	}
	return out
}()

// newKind returns how a kind is followed.
func newKind(row *table.Kind) *kind {
	k := &kind{name: row.Name, resource: row.Resource, group: row.Group, versions: row.Versions,
		namespaced: !row.Is(table.ClusterScoped), newer: row.Is(table.Later), custom: row.Is(table.Custom),
		byName: row.Is(table.ByName), status: row.Is(table.Status), object: row.New, list: row.NewList}
	if k.custom || k.name == kindNamespace || k.name == "Service" { // People write these.
		k.fewestHeld = massLoss
	}
	switch k.name {
	case "GatewayClass", "Gateway", policyv1.KindAccess: // They are few, and much depends on each.
		k.fewestHeld = 2
	case kindGrant:
		k.fewestHeld = 0
	case kindCRD:
		k.metadata, k.trim = true, trimDefinition
	case kindNamespace:
		k.metadata = true
	case "ClusterTrustBundle":
		k.optional = true
	case "Service":
		k.trim = trimService
	case "EndpointSlice":
		k.trim = trimSlice
	case mcsv1beta1.ServiceImportKindName:
		k.trim = trimImport
	case "Pod":
		k.selector, k.trim = FleetSelector, trimPod
	}
	return k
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

// definition returns the name of the CRD that defines a kind.
func (k *kind) definition() string { return k.resource + "." + k.group }

func (k *kind) gvk(version string) schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: k.group, Version: version, Kind: k.name}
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
	if !k.custom { // these have no stand-ins, so a user has set it
		delete(annotations, event.AnnotationUnreadable)
	}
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

// trimMetadata keeps the name and the version of a Service or an EndpointSlice, and the labels that say what it belongs
// to and who writes it. Most objects of a cluster are of these kinds, and no route uses them.
func trimMetadata(m *metav1.ObjectMeta) {
	maps.DeleteFunc(m.Labels, func(label, _ string) bool {
		return label != discoveryv1.LabelServiceName && label != fleetv1.LabelXBackend &&
			label != discoveryv1.LabelManagedBy
	})
	*m = metav1.ObjectMeta{Namespace: unique.Make(m.Namespace).Value(), Name: m.Name, Labels: m.Labels,
		ResourceVersion: m.ResourceVersion}
}

func trimService(o member.Object) {
	s := o.(*corev1.Service)
	annotations := s.Annotations
	trimMetadata(&s.ObjectMeta)
	for _, name := range []string{corev1.AnnotationTopologyMode, corev1.DeprecatedAnnotationTopologyAwareHints} {
		if mode := annotations[name]; mode != "" {
			metav1.SetMetaDataAnnotation(&s.ObjectMeta, name, mode)
		}
	}
	s.Spec.ClusterIPs, s.Status = nil, corev1.ServiceStatus{}
}

func trimSlice(o member.Object) {
	s := o.(*discoveryv1.EndpointSlice)
	trimMetadata(&s.ObjectMeta)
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
