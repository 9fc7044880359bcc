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
// resolved dot segments. These expressions cover what backends do beyond that, and what an EnvoyFleet may let through.
const (
	separator  = `(?:/|%2f|%5c)`
	parameters = `(?:;|%3b)`
	// padding is what some backend ignores after a segment: further slashes, dots, white space and parameters.
	padding = `(?:[/.]|%2f|%5c|%[01].|%20|` + parameters + `[^/]*)*`
	// climbing matches a path with a segment ".." that Envoy has not resolved, so that it may lead anywhere.
	climbing = `(?i)\C*` + separator + `\.\.(?:(?:` + separator + `|` + parameters + `|%[01].|%20)\C*)?`
)

var (
	matchedPath = regexp.MustCompile(`^/(?:[-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$`)
	abnormal    = regexp.MustCompile(`//|/\.\.?(?:/|$)`)
)

func (r reading) paths(in []v1alpha1.PathMatch) ([]condition, error) {
	var each []condition
	var wide []string
	for i, p := range in {
		path := p.Prefix + p.Exact
		switch {
		case p.Prefix != "" && p.Exact != "" || !matchedPath.MatchString(path) || abnormal.MatchString(path):
			return nil, fmt.Errorf("paths[%d]: no request has the path %q: write it like /admin/users", i, path)
		case r == widely:
			wide = joined(wide, spellings(path, p.Prefix != ""))
		case p.Exact != "":
			each = append(each, pathIs(exactly(path)))
		default:
			path = strings.TrimSuffix(path, "/")
			each = append(each, pathIs(exactly(path)),
				pathIs(&matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: path + "/"}}))
		}
	}
	switch {
	case len(in) == 0:
		return nil, nil
	case r == widely:
		for _, expression := range joined(wide, climbing) {
			each = append(each, pathIs(like(expression)))
		}
		return []condition{oneOf(each...)}, nil
	}
	return []condition{oneOf(each...), not(pathIs(like(climbing)))}, nil
}

// joined adds an expression to the last of a list, unless that would grow too large for Envoy. Each reads the whole
// path.
func joined(all []string, expression string) []string {
	if n := len(all); n > 0 && len(all[n-1])+len(expression) <= 4096 {
		all[n-1] += "|" + expression
		return all
	}
	return append(all, expression)
}

// spellings returns the expression for all paths that a backend may take for the given one, or for one below it.
func spellings(path string, below bool) string {
	var b strings.Builder
	b.WriteString("(?i)")
	for _, c := range strings.TrimSuffix(path, "/") {
		switch {
		case c == '/':
			b.WriteString(padding + separator)
		case strings.ContainsRune("!$&'()+,=:@", c): // Envoy does not decode these
			fmt.Fprintf(&b, "(?:%s|%%%02x)", regexp.QuoteMeta(string(c)), c)
		default:
			b.WriteString(regexp.QuoteMeta(string(c)))
		}
	}
	b.WriteString(padding)
	if below {
		b.WriteString(`(?:` + separator + `\C*)?`)
	}
	return b.String()
}

// pathIs is about the path without its query.
func pathIs(m *matcherv3.StringMatcher) condition {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_UrlPath{
		UrlPath: &matcherv3.PathMatcher{Rule: &matcherv3.PathMatcher_Path{Path: m}}}}
}
