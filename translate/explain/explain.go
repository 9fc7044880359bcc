// Package explain tells what the Envoys of a Gateway do with a connection or a request. It applies Envoy's rules to the
// resources that they are served, from the listener to the endpoints, and supports what Fleetgate generates. Tests in
// package translate compare it with a real Envoy.
package explain

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	treev3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/re2"
)

// Request is what the selection of a route depends on.
type Request struct {
	Method string
	Host   string            // in lower case, without a port
	Path   string            // from Normalize
	Query  string            // as the client sends it
	Header map[string]string // names are in lower case; newlines separate the values of a repeated header
}

// Selection is the result for one RouteConfiguration.
type Selection struct {
	Domain string // of the selected virtual host, "" = none
	// Routes are the routes of that virtual host that match the request. Envoy takes the first one, and answers 404 if
	// there is none.
	Routes []*routev3.Route

	host   *routev3.VirtualHost
	passed []*routev3.Route // match the path, but not the headers or the query, and precede all of Routes
}

// Select applies the rules of Envoy: the virtual host with the most specific domain, and then its first route that
// matches.
func Select(config *routev3.RouteConfiguration, q Request) Selection {
	var chosen *routev3.VirtualHost
	out := Selection{}
	for _, v := range config.VirtualHosts {
		for _, domain := range v.Domains {
			if MatchesDomain(domain, q.Host) && (chosen == nil || rank(domain) > rank(out.Domain)) {
				chosen, out.Domain = v, domain
			}
		}
	}
	if chosen == nil {
		return out
	}
	out.host = chosen
	for _, r := range candidates(chosen, q) {
		switch {
		case !matchesPath(r.Match, q.Path):
		case matchesHeaders(r.Match, q) && matchesQuery(r.Match, q.Query):
			out.Routes = append(out.Routes, r)
		case len(out.Routes) == 0:
			out.passed = append(out.passed, r)
		}
	}
	return out
}

// candidates returns the routes of a virtual host that Envoy tries. A large host has a tree instead of a list: see
// envoy.VirtualHostTreeBytes.
func candidates(v *routev3.VirtualHost, q Request) []*routev3.Route {
	if v.Matcher == nil {
		return v.Routes
	}
	for _, first := range v.Matcher.GetMatcherList().GetMatchers() {
		expr := first.Predicate.GetSinglePredicate().GetValueMatch().GetSafeRegex().GetRegex()
		if matchesRegex(&matcherv3.RegexMatcher{Regex: expr}, q.target()) {
			return routesIn(first.OnMatch)
		}
	}
	tree := treeOf(v)
	leaves, target := tree.GetMatcherTree().GetPrefixMatchMap().GetMap(), q.target()
	for end := len(target); end >= 0; end-- {
		if leaf, ok := leaves[target[:end]]; ok {
			return routesIn(leaf)
		}
	}
	return routesIn(tree.GetOnNoMatch())
}

// treeOf returns the tree of a virtual host, or nil if it has a list.
func treeOf(v *routev3.VirtualHost) *treev3.Matcher {
	return cmp.Or(v.Matcher.GetOnNoMatch().GetMatcher(), v.Matcher)
}

func routesIn(leaf *treev3.Matcher_OnMatch) []*routev3.Route {
	return compiled.As[routev3.RouteList](leaf.GetAction().GetTypedConfig()).GetRoutes()
}

// target returns the path with the query.
func (q Request) target() string {
	if q.Query == "" {
		return q.Path
	}
	return q.Path + "?" + q.Query
}

// MatchesDomain reports whether a domain of a virtual host, which may be a wildcard, covers a host.
func MatchesDomain(domain, host string) bool {
	suffix, wildcard := strings.CutPrefix(domain, "*")
	return domain == host || wildcard && strings.HasSuffix(host, suffix) && (suffix == "" || len(host) > len(suffix))
}

// rank orders domains that match the same host: an exact one comes first, then the longest wildcard.
func rank(domain string) int {
	if strings.HasPrefix(domain, "*") {
		return len(domain)
	}
	return 1 << 16
}

var (
	slashes = regexp.MustCompile(`//+`)
	hidden  = regexp.MustCompile(`(?i)%2f|%5c`)
)

