package translate

import (
	"fmt"
	"strings"
	"unicode/utf8"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// checkMatch returns an error if Envoy cannot express a match.
func checkMatch(m *gatewayv1.HTTPRouteMatch, regexes *regexBudget) error {
	if m.Path != nil {
		if err := regexes.checkPath(*pathType(m), pathValue(m)); err != nil {
			return err
		}
	}
	for _, h := range m.Headers {
		if err := regexes.checkValue("header "+string(h.Name), string(value(h.Type)), h.Value); err != nil {
			return err
		}
		if strings.HasPrefix(string(h.Name), ":") {
			return fmt.Errorf("header %s is a pseudo-header: match on path, method or hostname instead", h.Name)
		}
	}
	for _, q := range m.QueryParams {
		if err := regexes.checkValue("query parameter "+string(q.Name), string(value(q.Type)), q.Value); err != nil {
			return err
		}
		if value(q.Type) == gatewayv1.QueryParamMatchRegularExpression {
			continue
		}
		// Envoy needs a regular expression for many exact values.
		expr := envoy.QueryIs("", q.Value).GetStringMatch().GetSafeRegex().GetRegex()
		if err := regexes.spend(3 * len(expr)); err != nil {
			return err
		}
	}
	return nil
}

func (b *regexBudget) checkPath(kind gatewayv1.PathMatchType, path string) error {
	switch kind {
	case gatewayv1.PathMatchRegularExpression:
		if err := b.check(path); err != nil {
			return fmt.Errorf("path: %w", err)
		}
	case gatewayv1.PathMatchExact, gatewayv1.PathMatchPathPrefix:
		if !strings.HasPrefix(path, "/") || strings.ContainsAny(path, "?#") {
			return fmt.Errorf("path %q is not valid: begin it with a slash and omit the query", path)
		}
	default:
		return fmt.Errorf("path type %s is not supported: use Exact, PathPrefix or RegularExpression", kind)
	}
	return nil
}

func (b *regexBudget) checkValue(what, kind, value string) error {
	switch kind {
	case "", "Exact":
		return nil
	case "RegularExpression":
		if err := b.checkSecret(value); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		return nil
	}
	return fmt.Errorf("%s: match type %s is not supported: use Exact or RegularExpression", what, kind)
}

// pathType and pathValue apply the defaults of the API: a PathPrefix match of "/".
func pathType(m *gatewayv1.HTTPRouteMatch) *gatewayv1.PathMatchType {
	if m.Path == nil || m.Path.Type == nil {
		prefix := gatewayv1.PathMatchPathPrefix
		return &prefix
	}
	return m.Path.Type
}

func pathValue(m *gatewayv1.HTTPRouteMatch) string {
	if m.Path == nil || m.Path.Value == nil || *m.Path.Value == "" {
		return "/"
	}
	if *pathType(m) == gatewayv1.PathMatchRegularExpression {
		return *m.Path.Value
	}
	return envoy.Unescape(*m.Path.Value)
}

// routeMatch returns the Envoy match for a match that passed checkMatch. If a header or query parameter occurs several
// times, only the first entry counts.
func routeMatch(m *gatewayv1.HTTPRouteMatch, grpc bool) *routev3.RouteMatch {
	var out *routev3.RouteMatch
	switch *pathType(m) {
	case gatewayv1.PathMatchExact:
		out = envoy.ExactPath(pathValue(m))
	case gatewayv1.PathMatchRegularExpression:
		out = envoy.RegexPath(pathValue(m))
	default:
		out = envoy.PrefixPath(pathValue(m))
	}
	if m.Method != nil {
		out.Headers = append(out.Headers, envoy.MethodIs(string(*m.Method)))
	}
	for _, h := range firstHeaders(m.Headers) {
		if value(h.Type) == gatewayv1.HeaderMatchRegularExpression {
			out.Headers = append(out.Headers, envoy.HeaderLike(string(h.Name), h.Value))
		} else {
			out.Headers = append(out.Headers, envoy.HeaderIs(string(h.Name), h.Value))
		}
	}
	for _, q := range firstQueries(m.QueryParams) {
		if value(q.Type) == gatewayv1.QueryParamMatchRegularExpression {
			out.QueryParameters = append(out.QueryParameters, envoy.QueryLike(string(q.Name), q.Value))
		} else {
			out.QueryParameters = append(out.QueryParameters, envoy.QueryIs(string(q.Name), q.Value))
		}
	}
	if grpc {
		out.Grpc = &routev3.RouteMatch_GrpcRouteMatchOptions{}
	}
	return out
}

// excludesPreflights reports whether a match excludes the CORS preflights of its own requests. A preflight is an
// OPTIONS request without the headers of the actual request.
func excludesPreflights(m *gatewayv1.HTTPRouteMatch) bool {
	return len(m.Headers) > 0 || m.Method != nil && *m.Method != gatewayv1.HTTPMethodOptions
}

// preflightMatch returns an Envoy match for the CORS preflights of the requests that m matches.
func preflightMatch(m *gatewayv1.HTTPRouteMatch) *routev3.RouteMatch {
	plain := *m
	plain.Method, plain.Headers = nil, nil
	out := routeMatch(&plain, false)
	out.Headers = []*routev3.HeaderMatcher{envoy.MethodIs("OPTIONS"), hasValue("origin")}
	if m.Method != nil {
		out.Headers = append(out.Headers, envoy.HeaderIs("access-control-request-method", string(*m.Method)))
	} else {
		out.Headers = append(out.Headers, hasValue("access-control-request-method"))
	}
	return out
}

// hasValue matches a header that is not empty. The CORS filter treats an empty header as absent, and forwards the
// request.
func hasValue(header string) *routev3.HeaderMatcher {
	out := envoy.HeaderIs(header, "")
	out.InvertMatch = true
	return out
}

func firstHeaders(in []gatewayv1.HTTPHeaderMatch) []gatewayv1.HTTPHeaderMatch {
	return firstByName(in, func(h gatewayv1.HTTPHeaderMatch) string { return strings.ToLower(string(h.Name)) })
}

// firstChanges returns the first change of each header; the API ignores the others (HTTPHeader.name).
func firstChanges(in []gatewayv1.HTTPHeader) []gatewayv1.HTTPHeader {
	return firstByName(in, func(h gatewayv1.HTTPHeader) string { return strings.ToLower(string(h.Name)) })
}

func firstQueries(in []gatewayv1.HTTPQueryParamMatch) []gatewayv1.HTTPQueryParamMatch {
	return firstByName(in, func(q gatewayv1.HTTPQueryParamMatch) string { return string(q.Name) })
}

func firstByName[T any](in []T, name func(T) string) []T {
	seen := map[string]bool{}
	var out []T
	for _, x := range in {
		if n := name(x); !seen[n] {
			seen[n] = true
			out = append(out, x)
		}
	}
	return out
}

// sortKey returns the key that orders a match among those of other routes.
func sortKey(m *gatewayv1.HTTPRouteMatch, grpc bool) record.SortKey {
	k := record.SortKey{
		Path:    pathValue(m),
		Method:  m.Method != nil,
		Headers: len(firstHeaders(m.Headers)),
		Queries: len(firstQueries(m.QueryParams)),
		GRPC:    grpc,
	}
	switch *pathType(m) {
	case gatewayv1.PathMatchExact:
		k.PathKind = 0
	case gatewayv1.PathMatchRegularExpression:
		k.PathKind = 2
	default:
		k.PathKind = 1
		if trimmed := strings.TrimRight(k.Path, "/"); trimmed != "" {
			k.Path = trimmed
		} else {
			k.Path = "/"
		}
	}
	k.PathLength = utf8.RuneCountInString(k.Path)
	return k
}
