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

// comparePlace compares the answers to one request for each match that a place has before or after the change, and to
// one that needs no match.
func (c *comparison) comparePlace(ctx context.Context, at place, before, after []explain.Match, list bool) error {
	sampled, compared := map[string]bool{}, map[string]bool{}
	for i, m := range slices.Concat(after, before, []explain.Match{{}}) {
		own := c.before
		if i < len(after) {
			own = c.after
		}
		p, a, err := own.sample(at, m)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		request := c.requestOf(at.port, p)
		if i < len(after) && a.Route != m.Name {
			c.shadowed(m, a, request)
		}
		if !sampled[request.String()] {
			sampled[request.String()] = true
			if err := c.compareSample(ctx, at.port, p, compared, list); err != nil {
				return err
			}
		}
	}
	return nil
}

// compareSample compares the answers to a probe and to its variants. compared has the requests that are listed already.
func (c *comparison) compareSample(ctx context.Context, at port, p explain.Probe, compared map[string]bool,
	list bool) error {
	before, after, err := c.trace(at, p)
	if err != nil {
		return err
	}
	c.findContests(at, before, after, c.requestOf(at, p))
	variants, complete, err := c.variants(at, p, before, after)
	for i, v := range append([]explain.Probe{p}, variants...) {
		if i > 0 && err == nil {
			before, after, err = c.trace(at, v)
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		request := c.requestOf(at, v)
		was, is := c.before.passage(at.gateway, before, complete), c.after.passage(at.gateway, after, complete)
		c.findLosses(was, is, request)
		if list && !compared[request.String()] {
			compared[request.String()] = true
			c.listSample(request, v.URL.Path, was, is)
		}
	}
	return nil
}

// listSample counts a request, and lists it if its answers differ. Where selectors differ, each path is listed.
func (c *comparison) listSample(request plan.Request, path string, before, after passage) {
	c.result.Counts.Compared++
	if len(selectorDifferences(before, after)) == 0 {
		path = ""
	}
	if settings, differs := differences(before, after); differs {
		was, is := answersOf(before.Answer, after.Answer, request, settings)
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
	return plan.Request{Gateway: c.name(at.gateway), Method: p.Method, URL: p.URL.String(), Header: p.Header}
}

// sample returns a probe for a match with its answer. It prefers one that no other match takes first.
func (s side) sample(at place, m explain.Match) (first explain.Probe, answer explain.Answer, err error) {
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

// hostOf returns a host of a domain.
func hostOf(domain string) string {
	if domain == "*" {
		return "any.example"
	}
	return strings.Replace(domain, "*", "any", 1)
}

// url returns the URL of a host on the port.
func (p port) url(host string) *url.URL {
	if p.scheme == "http" && p.number == 80 || p.scheme == "https" && p.number == 443 {
		return &url.URL{Scheme: p.scheme, Host: host}
	}
	return &url.URL{Scheme: p.scheme, Host: fmt.Sprint(host, ":", p.number)}
}

func (p port) isHTTP() bool { return p.scheme == "http" || p.scheme == "https" }

// probesFor returns requests that meet a match, which may be nil. They differ only in their methods.
func probesFor(at place, m *routev3.RouteMatch) (out []explain.Probe) {
	p := explain.Probe{URL: at.url(hostOf(at.domain))}
	if !at.isHTTP() {
		return []explain.Probe{p}
	}
	methods := []string{"GET", "POST", "PATCH"}
	if m.GetGrpc() != nil {
		methods, p.Header = []string{"POST"}, []string{"content-type: application/grpc"}
	}
	for _, h := range m.GetHeaders() {
		if value := valueFor(h.GetStringMatch()); h.Name == ":method" {
			methods = []string{value}
		} else if !h.InvertMatch {
			p.Header = append(p.Header, h.Name+": "+value)
		}
	}
	var query []string
	for _, q := range m.GetQueryParameters() {
		query = append(query, q.Name+"="+valueFor(q.GetStringMatch()))
	}
	p.URL.RawPath, p.URL.RawQuery = pathFor(m), strings.Join(query, "&")
	p.URL.Path, _ = url.PathUnescape(p.URL.RawPath)
	p.URL.Path = cmp.Or(p.URL.Path, p.URL.RawPath)
	for _, p.Method = range methods {
		out = append(out, p)
	}
	return out
}

// pathFor returns a path that meets a match. That of a prefix is longer than the prefix, which an exact match may take.
func pathFor(m *routev3.RouteMatch) string {
	switch {
	case m.GetPath() != "":
		return m.GetPath()
	case m.GetSafeRegex() != nil:
		return "/" + strings.TrimPrefix(textFor(m.GetSafeRegex().Regex), "/")
	}
	return strings.TrimSuffix(m.GetPrefix()+m.GetPathSeparatedPrefix(), "/") + "/any"
}

func valueFor(m *matcherv3.StringMatcher) string {
	if m.GetSafeRegex() != nil {
		return textFor(m.GetSafeRegex().Regex)
	}
	return cmp.Or(m.GetExact(), m.GetPrefix(), "any")
}

// textFor returns a short text that a regular expression matches, unless assertions in it prevent that.
func textFor(expression string) string {
	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return ""
	}
	return textOf(parsed)
}

func textOf(e *syntax.Regexp) string {
	switch e.Op {
	case syntax.OpLiteral:
		if e.Flags&syntax.FoldCase != 0 {
			return strings.ToLower(string(e.Rune))
		}
		return string(e.Rune)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return "a"
	case syntax.OpCharClass:
		return memberOf(e.Rune)
	case syntax.OpCapture, syntax.OpPlus, syntax.OpStar, syntax.OpAlternate:
		return textOf(e.Sub[0])
	case syntax.OpRepeat:
		return strings.Repeat(textOf(e.Sub[0]), e.Min)
	case syntax.OpConcat:
		var b strings.Builder
		for _, part := range e.Sub {
			b.WriteString(textOf(part))
		}
		return b.String()
	}
	return ""
}

// memberOf returns a character of a class, which consists of pairs of bounds. It prefers those that need no escape.
func memberOf(class []rune) string {
	for _, r := range "a0A-_/" {
		for bounds := range slices.Chunk(class, 2) {
			if bounds[0] <= r && r <= bounds[1] {
				return string(r)
			}
		}
	}
	return string(class[:min(len(class), 1)])
}
