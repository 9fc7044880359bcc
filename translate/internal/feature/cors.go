package feature

import (
	"fmt"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/responseheaders"
)

// CORS returns a filter that answers preflight requests and tells browsers which origins may read responses. exposed
// lists additional response headers that scripts may read.
func CORS(in *gatewayv1.HTTPCORSFilter, exposed ...string) (Filter, error) {
	if in.MaxAge < 0 {
		return Filter{}, fmt.Errorf("maxAge %d is not valid: write a number of seconds above 0", in.MaxAge)
	}
	policy := envoy.CrossOrigin{
		Origins:     toStrings(in.AllowOrigins),
		Methods:     toStrings(in.AllowMethods),
		Headers:     toStrings(in.AllowHeaders),
		Expose:      append(toStrings(in.ExposeHeaders), exposed...),
		Credentials: valueOrZero(in.AllowCredentials),
		MaxAge:      in.MaxAge,
	}
	config, err := envoy.CORS(policy)
	return Filter{Name: "CORS", Traits: AnswersPreflights, Edit: func(r *routev3.Route, at Place) {
		if at.OwnAnswer {
			addMissingHeaders(r, policy.ResponseHeaders())
		} else {
			r.TypedPerFilterConfig[envoy.CORSFilter] = config
			r.ResponseHeadersToRemove = slices.Concat(r.ResponseHeadersToRemove, responseheaders.OfCORS)
		}
	}}, err
}

// addMissingHeaders adds response headers to a route, except for the headers that the route already sets.
func addMissingHeaders(r *routev3.Route, headers []*corev3.HeaderValueOption) {
	r.ResponseHeadersToAdd = slices.Concat(r.ResponseHeadersToAdd, slices.DeleteFunc(headers,
		func(h *corev3.HeaderValueOption) bool {
			return slices.ContainsFunc(r.ResponseHeadersToAdd, func(own *corev3.HeaderValueOption) bool {
				return strings.EqualFold(own.Header.Key, h.Header.Key)
			})
		}))
}

func toStrings[T ~string](in []T) []string {
	out := make([]string, 0, len(in))
	for _, s := range in {
		out = append(out, string(s))
	}
	return out
}
