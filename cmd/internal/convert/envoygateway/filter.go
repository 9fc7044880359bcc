// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// routeFilter is a converted HTTPRouteFilter.
type routeFilter struct {
	name        string // name of the RouteFilter, "" = none is needed
	backendHost bool   // the Host header becomes the hostname of the backend
	response    Map    // a ResponseHeaderModifier, nil = none
}

// convertFilters converts the filters of a rule, or of one of its backendRefs. A filter that cannot be converted stays
// as it is, so that Fleetgate answers 500.
func (w ruleWriter) convertFilters(holder, rule Map) {
	filters, _ := holder["filters"].([]any)
	delete(holder, "filters")
	var converted []*routeFilter
	for _, filter := range mapsIn(filters) {
		if mirror, ok := filter["requestMirror"].(Map); ok {
			backend, _ := mirror["backendRef"].(Map)
			w.convertBackend(backend)
		}
		if filter["type"] != "ExtensionRef" {
			w.convertModifiers(filter)
			addFilter(holder, filter)
			continue
		}
		target := referent(filter["extensionRef"], "", w.route.GetNamespace())
		f := w.routeFilter(target)
		if f == nil || f.backendHost && w.hostOf(holder, rule) == "" {
			w.notes.NotConverted("spec.rules", target.String()+" is not in the input, or not converted for these "+
				"backends. Its rule answers 500")
			addFilter(holder, filter)
			continue
		}
		converted = append(converted, f)
		if f.name != "" {
			addFilter(holder, convert.ExtensionRef("RouteFilter", f.name))
		}
	}
	for _, f := range converted {
		addResponseHeaders(holder, f.response)
		if f.backendHost && filterOf(holder, "URLRewrite") == nil {
			addFilter(holder, Map{"type": "URLRewrite", "urlRewrite": Map{}})
		}
		if f.backendHost {
			filterOf(holder, "URLRewrite")["hostname"] = w.hostOf(holder, rule)
		}
	}
}

// hostOf returns the hostname of a backendRef, or of the only one of a rule; "" if it has none.
func (w ruleWriter) hostOf(holder, rule Map) string {
	if backends := mapsIn(rule["backendRefs"]); holder["name"] == nil || holder["backendRefs"] != nil {
		if len(backends) != 1 {
			return ""
		}
		holder = backends[0]
	}
	if b := w.backend(referent(holder, "Service", w.route.GetNamespace())); b != nil {
		return b.hostname
	}
	return ""
}

// routeFilter converts an HTTPRouteFilter once. It returns nil if that fails.
func (c *converter) routeFilter(target ref) *routeFilter {
	f, known := c.filters[target]
	o, found := c.get(target)
	if known || !found || target.kind != "HTTPRouteFilter" {
		return f
	}
	spec := c.read(o)
	f = &routeFilter{backendHost: spec.at("urlRewrite.hostname.type").peek() == "Backend"}
	if f.backendHost {
		spec.at("urlRewrite.hostname").take()
		spec.at("urlRewrite.hostname").different("the backend does not get X-Forwarded-Host")
	}
	spec.at("urlRewrite.path.type").ignore("ReplaceRegexMatch")
	out := compact(Map{"regexRewrite": regexRewrite(spec.at("urlRewrite.path.replaceRegexMatch"))})
	if direct := spec.at("directResponse"); direct.isSet() {
		out = Map{"directResponse": compact(merged(c.body(direct), Map{"status": direct.at("statusCode").take()}))}
		f.response = headerModifier(direct.at("header"), envoy.Response)
	}
	if len(out) > 0 {
		spec.check("RouteFilter", out)
	}
	spec.loseRest()
	if !spec.complete {
		f = nil
	} else if len(out) > 0 {
		f.name = c.unusedName("RouteFilter", o.GetNamespace(), o.GetName())
		c.add(spec.notes, convert.Fleetgate, "RouteFilter", o.GetNamespace(), f.name, out)
	}
	c.filters[target] = f
	return f
}

var groupReference = regexp.MustCompile(`\\([0-9])`)

// regexRewrite converts a rewrite. Envoy Gateway replaces every match, with groups written as \1.
func regexRewrite(f field) Map {
	if !f.isSet() {
		return nil
	}
	pattern, replacement := f.at("pattern").text(), f.at("substitution").text()
	if first := groupReference.FindString(replacement); first != "" && strings.HasPrefix(replacement, first) {
		if moved, ok := slashBeforeGroup(pattern, number(first[1:])); ok {
			pattern, replacement = moved, strings.ReplaceAll(replacement, first, "/"+first)
		}
	}
	switch {
	case !strings.HasPrefix(replacement, "/") || strings.Contains(replacement, `\0`) ||
		!strings.HasPrefix(pattern, "^") && !strings.HasPrefix(pattern, "/"):
		f.lose("a pattern matches from the beginning of the path, and its replacement begins with a slash. Rewrite " +
			"both")
	case !strings.HasPrefix(pattern, "^"):
		f.at("pattern").different("it matches once, and only at the beginning of the path")
	}
	replacement = groupReference.ReplaceAllString(strings.ReplaceAll(replacement, "$", "$$"), "$${$1}")
	return Map{"pattern": pattern, "replacement": replacement}
}

// slashBeforeGroup turns "(/" into "/(" for the group with a number, if the pattern then matches the same paths.
// It gives up on named groups and alternatives.
func slashBeforeGroup(pattern string, group int) (string, bool) {
	before, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || before.Op != syntax.OpConcat {
		return "", false
	}
	i := slices.IndexFunc(before.Sub, func(part *syntax.Regexp) bool {
		return part.Op == syntax.OpCapture && part.Cap == group
	})
	if i < 0 {
		return "", false
	}
	inner := before.Sub[i].Sub[0]
	if inner.Op != syntax.OpConcat || inner.Sub[0].Op != syntax.OpLiteral || inner.Sub[0].Rune[0] != '/' {
		return "", false
	}
	opened := 0
	for _, at := range opening.FindAllStringIndex(pattern, -1) {
		if pattern[at[0]:at[1]] == "(" {
			opened++
			if opened == group && strings.HasPrefix(pattern[at[1]:], "/") {
				return pattern[:at[0]] + "/(" + pattern[at[1]+1:], !strings.ContainsAny(pattern, "<|")
			}
		}
	}
	return "", false
}

// opening matches the parenthesis that opens a numbered group, and what may look like one.
var opening = regexp.MustCompile(`\\.|\[(?:\\.|[^\]])*\]|\(\??`)
