// SPDX-License-Identifier: Apache-2.0

package pathspelling

import (
	"regexp"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/scan"
)

// RouteName is the name of the Envoy routes that refuse other spellings, and Reason is the text of their answer.
const (
	RouteName = "fleetgate/other-spelling"
	Reason    = "a backend may take this path for a protected one: write it as the route does, or give it its own match"
)

// Refusal returns a marshalled Envoy route that answers 400.
func Refusal(match *routev3.RouteMatch) []byte {
	answer := envoy.DirectResponse(400)
	answer.DirectResponse.Body = &corev3.DataSource{
		Specifier: &corev3.DataSource_InlineString{InlineString: Reason + "\n"}}
	// This cannot fail, because each string is ASCII or comes from a decoded message.
	b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(&routev3.Route{Name: RouteName, Match: match, Action: answer})
	return b
}

// UnboundedExpr matches the targets, with their queries, that may stand for any path. They have a dot segment that
// Envoy has not resolved, or a parameter with an escaped slash, at which only some backends end the parameter.
//
// A virtual host must refuse these first. RE2 would also need a state for each way to read such a parameter.
const UnboundedExpr = `(?i)[^?]*(?:` + separatorExpr + `\.\.?(?:%[01].|%20)*(?:(?:\?|` + separatorExpr + `|` +
	semicolonExpr + `)\C*)?|` + semicolonExpr + `[^/?]*(?:%2f|%5c)\C*)`

// RefuseUnbounded refuses the targets that UnboundedExpr matches.
var RefuseUnbounded = Refusal(&routev3.RouteMatch{PathSpecifier: envoy.PrefixPath("/").PathSpecifier,
	Headers: []*routev3.HeaderMatcher{envoy.HeaderLike(":path", UnboundedExpr)}})

// RefuseLong is the Refusal of the paths that have at least 2,000 bytes. It bounds the cost of the routes after it.
var RefuseLong = Refusal(envoy.RegexPath(`.{1000}.{1000,}`))

// Spellings describes all spellings of the paths of one match, including those that the match takes itself.
type Spellings struct {
	Expr string
	// Choices counts the places at which Expr can read a path in several ways. Each makes the automaton larger, so only
	// expressions without any may be joined by AppendAlternative.
	Choices int
	// Header is a further condition on the request, or nil.
	Header *routev3.HeaderMatcher
}

var (
	// ambiguousSegment matches the start of a segment that ignoredExpr matches too.
	ambiguousSegment = regexp.MustCompile(`/(?:[/.;]|%[0-7])|;`)
	// unusual holds for a path with capitals, escapes or parameters, or with a segment that is empty or ends in a dot.
	unusual = envoy.HeaderLike(":path", `[^?]*(?:[A-Z%;]|[/.]/)\C*|[^?]+[/.](?:\?\C*)?`)
)

// OfPath returns the spellings of an exact path or a prefix. The schema limits these to a size that Envoy accepts.
func OfPath(path string, includeSubpaths bool) Spellings {
	return Spellings{Expr: Expr(path, includeSubpaths), Choices: len(ambiguousSegment.FindAllString(path, -1))}
}

// OfRegex returns the spellings of the paths that a regular expression matches. For a large expression, it returns the
// unusual spellings of a broader expression.
func OfRegex(expr string) (out Spellings) {
	re := scan.Parse(expr)
	if re == nil {
		re = anything // The compiler refuses such an expression.
	}
	if !sizeOf(re).isAffordable() {
		if !hasCapitals(re) {
			out.Header = unusual
		}
		re = widened(re)
	}
	out.Expr, out.Choices = respelled(re), 1+sizeOf(re).choices
	return out
}

// finalWildcard matches a ".*" at the end of an expression. It takes the rest of a path with or without parameters.
var finalWildcard = regexp.MustCompile(`\.\*([)?$]*)$`)

// Disguises returns the conditions under which a regular expression matches a path only because it misreads a
// parameter or an escaped slash, as `.*\.css` does in "/admin/users;.css". It returns nil if that cannot happen.
func Disguises(expr string) []*routev3.HeaderMatcher {
	if head := scan.Parse(finalWildcard.ReplaceAllString(expr, "$1")); head != nil && undisguised(head) == "" {
		return nil
	}
	out := []*routev3.HeaderMatcher{envoy.HeaderLike(":path", `(?i)[^?]*(?:;|%2f|%5c)\C*`)}
	if re := scan.Parse(expr); re != nil && sizeOf(re).isAffordable() {
		expr = undisguised(re)
		if expr == "" {
			return nil
		}
		out = append(out, envoy.HeaderLike(":path", expr))
		out[1].InvertMatch = true
	}
	return out
}
