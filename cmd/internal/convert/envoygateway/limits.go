// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// limit is a converted rule of a rate limit. Its fields are exported for the key of a plan.
type limit struct {
	Spec    Map     // an element of rateLimits
	Selects []match // it counts the requests that have one of them; nil = all
	Local   bool
}

// isFallback reports whether the limit counts only the requests that no other local one selects.
func (l limit) isFallback() bool {
	return l.Local && l.Selects == nil && !l.dividesClients()
}

// dividesClients reports whether the limit counts each client, or only some of them.
func (l limit) dividesClients() bool { return l.Spec["by"] != nil || l.Spec["match"] != nil }

func (l limit) readsAddresses() bool {
	return l.Spec["match"] != nil || valueAt(l.Spec, "by", "type") == "Address"
}

// counts reports whether the limit counts all requests of a match.
func (l limit) counts(m match) bool {
	return l.Selects == nil || slices.ContainsFunc(l.Selects, func(s match) bool { return s.covers(m) })
}

func rateLimits(f field) (limits []limit) {
	f.at("type").take()
	for _, scope := range []string{"local", "global"} {
		for _, rule := range f.at(scope + ".rules").items() {
			if shadow := rule.at("shadowMode"); scope == "local" && rule.at("clientSelectors").items() == nil {
				shadow.needless("Envoy Gateway enforces a local limit without selectors in any case")
			} else if shadow.isSet() {
				rule.forgo("a limit cannot count without refusing. Add it to an AccessPolicy when you want it enforced")
				continue
			}
			l := limit{Spec: allowance(rule.at("limit")), Local: scope == "local"}
			l.convertSelectors(rule.at("clientSelectors"))
			rule.at("xRateLimitHeaders").ignore("Off")
			rule.at("xRateLimitHeaders").tuned("responses have no X-RateLimit headers")
			if !l.Local {
				l.Spec["scope"] = "Global"
				rule.at("shared").different("each route counts on its own")
				f.at(scope).different("it needs the rate limit service; without one, each Envoy counts on its own")
			}
			if rule.denial == "" {
				rule.check("AccessPolicy", Map{"rateLimits": []Map{l.Spec}})
			}
			limits = append(limits, l)
		}
	}
	if slices.ContainsFunc(limits, limit.isFallback) &&
		slices.ContainsFunc(limits, func(l limit) bool { return l.Local && l.dividesClients() }) {
		f.at("local").different("the rule without selectors may also count requests that another counts by client")
	}
	if limits != nil && f.denial == "" {
		f.different("all rules of a route count together. A 429 has Retry-After, and no X-RateLimit headers")
	}
	return limits
}

// allowance returns the number of requests and the period of a limit. A month or a year is spread over its days.
func allowance(f field) Map {
	requests, unit := f.at("requests").take(), f.at("unit").text()
	if days := map[string]int{"Month": 30, "Year": 365}[unit]; days > 0 && number(text(requests)) >= days {
		requests, unit = number(text(requests))/days, "Day"
		f.at("unit").different(fmt.Sprintf("it becomes %d a day, since there is no longer period", requests))
	}
	return compact(Map{"requests": requests, "per": unit})
}

const selectable = "a limit selects requests as the match of a rule does, and counts them together, by address or by " +
	"one header. Give the requests a rule and an AccessPolicy of their own"

// convertSelectors sets which requests the limit counts, and by what. All selectors must hold.
func (l *limit) convertSelectors(f field) {
	var keys []Map
	selects := []match{everything}
	for _, selector := range f.items() {
		if source := selector.at("sourceCIDR"); source.isSet() {
			keys = append(keys, l.byAddress(source)...)
		}
		for _, header := range selector.at("headers").items() {
			if header.at("type").peek() == "Distinct" {
				header.at("type").take()
				header.different("requests without the header count as one client")
				keys = append(keys, Map{"type": "Header", "name": header.at("name").text()})
			}
		}
		for _, alternatives := range conditions(selector) {
			selects = narrowed(selects, alternatives)
		}
	}
	if len(keys) > 1 || selects == nil {
		f.lose(selectable)
	} else if len(keys) == 1 {
		l.Spec["by"] = keys[0]
	}
	if len(selects) != 1 || !selects[0].covers(everything) {
		l.Selects = selects
		f.different("they become matches. A rule of which they select only some requests is divided")
	}
}

// byAddress returns the key of a limit for each address, or none for a limit of all its addresses together.
func (l *limit) byAddress(source field) (keys []Map) {
	var differences []string
	switch cidr := source.at("value").text(); {
	case cidr == "0.0.0.0/0" || cidr == "::/0":
		differences = append(differences, "applies to both families of addresses")
	case l.Spec["match"] != nil:
		source.lose(selectable)
	default:
		l.Spec["match"] = Map{"addresses": []string{cidr}}
	}
	if source.at("type").text() == "Distinct" {
		keys, differences = []Map{{"type": "Address"}}, append(differences, "counts IPv6 clients by their /64 network")
	}
	source.at("invert").lose(selectable)
	if differences != nil {
		source.different("it " + strings.Join(differences, ", and "))
	}
	return keys
}

// hiddenHeader matches the headers that a rule does not see as the client sent them.
var hiddenHeader = regexp.MustCompile(`_|^(:|host$|forwarded$|x-real-ip$|x-forwarded-|x-envoy-)`)

// conditions returns what a selector asks of a request: one match of each list.
func conditions(selector field) (all [][]match) {
	var methods []match
	for _, method := range selector.at("methods").items() {
		methods = append(methods, matchOf(Map{"method": method.at("value").text()}))
	}
	if methods != nil {
		all = append(all, methods)
	}
	add := func(f field, condition Map) {
		if m := matchOf(condition); f.check("HTTPRoute", Map{"matches": []Map{m.spec()}}) {
			all = append(all, []match{m})
		}
	}
	if path := selector.at("path"); path.at("type").peek() == "RegularExpression" {
		path.lose(selectable)
	} else if path.isSet() {
		add(path, Map{"path": Map{"type": path.at("type").text(), "value": path.at("value").text()}})
	}
	for _, list := range []string{"headers", "queryParams"} {
		for _, f := range selector.at(list).items() {
			switch {
			case list == "headers" && f.at("type").peek() == "Distinct":
			case f.at("type").peek() == "Distinct" ||
				list == "headers" && hiddenHeader.MatchString(strings.ToLower(f.at("name").peek())):
				f.lose(selectable)
			default:
				add(f, Map{list: []any{Map{"type": f.at("type").text(), "name": f.at("name").text(),
					"value": f.at("value").text()}}})
			}
		}
	}
	return all
}

// narrowed returns the matches for the requests that have one match of each list, nil if no matches can say that.
func narrowed(a, b []match) (out []match) {
	for _, x := range a {
		for _, y := range b {
			switch both, relation := x.and(y); relation {
			case overlapping:
				out = append(out, both)
			case unknown:
				return nil
			}
		}
	}
	return out
}
