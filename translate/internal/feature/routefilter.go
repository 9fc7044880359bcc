package feature

import (
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// Extension is a RouteFilter, with what it needs to know about the route that names it.
type Extension struct {
	Spec    *v1alpha1.RouteFilterSpec
	Objects Objects
	GRPC    bool
	// CheckRegex returns an error if an expression is invalid or too expensive for Envoy.
	CheckRegex func(string) error
}

// RegexRewrite returns the filter of the member regexRewrite, and its text for people.
func (e Extension) RegexRewrite() (Filter, string, error) {
	in := e.Spec.RegexRewrite
	out, err := rewriteByRegex(in, e.CheckRegex)
	return out, fmt.Sprintf("%q to %q", in.Pattern, in.Replacement), err
}

// DirectResponse returns the filter of the member directResponse, and its text for people.
func (e Extension) DirectResponse() (Filter, string, error) {
	out, err := respond(e.Spec.DirectResponse, e.Objects, e.GRPC)
	return out, fmt.Sprint(e.Spec.DirectResponse.Status), err
}

// CORS returns the filter of the member cors, and its text for people.
func (e Extension) CORS() (Filter, string, error) {
	var exposed []string
	if e.GRPC {
		exposed = GRPCWebHeaders
	}
	out, err := CORS(e.Spec.CORS, exposed...)
	out.Excludes = AnswersPreflights
	return out, strings.Join(plainStrings(e.Spec.CORS.AllowOrigins), ", "), err
}
