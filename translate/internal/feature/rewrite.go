package feature

import (
	"fmt"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// Rewrite returns a filter that changes the host or path of requests to a backend. matches are the matches of the
// filter's rule.
func Rewrite(in *gatewayv1.HTTPURLRewriteFilter, matches []gatewayv1.HTTPRouteMatch) (Filter, error) {
	out := Filter{Name: "URLRewrite", Traits: needsBackend, Edit: func(r *routev3.Route, at Place) {
		a := r.GetRoute()
		if a == nil {
			return
		}
		if in.Hostname != nil {
			a.HostRewriteSpecifier = &routev3.RouteAction_HostRewriteLiteral{HostRewriteLiteral: string(*in.Hostname)}
		}
		switch p := in.Path; {
		case p == nil:
		case p.Type == gatewayv1.PrefixMatchHTTPPathModifier:
			a.RegexRewrite = envoy.ReplacePrefix(at.Path, valueOrZero(p.ReplacePrefixMatch))
		default:
			a.RegexRewrite = envoy.ReplacePath(valueOrZero(p.ReplaceFullPath))
		}
	}}
	if in.Path != nil {
		out.Traits |= setsPath
	}
	return out, checkPathModifier(in.Path, matches)
}

// checkPathModifier rejects a path modifier that cannot work. A prefix can be replaced only if all matches are prefix
// matches. The new path must not have a query, because Envoy appends the request's own query after a second "?".
func checkPathModifier(m *gatewayv1.HTTPPathModifier, matches []gatewayv1.HTTPRouteMatch) error {
	if m == nil {
		return nil
	}
	for _, path := range []string{valueOrZero(m.ReplaceFullPath), valueOrZero(m.ReplacePrefixMatch)} {
		if strings.ContainsAny(path, "?#") {
			return fmt.Errorf("path %q has a query or a fragment: remove it, requests keep their own", path)
		}
	}
	switch m.Type {
	case gatewayv1.FullPathHTTPPathModifier:
		return nil
	case gatewayv1.PrefixMatchHTTPPathModifier:
		if i := slices.IndexFunc(matches, isNonPrefixMatch); i >= 0 {
			return fmt.Errorf(
				"replacePrefixMatch needs matches of type PathPrefix: change match %d, or use replaceFullPath", i)
		}
		return nil
	}
	return fmt.Errorf("path modifier %s is not supported: use ReplaceFullPath or ReplacePrefixMatch", m.Type)
}

func isNonPrefixMatch(m gatewayv1.HTTPRouteMatch) bool {
	return m.Path != nil && m.Path.Type != nil && *m.Path.Type != gatewayv1.PathMatchPathPrefix
}
