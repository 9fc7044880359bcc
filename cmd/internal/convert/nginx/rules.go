package nginx

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// rule is a rule with one match. Among those of one location, Fleetgate tries first the one with a method, then that
// with the most headers, and then the earliest. So every combination of conditions has a rule, in the order of their
// precedence.
type rule struct {
	at      *location
	method  string
	headers []Map
	action  Map // the other fields of the rule
}

func headersOf(all ...Map) []Map {
	return slices.DeleteFunc(all, func(header Map) bool { return header == nil })
}

// rulesOf returns the rules that serve a location. They take only requests with the header only, unless that is nil.
// secure means that they are for a listener that ends TLS.
func (c *conversion) rulesOf(s *server, l *location, only Map, secure bool) (out []rule) {
	response := s.responseEdits(l, secure)
	answer := func(filters []filter, header Map) {
		if filters != nil {
			out = append(out, rule{at: l, headers: headersOf(only, header),
				action: Map{"filters": c.filters(l.ingress, answerWith(filters, response))}})
		}
	}
	required, wrongSubject, noCertificate := s.clients.required()
	if l.answer != nil { // nginx redirects before it checks access
		answer(l.answer, required)
	} else {
		for _, r := range c.forwardingRules(s, l, response) {
			r.headers = append(headersOf(only, required), r.headers...)
			out = append(out, r)
		}
	}
	answer(wrongSubject, headerLike(certificateHeader, ".+"))
	answer(noCertificate, nil)
	return out
}

// answerWith returns the filters of an answer, with one more for its headers. No backend has sent any to hide.
func answerWith(filters []filter, response edits) []filter {
	var all edits
	for _, f := range filters {
		all = append(all, f.response...)
	}
	all = append(all, slices.DeleteFunc(slices.Clone(response), func(e edit) bool { return e.action == hide })...)
	return slices.Concat(filters, all.filters("Response"))
}

func (c *conversion) forwardingRules(s *server, l *location, response edits) (out []rule) {
	ing, choices, sticky := l.ingress, []choice{{main: 1}}, ""
	if l.canary != nil {
		sticky = l.canary.stickyCookie(ing)
		choices = l.canary.choices(sticky)
	}
	shared := c.filters(ing, s.forwardingFilters(l, response))
	for _, g := range c.guards(l) {
		var filters []Map
		for _, name := range g.policies {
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
			if ing.traffic.persistence {
				action["sessionPersistence"] = sessionPersistence(l)
			}
			out = append(out, rule{at: l, headers: headersOf(g.header, ch.header), action: action})
		}
	}
	return withRetry(ing, out)
}

// withRetry adds the retry policy. Like nginx, it does not repeat a POST or a PATCH after a response.
func withRetry(ing *ingress, rules []rule) (out []rule) {
	retry := ing.traffic.retry
	if retry == nil {
		return rules
	}
	if ing.grpc {
		ing.lose("proxy-next-upstream", "a GRPCRoute has no retries. Retry in the clients")
		return rules
	}
	for _, r := range rules {
		if retry["codes"] != nil && !ing.traffic.retriesAll {
			once := maps.Clone(r.action)
			once["retry"] = Map{"attempts": retry["attempts"]}
			out = append(out, rule{r.at, "POST", r.headers, once}, rule{r.at, "PATCH", r.headers, once})
		}
		r.action["retry"] = retry
		out = append(out, r)
	}
	return out
}

func (s *server) forwardingFilters(l *location, response edits) []filter {
	ing, t := l.ingress, l.ingress.traffic
	filters := slices.Clone(l.rewrite)
	if t.host != "" {
		settings := Map{"hostname": t.host}
		if len(filters) > 0 && filters[0].standard != nil {
			maps.Copy(settings, filters[0].standard["urlRewrite"].(Map))
			filters = nil
		}
		filters = append(filters, standard("URLRewrite", "urlRewrite", settings))
	}
	filters = slices.Concat(filters, s.requestEdits(l).filters("Request"), response.filters("Response"))
	if t.cors != nil {
		response.reportPreflights()
	}
	switch {
	case t.cors != nil && ing.grpc:
		filters = append(filters, filter{suffix: "cors", spec: Map{"cors": t.cors}})
	case t.cors != nil:
		filters = append(filters, standard("CORS", "cors", t.cors))
	}
	if t.mirror != nil {
		filters = append(filters, standard("RequestMirror", "requestMirror", Map{"backendRef": t.mirror}))
	}
	return filters
}

// filters returns filters as a rule has them, and adds the RouteFilters among them to the output.
func (c *conversion) filters(ing *ingress, filters []filter) (out []Map) {
	for _, f := range filters {
		if f.standard == nil {
			name := c.once(ing.notes, convert.Fleetgate, "RouteFilter", ing.namespace, ing.name+"-"+f.suffix, f.spec)
			f.standard = convert.ExtensionRef("RouteFilter", name)
		}
		out = append(out, f.standard)
	}
	return out
}

// backendRefs returns the backends of a choice. Each sets the cookie sticky, unless that is "".
func (c *conversion) backendRefs(l *location, ch choice, sticky string) (refs []Map) {
	ing := l.ingress
	add := func(ref Map, weight int, chosen string) {
		if ref == nil {
			return
		}
		refs = append(refs, ref)
		if ch.main > 0 && ch.canary > 0 {
			ref["weight"] = weight
		}
		if sticky != "" {
			ref["filters"] = []Map{standard("ResponseHeaderModifier", "responseHeaderModifier",
				Map{"add": []Map{headerIs("Set-Cookie", sticky+"="+chosen+"; Path=/; HttpOnly")}}).standard}
		}
	}
	if ch.main > 0 {
		add(c.backendRef(ing, cmp.Or(l.namespace, ing.namespace), l.backend, ing.routeKind()), ch.main, "never")
	}
	if ch.canary > 0 {
		add(c.backendRef(ing, l.canary.ingress.namespace, l.canary.backend, ing.routeKind()), ch.canary, "always")
	}
	return refs
}

// match returns the match of the rule for a kind of route.
func (r rule) match(kind string) Map {
	match := Map{}
	if kind == "HTTPRoute" {
		match["path"] = r.at.match
	} else if m := callPath.FindStringSubmatch(r.at.written); m[2] != "" {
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

// Limits of a route. A route also has a budget for expressions, so it gets fewer matches than the 128 of the API.
const (
	maxHostnames = 16
	maxRules     = 16
	maxMatches   = 64
)

// pack joins adjacent rules that do the same, and divides them among as many routes as they need.
func pack(kind string, rules []rule) (routes [][]Map) {
	var route []Map
	matches, last := 0, ""
	for _, r := range rules {
		action := fingerprint(r.action)
		if matches == maxMatches || action != last && len(route) == maxRules {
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
