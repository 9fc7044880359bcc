package record

import (
	"errors"
	"reflect"

	"github.com/fleetgate/fleetgate/translate/format"
)

// ErrNewer means that a record has a field or refers to a kind that this build does not know. No part of such a record
// may be served: the unknown part may be the one that restricts access.
var ErrNewer = errors.New("it was written by a newer version of Fleetgate")

// Known reports whether this build knows the kind.
func (k Kind) Known() bool { return newValue(k) != nil }

// Needs returns the format level that a reader needs to understand a payload. It decodes the payload only if the record
// kind has fields of several levels.
func Needs(kind Kind, payload []byte) int {
	v := newValue(kind)
	if v == nil || format.Highest(reflect.TypeOf(v)) == format.Oldest {
		return format.Oldest
	}
	if errors.Is(UnmarshalWhole(payload, v), ErrNewer) {
		return format.Newest + 1
	}
	return format.Needs(v)
}

// ObjectIn returns the object that a payload was compiled from. For an invalid payload, and for kinds that do not store
// their object, it returns the zero Object, which equals no real object.
func ObjectIn(payload []byte) Object {
	var v struct{ Object Object }
	_ = Unmarshal(payload, &v)
	return v.Object
}
