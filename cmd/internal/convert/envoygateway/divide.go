// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// Limits of the HTTPRoute schema.
const maxRules, maxMatchesPerRule, maxMatchesPerRoute = 16, 64, 128

// rateLimitedRulePart is a subset of the requests of a route rule, together with the rate limits that apply to that
// subset. An AccessPolicy's rate limit counts all requests of a rule, so each subset becomes a separate rule in the
// output.
type rateLimitedRulePart struct {
	matches []routeMatch
	limits  []rateLimit
}

// splitRule splits the rule at index into parts, so that the same rate limits apply to all requests of a part.
// listeners are those that the route is attached to. If the rule cannot be split, it returns the reason.
func (w ruleWriter) splitRule(index int, limits []rateLimit, listeners []*listener) (parts []rateLimitedRulePart,
	obstacle string) {
	selectors := selectorsOf(limits)
	if selectors == nil || w.route.isL4() {
		return []rateLimitedRulePart{{limits: limits}}, ""
	}
	obstacle = w.whySelectorsCannotBeMatches(selectors, listeners)
	if obstacle != "" {
		return nil, obstacle
	}
	rules := mapsIn(w.route.spec["rules"])
	var rule Map // A route without rules has one default rule.
	if index < len(rules) {
		rule = rules[index]
	}
	for _, whole := range matchesOf(w.share.servedPart(index, rule)) {
		pieces, ok := splitMatch(whole, selectors)
		if !ok {
			return nil, "no match can select them"
		}
		for _, piece := range pieces {
			if piece.Path != whole.Path && containsJSONString(rule, "replacePrefixMatch") {
				return nil, "a longer prefix would change its rewrite"
			}
			reached, rival := w.findDisplacedRoute(index, whole, piece, listeners)
			if rival != "" {
				return nil, "a rule for them would take requests from " + rival
			}
			if reached {
				parts = addMatchToParts(parts, piece, limitsFor(piece, limits))
			}
		}
	}
	return parts, ""
}

func selectorsOf(limits []rateLimit) (all []routeMatch) {
	for _, l := range limits {
		all = append(all, l.Selectors...)
	}
	return all
}

// whySelectorsCannotBeMatches returns why the route's rules cannot match on the rate limit selectors, or "" if they
// can.
func (w ruleWriter) whySelectorsCannotBeMatches(selectors []routeMatch, listeners []*listener) string {
	if w.route.GetKind() != "HTTPRoute" {
		return "only the rules of an HTTPRoute are divided"
	}
	for _, selector := range selectors {
		for _, name := range slices.Sorted(maps.Keys(selector.Headers)) {
			if slices.ContainsFunc(listeners,
				func(l *listener) bool { return w.securityUsesHeader(w.route, l, name) }) {
				return "authentication may set the header " + name + " after a rule has been chosen"
			}
		}
	}
	return ""
}

// splitMatch returns a route match, followed by its intersections with each combination of rate limit selectors. By
// Gateway API precedence, a request goes to the narrowest of these matches that it satisfies. ok is false if an
// intersection cannot be expressed, or if there are too many.
func splitMatch(whole routeMatch, selectors []routeMatch) (pieces []routeMatch, ok bool) {
	pieces = []routeMatch{whole}
	for _, selector := range selectors {
		for _, piece := range pieces {
			switch both, relation := piece.intersect(selector); {
			case relation == mayOverlap || len(pieces) > maxMatchesPerRule:
				return nil, false
			case relation == overlapping && !slices.ContainsFunc(pieces, both.equal):
				pieces = append(pieces, both)
			}
		}
	}
	return pieces, true
}

// findDisplacedRoute checks whether adding the match piece, a narrowed form of the match whole, could take requests
// away from another rule.
//
// The second result names a route with a rule that takes precedence over whole but may lose to piece, or is "". The
// first result is false if piece would never get a request, because another rule of w.route takes them all.
func (w ruleWriter) findDisplacedRoute(index int, whole, piece routeMatch, listeners []*listener) (isReachable bool,
	displacedRoute string) {
	if piece.equal(whole) {
		return true, ""
	}
	for _, r := range w.competingRoutes(listeners) {
		for i, rule := range mapsIn(r.spec["rules"]) {
			for _, other := range matchesOf(rule) {
				_, relation := piece.intersect(other)
				ordered := other.Path.Type != "RegularExpression" && whole.Path.Type != "RegularExpression"
				switch {
				case r == w.route && i == index || relation == disjoint:
				case ordered && r == w.route && other.comparePrecedence(whole) > 0 && other.covers(piece):
					return false, ""
				case !ordered || other.comparePrecedence(whole) >= 0 && other.comparePrecedence(piece) <= 0:
					displacedRoute = cmp.Or(displacedRoute, r.String())
				}
			}
		}
	}
	return true, displacedRoute
}

