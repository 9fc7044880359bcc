package feature

import (
	"cmp"
	"errors"
	"fmt"
	"mime"
	"strings"
	"unicode"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// MaxContentSize is the size limit in bytes for the body of a direct response, and for all error pages of a policy
// together. It is small because each Envoy route holds a copy of the content, which is sent again whenever any route in
// the same RouteConfiguration changes.
const MaxContentSize = 32 << 10

// responseContent is a response body with its content type. Envoy sends the body verbatim: "%" has no special meaning.
type responseContent struct {
	body        []byte
	contentType *corev3.HeaderValueOption
}

func (c responseContent) dataSource() *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_InlineBytes{InlineBytes: c.body}}
}

// readContent reads a response body from the spec or from a ConfigMap. Its errors begin with the name of a field.
func readContent(in v1alpha1.Content, defaultContentType string, objects ObjectResolver) (out responseContent,
	err error) {
	kind := cmp.Or(in.ContentType, defaultContentType)
	if name, _, err := mime.ParseMediaType(kind); err != nil || !strings.Contains(name, "/") ||
		strings.ContainsFunc(kind, unicode.IsControl) {
		return out, fmt.Errorf("contentType %q is not valid: write it like %s", kind, defaultContentType)
	}
	out.contentType = envoy.SetHeader("content-type", kind)
	field := "body"
	switch {
	case in.ConfigMapRef == nil:
		out.body = []byte(valueOrZero(in.Body))
	case in.Body != nil:
		return out, errors.New("body and configMapRef are both set: remove one")
	default:
		field = "configMapRef"
		if out.body, err = ReadValue(objects, "ConfigMap", *in.ConfigMapRef); err != nil {
			return out, fmt.Errorf("%s: %w", field, err)
		}
	}
	if len(out.body) > MaxContentSize {
		return out, fmt.Errorf("%s has %d bytes, the limit is %d: shorten it", field, len(out.body), MaxContentSize)
	}
	return out, nil
}
