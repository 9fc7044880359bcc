package planner

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/explain"
)

// The policies of a match may tell its requests apart. So its sample gets variants with their paths, methods and
// headers.

const (
	maxVariants    = 2_000   // of one sample
	maxAllVariants = 100_000 // of one plan
)

// variants returns all combinations of what the selectors of two answers ask of a probe, as far as their paths lead to
// the same match. If these are too many, complete is false, and each selector gets only requests of its own.
// It is false too if no variant stands for some requests of a selector.
func (c *comparison) variants(at port, p explain.Probe, before, after explain.Answer) (out []explain.Probe,
	complete bool, _ error) {
	selectors := slices.Concat(before.Selectors, after.Selectors)
	if len(selectors) == 0 || c.varied > maxAllVariants {
		return nil, len(selectors) == 0, nil
	}
	out, missed := []explain.Probe{p}, false
	for _, path := range pathsOf(selectors) {
		was, is, err := c.trace(at, withPath(p, path))
		if err != nil {
			return nil, false, err
		}
		c.varied++
		if was.Route == before.Route || is.Route == after.Route {
			out = append(out, withPath(p, path))
		} else if maySelect(before, path) || maySelect(after, path) {
			missed = true
		}
	}
	out = multiply(out, methodsOf(selectors), withMethod)
	headers := headersOf(selectors)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		out = multiply(out, headers[name], withHeader)
	}
	complete = len(out) <= maxVariants
	if !complete {
		out = ownVariants(p, selectors)
	}
	c.varied += len(out)
	return out, complete && !missed, nil
}

// maySelect reports whether a selector may select requests of an answer's match, although its sample path does not
// lead there: the match is an expression, or has another case.
func maySelect(a explain.Answer, path string) bool {
	m := a.Taken.GetMatch()
	own := m.GetPathSeparatedPrefix() + m.GetPrefix() + m.GetPath()
	return m.GetSafeRegex() != nil ||
		!strings.HasPrefix(path, own) && strings.HasPrefix(strings.ToLower(path), strings.ToLower(own))
}

// multiply adds a variant of each probe for each value. It stops once there are more than maxVariants.
func multiply(probes []explain.Probe, values []string, with func(explain.Probe, string) explain.Probe) []explain.Probe {
	for _, p := range probes {
		for i := 0; i < len(values) && len(probes) <= maxVariants; i++ {
			probes = append(probes, with(p, values[i]))
		}
	}
	return probes
}

// ownVariants returns a variant of a probe for each path of each selector, which meets that selector.
func ownVariants(base explain.Probe, selectors []explain.Selector) (out []explain.Probe) {
	for _, s := range selectors {
		p := base
		if len(s.Methods) > 0 {
			p.Method = s.Methods[0]
		}
		for _, h := range s.Headers {
			p = withHeader(p, h.Name+": "+append(valuesMeeting(s, h.Name), "any")[0])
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

// methodsOf returns the methods that selectors tell apart, and one that none of them names.
func methodsOf(selectors []explain.Selector) (out []string) {
	for _, s := range selectors {
		out = append(out, s.Methods...)
	}
	if slices.Contains(out, "GET") {
		out = append(out, "HEAD") // what denies GET denies it too
	}
	for _, other := range []string{"GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND"} {
		if len(out) > 0 && !slices.Contains(out, other) {
			return distinct(append(out, other))
		}
	}
	return distinct(out)
}

// headersOf returns by name the lines that selectors tell apart, and one with a value that they do not name.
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

// valuesOfHeader returns the values of one header that selectors tell apart.
func valuesOfHeader(selectors []explain.Selector, name string) []string {
	var out, texts, allowed, refused []string
	for _, s := range selectors {
		for _, h := range s.Headers {
			if h.Name == name {
				out, texts = append(out, valuesIn(h)...), append(texts, h.Contains...)
			}
		}
		if s.Allows {
			allowed = append(allowed, valuesMeeting(s, name)...)
		} else {
			refused = append(refused, valuesMeeting(s, name)...)
		}
	}
	if len(texts) == 0 {
		return distinct(append(out, "any"))
	}
	for _, text := range texts {
		out = append(out, "("+text+")") // This tells a part of a value from a whole one.
	}
	// One value may contain both a text that is allowed and one that is refused.
	both := joinEach(distinct(allowed), distinct(refused))
	return distinct(slices.Concat(out, allowed, refused, both, []string{valueWithout(texts)}))
}

// valuesMeeting returns values of a header that have something of each condition of a selector on it.
func valuesMeeting(s explain.Selector, name string) (out []string) {
	for _, h := range s.Headers {
		switch values := valuesIn(h); {
		case h.Name != name || len(values) == 0:
		case out == nil:
			out = values
		default:
			out = joinEach(out, values)
		}
	}
	return out
}

// joinEach returns a list with commas for each pair of values. It stops once there are more than maxVariants.
func joinEach(first, second []string) (out []string) {
	for _, a := range first {
		for i := 0; i < len(second) && len(out) <= maxVariants; i++ {
			out = append(out, a+", "+second[i])
		}
	}
	return out
}

// valueWithout returns a value that contains none of some texts, in any case.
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
	target.Path, _ = url.PathUnescape(path) // the compiler has checked it
	p.URL = &target
	return p
}

func withMethod(p explain.Probe, method string) explain.Probe {
	p.Method = method
	return p
}

// withHeader replaces the header that a line names.
func withHeader(p explain.Probe, line string) explain.Probe {
	name, _, _ := strings.Cut(line, ":")
	p.Header = append(slices.DeleteFunc(slices.Clone(p.Header), func(other string) bool {
		return strings.HasPrefix(strings.ToLower(other), name+":")
	}), line)
	return p
}
