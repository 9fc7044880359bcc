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

// Resource returns an Envoy resource as JSON, or nil if the resource is a secret or is encrypted. It redacts every
// field whose name begins with "inline_". It also redacts the values of headers and query parameters that the resource
// sets or matches, except for the headers in nonSecretHeaders.
func Resource(r resource.Resource) (json.RawMessage, error) {
	if r.Type == resource.Secret || r.Sealed {
		return nil, nil
	}
	m, err := decodeAndRedact(resource.URLs[r.Type], slices.Concat(r.Bytes...), false)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", r.Name, err)
	}
	text, err := protojson.Marshal(m)
	return Text(text), err
}

// nonSecretHeaders lists the headers whose values describe how a request is routed, and never identify the sender.
var nonSecretHeaders = []string{":authority", ":method", ":scheme", ":status", "host", "content-type", "connection",
	"upgrade", "alt-svc", "cache-control", "strict-transport-security", "x-forwarded-proto", "x-forwarded-port"}

// decodeAndRedact decodes a message and removes everything that may be secret. It returns an error for an unknown
// message type.
func decodeAndRedact(url string, b []byte, redactAll bool) (proto.Message, error) {
	typ, err := protoregistry.GlobalTypes.FindMessageByURL(url)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", url, err)
	}
	m := typ.New()
	if err := proto.Unmarshal(b, m.Interface()); err != nil {
		return nil, err
	}
	return m.Interface(), redactMessage(m, redactAll)
}

// redactMessage removes everything that may be secret from a message. If redactAll is set, it redacts every string and
// bytes field.
func redactMessage(m protoreflect.Message, redactAll bool) (err error) {
	if packed, ok := m.Interface().(*anypb.Any); ok {
		return redactAny(packed, redactAll)
	}
	name, secret := hasSecretValue(m)
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		err = redactField(m, f, v, redactAll || secret && f.Name() != name ||
			strings.HasPrefix(string(f.Name()), "inline_"))
		return err == nil
	})
	return err
}

// redactAny is like redactMessage, for an Any. An empty Any is left unchanged, because its only purpose is to enable a
// filter. An Any that cannot be decoded is replaced with a placeholder, so that the rest of the resource can still be
// shown.
func redactAny(packed *anypb.Any, redactAll bool) (err error) {
	if packed.TypeUrl == "" && len(packed.Value) == 0 {
		return nil
	}
	inner, err := decodeAndRedact(packed.TypeUrl, packed.Value, redactAll)
	if err != nil {
		return packed.MarshalFrom(wrapperspb.String(Placeholder + " unreadable " + packed.TypeUrl))
	}
	packed.Value, err = proto.Marshal(inner)
	return err
}

// hasSecretValue reports whether a message holds a header or query parameter whose value may be secret. It also returns
// the field that holds the name of the header or parameter.
func hasSecretValue(m protoreflect.Message) (name protoreflect.Name, secret bool) {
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
	return name, f == nil || !slices.Contains(nonSecretHeaders, strings.ToLower(m.Get(f).String()))
}

func redactField(m protoreflect.Message, f protoreflect.FieldDescriptor, v protoreflect.Value,
	redactAll bool) (err error) {
	switch {
	case f.IsMap() && f.MapValue().Message() != nil:
		v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
			err = redactMessage(v.Message(), redactAll)
			return err == nil
		})
	case f.IsList() && f.Message() != nil:
		for i := 0; i < v.List().Len() && err == nil; i++ {
			err = redactMessage(v.List().Get(i).Message(), redactAll)
		}
	case f.Message() != nil && !f.IsMap():
		err = redactMessage(v.Message(), redactAll)
	case !redactAll:
	case f.IsList() || f.IsMap():
		m.Clear(f)
	case f.Kind() == protoreflect.StringKind:
		m.Set(f, protoreflect.ValueOfString(Placeholder))
	case f.Kind() == protoreflect.BytesKind:
		m.Set(f, protoreflect.ValueOfBytes([]byte(Placeholder)))
	}
	return err
}
