// Package restrict decides which compiled route matches restrict access, and builds fail-closed replacements for them
// that Envoy always accepts.
//
// If a match is omitted, its requests fall through to the next match, which may lack the restriction. So when the
// compiler or package assemble cannot serve a restricting match, it serves the result of FailClosed instead.
//
// The function Restricts inspects the compiled Envoy route instead of consulting a list of features. It therefore
// covers everything that runs in a filter slot or denies requests.
package restrict

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

// decodeRoute returns the Envoy route of a match, without the filters of AccessPolicies in Report mode, which deny
// nothing. It returns an empty route if decoding fails.
func decodeRoute(m *record.Match) *routev3.Route {
	route := compiled.Decode(m.Bytes)
	envoy.RemoveReports(route)
	return route
}

// Restricts reports whether a match runs access checks, or answers with an error status.
func Restricts(m *record.Match) bool { return restrictionID(decodeRoute(m)) != "" }

// restrictionID returns a hash of an Envoy route's match and of the checks that its requests must pass, or "" if the
// route is unrestricted.
func restrictionID(route *routev3.Route) string {
	out := &routev3.Route{Match: route.Match}
	if status := route.GetDirectResponse().GetStatus(); status >= 400 {
		out.Action = envoy.DirectResponse(status)
	} else if route.TypedPerFilterConfig[envoy.RouteSlot(0)] == nil {
		return ""
	}
	// Marshal cannot fail, because the route was just decoded.
	id, _ := proto.MarshalOptions{Deterministic: true}.Marshal(out)
	for i := range envoy.RouteSlots + 1 {
		id = append(id, route.TypedPerFilterConfig[envoy.RouteSlot(i)].GetValue()...)
	}
	return record.Hash(id)
}

// restrictionIDs returns the restrictionID of each restricted match of a route.
func restrictionIDs(r *record.Route) (out []string) {
	for _, rule := range r.Rules {
		for i := range rule.Matches {
			if id := restrictionID(decodeRoute(&rule.Matches[i])); id != "" {
				out = append(out, id)
			}
		}
	}
	return out
}

// Any reports whether some part of a route restricts access.
func Any(r *record.Route) bool {
	return slices.ContainsFunc(r.Policies, record.Attached.Restricts) || len(restrictionIDs(r)) > 0 ||
		record.AccessOf(r.Access, r.Problems) == record.ReasonNotEnforced
}

// LacksRestrictions reports whether an earlier version of a route allows requests that the newest version restricts.
func LacksRestrictions(earlier, newest *record.Route) bool {
	if !slices.Equal(earlier.Hostnames, newest.Hostnames) || !slices.Equal(earlier.Parents, newest.Parents) ||
		earlier.Scope != newest.Scope {
		return Any(newest)
	}
	had := restrictionIDs(earlier)
	return slices.ContainsFunc(restrictionIDs(newest), func(id string) bool { return !slices.Contains(had, id) })
}

// FailClosed returns a fail-closed replacement for m. It answers 500 to all requests that m matches, and possibly to
// more.
func FailClosed(m *record.Match) record.Match {
	route := decodeRoute(m)
	return FailClosedMatch(route.Name, m.Sort, route.Match)
}

// FailClosedAll applies FailClosed to each match, and drops duplicate results.
func FailClosedAll(matches []record.Match) (out []record.Match) {
	type matchKey struct {
		record.SortKey
		restriction string
	}
	seen := map[matchKey]bool{}
	for i := range matches {
		m := FailClosed(&matches[i])
		if c := (matchKey{m.Sort, restrictionID(decodeRoute(&m))}); !seen[c] {
			seen[c], out = true, append(out, m)
		}
	}
	return out
}

// FailClosedMatch is like FailClosed, for a match that may be invalid. The replacement has the match's precedence. Of
// the match's conditions, it keeps only those that are small and that Envoy always accepts: the method and the literal
// prefix of the path.
func FailClosedMatch(name string, sort record.SortKey, match *routev3.RouteMatch) record.Match {
	wide := &routev3.RouteMatch{PathSpecifier: match.GetPathSpecifier()}
	if match.GetSafeRegex() != nil || wide.ValidateAll() != nil {
		prefix := literalPrefix(match.GetSafeRegex().GetRegex())
		wide.PathSpecifier = &routev3.RouteMatch_Prefix{Prefix: prefix}
		sort.PathKind, sort.Path = pathKindRegex, regexp.QuoteMeta(prefix)+".*"
	}
	for _, h := range match.GetHeaders() {
		if h.Name == ":method" && sort.Method && len(wide.Headers) == 0 {
			wide.Headers = append(wide.Headers, h)
		}
	}
	if sort.GRPC {
		wide.Grpc = &routev3.RouteMatch_GrpcRouteMatchOptions{}
		envoy.MatchGRPCWeb(wide)
	}
	b, err := envoy.Marshal(&routev3.Route{Name: name, Match: wide, Action: envoy.DirectResponse(500)})
	if err != nil {
		return FailClosedMatch(name, sort, nil) // A nil match covers every path, and is always valid.
	}
	return record.Match{Sort: sort, Name: name, Bytes: b}
}

// pathKindRegex is the value of SortKey.PathKind for a regular expression.
const pathKindRegex = 2

// literalPrefix returns a common prefix of all paths that expr is meant to match. The expression may be invalid, or use
// another regex dialect.
func literalPrefix(expr string) string {
	expr = strings.TrimPrefix(expr, "^")
	if !strings.HasPrefix(expr, "/") || hasTopLevelAlternation(expr) {
		return "/"
	}
	end := strings.IndexFunc(expr, func(r rune) bool {
		return r <= ' ' || r >= utf8.RuneSelf || strings.ContainsRune(`\.+*?()|[]{}^$`, r)
	})
	switch {
	case end < 0:
		return expr
	case optionalQuantifier.MatchString(expr[end:]):
		end--
	}
	return expr[:max(end, 1)]
}

// hasTopLevelAlternation reports whether an expression may have a "|" outside all groups.
func hasTopLevelAlternation(expr string) bool {
	if !strings.Contains(expr, "|") {
		return false
	}
	for rest := escapeOrClassPattern.ReplaceAllString(expr, ""); ; {
		shorter := innermostGroupPattern.ReplaceAllString(rest, "")
		if shorter == rest {
			return strings.Contains(rest, "|")
		}
		rest = shorter
	}
}

var (
	// optionalQuantifier matches a quantifier that may make the preceding character optional. Flags and empty \Q\E
	// quotations may come before the quantifier.
	optionalQuantifier    = regexp.MustCompile(`^(\(\?[-a-zA-Z]*\)|\\Q\\E|\+)*[*?{]`)
	escapeOrClassPattern  = regexp.MustCompile(`(?s)\\Q.*?\\E|\\.|\[\^?\]?(?:\\.|\[:\w+:\]|[^\]\\])*\]`)
	innermostGroupPattern = regexp.MustCompile(`\([^()]*\)`)
)
