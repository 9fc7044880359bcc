package nginx

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// rule is a route rule with a single match. Among the rules of one location, Fleetgate prefers a rule that matches a
// method, then the rule with the most header matches, and then the earliest rule. A request gets only one rule, so the
// converter writes a rule for every combination of conditions, in order of precedence.
type rule struct {
	location *location
	method   string
	headers  []Map
	action   Map // the fields of the rule other than matches, such as filters and backendRefs
}

func nonNilHeaders(all ...Map) []Map {
	return slices.DeleteFunc(all, func(header Map) bool { return header == nil })
}

// rulesOf returns the rules that serve a location. If a header match is given, every rule also requires it. The last
// argument is true if the rules are for a listener that terminates TLS.
func (c *conversion) rulesOf(s *server, l *location, requiredHeaderMatch Map, terminatesTLS bool) (out []rule) {
	response := s.responseEdits(l, terminatesTLS)
	answer := func(filters []filter, header Map) {
		if filters != nil {
			out = append(out, rule{location: l, headers: nonNilHeaders(requiredHeaderMatch, header),
				action: Map{"filters": c.ruleFilters(l.ingress, withReplyHeaders(filters, response))}})
		}
	}
	required, wrongSubject, noCertificate := s.clientTLS.certificateCheck()
	// A redirect or direct response needs no AccessPolicy: nginx sends it before it checks access.
	if reply := l.optionsReply(); reply != nil {
		filters := withReplyHeaders(reply.localReply, s.responseEdits(l, terminatesTLS, reply.responseHeaderEdits...))
		out = append(out, rule{l, "OPTIONS", nonNilHeaders(requiredHeaderMatch, required),
			Map{"filters": c.ruleFilters(l.ingress, filters)}})
	}
	if l.localReply != nil {
		answer(l.localReply, required)
	} else {
		for _, r := range c.forwardingRules(s, l, response) {
			r.headers = append(nonNilHeaders(requiredHeaderMatch, required), r.headers...)
			out = append(out, r)
		}
	}
	answer(wrongSubject, headerRegexMatch(clientCertHeaderName, ".+"))
	answer(noCertificate, nil)
	return out
}

// withReplyHeaders returns the given redirect or direct response filters, followed by a filter that sets the response's
// headers. It skips the edits that hide backend headers, because no backend is involved.
func withReplyHeaders(filters []filter, response headerEdits) []filter {
	var all headerEdits
	for _, f := range filters {
		all = append(all, f.responseHeaders...)
	}
	all = append(all, slices.DeleteFunc(slices.Clone(response),
		func(e headerEdit) bool { return e.action == actionHide })...)
	return slices.Concat(filters, all.modifierFilters("Response"))
}

func (c *conversion) forwardingRules(s *server, l *location, response headerEdits) (out []rule) {
	ing, choices, sticky := l.ingress, []canarySplit{{mainWeight: 1}}, ""
	if l.canary != nil {
		sticky = l.canary.stickyCookieName(ing)
		choices = l.canary.splits(sticky)
	}
	shared := c.ruleFilters(ing, s.forwardingFilters(l, response))
	for _, g := range c.policySetsFor(l) {
		var filters []Map
		for _, name := range g.policyNames {
			filters = append(filters, convert.ExtensionRef("AccessPolicy", name))
		}
		for _, ch := range choices {
			action := Map{}
			if all := slices.Concat(filters, shared); len(all) > 0 {
				action["filters"] = all
			}
			if refs := c.backendRefs(l, ch, sticky); len(refs) > 0 {
				action["backendRefs"] = refs
			}
			if ing.traffic.usesSessionPersistence {
				action["sessionPersistence"] = sessionPersistence(l)
			}
			out = append(out, rule{location: l, headers: nonNilHeaders(g.headerMatch, ch.headerMatch), action: action})
		}
	}
	return withRetry(ing, out)
}

// withRetry adds the retry policy of the Ingress to the rules. nginx does not retry a POST or a PATCH after an error
// status, so these methods get extra rules whose retry policy lists no status codes.
func withRetry(ing *ingress, rules []rule) (out []rule) {
	retry := ing.traffic.retry
	if retry == nil {
		return rules
	}
	for _, r := range rules {
		if retry["codes"] != nil && !ing.traffic.retryNonIdempotent {
			once := maps.Clone(r.action)
			once["retry"] = Map{"attempts": retry["attempts"]}
			out = append(out, rule{r.location, "POST", r.headers, once}, rule{r.location, "PATCH", r.headers, once})
		}
		r.action["retry"] = retry
		out = append(out, r)
	}
	return out
}

