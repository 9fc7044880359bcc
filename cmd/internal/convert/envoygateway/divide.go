// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// The schema of an HTTPRoute allows no more.
const maxRules, maxMatchesOfRule, maxMatchesOfRoute = 16, 64, 128

// part is some matches of a rule, with the limits that count their requests. An AccessPolicy counts all requests of a
// rule, so a rule becomes one for each part.
type part struct {
	matches []match
	limits  []limit
}

// divide returns the parts of a rule on some listeners. If it cannot be divided, it returns why.
func (w ruleWriter) divide(index int, limits []limit, listeners []*listener) (parts []part, obstacle string) {
	selectors := selectorsOf(limits)
	if selectors == nil || w.route.isStream() {
		return []part{{limits: limits}}, ""
	}
	obstacle = w.obstacleToSelectors(selectors, listeners)
	if obstacle != "" {
		return nil, obstacle
	}
	rules := mapsIn(w.route.spec["rules"])
	var rule Map // a route without rules has one by default
	if index < len(rules) {
		rule = rules[index]
	}
	for _, whole := range matchesOf(rule) {
		pieces, ok := piecesOf(whole, selectors)
		if !ok {
			return nil, "no match can select them"
		}
		for _, piece := range pieces {
			if piece.Path != whole.Path && mentions(rule, "replacePrefixMatch") {
				return nil, "a longer prefix would change its rewrite"
			}
			reached, rival := w.rivalOf(index, whole, piece, listeners)
			if rival != "" {
				return nil, "a rule for them would take requests from " + rival
			}
			if reached {
				parts = addPiece(parts, piece, limitsOf(piece, limits))
			}
		}
	}
	return parts, ""
}

func selectorsOf(limits []limit) (all []match) {
	for _, l := range limits {
		all = append(all, l.Selects...)
	}
	return all
}

// obstacleToSelectors returns why the rules of the route cannot match on what limits select, "" if they can.
func (w ruleWriter) obstacleToSelectors(selectors []match, listeners []*listener) string {
	if w.route.GetKind() != "HTTPRoute" {
		return "only the rules of an HTTPRoute are divided"
	}
	for _, selector := range selectors {
		for _, name := range slices.Sorted(maps.Keys(selector.Headers)) {
			if slices.ContainsFunc(listeners, func(l *listener) bool { return w.loginsUse(w.route, l, name) }) {
				return "authentication may set the header " + name + " after a rule has been chosen"
			}
		}
	}
	return ""
}

// piecesOf returns a match, and its intersections with each combination of selectors. The narrowest piece that a
// request has takes precedence over the others.
func piecesOf(whole match, selectors []match) (pieces []match, ok bool) {
	pieces = []match{whole}
	for _, selector := range selectors {
		for _, piece := range pieces {
			switch both, relation := piece.and(selector); {
			case relation == unknown || len(pieces) > maxMatchesOfRule:
				return nil, false
			case relation == overlapping && !slices.ContainsFunc(pieces, both.equal):
				pieces = append(pieces, both)
			}
		}
	}
	return pieces, true
}

// rivalOf returns a route with a rule that wins against a whole match, but may lose against its piece; "" if there is
// none. reached is false if another rule of the same route takes all requests of the piece anyway.
func (w ruleWriter) rivalOf(index int, whole, piece match, listeners []*listener) (reached bool, rival string) {
	if piece.equal(whole) {
		return true, ""
	}
	for _, r := range w.competitors(listeners) {
		for i, rule := range mapsIn(r.spec["rules"]) {
			for _, other := range matchesOf(rule) {
				_, relation := piece.and(other)
				ordered := other.Path.Type != "RegularExpression" && whole.Path.Type != "RegularExpression"
				switch {
				case r == w.route && i == index || relation == disjoint:
				case ordered && r == w.route && other.compare(whole) > 0 && other.covers(piece):
					return false, ""
				case !ordered || other.compare(whole) >= 0 && other.compare(piece) <= 0:
					rival = cmp.Or(rival, r.String())
				}
			}
		}
	}
	return true, rival
}

