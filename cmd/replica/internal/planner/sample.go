package planner

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"regexp/syntax"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/explain"
)

const grpcHeader = "content-type: application/grpc"

// compareHost compares how sample requests on a virtual host are handled before and after the change. It uses one
// request for each route match that the host has before or after the change, and one request that is not built from any
// match. A match that the change removes, or whose request goes to another match, may get further requests.
func (c *comparison) compareHost(ctx context.Context, at virtualHost, before, after []explain.Match, list bool) error {
	sampled, compared := map[string]bool{}, map[string]bool{}
	remaining := map[string]bool{}
	for _, m := range after {
		remaining[m.Route.GetMatch().String()] = true
	}
	for i, m := range slices.Concat(after, before, []explain.Match{{}}) {
		own := c.before
		if i < len(after) {
			own = c.after
		}
		first, a, err := own.sampleProbe(at, m)
		probes := []explain.Probe{first}
		if err == nil && m.Route != nil && (a.Route != m.Name || !remaining[m.Route.Match.String()]) {
			probes, err = c.probesOfEachWay(at, m, first)
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if i < len(after) && a.Route != m.Name {
			c.reportShadowedMatch(m, a, c.requestOf(at.port, first))
		}
		for _, p := range probes {
			if id := c.requestOf(at.port, p).String(); !sampled[id] {
				sampled[id] = true
				if err := c.compareSample(ctx, at.port, p, compared, list); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// compareSample compares how a probe and its variants are handled before and after the change. The map compared holds
// the requests that are already counted in the result.
func (c *comparison) compareSample(ctx context.Context, at port, p explain.Probe, compared map[string]bool,
	list bool) error {
	before, after, err := c.trace(at, p)
	if err != nil {
		return err
	}
	c.findRouteConflicts(at, before, after, c.requestOf(at, p))
	variants, complete, err := c.variants(at, p, before, after)
	for i, v := range append([]explain.Probe{p}, variants...) {
		if i > 0 && err == nil {
			before, after, err = c.trace(at, v)
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		c.denials.add(before, after)
		request := c.requestOf(at, v)
		was, is := c.before.newTrace(at.gateway, before, complete), c.after.newTrace(at.gateway, after, complete)
		c.addLostChecks(was, is, request)
		if list && !compared[request.String()] {
			compared[request.String()] = true
			c.listSample(request, v.URL.Path, was, is)
		}
	}
	return nil
}

// listSample counts a sample request, and adds it to the result if it is handled differently after the change. If the
// difference involves the policies' rules, skipAuthentication entries or rate limits, the request is grouped only with
// requests for the same path.
func (c *comparison) listSample(request plan.Request, path string, before, after requestTrace) {
	c.result.Counts.Compared++
	if len(selectorDifferences(before.Answer, after.Answer)) == 0 {
		path = ""
	}
	if settings, differs := differences(before, after); differs {
		was, is := displayAnswers(before.Answer, after.Answer, request, settings)
		c.addDifference(request, path, 1, was, is, settings)
	}
}

func (c *comparison) trace(at port, p explain.Probe) (before, after explain.Answer, err error) {
	if before, err = c.before.tracer.Trace(at.gateway, p); err == nil {
		after, err = c.after.tracer.Trace(at.gateway, p)
	}
	return before, after, err
}

func (c *comparison) requestOf(at port, p explain.Probe) plan.Request {
	return plan.Request{Gateway: c.gatewayName(at.gateway), Method: p.Method, URL: p.URL.String(), Header: p.Header}
}

// sampleProbe returns a probe that satisfies a route match, and the result of tracing that probe. It prefers a probe
// that does not go to another match with higher precedence.
func (s snapshot) sampleProbe(at virtualHost, m explain.Match) (first explain.Probe, answer explain.Answer, err error) {
	for i, p := range probesFor(at, m.Route.GetMatch()) {
		a, err := s.tracer.Trace(at.gateway, p)
		if err != nil || a.Route == m.Name || m.Route == nil {
			return p, a, err
		}
		if i == 0 {
			first, answer = p, a
		}
	}
	return first, answer, nil
}

// probesOfEachWay tries other methods and paths of a match. It returns the first probe, and one for each further pair
// of matches that a request takes before and after the change.
func (c *comparison) probesOfEachWay(at virtualHost, m explain.Match, first explain.Probe) ([]explain.Probe, error) {
	candidates := []explain.Probe{first}
	for _, p := range probesFor(at, m.Route.GetMatch()) {
		candidates = append(append(candidates, p), otherPaths(p)...)
	}
	var out []explain.Probe
	seen := map[[2]string]bool{}
	for _, p := range candidates {
		before, after, err := c.trace(at.port, p)
		if err != nil {
			return nil, err
		}
		if way := [2]string{before.Route, after.Route}; !seen[way] {
			seen[way], out = true, append(out, p)
		}
	}
	return out, nil
}

// otherPaths returns substitutes for the sample of a prefix, which a regular expression such as "/users/[^/]+" may
// take: a deeper path, and the prefix itself. It returns nothing if the path does not end in "/any", or for a gRPC
// call, whose path always has two segments.
func otherPaths(p explain.Probe) []explain.Probe {
	prefix, ok := strings.CutSuffix(p.URL.EscapedPath(), "/any")
	if !ok || slices.Contains(p.Header, grpcHeader) {
		return nil
	}
	return []explain.Probe{withPath(p, prefix+"/any_path/0.a"), withPath(p, cmp.Or(prefix, "/"))}
}

// sampleHost returns a host for which a domain, which may be a wildcard, is the most specific match. The hostnames of
// routes and listeners cannot have an underscore, so none of them can take a wildcard's samples.
func sampleHost(domain string) string { return strings.Replace(domain, "*", "any_host", 1) }

// url returns the URL of a host on the port.
func (p port) url(host string) *url.URL {
	if p.scheme == "http" && p.number == 80 || p.scheme == "https" && p.number == 443 {
		return &url.URL{Scheme: p.scheme, Host: host}
	}
	return &url.URL{Scheme: p.scheme, Host: fmt.Sprint(host, ":", p.number)}
}

func (p port) isHTTP() bool { return p.scheme == "http" || p.scheme == "https" }

// probesFor returns requests that satisfy a match, which may be nil. The requests differ only in their methods.
func probesFor(at virtualHost, m *routev3.RouteMatch) (out []explain.Probe) {
	p := explain.Probe{URL: at.url(sampleHost(at.domain))}
	if !at.isHTTP() {
		return []explain.Probe{p}
	}
	methods := []string{"GET", "POST", "PATCH"}
	if m.GetGrpc() != nil {
		methods, p.Header = []string{"POST"}, []string{grpcHeader}
	}
	for _, h := range m.GetHeaders() {
		if value := sampleValue(h.GetStringMatch()); h.Name == ":method" {
			methods = []string{value}
		} else {
			p.Header = append(p.Header, h.Name+": "+value)
		}
	}
	var query []string
	for _, q := range m.GetQueryParameters() {
		query = append(query, q.Name+"="+sampleValue(q.GetStringMatch()))
	}
	p.URL.RawPath, p.URL.RawQuery = samplePath(m), strings.Join(query, "&")
	p.URL.Path, _ = url.PathUnescape(p.URL.RawPath)
	p.URL.Path = cmp.Or(p.URL.Path, p.URL.RawPath)
	for _, p.Method = range methods {
		out = append(out, p)
	}
	return out
}

// samplePath returns a path that satisfies a route match. For a prefix match it returns a path below the prefix,
// because a request for the prefix itself may go to an exact match instead.
func samplePath(m *routev3.RouteMatch) string {
	switch {
	case m.GetPath() != "":
		return m.GetPath()
	case m.GetSafeRegex() != nil:
		return "/" + strings.TrimPrefix(sampleForRegexp(m.GetSafeRegex().Regex), "/")
	}
	return strings.TrimSuffix(literalPath(m), "/") + "/any"
}

func sampleValue(m *matcherv3.StringMatcher) string {
	if m.GetSafeRegex() != nil {
		return sampleForRegexp(m.GetSafeRegex().Regex)
	}
	return cmp.Or(m.GetExact(), m.GetPrefix(), "any")
}

// sampleForRegexp returns a short string that a regular expression matches, unless assertions in the expression prevent
// a match.
func sampleForRegexp(expression string) string {
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return ""
	}
	return sampleForSyntax(parsed)
}

func sampleForSyntax(e *syntax.Regexp) string {
	switch e.Op {
	case syntax.OpLiteral:
		if e.Flags&syntax.FoldCase != 0 {
			return strings.ToLower(string(e.Rune))
		}
		return string(e.Rune)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return "a"
	case syntax.OpCharClass:
		return sampleFromClass(e.Rune)
	case syntax.OpCapture, syntax.OpPlus, syntax.OpStar, syntax.OpAlternate:
		return sampleForSyntax(e.Sub[0])
	case syntax.OpRepeat:
		return strings.Repeat(sampleForSyntax(e.Sub[0]), e.Min)
	case syntax.OpConcat:
		var b strings.Builder
		for _, part := range e.Sub {
			b.WriteString(sampleForSyntax(part))
		}
		return b.String()
	}
	return ""
}

// sampleFromClass returns a character from a class, which is given as pairs of bounds. It prefers characters that need
// no escaping in a URL.
func sampleFromClass(class []rune) string {
	for _, r := range "a0A-_/" {
		for bounds := range slices.Chunk(class, 2) {
			if bounds[0] <= r && r <= bounds[1] {
				return string(r)
			}
		}
	}
	return string(class[:min(len(class), 1)])
}
