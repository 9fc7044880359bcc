// SPDX-License-Identifier: Apache-2.0

package envoygateway

import "slices"

// rateLimits returns the rateLimits of an AccessPolicy.
func rateLimits(f field) (limits []Map) {
	f.at("type").take()
	for _, scope := range []string{"local", "global"} {
		for _, rule := range f.at(scope + ".rules").items() {
			limit := compact(Map{"requests": rule.at("limit.requests").take(), "per": rule.at("limit.unit").text(),
				"by": countedBy(rule.at("clientSelectors"))})
			rule.at("xRateLimitHeaders").ignore("Off")
			if scope == "global" {
				limit["scope"] = "Global"
				rule.at("shared").different("each route counts on its own")
				f.at(scope).different("it needs the rate limit service; without one, each Envoy counts on its own")
			}
			limits = append(limits, limit)
		}
	}
	if limits != nil && f.denial == "" {
		f.check("AccessPolicy", Map{"rateLimits": limits})
		f.different("all rules of a route count together. A 429 has Retry-After, and no X-RateLimit headers")
	}
	return limits
}

// countedBy converts selectors that give each client a limit of its own. It loses those that limit only some requests.
func countedBy(f field) Map {
	selectors := f.items()
	if len(selectors) == 0 {
		return nil
	}
	source, headers := selectors[0].at("sourceCIDR"), selectors[0].at("headers").items()
	switch {
	case len(selectors) > 1:
	case len(headers) == 0 && source.at("type").text() == "Distinct" &&
		slices.Contains([]string{"0.0.0.0/0", "::/0"}, source.at("value").text()):
		source.different("it applies to both families of addresses, and counts IPv6 clients by their /64 network")
		return Map{"type": "Address"}
	case len(headers) == 1 && !source.isSet() && headers[0].at("type").text() == "Distinct":
		headers[0].different("requests without the header count as one client")
		return Map{"type": "Header", "name": headers[0].at("name").text()}
	}
	f.lose("a limit applies to all requests of a rule, together or by address or header. Give the requests that it " +
		"selects a rule and an AccessPolicy of their own")
	return nil
}