// competitors returns the route itself, and the HTTPRoutes on some listeners that share a hostname or, like it, have
// none. Between other routes, the hostnames decide before the matches.
func (w ruleWriter) competitors(listeners []*listener) []*route {
	all := []*route{w.route}
	own, _ := w.route.spec["hostnames"].([]any)
	for _, l := range listeners {
		for _, r := range l.routes {
			theirs, _ := r.spec["hostnames"].([]any)
			if r != w.route && r.GetKind() == "HTTPRoute" && (len(own)+len(theirs) == 0 ||
				slices.ContainsFunc(own, func(name any) bool { return mentions(theirs, text(name)) })) {
				all = append(all, r)
			}
		}
	}
	return all
}

// limitsOf returns the limits that count the requests of a piece.
func limitsOf(piece match, limits []limit) []limit {
	counting := slices.DeleteFunc(slices.Clone(limits), func(l limit) bool { return !l.counts(piece) })
	if slices.ContainsFunc(counting, func(l limit) bool { // one by a header skips the requests without it
		return l.Local && l.Selects != nil && valueAt(l.Spec, "by", "type") != "Header" && l.Spec["match"] == nil
	}) {
		return slices.DeleteFunc(counting, limit.isFallback)
	}
	return counting
}

func addPiece(parts []part, piece match, limits []limit) []part {
	i := slices.IndexFunc(parts, func(p part) bool { return key(p.limits) == key(limits) })
	if i < 0 {
		return append(parts, part{[]match{piece}, limits})
	}
	parts[i].matches = append(parts[i].matches, piece)
	return parts
}

// divideAll returns the parts of each rule of a plan. A rule that cannot be divided gets none, and denies.
func (w ruleWriter) divideAll(p *plan) (all [][]part) {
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
		parts, obstacle := w.divide(i, p.rules[i].limits, listeners)
		if len(parts) > 1 {
			added := 0
			for _, part := range parts {
				added += len(part.matches)
			}
			if rules+len(parts)-1 > maxRules || added > maxMatchesOfRule || matches+added > maxMatchesOfRoute {
				parts, obstacle = nil, "the route would have too many rules or matches"
			} else {
				rules, matches = rules+len(parts)-1, matches+added
			}
		}
		if obstacle != "" && p.rules[i].denial == "" {
			p.rules[i].denial = fmt.Sprintf("a rate limit selects some requests of rule %d, and %s", i, obstacle)
		}
		all = append(all, parts)
	}
	return all
}

// limited returns a rule for each part of a rule, with the AccessPolicies of its limits.
func (w ruleWriter) limited(rule Map, parts []part, all []limit) (rules []Map) {
	// Limits that count the same requests share a policy. Each is in one policy, so that its parts count together.
	groupOf := func(l limit) string { return key([]any{l.Selects, l.isFallback() && selectorsOf(all) != nil}) }
	for i, part := range parts {
		copied := maps.Clone(rule)
		if filters, ok := rule["filters"].([]any); ok {
			copied["filters"] = slices.Clone(filters)
		}
		if len(parts) > 1 {
			copied["matches"] = part.specs()
		}
		if name := text(rule["name"]); name != "" && i > 0 {
			copied["name"] = fmt.Sprintf("%s-limited-%d", name, i)
		}
		groups := map[string][]Map{}
		for _, l := range part.limits {
			groups[groupOf(l)] = append(groups[groupOf(l)], l.Spec)
		}
		for _, group := range slices.Sorted(maps.Keys(groups)) {
			spec := Map{"rateLimits": groups[group]}
			name := w.shared("AccessPolicy", "limits", []any{group, spec}, func(name string) {
				w.add(w.notes, convert.Fleetgate, "AccessPolicy", w.route.GetNamespace(), name, spec)
			})
			addFilter(copied, convert.ExtensionRef("AccessPolicy", name))
		}
		rules = append(rules, copied)
	}
	return rules
}

func (p part) specs() (out []Map) {
	for _, m := range p.matches {
		out = append(out, m.spec())
	}
	return out
}
