// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// rateLimit is a converted rate limit rule. Its fields are exported so that routePlan.key can marshal them.
type rateLimit struct {
	Spec      Map          // an element of an AccessPolicy's rateLimits
	Selectors []routeMatch // the limit counts requests that match any selector; nil means all requests
	Local     bool
}

// isFallback reports whether the limit counts only the requests that no other local limit selects.
func (l rateLimit) isFallback() bool {
	return l.Local && l.Selectors == nil && !l.distinguishesClients()
}

// distinguishesClients reports whether the limit counts each client separately, or applies only to certain clients.
func (l rateLimit) distinguishesClients() bool { return l.Spec["by"] != nil || l.Spec["match"] != nil }

func (l rateLimit) usesClientAddress() bool {
	return l.Spec["match"] != nil || valueAt(l.Spec, "by", "type") == "Address"
}

// appliesTo reports whether the limit counts every request that satisfies the given match.
func (l rateLimit) appliesTo(m routeMatch) bool {
	return l.Selectors == nil || slices.ContainsFunc(l.Selectors, func(s routeMatch) bool { return s.covers(m) })
}

func convertRateLimits(f field) (limits []rateLimit) {
	f.at("type").takeValue()
	for _, scope := range []string{"local", "global"} {
		for _, rule := range f.at(scope + ".rules").items() {
			if shadow := rule.at("shadowMode"); scope == "local" && rule.at("clientSelectors").items() == nil {
				shadow.markNoEffect("Envoy Gateway enforces a local limit without selectors in any case")
			} else if shadow.isSet() {
				rule.markLostNoDeny(convert.SetReportMode.After("it is left out. To count without refusing, give " +
					"the limit a policy of its own"))
				continue
			}
			l := rateLimit{Spec: convertRate(rule.at("limit")), Local: scope == "local"}
			l.convertSelectors(rule.at("clientSelectors"))
			rule.at("xRateLimitHeaders").ignoreIfOneOf("Off")
			if !l.Local {
				l.Spec["scope"] = "Global"
				rule.at("shared").markDifferent("each route counts on its own")
				f.at(scope).markDifferent("it needs the rate limit service; without one, each Envoy counts on its own")
			}
			if rule.denyReason == "" {
				rule.validateOrMarkLost("AccessPolicy", Map{"rateLimits": []Map{l.Spec}})
			}
			limits = append(limits, l)
		}
	}
	if slices.ContainsFunc(limits, rateLimit.isFallback) &&
		slices.ContainsFunc(limits, func(l rateLimit) bool { return l.Local && l.distinguishesClients() }) {
		f.at("local").markDifferent("the rule without selectors may also count requests that another counts by client")
	}
	if limits != nil && f.denyReason == "" {
		f.markDifferent("all rules of a route count together. A 429 has Retry-After, and no X-RateLimit headers")
	}
	return limits
}

// convertRate returns the request count and the period of a limit. A monthly or yearly limit becomes a daily limit.
func convertRate(f field) Map {
	requests, unit := f.at("requests").takeValue(), f.at("unit").takeText()
	if days := map[string]int{"Month": 30, "Year": 365}[unit]; days > 0 && atoi(scalarText(requests)) >= days {
		requests, unit = atoi(scalarText(requests))/days, "Day"
		f.at("unit").markDifferent(fmt.Sprintf("it becomes %d a day, since there is no longer period", requests))
	}
	return deleteEmptyValues(Map{"requests": requests, "per": unit})
}

const unsupportedSelectorAdvice = "a limit selects requests as the match of a rule does, and counts them together, " +
	"by address or by one header. Give the requests a rule and an AccessPolicy of their own"

