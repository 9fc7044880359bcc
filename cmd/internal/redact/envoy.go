// SPDX-License-Identifier: Apache-2.0

package redact

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Resource returns an Envoy resource as JSON, and nil for a secret. It removes all inline data, and the values of
// headers and query parameters that are set or matched, except for plainHeaders.
func Resource(r resource.Resource) (json.RawMessage, error) {
	if r.Type == resource.Secret || r.Sealed {
		return nil, nil
	}
	m, err := hidden(resource.URLs[r.Type], slices.Concat(r.Bytes...), false)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", r.Name, err)
	}
	text, err := protojson.Marshal(m)
	return Text(text), err
}

// plainHeaders are those whose values say how a request is routed, and never who sends it.
var plainHeaders = []string{":authority", ":method", ":scheme", ":status", "host", "content-type", "connection",
	"upgrade", "alt-svc", "cache-control", "strict-transport-security", "x-forwarded-proto", "x-forwarded-port"}

// hidden decodes a message, and removes what may be secret. A type that is unknown is an error.
func hidden(url string, b []byte, all bool) (proto.Message, error) {
	typ, err := protoregistry.GlobalTypes.FindMessageByURL(url)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", url, err)
	}
	m := typ.New()
	if err := proto.Unmarshal(b, m.Interface()); err != nil {
		return nil, err
	}
	return m.Interface(), hide(m, all)
}

// hide removes what may be secret from a message. With all, that is every text in it.
func hide(m protoreflect.Message, all bool) (err error) {
	if packed, ok := m.Interface().(*anypb.Any); ok {
		return hidePacked(packed, all)
	}
	name, secret := carriesValue(m)
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		err = hideField(m, f, v, all || secret && f.Name() != name || strings.HasPrefix(string(f.Name()), "inline_"))
		return err == nil
	})
	return err
}

// hidePacked is like hide, for an Any. An empty one enables a filter as it is. One that cannot be read is removed
// whole, so that the rest of its resource can still be shown.
func hidePacked(packed *anypb.Any, all bool) (err error) {
	if packed.TypeUrl == "" && len(packed.Value) == 0 {
		return nil
	}
	inner, err := hidden(packed.TypeUrl, packed.Value, all)
	if err != nil {
		return packed.MarshalFrom(wrapperspb.String(Mark + " unreadable " + packed.TypeUrl))
	}
	packed.Value, err = proto.Marshal(inner)
	return err
}

// carriesValue reports whether a message has the value of a header or of a query parameter that may be secret, and
// which of its fields is the name.
func carriesValue(m protoreflect.Message) (name protoreflect.Name, secret bool) {
	switch m.Descriptor().Name() {
	case "HeaderValue":
		name = "key"
	case "HeaderMatcher":
		name = "name"
	case "QueryParameterMatcher", "CookieMatcher":
		return "name", true
	case "KeyValuePair", "QueryParameter":
		return "key", true
	default:
		return "", false
	}
	f := m.Descriptor().Fields().ByName(name)
	return name, f == nil || !slices.Contains(plainHeaders, strings.ToLower(m.Get(f).String()))
}

func hideField(m protoreflect.Message, f protoreflect.FieldDescriptor, v protoreflect.Value, all bool) (err error) {
	switch {
	case f.IsMap() && f.MapValue().Message() != nil:
		v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
			err = hide(v.Message(), all)
			return err == nil
		})
	case f.IsList() && f.Message() != nil:
		for i := 0; i < v.List().Len() && err == nil; i++ {
			err = hide(v.List().Get(i).Message(), all)
		}
	case f.Message() != nil && !f.IsMap():
		err = hide(v.Message(), all)
	case !all:
	case f.IsList() || f.IsMap():
		m.Clear(f)
	case f.Kind() == protoreflect.StringKind:
		m.Set(f, protoreflect.ValueOfString(Mark))
	case f.Kind() == protoreflect.BytesKind:
		m.Set(f, protoreflect.ValueOfBytes([]byte(Mark)))
	}
	return err
}
