package feature

import (
	"fmt"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// Redirect returns a filter that answers with a redirect. matches are the matches of the filter's rule.
func Redirect(in gatewayv1.HTTPRequestRedirectFilter, matches []gatewayv1.HTTPRouteMatch) (Filter, error) {
	out := Filter{Name: "RequestRedirect", Traits: Answers | DependsOnListener, ExcludedTraits: needsBackend}
	out.Edit = func(r *routev3.Route, at Place) {
		to := redirectTarget(in, at)
		r.Action = envoy.Redirect(to)
		if to.HidePort {
			r.TypedPerFilterConfig[envoy.LocationFilter] = envoy.PlainLocation
		}
	}
	if in.Path != nil {
		out.Traits |= setsPath
	}
	if code := valueOrZero(in.StatusCode); !envoy.RedirectCode(code) {
		return out, fmt.Errorf("status code %d is not supported: use 301, 302, 303, 307 or 308", code)
	}
	return out, checkPathModifier(in.Path, matches)
}

var wellKnownPorts = map[string]int32{"http": 80, "https": 443}

// redirectTarget returns the target of a redirect. It uses the filter's port, or else the default port of the filter's
// scheme, or else the listener's port. It never uses the port in the Host header, which may belong to a proxy in front
// of Envoy. The Location header omits the scheme's default port.
func redirectTarget(f gatewayv1.HTTPRequestRedirectFilter, at Place) envoy.Redirection {
	out := envoy.Redirection{Scheme: valueOrZero(f.Scheme), Host: string(valueOrZero(f.Hostname)),
		Code: valueOrZero(f.StatusCode)}
	scheme, port := at.Scheme, at.Port
	if out.Scheme != "" {
		scheme, port = out.Scheme, wellKnownPorts[out.Scheme]
	}
	if f.Port != nil {
		port = int32(*f.Port)
	}
	isDefault := port != 0 && wellKnownPorts[scheme] == port
	if !isDefault || out.Host == "" {
		out.Port, out.HidePort = uint32(port), isDefault
	}
	if p := f.Path; p != nil {
		if p.Type == gatewayv1.PrefixMatchHTTPPathModifier {
			out.Prefix = envoy.ReplacePrefix(at.Path, valueOrZero(p.ReplacePrefixMatch))
		} else {
			out.Path = new(valueOrZero(p.ReplaceFullPath))
		}
	}
	return out
}
