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
	name            string // name of the RouteFilter, or "" if none is needed
	usesBackendHost bool   // the Host header is rewritten to the backend's hostname
	responseHeaders Map    // a ResponseHeaderModifier, or nil
}

// convertFilters converts the filters of a rule, or of one of its backendRefs. A filter that cannot be converted is
// left unchanged. Fleetgate cannot resolve such a filter, and responds with 500 rather than skip it.
func (w ruleWriter) convertFilters(ruleOrBackendRef, rule Map) {
	filters, _ := ruleOrBackendRef["filters"].([]any)
	delete(ruleOrBackendRef, "filters")
	var converted []*routeFilter
	for _, filter := range mapsIn(filters) {
		if mirror, ok := filter["requestMirror"].(Map); ok {
			backend, _ := mirror["backendRef"].(Map)
			w.retargetBackendRef(backend)
		}
		if filter["type"] != "ExtensionRef" {
			w.convertModifiers(filter)
			addFilter(ruleOrBackendRef, filter)
			continue
		}
		target := parseRef(filter["extensionRef"], "", w.route.GetNamespace())
		f := w.convertRouteFilter(target)
		if f == nil || f.usesBackendHost && w.backendHostname(ruleOrBackendRef, rule) == "" {
			w.notes.NotConverted("spec.rules", target.String()+" is not in the input, or not converted for these "+
				"backends. Its rule answers 500")
			addFilter(ruleOrBackendRef, filter)
			continue
		}
		converted = append(converted, f)
		if f.name != "" {
			addFilter(ruleOrBackendRef, convert.ExtensionRef("RouteFilter", f.name))
		}
	}
	for _, f := range converted {
		addResponseHeaders(ruleOrBackendRef, f.responseHeaders)
		if f.usesBackendHost && filterSettingsOf(ruleOrBackendRef, "URLRewrite") == nil {
			addFilter(ruleOrBackendRef, Map{"type": "URLRewrite", "urlRewrite": Map{}})
		}
		if f.usesBackendHost {
			filterSettingsOf(ruleOrBackendRef, "URLRewrite")["hostname"] = w.backendHostname(ruleOrBackendRef, rule)
		}
	}
}

// backendHostname returns the hostname of holder if it is a backendRef. If holder is a rule, it returns the hostname of
// the rule's only backendRef. It returns "" if there is no such hostname.
func (w ruleWriter) backendHostname(holder, rule Map) string {
	if backends := mapsIn(rule["backendRefs"]); holder["name"] == nil || holder["backendRefs"] != nil {
		if len(backends) != 1 {
			return ""
		}
		holder = backends[0]
	}
	if b := w.convertBackendObject(parseRef(holder, "Service", w.route.GetNamespace())); b != nil {
		return b.hostname
	}
	return ""
}

// convertRouteFilter converts an HTTPRouteFilter and caches the result. It returns nil if the conversion fails.
func (c *converter) convertRouteFilter(target objectRef) *routeFilter {
	f, known := c.filters[target]
	o, found := c.getAndMarkUsed(target)
	if known || !found || target.kind != "HTTPRouteFilter" {
		return f
	}
	spec := c.readSpec(o)
	f = &routeFilter{usesBackendHost: spec.at("urlRewrite.hostname.type").peekText() == "Backend"}
	if f.usesBackendHost {
		spec.at("urlRewrite.hostname.type").markDifferent("the backend does not get X-Forwarded-Host")
	}
	spec.at("urlRewrite.path.type").ignoreIfOneOf("ReplaceRegexMatch")
	out := deleteEmptyValues(Map{"regexRewrite": convertRegexRewrite(spec.at("urlRewrite.path.replaceRegexMatch"))})
	if direct := spec.at("directResponse"); direct.isSet() {
		out = Map{"directResponse": deleteEmptyValues(mergeMaps(c.convertBody(direct),
			Map{"status": direct.at("statusCode").takeValue()}))}
		f.responseHeaders = convertHeaderChanges(direct.at("header"), envoy.Response)
	}
	if len(out) > 0 {
		spec.validateOrMarkLost("RouteFilter", out)
	}
	spec.reportRest()
	if !spec.lossless {
		f = nil
	} else if len(out) > 0 {
		f.name = c.reserveName("RouteFilter", o.GetNamespace(), o.GetName())
		c.addOutputObject(spec.notes, convert.FleetgateAPI, "RouteFilter", o.GetNamespace(), f.name, out)
	}
	c.filters[target] = f
	return f
}

var backreferencePattern = regexp.MustCompile(`\\([0-9])`)

// convertRegexRewrite converts a regular expression path rewrite. Envoy Gateway replaces every match and refers to a
// capture group as \1, whereas Fleetgate replaces one match at the start of the path and uses ${1}.
func convertRegexRewrite(f field) Map {
	if !f.isSet() {
		return nil
	}
	pattern, replacement := f.at("pattern").takeText(), f.at("substitution").takeText()
	if first := backreferencePattern.FindString(replacement); first != "" && strings.HasPrefix(replacement, first) {
		if moved, ok := moveSlashBeforeGroup(pattern, atoi(first[1:])); ok {
			pattern, replacement = moved, strings.ReplaceAll(replacement, first, "/"+first)
		}
	}
	switch {
	case !strings.HasPrefix(replacement, "/") || strings.Contains(replacement, `\0`) ||
		!strings.HasPrefix(pattern, "^") && !strings.HasPrefix(pattern, "/"):
		f.markLost("a pattern matches from the beginning of the path, and its replacement begins with a slash. " +
			"Rewrite both")
	case !strings.HasPrefix(pattern, "^"):
		f.at("pattern").markDifferent("it matches once, and only at the beginning of the path")
	}
	replacement = backreferencePattern.ReplaceAllString(strings.ReplaceAll(replacement, "$", "$$"), "$${$1}")
	return Map{"pattern": pattern, "replacement": replacement}
}

// moveSlashBeforeGroup rewrites "(/" to "/(" for the given capture group, if the pattern still matches the same paths.
// It reports false for patterns with named groups or alternation.
func moveSlashBeforeGroup(pattern string, group int) (string, bool) {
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
	for _, at := range openParenPattern.FindAllStringIndex(pattern, -1) {
		if pattern[at[0]:at[1]] == "(" {
			opened++
			if opened == group && strings.HasPrefix(pattern[at[1]:], "/") {
				return pattern[:at[0]] + "/(" + pattern[at[1]+1:], !strings.ContainsAny(pattern, "<|")
			}
		}
	}
	return "", false
}

// openParenPattern finds the parentheses that open numbered capture groups in a regular expression. It also matches
// escapes, character classes and "(?", so that the caller can skip the parentheses in those.
var openParenPattern = regexp.MustCompile(`\\.|\[(?:\\.|[^\]])*\]|\(\??`)
