package event

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
)

// An API server accepts values that the Go types cannot hold, such as an integer beyond int32. It also accepts
// quantities whose arithmetic takes hours, such as 1e-999999999. So users' objects must be converted to typed values
// only through Decode.

// maxQuantityLength is the maximum length, in bytes of JSON, of a resource.Quantity that Decode accepts.
const maxQuantityLength = 128

// hugeExponentRE matches an exponent of four digits or more. The cost of a quantity grows with the value of its
// exponent.
var hugeExponentRE = regexp.MustCompile(`[eE][+-]?0*[1-9][0-9]{3}`)

var decodeOptions = jsonv2.JoinOptions(json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false),
	jsonv2.WithUnmarshalers(jsonv2.UnmarshalFunc(func(text []byte, q *resource.Quantity) error {
		if len(text) > maxQuantityLength || hugeExponentRE.Match(text) {
			return resource.ErrNumeric
		}
		return q.UnmarshalJSON(text)
	})))

// A FieldError is the error that Decode returns for a value that its field cannot hold. It does not quote the value,
// which may be secret.
type FieldError struct {
	Field string // such as spec.rules[0].filters[1].cors.maxAge
	Want  string // what the field can hold, such as "a string"
}

// Error implements error.
func (e *FieldError) Error() string {
	return fmt.Sprintf("the value of %s is not %s", e.Field, e.Want)
}

// Decode decodes the JSON of an object, of a part of an object, or of a list of objects. It takes time proportional to
// the size of the input, and ignores unknown fields. After an error, the destination may be partly filled.
func Decode(text []byte, into any) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("decoding panicked, which is a bug: %v", p)
		}
	}()
	err = jsonv2.Unmarshal(text, into, decodeOptions)
	wrong, ok := errors.AsType[*jsonv2.SemanticError](err)
	if !ok || wrong.GoType == nil || wrong.JSONPointer == "" {
		return err
	}
	var field strings.Builder
	for part := range wrong.JSONPointer.Tokens() {
		if _, err := strconv.Atoi(part); err == nil {
			field.WriteString("[" + part + "]")
		} else {
			field.WriteString("." + part)
		}
	}
	return &FieldError{strings.TrimPrefix(field.String(), "."), describeType(wrong.GoType)}
}

// describeType describes in words the values that a type can hold.
func describeType(t reflect.Type) string {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch zero := reflect.Zero(t); {
	case t == reflect.TypeFor[resource.Quantity]():
		return "a quantity of a usual size, such as 10Mi"
	case reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
		return "a valid " + t.Name()
	case zero.CanInt():
		return fmt.Sprintf("an integer of at most %d", uint64(1)<<(t.Bits()-1)-1)
	case zero.CanUint():
		return fmt.Sprintf("an integer from 0 to %d", ^uint64(0)>>(64-t.Bits()))
	case t.Kind() == reflect.Struct || t.Kind() == reflect.Map:
		return "an object"
	case t.Kind() == reflect.Slice:
		return "a list"
	}
	return "a " + t.Kind().String()
}

// AnnotationUnreadable marks an object as a placeholder. An event source delivers a placeholder instead of a real
// object that Decode cannot decode, or whose newer fields an outdated CRD hides. A placeholder has only the real
// object's metadata and status, and for a policy its targets. The annotation's value says what is wrong, and what to
// do.
const AnnotationUnreadable = "fleetgate.io/unreadable"

// Unreadable returns why the object of an event is only a placeholder, or "" if it is the real object.
func (e Event) Unreadable() string {
	switch {
	case e.Object != nil:
		return e.Object.GetAnnotations()[AnnotationUnreadable]
	case e.Packed != nil && e.Packed.form != nil:
		return e.Packed.form.unreadable
	}
	return ""
}
