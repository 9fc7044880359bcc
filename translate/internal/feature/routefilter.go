package feature

import (
	"fmt"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// RouteFilterCompiler is a RouteFilter that a route names in an ExtensionRef, together with what is needed to compile
// it for that route.
type RouteFilterCompiler struct {
	Spec    *v1alpha1.RouteFilterSpec
	Objects ObjectResolver
	GRPC    bool
	// CheckRegex returns an error if an expression is invalid or too expensive for Envoy.
	CheckRegex func(string) error
	// ResolveProcessor resolves the backend of an external processor.
	ResolveProcessor func(gatewayv1.BackendObjectReference) (Server, error)
}

// RegexRewrite compiles the regexRewrite field. It returns the filter and a human-readable description.
func (e RouteFilterCompiler) RegexRewrite() (Filter, string, error) {
	in := e.Spec.RegexRewrite
	out, err := regexRewriteFilter(in, e.CheckRegex)
	return out, fmt.Sprintf("%q to %q", in.Pattern, in.Replacement), err
}

// DirectResponse compiles the directResponse field. It returns the filter and a human-readable description.
func (e RouteFilterCompiler) DirectResponse() (Filter, string, error) {
	out, err := directResponseFilter(e.Spec.DirectResponse, e.Objects, e.GRPC)
	return out, fmt.Sprint(e.Spec.DirectResponse.Status), err
}

// CORS compiles the cors field. It returns the filter and a human-readable description.
func (e RouteFilterCompiler) CORS() (Filter, string, error) {
	var exposed []string
	if e.GRPC {
		exposed = GRPCWebHeaders
	}
	out, err := CORS(e.Spec.CORS, exposed...)
	out.ExcludedTraits = AnswersPreflights
	return out, strings.Join(toStrings(e.Spec.CORS.AllowOrigins), ", "), err
}