// competingRoutes returns w.route and the HTTPRoutes on the given listeners that share a hostname with it. Two routes
// without hostnames also compete. For all other routes, hostnames determine precedence before matches do.
func (w ruleWriter) competingRoutes(listeners []*listener) []*route {
	all := []*route{w.route}
	own, _ := w.route.spec["hostnames"].([]any)
	for _, l := range listeners {
		for _, r := range l.routes {
			theirs, _ := r.spec["hostnames"].([]any)
			if r != w.route && r.GetKind() == "HTTPRoute" && (len(own)+len(theirs) == 0 ||
				slices.ContainsFunc(own, func(name any) bool { return containsJSONString(theirs, scalarText(name)) })) {
				all = append(all, r)
			}
		}
	}
	return all
}

// limitsFor returns the rate limits that count the requests matching piece.
func limitsFor(piece routeMatch, limits []rateLimit) []rateLimit {
	counting := slices.DeleteFunc(slices.Clone(limits), func(l rateLimit) bool { return !l.appliesTo(piece) })
	// If a local limit with selectors applies, drop the fallback limit (the local limit without selectors). Keep the
	// fallback if the other limit counts by header, because that limit skips requests without the header.
	if slices.ContainsFunc(counting, func(l rateLimit) bool {
		return l.Local && l.Selectors != nil && valueAt(l.Spec, "by", "type") != "Header" && l.Spec["match"] == nil
	}) {
		return slices.DeleteFunc(counting, rateLimit.isFallback)
	}
	return counting
}

func addMatchToParts(parts []rateLimitedRulePart, piece routeMatch, limits []rateLimit) []rateLimitedRulePart {
	i := slices.IndexFunc(parts, func(p rateLimitedRulePart) bool { return jsonKey(p.limits) == jsonKey(limits) })
	if i < 0 {
		return append(parts, rateLimitedRulePart{[]routeMatch{piece}, limits})
	}
	parts[i].matches = append(parts[i].matches, piece)
	return parts
}

// splitRules calls splitRule for each rule of the route, and returns the parts by rule index. If a rule cannot be
// split, it gets no parts, and its denyReason in the plan is set.
func (w ruleWriter) splitRules(p *routePlan) (all [][]rateLimitedRulePart) {
	var listeners []*listener
	for _, a := range p.attachments {
		if a.listener != nil {
			listeners = append(listeners, a.listener)
		}
	}
	rules, matches := len(p.rules), 0
	for _, rule := range mapsIn(w.route.spec["rules"]) {
		matches += len(matchesOf(rule))
	}
	for i := range p.rules {
		parts, obstacle := w.splitRule(i, p.rules[i].limits, listeners)
		if len(parts) > 1 {
			added := 0
			for _, part := range parts {
				added += len(part.matches)
			}
			if rules+len(parts)-1 > maxRules || added > maxMatchesPerRule || matches+added > maxMatchesPerRoute {
				parts, obstacle = nil, "the route would have too many rules or matches"
			} else {
				rules, matches = rules+len(parts)-1, matches+added
			}
		}
		if obstacle != "" && p.rules[i].denyReason == "" {
			p.rules[i].denyReason = fmt.Sprintf("a rate limit selects some requests of rule %d, and %s", i, obstacle)
		}
		all = append(all, parts)
	}
	return all
}

// rateLimitedRules returns one rule for each part of rule. Each new rule refers to the AccessPolicies that hold its
// rate limits.
func (w ruleWriter) rateLimitedRules(rule Map, parts []rateLimitedRulePart, all []rateLimit) (rules []Map) {
	// Limits that count the same requests share a policy. Each limit is in exactly one policy, so that all parts of the
	// rule share its counter.
	groupOf := func(l rateLimit) string {
		return jsonKey([]any{l.Selectors, l.isFallback() && selectorsOf(all) != nil})
	}
	for i, part := range parts {
		copied := maps.Clone(rule)
		if filters, ok := rule["filters"].([]any); ok {
			copied["filters"] = slices.Clone(filters)
		}
		if len(parts) > 1 {
			copied["matches"] = part.matchSpecs()
		}
		if name := scalarText(rule["name"]); name != "" && i > 0 {
			copied["name"] = fmt.Sprintf("%s-limited-%d", name, i)
		}
		groups := map[string][]Map{}
		for _, l := range part.limits {
			groups[groupOf(l)] = append(groups[groupOf(l)], l.Spec)
		}
		for _, group := range slices.Sorted(maps.Keys(groups)) {
			spec := Map{"rateLimits": groups[group]}
			name := w.ensureSharedObject("AccessPolicy", "limits", []any{group, spec}, func(name string) {
				w.addOutputObject(w.notes, convert.FleetgateAPI, "AccessPolicy", w.route.GetNamespace(), name, spec)
			})
			addFilter(copied, convert.ExtensionRef("AccessPolicy", name))
		}
		rules = append(rules, copied)
	}
	return rules
}

func (p rateLimitedRulePart) matchSpecs() (out []Map) {
	for _, m := range p.matches {
		out = append(out, m.spec())
	}
	return out
}
