package translation

import (
	"cmp"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/record"
)

// reference is a field of one object that names another.
type reference struct {
	member.Ref
	role    role
	group   string
	section string
	port    int32
	datum   datum
}

type role int

const (
	uses    role = iota + 1 // a backend or a certificate
	parent                  // of a route or a ListenerSet
	targets                 // of a policy
)

// roles maps the names that the Gateway API gives to references, in all its kinds, to their meaning.
var roles = map[string]role{
	"backendRef": uses, "backendRefs": uses, "certificateRefs": uses, "clientCertificateRef": uses,
	"caCertificateRefs": uses, "parentRef": parent, "parentRefs": parent, "targetRef": targets, "targetRefs": targets,
}

func refOf(o member.Object) member.Ref {
	return member.Ref{Kind: o.GetObjectKind().GroupVersionKind().Kind, Namespace: o.GetNamespace(), Name: o.GetName()}
}

// referencesOf returns the references of an object, whose defaults are set.
func referencesOf(o member.Object) []reference {
	switch gvk := o.GetObjectKind().GroupVersionKind(); {
	case gvk.Kind == "ServiceExport":
		service := member.Ref{Kind: "Service", Namespace: o.GetNamespace(), Name: o.GetName()}
		return []reference{{Ref: service, role: uses}}
	case gvk.Group == gatewayv1.GroupName || gvk.Group == gatewayxv1alpha1.GroupName:
		fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(o) // the object was made from such a map
		return referencesIn(fields["spec"], 0, o.GetNamespace())
	case record.HasTargets(gvk.Kind) || gvk.Kind == "RouteFilter":
		fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
		return append(referencesIn(fields["spec"], 0, o.GetNamespace()),
			dataReferencesIn(fields["spec"], "", "spec", o.GetNamespace())...)
	}
	return nil
}

// referencesIn returns the references in a value. as is the role of the field that holds it, 0 = none.
func referencesIn(value any, as role, namespace string) (out []reference) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			out = append(out, referencesIn(item, as, namespace)...)
		}
	case map[string]any:
		if as != 0 {
			text := func(name string) string { s, _ := value[name].(string); return s }
			port, _ := value["port"].(int64)
			ref := member.Ref{Kind: text("kind"), Namespace: cmp.Or(text("namespace"), namespace), Name: text("name")}
			out = append(out, reference{ref, as, text("group"), text("sectionName"), int32(port), datum{}})
		}
		for _, name := range slices.Sorted(maps.Keys(value)) {
			out = append(out, referencesIn(value[name], roles[name], namespace)...)
		}
	}
	return out
}

// withRole returns the references that have a role.
func withRole(all []reference, as role) []reference {
	return slices.DeleteFunc(slices.Clone(all), func(r reference) bool { return r.role != as })
}