// convertSelectors sets which requests the limit counts, and the key by which it counts them. A request must match all
// selectors.
func (l *rateLimit) convertSelectors(f field) {
	var keys []Map
	selects := []routeMatch{matchAll}
	for _, selector := range f.items() {
		if source := selector.at("sourceCIDR"); source.isSet() {
			keys = append(keys, l.convertSourceCIDR(source)...)
		}
		for _, header := range selector.at("headers").items() {
			if header.at("type").peekText() == "Distinct" {
				header.at("type").takeValue()
				header.markDifferent("requests without the header count as one client")
				keys = append(keys, Map{"type": "Header", "name": header.at("name").takeText()})
			}
		}
		for _, alternatives := range selectorMatches(selector) {
			selects = intersectMatches(selects, alternatives)
		}
	}
	if len(keys) > 1 || selects == nil {
		f.markLost(unsupportedSelectorAdvice)
	} else if len(keys) == 1 {
		l.Spec["by"] = keys[0]
	}
	if len(selects) != 1 || !selects[0].covers(matchAll) {
		l.Selectors = selects
		f.markDifferent("they become matches. A rule of which they select only some requests is divided")
	}
}

// convertSourceCIDR applies a sourceCIDR selector to the limit. If the limit counts each client address separately, it
// returns the value for the limit's "by" field. It returns nil if all addresses share one counter.
func (l *rateLimit) convertSourceCIDR(source field) (keys []Map) {
	var differences []string
	switch cidr := source.at("value").takeText(); {
	case cidr == "0.0.0.0/0" || cidr == "::/0":
		differences = append(differences, "applies to both families of addresses")
	case l.Spec["match"] != nil:
		source.markLost(unsupportedSelectorAdvice)
	default:
		l.Spec["match"] = Map{"addresses": []string{cidr}}
	}
	if source.at("type").takeText() == "Distinct" {
		keys, differences = []Map{{"type": "Address"}}, append(differences, "counts IPv6 clients by their /64 network")
	}
	source.at("invert").markLost(unsupportedSelectorAdvice)
	if differences != nil {
		source.markDifferent("it " + strings.Join(differences, ", and "))
	}
	return keys
}

// rewrittenHeaderPattern matches the names of the headers that Envoy may change or remove before it matches a route
// rule.
var rewrittenHeaderPattern = regexp.MustCompile(`_|^(:|host$|forwarded$|x-real-ip$|x-forwarded-|x-envoy-)`)

// selectorMatches returns a selector's conditions as lists of alternatives. A request must satisfy one match from each
// list.
func selectorMatches(selector field) (all [][]routeMatch) {
	var methods []routeMatch
	for _, method := range selector.at("methods").items() {
		methods = append(methods, parseMatch(Map{"method": method.at("value").takeText()}))
	}
	if methods != nil {
		all = append(all, methods)
	}
	add := func(f field, condition Map) {
		if m := parseMatch(condition); f.validateOrMarkLost("HTTPRoute", Map{"matches": []Map{m.spec()}}) {
			all = append(all, []routeMatch{m})
		}
	}
	if path := selector.at("path"); path.at("type").peekText() == "RegularExpression" {
		path.markLost(unsupportedSelectorAdvice)
	} else if path.isSet() {
		add(path, Map{"path": Map{"type": path.at("type").takeText(), "value": path.at("value").takeText()}})
	}
	for _, list := range []string{"headers", "queryParams"} {
		for _, f := range selector.at(list).items() {
			switch {
			case list == "headers" && f.at("type").peekText() == "Distinct":
			case f.at("type").peekText() == "Distinct" ||
				list == "headers" && rewrittenHeaderPattern.MatchString(strings.ToLower(f.at("name").peekText())):
				f.markLost(unsupportedSelectorAdvice)
			default:
				add(f, Map{list: []any{Map{"type": f.at("type").takeText(), "name": f.at("name").takeText(),
					"value": f.at("value").takeText()}}})
			}
		}
	}
	return all
}

// intersectMatches returns the pairwise intersections of two lists of matches, which select the requests that both
// lists select. It returns nil if an intersection cannot be expressed as a match.
func intersectMatches(a, b []routeMatch) (out []routeMatch) {
	for _, x := range a {
		for _, y := range b {
			switch both, relation := x.intersect(y); relation {
			case overlapping:
				out = append(out, both)
			case mayOverlap:
				return nil
			}
		}
	}
	return out
}
