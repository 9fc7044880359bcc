// Package xbackend finds the pods that XBackends and InferencePools select, by means of Kubernetes Services.
//
// An XBackend of type EndpointSelector (GEP-4894) selects pods by their labels and needs their addresses. Watching all
// Pods of a cluster would cost more than everything else that Fleetgate watches. A watch for each XBackend would be ten
// thousand watches for ten thousand tenants. In both cases, Fleetgate would also have to determine which endpoints are
// ready, serving or terminating. For a Service, Kubernetes' endpoint controller does all this. So the writer creates
// one for each XBackend that a Fleetgate route refers to, as the GEP suggests until Kubernetes has EndpointSelectors
// (KEP-6116).
//
// The Service is headless, because its address is not needed. It has a generated name, so that users do not come to
// rely on one in DNS. The XBackend owns it, so both are deleted together. The EndpointSlices inherit the Service's
// labels, so the compiler finds them by the XBackend's UID, without this package. If two writers at once create a
// Service for the same XBackend, both have the same endpoints, and the younger one is deleted.
package xbackend

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Selection is an XBackend or an InferencePool that selects pods.
type Selection struct {
	Namespace, Name, UID string
	Labels               map[string]string // of the pods; at least one
	Port                 int32             // of the pods, TCP
	Kind                 string            // "" = XBackend
	Ports                []int32           // replace Port for an InferencePool
}

// OwnerKind and OwnerVersion identify XBackends in owner references.
const (
	OwnerKind    = "XBackend"
	OwnerVersion = "gateway.networking.x-k8s.io/v1alpha1"
)

// ownerVersions has the API version of each kind that selects pods.
var ownerVersions = map[string]string{OwnerKind: OwnerVersion, "InferencePool": "inference.networking.k8s.io/v1"}

// Selects reports whether the objects of a kind may select pods.
func Selects(kind string) bool { return ownerVersions[kind] != "" }

// ID returns the name by which a Controller knows an object. For an XBackend, that is its own name.
func ID(kind, name string) string {
	if kind == OwnerKind || kind == "" {
		return name
	}
	return kind + ":" + name
}

// SplitID reverses ID.
func SplitID(id string) (kind, name string) {
	if kind, name, ok := strings.Cut(id, ":"); ok {
		return kind, name
	}
	return OwnerKind, id
}

// OwnerOf returns the object that a Service belongs to, or zero if there is none.
func OwnerOf(s *corev1.Service) metav1.OwnerReference {
	for _, o := range s.OwnerReferences {
		if Selects(o.Kind) && o.APIVersion == ownerVersions[o.Kind] {
			return o
		}
	}
	return metav1.OwnerReference{}
}

// render returns the Service for a selection.
func render(of Selection) *corev1.Service {
	kind := cmp.Or(of.Kind, OwnerKind)
	return &corev1.Service{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Service"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: of.Namespace, GenerateName: generateName(kind, of.Name),
			Labels: map[string]string{v1alpha1.LabelXBackend: of.UID,
				"app.kubernetes.io/managed-by": "fleetgate"},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: ownerVersions[kind], Kind: kind, Name: of.Name,
				UID: types.UID(of.UID), Controller: new(true)}},
		},
		Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Selector: of.Labels, Ports: portsOf(of)},
	}
}

// portsOf returns the ports of a selection's Service. Kubernetes requires names if there can be several.
func portsOf(of Selection) (out []corev1.ServicePort) {
	add := func(name string, port int32) {
		out = append(out, corev1.ServicePort{Name: name, Port: port, TargetPort: intstr.FromInt32(port),
			Protocol: corev1.ProtocolTCP})
	}
	for _, port := range of.Ports {
		add(fmt.Sprint("port-", port), port)
	}
	if out == nil {
		add("", of.Port)
	}
	return out
}

var notDNS = regexp.MustCompile(`[^-a-z0-9]`)

// generateName returns a name prefix that resembles the XBackend's name. That may have dots and 253 characters, but the
// prefix and the suffix that the API server appends must form a DNS label of at most 63.
func generateName(kind, name string) string {
	name = notDNS.ReplaceAllString(name, "-")
	return strings.ToLower(kind) + "-" + strings.Trim(name[:min(len(name), 40)], "-") + "-"
}

// matches reports whether two Services select the same pods and ports, and have has all labels of want.
func matches(have, want *corev1.Service) bool {
	return maps.Equal(have.Spec.Selector, want.Spec.Selector) && maps.Equal(have.Labels, labelled(have, want)) &&
		slices.EqualFunc(have.Spec.Ports, want.Spec.Ports, func(a, b corev1.ServicePort) bool {
			return a.Port == b.Port && a.TargetPort == b.TargetPort && a.Protocol == b.Protocol
		})
}

// labelled returns the labels of have, with those of want added. Other labels are kept: if Fleetgate removed them,
// another controller could add them again, forever.
func labelled(have, want *corev1.Service) map[string]string {
	out := map[string]string{}
	maps.Copy(out, have.Labels)
	maps.Copy(out, want.Labels)
	return out
}

// steps are the writes to make, in this order.
type steps struct {
	create, change *corev1.Service // nil = none
	remove         []*corev1.Service
}

// plan returns the steps from the live Services to the desired one. A nil want means that none is desired. Services of
// a deleted XBackend of the same name are ignored: they are garbage-collected with it.
func plan(want *Selection, have []*corev1.Service) steps {
	var out steps
	have = slices.DeleteFunc(slices.Clone(have), func(s *corev1.Service) bool { return s.DeletionTimestamp != nil })
	if want == nil {
		return steps{remove: have}
	}
	have = slices.DeleteFunc(have, func(s *corev1.Service) bool { return string(OwnerOf(s).UID) != want.UID })
	if len(have) == 0 {
		return steps{create: render(*want)}
	}
	slices.SortFunc(have, func(a, b *corev1.Service) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
	})
	out.remove = have[1:]
	if rendered := render(*want); !matches(have[0], rendered) {
		out.change = have[0].DeepCopy()
		out.change.Labels, out.change.Spec.Selector, out.change.Spec.Ports = labelled(have[0], rendered),
			rendered.Spec.Selector, rendered.Spec.Ports
	}
	return out
}