// dotsWithParameters matches what Envoy takes for "/." or "/.." before it decodes a path.
var dotsWithParameters = regexp.MustCompile(`(/\.\.?);[^/]*`)

// Normalize changes a path as Envoy does before it selects a route: it removes unnecessary escapes, dot segments (RFC
// 3986 5.2.4) and, unless keep is set, repeated slashes. If unescape is set, it first unescapes slashes; found reports
// whether there were any.
func Normalize(location string, keep, unescape bool) (normal string, found bool) {
	if found = hidden.MatchString(location); found && unescape {
		location = hidden.ReplaceAllString(location, "/")
	}
	location = envoy.Unescape(dotsWithParameters.ReplaceAllString(location, "$1"))
	var out []string
	segments := strings.Split(strings.TrimPrefix(strings.ReplaceAll(location, `\`, "/"), "/"), "/")
	for i, segment := range segments {
		last := i == len(segments)-1
		switch {
		case segment == "..":
			out = out[:max(0, len(out)-1)]
		case segment != ".":
			out, last = append(out, segment), false
		}
		if last { // it named a directory
			out = append(out, "")
		}
	}
	if location = "/" + strings.Join(out, "/"); !keep && location != "/" {
		location = slashes.ReplaceAllString(location, "/")
		if location == "/" { // Envoy keeps the first and the last slash.
			location = "//"
		}
	}
	return location, found
}

func matchesPath(m *routev3.RouteMatch, location string) bool {
	switch p := m.PathSpecifier.(type) {
	case *routev3.RouteMatch_Path:
		return location == p.Path
	case *routev3.RouteMatch_Prefix:
		return strings.HasPrefix(location, p.Prefix)
	case *routev3.RouteMatch_PathSeparatedPrefix:
		rest, ok := strings.CutPrefix(location, p.PathSeparatedPrefix)
		return ok && (rest == "" || rest[0] == '/')
	case *routev3.RouteMatch_SafeRegex:
		return matchesRegex(p.SafeRegex, location)
	}
	return false
}

func matchesHeaders(m *routev3.RouteMatch, q Request) bool {
	if m.Grpc != nil && !isGRPC(q.Header["content-type"]) {
		return false
	}
	return !slices.ContainsFunc(m.Headers, func(h *routev3.HeaderMatcher) bool {
		value, present := q.Header[strings.ToLower(h.Name)]
		switch h.Name {
		case ":method":
			value, present = q.Method, true
		case ":path":
			value, present = q.target(), true
		}
		want := h.GetStringMatch()
		return !present || want != nil && h.InvertMatch ==
			slices.ContainsFunc(strings.Split(value, "\n"), func(line string) bool { return matchesString(want, line) })
	})
}

func isGRPC(contentType string) bool {
	return contentType == "application/grpc" || strings.HasPrefix(contentType, "application/grpc+")
}

// matchesQuery compares the first value of each parameter, as the client sent it.
func matchesQuery(m *routev3.RouteMatch, query string) bool {
	return !slices.ContainsFunc(m.QueryParameters, func(want *routev3.QueryParameterMatcher) bool {
		for _, parameter := range strings.Split(query, "&") {
			if name, value, _ := strings.Cut(parameter, "="); name == want.Name {
				return !matchesString(want.GetStringMatch(), value)
			}
		}
		return true
	})
}

func matchesString(m *matcherv3.StringMatcher, value string) bool {
	if m.GetSafeRegex() != nil {
		return matchesRegex(m.GetSafeRegex(), value)
	}
	if prefix := m.GetPrefix(); prefix != "" {
		return strings.HasPrefix(value, prefix)
	}
	if part := m.GetContains(); part != "" {
		return strings.Contains(value, part) ||
			m.IgnoreCase && strings.Contains(strings.ToLower(value), strings.ToLower(part))
	}
	return value == m.GetExact()
}

// matchesRegex reports whether an expression matches a whole value.
func matchesRegex(m *matcherv3.RegexMatcher, value string) bool {
	expr := compile("^(?:" + m.Regex + ")$")
	if expr == nil {
		expr = compile("^(?:" + m.Regex + `\E)$`) // An expression may leave \Q open, which would quote the parenthesis.
	}
	if expr == nil {
		expr = compile("^(?:" + re2.ForGo(m.Regex) + ")$")
	}
	return expr != nil && expr.MatchString(value)
}
