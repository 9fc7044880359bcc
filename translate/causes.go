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

// The compiler gives problems their codes and causes at every format level. atLevel removes them again from the records
// of a group that is below format.Causes.

// blame returns a problem whose cause is an object that the unit has read: either the object is missing, or the unit
// cannot use it.
func (v *view) blame(p record.Problem, cause record.Cause) record.Problem {
	if v.read(input{cause.Kind, cause.Namespace, cause.Name}) == nil {
		cause.Part = ""
		return p.CausedBy(record.CodeReferentNotFound, cause)
	}
	return p.CausedBy(record.CodeReferentInvalid, cause)
}

// Findings with the same cause are listed as one, so a problem that only one use of an object has names that use in the
// part of its cause. These names are stored: never change one.
var useParts = map[backendref.Use]string{backendref.UseHTTP: "HTTP", backendref.UseGRPC: "gRPC",
	backendref.UseTCP: "TCP", backendref.UseUDP: "UDP", backendref.UseMirror: "RequestMirror",
	backendref.UseExternalAuth: "ExternalAuth", backendref.UseForwardAuth: "forward"}

// portPart returns the part of a cause for one use of a port.
func portPart(port int32, use backendref.Use) string { return fmt.Sprint(port, "/", useParts[use]) }

// authoritiesCause returns an object as the cause of a problem with its CA certificates.
func authoritiesCause(kind, namespace, name string) record.Cause {
	cause := record.Cause{Kind: kind, Namespace: namespace, Name: name}
	if kind != kindTrustBundle {
		cause.Part = "ca.crt"
	}
	return cause
}

// causedError is an error that another object causes.
type causedError struct {
	error
	code  string
	cause record.Cause
}

// withCauseOf returns a problem with the code and the cause of an error, if the error has any.
func withCauseOf(p record.Problem, err error) record.Problem {
	if u, ok := errors.AsType[*feature.Unresolved](err); ok {
		return p.CausedBy(u.Code, u.Cause)
	}
	if c, ok := errors.AsType[causedError](err); ok {
		return p.CausedBy(c.code, c.cause)
	}
	return p
}

// withoutCauses returns the value of a record without the fields of problems that format.Causes has added. It clears
// them in place in the lists and pointers of the value, which belong to the unit.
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
