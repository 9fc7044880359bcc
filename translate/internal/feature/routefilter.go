package feature

import (
	"errors"
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Extension is a RouteFilter, with what it needs to know about the route that names it.
type Extension struct {
	Spec    *v1alpha1.RouteFilterSpec
	Objects Objects
	GRPC    bool
	// CheckRegex returns an error if an expression is invalid or too expensive for Envoy.
	CheckRegex func(string) error
}

// Compile returns the filter without its name, and its setting for people. An error begins with the name of a field.
func (e Extension) Compile() (out Filter, s record.Setting, err error) {
	switch spec := e.Spec; {
	case spec.RegexRewrite != nil:
		s = record.Setting{Field: "regexRewrite",
			Value: fmt.Sprintf("%q to %q", spec.RegexRewrite.Pattern, spec.RegexRewrite.Replacement)}
		out, err = rewriteByRegex(spec.RegexRewrite, e.CheckRegex)
	case spec.DirectResponse != nil:
		s = record.Setting{Field: "directResponse", Value: fmt.Sprint(spec.DirectResponse.Status)}
		out, err = respond(spec.DirectResponse, e.Objects, e.GRPC)
	case spec.CORS != nil:
		s = record.Setting{Field: "cors", Value: strings.Join(plainStrings(spec.CORS.AllowOrigins), ", ")}
		var exposed []string
		if e.GRPC {
			exposed = GRPCWebHeaders
		}
		out, err = CORS(spec.CORS, exposed...)
		out.Excludes = AnswersPreflights
	default:
		return out, s, errors.New("spec is empty: set regexRewrite, directResponse or cors")
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", s.Field, err)
	}
	return out, s, err
}
