package planner

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/explain"
)

// The policies on a route match may treat the requests of that match differently. The planner therefore derives
// variants from the match's sample request, using the paths, methods and headers that the policies name.

const (
	maxVariants     = 2_000   // limit for one sample request
	maxPlanVariants = 100_000 // limit for a whole plan
)

// variants returns variants of the probe p: every combination of the paths, methods and headers that the selectors of
// before and after name. It leaves out paths that lead to a different route match. If there are too many combinations,
// variants returns separate requests for each selector, and complete is false. complete is also false if no variant
// represents some of the requests that a selector selects.
func (c *comparison) variants(at port, p explain.Probe, before, after explain.Answer) (out []explain.Probe,
	complete bool, _ error) {
	selectors := slices.Concat(before.Selectors, after.Selectors)
	if len(selectors) == 0 || c.variantCount > maxPlanVariants {
		return nil, len(selectors) == 0, nil
	}
	out, missed := []explain.Probe{p}, false
	for _, path := range pathsOf(selectors) {
		was, is, err := c.trace(at, withPath(p, path))
		if err != nil {
			return nil, false, err
		}
		c.variantCount++
		if was.Route == before.Route || is.Route == after.Route {
			out = append(out, withPath(p, path))
		} else if maySelect(before, path) || maySelect(after, path) {
			missed = true
		}
	}
	out = addVariants(out, methodsOf(selectors), withMethod)
	headers := headersOf(selectors)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		out = addVariants(out, headers[name], withHeader)
	}
	complete = len(out) <= maxVariants
	if !complete {
		out = selectorVariants(p, selectors)
	}
	c.variantCount += len(out)
	return out, complete && !missed, nil
}

// maySelect reports whether a selector with this path may select requests of a's route match, even though the path
// itself does not lead to that match. That is possible if the match is a regular expression, or differs from path in
// letter case.
func maySelect(a explain.Answer, path string) bool {
	m := a.Taken.GetMatch()
	own := m.GetPathSeparatedPrefix() + m.GetPrefix() + m.GetPath()
	return m.GetSafeRegex() != nil ||
		!strings.HasPrefix(path, own) && strings.HasPrefix(strings.ToLower(path), strings.ToLower(own))
}

// addVariants appends a variant of each probe for each value. It stops once there are more than maxVariants probes.
func addVariants(probes []explain.Probe, values []string,
	with func(explain.Probe, string) explain.Probe) []explain.Probe {
	for _, p := range probes {
		for i := 0; i < len(values) && len(probes) <= maxVariants; i++ {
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
			p = withHeader(p, h.Name+": "+append(matchingValues(s, h.Name), "any")[0])
		}
		out = append(out, p)
		for _, path := range pathsOf([]explain.Selector{s}) {
			out = append(out, withPath(p, path))
		}
	}
	return out
}

func pathsOf(selectors []explain.Selector) (out []string) {
	for _, s := range selectors {
		for _, path := range s.Paths {
			out = append(out, strings.Replace(path, "*", "any", 1))
		}
	}
	return distinct(out)
}

// methodsOf returns the HTTP methods that the selectors name, plus one method that no selector names.
func methodsOf(selectors []explain.Selector) (out []string) {
	for _, s := range selectors {
		out = append(out, s.Methods...)
	}
	if slices.Contains(out, "GET") {
		out = append(out, "HEAD") // A rule that denies GET also denies HEAD.
	}
	for _, other := range []string{"GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND"} {
		if len(out) > 0 && !slices.Contains(out, other) {
			return distinct(append(out, other))
		}
	}
	return distinct(out)
}

// headersOf returns, by header name, the header lines that the selectors distinguish, plus one line with a value that
// no selector names.
func headersOf(selectors []explain.Selector) map[string][]string {
	out := map[string][]string{}
	for _, s := range selectors {
		for _, h := range s.Headers {
			if out[h.Name] != nil {
				continue
			}
			for _, value := range valuesOfHeader(selectors, h.Name) {
				out[h.Name] = append(out[h.Name], h.Name+": "+value)
			}
		}
	}
	return out
}

// valuesOfHeader returns the values of the named header that the selectors distinguish.
func valuesOfHeader(selectors []explain.Selector, name string) []string {
	var out, texts, allowed, refused []string
	for _, s := range selectors {
		for _, h := range s.Headers {
			if h.Name == name {
				out, texts = append(out, valuesIn(h)...), append(texts, h.Contains...)
			}
		}
		if s.Allows {
			allowed = append(allowed, matchingValues(s, name)...)
		} else {
			refused = append(refused, matchingValues(s, name)...)
		}
	}
	if len(texts) == 0 {
		return distinct(append(out, "any"))
	}
	for _, text := range texts {
		out = append(out, "("+text+")") // This value distinguishes a substring match from an exact match.
	}
	// A single value may contain both an allowed and a denied substring.
	both := joinPairs(distinct(allowed), distinct(refused))
	return distinct(slices.Concat(out, allowed, refused, both, []string{valueWithout(texts)}))
}

// matchingValues returns values for the named header. Each value combines one text from every condition that the
// selector s places on the header.
func matchingValues(s explain.Selector, name string) (out []string) {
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

// joinPairs returns "a, b" for each a in first and each b in second. It stops once there are more than maxVariants
// results.
func joinPairs(first, second []string) (out []string) {
	for _, a := range first {
		for i := 0; i < len(second) && len(out) <= maxVariants; i++ {
			out = append(out, a+", "+second[i])
		}
	}
	return out
}

// valueWithout returns a header value that contains none of the texts, ignoring case.
func valueWithout(texts []string) string {
	if !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains("any", strings.ToLower(text)) }) {
		return "any"
	}
	return "é" // The texts are ASCII.
}

func distinct(values []string) []string { return slices.Compact(slices.Sorted(slices.Values(values))) }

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
