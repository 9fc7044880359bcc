// Package restrict decides which compiled matches restrict access, and gives them a form that cannot fail.
//
// A match that is left out hands its requests to the next one, which may lack the restriction. So wherever the compiler
// or assembly cannot serve such a match as it is, they serve what Close returns. Restricts reads the Envoy route
// itself, so it covers every feature that runs in a slot or refuses requests, without a list of features.
package restrict

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// decode returns the Envoy route of a match, without the stages that only report. One that cannot be decoded is empty.
func decode(m *record.Match) *routev3.Route {
	route := new(routev3.Route)
	if proto.Unmarshal(m.Bytes, route) != nil {
		route.Reset()
	}
	envoy.RemoveReports(route)
	return route
}

// Restricts reports whether a match runs checks, or answers with an error.
func Restricts(m *record.Match) bool { return restriction(decode(m)) != "" }

// restriction identifies the requests of an Envoy route and what they must pass, "" = nothing.
func restriction(route *routev3.Route) string {
	out := &routev3.Route{Match: route.Match}
	if status := route.GetDirectResponse().GetStatus(); status >= 400 {
		out.Action = envoy.DirectResponse(status)
	} else if route.TypedPerFilterConfig[envoy.RouteSlot(0)] == nil {
		return ""
	}
	id, _ := proto.MarshalOptions{Deterministic: true}.Marshal(out) // it has just been decoded
	for i := range envoy.RouteSlots + 1 {
		id = append(id, route.TypedPerFilterConfig[envoy.RouteSlot(i)].GetValue()...)
	}
	return record.Hash(id)
}

// restrictions returns the restrictions of a route's matches.
func restrictions(r *record.Route) (out []string) {
	for _, rule := range r.Rules {
		for i := range rule.Matches {
			if id := restriction(decode(&rule.Matches[i])); id != "" {
				out = append(out, id)
			}
		}
	}
	return out
}

// Any reports whether some part of a route restricts access.
func Any(r *record.Route) bool {
	return slices.ContainsFunc(r.Policies, record.Attached.Restricts) || len(restrictions(r)) > 0 ||
		record.AccessOf(r.Access, r.Problems) == record.ReasonNotEnforced
}

// Lacks reports whether an earlier version of a route leaves requests open that the newest one restricts.
func Lacks(earlier, newest *record.Route) bool {
	if !slices.Equal(earlier.Hostnames, newest.Hostnames) || !slices.Equal(earlier.Parents, newest.Parents) ||
		earlier.Scope != newest.Scope {
		return Any(newest)
	}
	had := restrictions(earlier)
	return slices.ContainsFunc(restrictions(newest), func(id string) bool { return !slices.Contains(had, id) })
}

// Close returns a match that answers 500 to all requests of the given one, and perhaps to more.
func Close(m *record.Match) record.Match {
	route := decode(m)
	return Closed(route.Name, m.Sort, route.Match)
}

// CloseAll closes matches, and leaves out those that are then equal to an earlier one.
func CloseAll(matches []record.Match) (out []record.Match) {
	type claim struct {
		record.SortKey
		requests string
	}
	seen := map[claim]bool{}
	for i := range matches {
		m := Close(&matches[i])
		if c := (claim{m.Sort, restriction(decode(&m))}); !seen[c] {
			seen[c], out = true, append(out, m)
		}
	}
	return out
}

// Closed is like Close, for a match that may be invalid. Of its conditions it keeps only those that are small and that
// Envoy always accepts: the method, and the literal beginning of the path. It keeps the precedence.
func Closed(name string, sort record.SortKey, match *routev3.RouteMatch) record.Match {
	wide := &routev3.RouteMatch{PathSpecifier: match.GetPathSpecifier()}
	if match.GetSafeRegex() != nil || wide.ValidateAll() != nil {
		prefix := literalPrefix(match.GetSafeRegex().GetRegex())
		wide.PathSpecifier = &routev3.RouteMatch_Prefix{Prefix: prefix}
		sort.PathKind, sort.Path = pathRegex, regexp.QuoteMeta(prefix)+".*"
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
		return Closed(name, sort, nil) // every path, which is valid
	}
	return record.Match{Sort: sort, Name: name, Bytes: b}
}

// pathRegex is the PathKind of a regular expression.
const pathRegex = 2

// literalPrefix returns a text with which every path begins that an expression is meant to match. The expression may
// be invalid, or of another dialect.
func literalPrefix(expr string) string {
	expr = strings.TrimPrefix(expr, "^")
	if !strings.HasPrefix(expr, "/") || branches(expr) {
		return "/"
	}
	end := strings.IndexFunc(expr, func(r rune) bool {
		return r <= ' ' || r >= utf8.RuneSelf || strings.ContainsRune(`\.+*?()|[]{}^$`, r)
	})
	switch {
	case end < 0:
		return expr
	case optional.MatchString(expr[end:]):
		end--
	}
	return expr[:max(end, 1)]
}

// branches reports whether an expression may have alternatives outside of all groups.
func branches(expr string) bool {
	if !strings.Contains(expr, "|") {
		return false
	}
	for rest := literals.ReplaceAllString(expr, ""); ; {
		shorter := innerGroups.ReplaceAllString(rest, "")
		if shorter == rest {
			return strings.Contains(rest, "|")
		}
		rest = shorter
	}
}

var (
	// optional matches what lets the preceding character be absent. Flags and empty quotations may stand between them.
	optional    = regexp.MustCompile(`^(\(\?[-a-zA-Z]*\)|\\Q\\E|\+)*[*?{]`)
	literals    = regexp.MustCompile(`(?s)\\Q.*?\\E|\\.|\[\^?\]?(?:\\.|\[:\w+:\]|[^\]\\])*\]`)
	innerGroups = regexp.MustCompile(`\([^()]*\)`)
)
