// Package event declares what a member cluster delivers to the compiler: changes of Kubernetes objects. The compiler
// cannot tell whether they come from an API server or from manifests.
//
// One object never blocks a cluster. Objects are decoded one by one. An object that cannot be decoded gets a stand-in.
// An object that cannot be compiled when a cluster is first read gets a placeholder, and only the objects that refer to
// it wait (decode.go, translate/unreadable.go, shard/placeholder.go).
package event

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Object is a typed Kubernetes object, such as *gatewayv1.Gateway or *corev1.Service. It is read-only once it has been
// delivered.
type Object interface {
	metav1.Object
	runtime.Object
}

// Event is a change of one object in a member cluster. Kind is also set in the TypeMeta of Object.
type Event struct {
	Kind            string // GatewayClass, Gateway, HTTPRoute, Service and so on
	Namespace, Name string
	// Object is nil if the object was deleted, or if the event carries only Packed.
	Object Object
	// Packed is the compact form of the object, or nil if the source did not pack it.
	Packed *Compact
	// Unknown is set, with a nil Object, if it is unknown whether the object exists: for instance, a file that was already
	// malformed when it was first read may contain it. An empty Kind stands for all objects that have not been delivered,
	// and an empty Name for all objects of a kind that the cluster does not serve. See also Any. A later event with the
	// same name ends this state.
	Unknown bool
	// By names who made the change: the field manager of a Kubernetes object, or a file; "" = unknown.
	By string
	// Denied is set for an unknown object that was requested by name if the cluster forbids reading it.
	Denied bool
}

// Any is the Name of an unknown event that stands for the objects of a kind that the cluster serves, but that cannot be
// listed: those of the event's namespace, or of all if it has none.
const Any = "*"

// Ref names an object.
type Ref struct{ Kind, Namespace, Name string }

// String formats the name for messages: Kind namespace/name.
func (r Ref) String() string {
	if r.Namespace == "" {
		return r.Kind + " " + r.Name
	}
	return r.Kind + " " + r.Namespace + "/" + r.Name
}

// Ref returns the name of the object that changed.
func (e Event) Ref() Ref { return Ref{e.Kind, e.Namespace, e.Name} }

// Pack returns the object in its compact form, nil = deleted.
func (e Event) Pack() *Compact {
	if e.Packed != nil {
		return e.Packed
	}
	return Pack(e.Object)
}

// Unpack sets Object if the event has only its compact form.
func (e *Event) Unpack() (err error) {
	if e.Object == nil && e.Packed != nil {
		e.Object, err = e.Packed.Object()
	}
	return err
}

// Of returns the event that creates or updates an object.
func Of(o Object) Event {
	return Event{Kind: o.GetObjectKind().GroupVersionKind().Kind, Namespace: o.GetNamespace(), Name: o.GetName(),
		Object: o}
}
