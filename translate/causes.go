// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The compiler always sets the codes and causes of problems. If the group's format level is below format.Causes,
// atLevel removes them from the records again.

// blame returns the problem with its cause set to the given object, which the current compilation must already have
// read. It sets the problem's code to say whether that object is missing or invalid.
func (v *view) blame(p record.Problem, cause record.Cause) record.Problem {
	if v.read(input{cause.Kind, cause.Namespace, cause.Name}) == nil {
		cause.Part = ""
		return p.CausedBy(record.CodeReferentNotFound, cause)
	}
	return p.CausedBy(record.CodeReferentInvalid, cause)
}

// useParts maps each way of using a backend, such as for HTTP or as a mirror, to a value for record.Cause.Part. Reports
// group the problems that have the same cause, so the value keeps apart the problems of different uses of one object.
// These values are stored in records: never change them.
var useParts = map[backendref.Use]string{backendref.UseHTTP: "HTTP", backendref.UseGRPC: "gRPC",
	backendref.UseTCP: "TCP", backendref.UseUDP: "UDP", backendref.UseMirror: "RequestMirror",
	backendref.UseExternalAuth: "ExternalAuth", backendref.UseForwardAuth: "forward"}

// portPart returns the record.Cause.Part for one use of a port.
func portPart(port int32, use backendref.Use) string { return fmt.Sprint(port, "/", useParts[use]) }

// authoritiesCause returns the cause for a problem with the CA certificates in an object.
func authoritiesCause(kind, namespace, name string) record.Cause {
	cause := record.Cause{Kind: kind, Namespace: namespace, Name: name}
	if kind != kindTrustBundle {
		cause.Part = "ca.crt"
	}
	return cause
}

// causedError is an error with the problem code and the Kubernetes object that caused it.
type causedError struct {
	error
	code  string
	cause record.Cause
}

// withCauseOf returns p with the code and the cause of err, if err has them.
func withCauseOf(p record.Problem, err error) record.Problem {
	if u, ok := errors.AsType[*feature.UnresolvedError](err); ok {
		return p.CausedBy(u.Code, u.Cause)
	}
	if c, ok := errors.AsType[causedError](err); ok {
		return p.CausedBy(c.code, c.cause)
	}
	return p
}

// withoutCauses returns a record's value without the problem fields that format.Causes introduced. It modifies what the
// value's slices, maps and pointers refer to. That is safe because the value was just compiled and is not shared.
func withoutCauses(value any) any {
	if value == nil {
		return nil
	}
	out := reflect.New(reflect.TypeOf(value)).Elem()
	out.Set(reflect.ValueOf(value))
	clearCauses(out)
	return out.Interface()
}

func clearCauses(v reflect.Value) {
	if format.Highest(v.Type()) < format.Causes {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			clearCauses(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			clearCauses(v.Index(i))
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			v.SetMapIndex(key, reflect.ValueOf(withoutCauses(element.Interface())))
		}
	case reflect.Struct:
		if p, ok := v.Addr().Interface().(*record.Problem); ok {
			p.Code, p.Cause, p.Field = "", record.Cause{}, ""
			return
		}
		for field, value := range v.Fields() {
			if field.IsExported() {
				clearCauses(value)
			}
		}
	}
}
