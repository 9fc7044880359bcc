package translation

import (
	"cmp"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/record"
)

// reference is a field of one object that names another.
type reference struct {
	member.Ref
	role        refRole
	group       string
	sectionName string
	port        int32
	data        dataRef
}

type refRole int

const (
	roleDependency refRole = iota + 1 // a backend or a certificate
	roleParent                        // the parent of a route or a ListenerSet
	roleTarget                        // the target of a policy
)

// rolesByField maps the names of the reference fields in all Gateway API kinds to their roles.
var rolesByField = map[string]refRole{
	"backendRef": roleDependency, "backendRefs": roleDependency, "certificateRefs": roleDependency,
	"clientCertificateRef": roleDependency, "caCertificateRefs": roleDependency,
	"parentRef": roleParent, "parentRefs": roleParent, "targetRef": roleTarget, "targetRefs": roleTarget,
}

func refOf(o member.Object) member.Ref {
	return member.Ref{Kind: o.GetObjectKind().GroupVersionKind().Kind, Namespace: o.GetNamespace(), Name: o.GetName()}
}

// referencesOf returns the references from an object to other objects. The object's defaults must already be set.
func referencesOf(o member.Object) []reference {
	switch gvk := o.GetObjectKind().GroupVersionKind(); {
	case gvk.Kind == "ServiceExport":
		service := member.Ref{Kind: "Service", Namespace: o.GetNamespace(), Name: o.GetName()}
		return []reference{{Ref: service, role: roleDependency}}
	case gvk.Kind == record.InferencePool:
		return pickerReference(o.(*inferencev1.InferencePool))
	case gvk.Group == gatewayv1.GroupName || gvk.Group == gatewayxv1alpha1.GroupName:
		// This cannot fail, because the object was decoded from an unstructured map.
		fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
		return referencesIn(fields["spec"], 0, o.GetNamespace())
	case record.HasTargets(gvk.Kind) || gvk.Kind == "RouteFilter":
		fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
		return append(referencesIn(fields["spec"], 0, o.GetNamespace()),
			dataReferencesIn(fields["spec"], "", "spec", o.GetNamespace())...)
	}
	return nil
}

// pickerReference returns the reference from a pool to its endpoint picker, if it has one.
func pickerReference(pool *inferencev1.InferencePool) []reference {
	ref := pool.Spec.EndpointPickerRef
	if ref == nil || ref.Port == nil {
		return nil
	}
	return []reference{{Ref: member.Ref{Kind: string(ref.Kind), Namespace: pool.Namespace, Name: string(ref.Name)},
		role: roleDependency, port: int32(ref.Port.Number)}}
}

// referencesIn returns the references in an unstructured value. The second parameter is the role of the field that
// holds the value, or 0 if that field is not a reference.
func referencesIn(value any, role refRole, namespace string) (out []reference) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			out = append(out, referencesIn(item, role, namespace)...)
		}
	case map[string]any:
		if role != 0 {
			text := func(name string) string { s, _ := value[name].(string); return s }
			port, _ := value["port"].(int64)
			ref := member.Ref{Kind: text("kind"), Namespace: cmp.Or(text("namespace"), namespace), Name: text("name")}
			out = append(out, reference{ref, role, text("group"), text("sectionName"), int32(port), dataRef{}})
		}
		for _, name := range slices.Sorted(maps.Keys(value)) {
			out = append(out, referencesIn(value[name], rolesByField[name], namespace)...)
		}
	}
	return out
}

// referencesWithRole returns the references that have the given role.
func referencesWithRole(all []reference, role refRole) []reference {
	return slices.DeleteFunc(slices.Clone(all), func(r reference) bool { return r.role != role })
}
