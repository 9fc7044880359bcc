package envoy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
)

// ResponseHeaders returns the headers that CORSFilter would add to a response. They are for redirects and direct
// responses, which that filter skips. Unless the request's origin is allowed, each header is empty, and Envoy omits it.
func (c CrossOrigin) ResponseHeaders() (out []*corev3.HeaderValueOption) {
	const sent = "request.headers['origin']"
	var tests []string
	for _, o := range c.Origins {
		tests = append(tests, originCondition(sent, normalOrigin(o)))
	}
	for some := range slices.Chunk(tests, 16) { // Envoy limits the length of a header's value.
		out = append(out, c.responseHeadersIf(sent, some)...)
	}
	return out
}

func (c CrossOrigin) responseHeadersIf(originExpr string, tests []string) (out []*corev3.HeaderValueOption) {
	allowed := "'origin' in request.headers && (" + strings.Join(tests, " || ") + ")"
	add := func(name, value string) {
		value = fmt.Sprintf("%%CEL(%s ? %s : '')%%", allowed, value)
		out = append(out, &corev3.HeaderValueOption{AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
			Header: &corev3.HeaderValue{Key: name, Value: value}})
	}
	add("access-control-allow-origin", originExpr)
	if c.Credentials {
		add("access-control-allow-credentials", "'true'")
	}
	if exposed := c.exposed(); len(exposed) > 0 {
		add("access-control-expose-headers", celString(strings.Join(exposed, ",")))
	}
	return out
}

// originCondition returns a CEL condition that compares the request's Origin header with an allowed origin, which may
// have a wildcard. It accepts the same values as the matcher that origin() builds, but avoids that matcher's regular
// expression, because Envoy allows only small ones in CEL.
func originCondition(originExpr, allowed string) string {
	before, after, wild := strings.Cut(allowed, "*")
	switch {
	case !wild:
		return originExpr + " == " + celString(allowed)
	case allowed == "*":
		return "true"
	}
	test := fmt.Sprintf("%[1]s.startsWith(%[2]s) && %[1]s.endsWith(%[3]s)", originExpr, celString(before),
		celString(after))
	if after == "" { // The wildcard must not match a port.
		test += " && !" + originExpr + ".matches(':[0-9]')"
	}
	return test
}

// celString returns a CEL string literal. It escapes percent signs, which would end the command in Envoy's format
// string.
func celString(text string) string { return strings.ReplaceAll(strconv.Quote(text), "%", `\x25`) }
