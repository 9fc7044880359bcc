package planner

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/explain"
)

// The policies on a route match may treat some of its requests differently from others, so one sample request per match
// is not enough. The planner also traces variants: copies of the sample request with the paths, methods and headers
// that the policies name.

const (
	maxVariantsPerRequest = 2_000   // limit for one sample request
	maxVariantsPerPlan    = 100_000 // limit for a whole plan
)

// variants returns copies of the sample request p: one for every combination of the paths, methods and headers that the
// policies' selectors name, before or after the change. It replaces or leaves out paths that lead to a different route
// match. If there are too many combinations, it returns separate requests for each selector instead.
//
// The result named complete is false if there were too many combinations, or if a selector may select requests that no
// variant represents.
func (c *comparison) variants(at port, p explain.Probe, before, after explain.Answer) (out []explain.Probe,
	complete bool, _ error) {
	selectors := slices.Concat(before.Selectors, after.Selectors)
	if len(selectors) == 0 || c.variantCount > maxVariantsPerPlan {
		return nil, len(selectors) == 0, nil
	}
	out, missed := []explain.Probe{p}, false
	for _, path := range samplePathsOf(selectors) {
		c.variantCount++
		candidates := []explain.Probe{withPath(p, path)}
		if matchMayHavePath(before, path) || matchMayHavePath(after, path) {
			candidates = append(candidates, otherPaths(candidates[0])...)
		}
		for _, v := range candidates {
			was, is, err := c.trace(at, v)
			if err != nil {
				return nil, false, err
			}
			if was.Route == before.Route || is.Route == after.Route {
				out = append(out, v)
				break
			}
			missed = missed || pathMayOverlapMatch(before, path) || pathMayOverlapMatch(after, path)
		}
	}
	out = addVariants(out, sampleMethodsOf(selectors), withMethod)
	headers := sampleHeaderLinesOf(selectors)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		out = addVariants(out, headers[name], withHeader)
	}
	complete = len(out) <= maxVariantsPerRequest
	if !complete {
		out = selectorVariants(p, selectors)
	}
	c.variantCount += len(out)
	return out, complete && !missed, nil
}

// pathMayOverlapMatch reports whether a policy selector with the given path may select some requests of the route match
// that the traced request took. The caller has found that a request for exactly this path takes another route match. An
// overlap is still possible if the traced match is a regular expression, or if its path differs from the given path in
// letter case.
func pathMayOverlapMatch(a explain.Answer, path string) bool {
	m := a.Taken.GetMatch()
	return m.GetSafeRegex() != nil || matchMayHavePath(a, path) && !strings.HasPrefix(path, literalPath(m))
}

// matchMayHavePath reports whether a path, in any letter case, begins like those of the route match that the traced
// request took. That is assumed of every path if the match is a regular expression.
func matchMayHavePath(a explain.Answer, path string) bool {
	return strings.HasPrefix(strings.ToLower(path), strings.ToLower(literalPath(a.Taken.GetMatch())))
}

// literalPath returns the exact path or the prefix of a match, and "" for a regular expression.
func literalPath(m *routev3.RouteMatch) string {
	return m.GetPathSeparatedPrefix() + m.GetPrefix() + m.GetPath()
}

// addVariants appends a variant of each probe for each value. It stops once there are more than maxVariantsPerRequest
// probes.
func addVariants(probes []explain.Probe, values []string,
	with func(explain.Probe, string) explain.Probe) []explain.Probe {
	for _, p := range probes {
		for i := 0; i < len(values) && len(probes) <= maxVariantsPerRequest; i++ {
			probes = append(probes, with(p, values[i]))
		}
	}
	return probes
}

// selectorVariants returns variants of base that each satisfy one selector, including one for each path of the
// selector.
func selectorVariants(base explain.Probe, selectors []explain.Selector) (out []explain.Probe) {
	for _, s := range selectors {
		p := base
		if len(s.Methods) > 0 {
			p.Method = s.Methods[0]
		}
		for _, h := range s.Headers {
			p = withHeader(p, h.Name+": "+append(headerValuesMatching(s, h.Name), "any")[0])
		}
		out = append(out, p)
		for _, path := range samplePathsOf([]explain.Selector{s}) {
			out = append(out, withPath(p, path))
		}
	}
	return out
}

