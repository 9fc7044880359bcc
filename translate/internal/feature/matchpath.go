package feature

import (
	"fmt"
	"regexp"
	"strings"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/pathspelling"
)

var (
	validPathPattern    = regexp.MustCompile(`^/(?:[-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$`)
	escapePattern       = regexp.MustCompile(`%..`)
	unnormalizedPattern = regexp.MustCompile(`//|/\.\.?(?:/|$)`)
)

// pathConditions compiles the paths of a match. With lowerEscapes, a narrow match also takes a path whose
// percent-encodings are in lower case, which RFC 3986 makes equal.
func (r matchMode) pathConditions(in []v1alpha1.PathMatch, lowerEscapes bool) ([]condition, error) {
	var each []condition
	var wide []string
	for i, p := range in {
		path := p.Prefix + p.Exact
		switch {
		case p.Prefix != "" && p.Exact != "" || !validPathPattern.MatchString(path) ||
			unnormalizedPattern.MatchString(path):
			return nil, fmt.Errorf("paths[%d]: no request has the path %q: write it like /admin/users", i, path)
		case r == broadMatch:
			wide = pathspelling.AppendAlternative(wide, pathspelling.Expr(path, p.Prefix != ""))
		default:
			each = append(each, literalPathConditions(path, p.Prefix != "")...)
			if lower := escapePattern.ReplaceAllStringFunc(path, strings.ToLower); lowerEscapes && lower != path {
				each = append(each, literalPathConditions(lower, p.Prefix != "")...)
			}
		}
	}
	switch {
	case len(in) == 0:
		return nil, nil
	case r == broadMatch:
		for _, expression := range pathspelling.AppendAlternative(wide, pathspelling.TraversalExpr) {
			each = append(each, pathMatches(regexMatcher(expression)))
		}
		return []condition{anyOf(each...)}, nil
	}
	return []condition{anyOf(each...), not(pathMatches(regexMatcher(pathspelling.TraversalExpr)))}, nil
}

func literalPathConditions(path string, includeSubpaths bool) []condition {
	if !includeSubpaths {
		return []condition{pathMatches(exactMatcher(path))}
	}
	path = strings.TrimSuffix(path, "/")
	return []condition{pathMatches(exactMatcher(path)),
		pathMatches(&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: path + "/"}})}
}

// pathMatches returns the condition that the request path, without its query, matches m.
func pathMatches(m *matcherv3.StringMatcher) condition {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_UrlPath{
		UrlPath: &matcherv3.PathMatcher{Rule: &matcherv3.PathMatcher_Path{Path: m}}}}
}
