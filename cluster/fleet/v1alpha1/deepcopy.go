package v1alpha1

import "k8s.io/apimachinery/pkg/runtime"

// These methods are not generated, because that would change released signatures: the generated ones would hide those
// that the two kinds have from their metadata. A new field of the spec needs no change here.

// DeepCopyObject implements runtime.Object.
func (f *EnvoyFleet) DeepCopyObject() runtime.Object {
	if f == nil {
		return nil
	}
	return f.DeepCopy()
}

// DeepCopy copies everything.
func (f *EnvoyFleet) DeepCopy() *EnvoyFleet {
	if f == nil {
		return nil
	}
	out := &EnvoyFleet{TypeMeta: f.TypeMeta, Spec: f.Spec.DeepCopy()}
	f.ObjectMeta.DeepCopyInto(&out.ObjectMeta)
	return out
}

// DeepCopyObject implements runtime.Object.
func (l *EnvoyFleetList) DeepCopyObject() runtime.Object {
	if l == nil {
		return nil
	}
	out := &EnvoyFleetList{TypeMeta: l.TypeMeta}
	l.ListMeta.DeepCopyInto(&out.ListMeta)
	for i := range l.Items {
		out.Items = append(out.Items, *l.Items[i].DeepCopy())
	}
	return out
}

// PlainSpec is an EnvoyFleetSpec without its methods, so that its deep copy is generated.
type PlainSpec EnvoyFleetSpec

// DeepCopy copies everything.
func (s EnvoyFleetSpec) DeepCopy() EnvoyFleetSpec {
	return EnvoyFleetSpec(*(*PlainSpec)(&s).DeepCopy())
}