func samplePathsOf(selectors []explain.Selector) (out []string) {
	for _, s := range selectors {
		for _, path := range s.Paths {
			out = append(out, strings.Replace(path, "*", "any", 1))
		}
	}
	return sortedUnique(out)
}

// sampleMethodsOf returns the HTTP methods that the selectors name, plus one method that no selector names. It returns
// nothing if the selectors name no method.
func sampleMethodsOf(selectors []explain.Selector) (out []string) {
	for _, s := range selectors {
		out = append(out, s.Methods...)
	}
	if slices.Contains(out, "GET") {
		out = append(out, "HEAD") // A rule that denies GET also denies HEAD.
	}
	for _, other := range []string{"GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND"} {
		if len(out) > 0 && !slices.Contains(out, other) {
			return sortedUnique(append(out, other))
		}
	}
	return sortedUnique(out)
}

// sampleHeaderLinesOf returns sample "name: value" lines for each header that the selectors test. There is one line for
// each value that the selectors treat differently, plus one line with a value that no selector names.
func sampleHeaderLinesOf(selectors []explain.Selector) map[string][]string {
	out := map[string][]string{}
	for _, s := range selectors {
		for _, h := range s.Headers {
			if out[h.Name] != nil {
				continue
			}
			for _, value := range sampleHeaderValues(selectors, h.Name) {
				out[h.Name] = append(out[h.Name], h.Name+": "+value)
			}
		}
	}
	return out
}

// sampleHeaderValues returns sample values for the named header: one for each case that the selectors can tell apart.
func sampleHeaderValues(selectors []explain.Selector, name string) []string {
	var out, texts, allowed, refused []string
	for _, s := range selectors {
		for _, h := range s.Headers {
			if h.Name == name {
				out, texts = append(out, valuesIn(h)...), append(texts, h.Contains...)
			}
		}
		if s.Allows {
			allowed = append(allowed, headerValuesMatching(s, name)...)
		} else {
			refused = append(refused, headerValuesMatching(s, name)...)
		}
	}
	if len(texts) == 0 {
		return sortedUnique(append(out, "any"))
	}
	for _, text := range texts {
		out = append(out, "("+text+")") // This value distinguishes a substring match from an exact match.
	}
	// A single value may contain both an allowed and a denied substring.
	both := joinPairs(sortedUnique(allowed), sortedUnique(refused))
	return sortedUnique(slices.Concat(out, allowed, refused, both, []string{headerValueContainingNone(texts)}))
}

// headerValuesMatching returns values of the named header that satisfy the selector. If the selector has several
// conditions on that header, each value joins one matching string from every condition.
func headerValuesMatching(s explain.Selector, name string) (out []string) {
	for _, h := range s.Headers {
		switch values := valuesIn(h); {
		case h.Name != name || len(values) == 0:
		case out == nil:
			out = values
		default:
			out = joinPairs(out, values)
		}
	}
	return out
}

// joinPairs joins each string in first with each string in second, separated by ", ". It stops once there are more than
// maxVariantsPerRequest results.
func joinPairs(first, second []string) (out []string) {
	for _, a := range first {
		for i := 0; i < len(second) && len(out) <= maxVariantsPerRequest; i++ {
			out = append(out, a+", "+second[i])
		}
	}
	return out
}

// headerValueContainingNone returns a header value that contains none of the texts, ignoring case.
func headerValueContainingNone(texts []string) string {
	if !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains("any", strings.ToLower(text)) }) {
		return "any"
	}
	return "é" // The texts are ASCII, so this value contains none of them.
}

func sortedUnique(values []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(values)))
}

func withPath(p explain.Probe, path string) explain.Probe {
	target := *p.URL
	target.RawPath = path
	target.Path, _ = url.PathUnescape(path) // The compiler has already validated the path.
	p.URL = &target
	return p
}

func withMethod(p explain.Probe, method string) explain.Probe {
	p.Method = method
	return p
}

// withHeader returns p with the given "name: value" line, which replaces any header of the same name.
func withHeader(p explain.Probe, line string) explain.Probe {
	name, _, _ := strings.Cut(line, ":")
	p.Header = append(slices.DeleteFunc(slices.Clone(p.Header), func(other string) bool {
		return strings.HasPrefix(strings.ToLower(other), name+":")
	}), line)
	return p
}