func (s *server) forwardingFilters(l *location, response headerEdits) []filter {
	ing, t := l.ingress, l.ingress.traffic
	filters := slices.Clone(l.rewrite)
	if t.upstreamHost != "" {
		settings := Map{"hostname": t.upstreamHost}
		if len(filters) > 0 && filters[0].standard != nil {
			maps.Copy(settings, filters[0].standard["urlRewrite"].(Map))
			filters = nil
		}
		filters = append(filters, standardFilter("URLRewrite", "urlRewrite", settings))
	}
	filters = slices.Concat(filters, s.requestEdits(l).modifierFilters("Request"), response.modifierFilters("Response"))
	if t.cors != nil {
		response.reportMissingInPreflights()
	}
	switch {
	case t.cors != nil && ing.usesGRPCRoute:
		filters = append(filters, filter{nameSuffix: "cors", spec: Map{"cors": t.cors}})
	case t.cors != nil:
		filters = append(filters, standardFilter("CORS", "cors", t.cors))
	}
	if t.mirror != nil {
		filters = append(filters, standardFilter("RequestMirror", "requestMirror", Map{"backendRef": t.mirror}))
	}
	return filters
}

// ruleFilters returns the filters in the form that a route rule uses. It also adds the RouteFilters among them to the
// output.
func (c *conversion) ruleFilters(ing *ingress, filters []filter) (out []Map) {
	for _, f := range filters {
		if f.standard == nil {
			name := c.addObjectOnce(ing.notes, convert.FleetgateAPI, "RouteFilter", ing.namespace,
				ing.name+"-"+f.nameSuffix, f.spec)
			f.standard = convert.ExtensionRef("RouteFilter", name)
		}
		out = append(out, f.standard)
	}
	return out
}

// backendRefs returns the backends of a canary split. If a cookie name is given, each backend's responses set that
// cookie, which pins the session to the backend.
func (c *conversion) backendRefs(l *location, ch canarySplit, stickyCookie string) (refs []Map) {
	ing := l.ingress
	add := func(ref Map, weight int, chosen string) {
		if ref == nil {
			return
		}
		refs = append(refs, ref)
		if ch.mainWeight > 0 && ch.canaryWeight > 0 {
			ref["weight"] = weight
		}
		if stickyCookie != "" {
			ref["filters"] = []Map{standardFilter("ResponseHeaderModifier", "responseHeaderModifier",
				Map{"add": []Map{headerNameValue("Set-Cookie", stickyCookie+"="+chosen+"; Path=/; HttpOnly")}}).standard}
		}
	}
	if ch.mainWeight > 0 {
		add(c.backendRef(ing, cmp.Or(l.backendNamespace, ing.namespace), l.backend, ing.routeKind()), ch.mainWeight,
			"never")
	}
	if ch.canaryWeight > 0 {
		add(c.backendRef(ing, l.canary.ingress.namespace, l.canary.backend, ing.routeKind()), ch.canaryWeight, "always")
	}
	return refs
}

// match returns the match of the rule for a kind of route.
func (r rule) match(kind string) Map {
	match := Map{}
	if kind == "HTTPRoute" {
		match["path"] = r.location.match
	} else if m := grpcPathRegexp.FindStringSubmatch(r.location.originalPath); m[2] != "" {
		match["method"] = Map{"service": m[1], "method": m[2]}
	} else if m[1] != "" {
		match["method"] = Map{"service": m[1]}
	}
	if r.method != "" {
		match["method"] = r.method
	}
	if len(r.headers) > 0 {
		match["headers"] = r.headers
	}
	return match
}

// Limits of one route. Fleetgate limits the regular expressions in a route, and every match may use some, so
// maxMatchesPerRoute is lower than the Gateway API's limit of 128.
const (
	maxHostnamesPerRoute = 16
	maxRulesPerRoute     = 16
	maxMatchesPerRoute   = 64
)

// packRules merges adjacent rules that have the same action, and divides the result among as many routes as needed.
func packRules(kind string, rules []rule) (routes [][]Map) {
	var route []Map
	matches, last := 0, ""
	for _, r := range rules {
		action := fingerprint(r.action)
		if matches == maxMatchesPerRoute || action != last && len(route) == maxRulesPerRoute {
			routes, route, matches, last = append(routes, route), nil, 0, ""
		}
		if action != last {
			route = append(route, maps.Clone(r.action))
		}
		current := route[len(route)-1]
		known, _ := current["matches"].([]Map)
		current["matches"], matches, last = append(known, r.match(kind)), matches+1, action
	}
	if len(route) > 0 {
		routes = append(routes, route)
	}
	return routes
}
