package feature

import (
	"fmt"
	"regexp"
	"strings"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// Before any filter runs, Envoy has decoded the unreserved characters of a path, turned backslashes into slashes, and
// resolved dot segments. These expressions cover the further normalization that backends perform, and the spellings
// that an EnvoyFleet's settings may let through.
const (
	separatorExpr = `(?:/|%2f|%5c)`
	semicolonExpr = `(?:;|%3b)`
	// ignoredSegmentSuffixExpr matches the text that some backends ignore after a segment: extra slashes, dots, white
	// space and path parameters.
	ignoredSegmentSuffixExpr = `(?:[/.]|%2f|%5c|%[01].|%20|` + semicolonExpr + `[^/]*)*`
	// traversalExpr matches a path with a ".." segment that Envoy has not resolved. Such a path may lead anywhere.
	traversalExpr = `(?i)\C*` + separatorExpr + `\.\.(?:(?:` + separatorExpr + `|` + semicolonExpr + `|%[01].|%20)\C*)?`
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
			wide = appendAlternative(wide, equivalentPathsExpr(path, p.Prefix != ""))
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
		for _, expression := range appendAlternative(wide, traversalExpr) {
			each = append(each, pathMatches(regexMatcher(expression)))
		}
		return []condition{anyOf(each...)}, nil
	}
	return []condition{anyOf(each...), not(pathMatches(regexMatcher(traversalExpr)))}, nil
}

func literalPathConditions(path string, includeSubpaths bool) []condition {
	if !includeSubpaths {
		return []condition{pathMatches(exactMatcher(path))}
	}
	path = strings.TrimSuffix(path, "/")
	return []condition{pathMatches(exactMatcher(path)),
		pathMatches(&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: path + "/"}})}
}

// appendAlternative appends "|" and an expression to the last regular expression in the list. If that would make the
// last one too large for Envoy, it appends the expression as a new list element instead. Merging is cheaper, because
// Envoy scans the whole path once per element.
func appendAlternative(all []string, expression string) []string {
	if n := len(all); n > 0 && len(all[n-1])+len(expression) <= 4096 {
		all[n-1] += "|" + expression
		return all
	}
	return append(all, expression)
}

// equivalentPathsExpr returns a regular expression for all paths that a backend may treat as equal to path. If
// includeSubpaths is true, the expression also matches their subpaths.
func equivalentPathsExpr(path string, includeSubpaths bool) string {
	var b strings.Builder
	b.WriteString("(?i)")
	for _, c := range strings.TrimSuffix(path, "/") {
		switch {
		case c == '/':
			b.WriteString(ignoredSegmentSuffixExpr + separatorExpr)
		case strings.ContainsRune("!$&'()+,=:@", c): // Envoy does not decode these characters.
			fmt.Fprintf(&b, "(?:%s|%%%02x)", regexp.QuoteMeta(string(c)), c)
		default:
			b.WriteString(regexp.QuoteMeta(string(c)))
		}
	}
	b.WriteString(ignoredSegmentSuffixExpr)
	if includeSubpaths {
		b.WriteString(`(?:` + separatorExpr + `\C*)?`)
	}
	return b.String()
}

// pathMatches returns the condition that the request path, without its query, matches m.
func pathMatches(m *matcherv3.StringMatcher) condition {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_UrlPath{
		UrlPath: &matcherv3.PathMatcher{Rule: &matcherv3.PathMatcher_Path{Path: m}}}}
}
