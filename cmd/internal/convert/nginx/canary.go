package nginx

import (
	"cmp"
	"regexp"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
)

// canary is an Ingress that receives a share of the requests to a location.
type canary struct {
	ingress *ingress
	backend *networkingv1.IngressServiceBackend
}

// maxBackendWeight is the largest weight that a backendRef may have.
const maxBackendWeight = 1_000_000

// canarySplit holds the weights of the main backend and the canary for the requests that satisfy one header match.
type canarySplit struct {
	headerMatch              Map // nil matches the requests that no other split matches
	mainWeight, canaryWeight int
}

func (cl *ingressClass) addCanary(ing *ingress) {
	if ing.object.Uncertainty != "" {
		ing.markLost("the manifest", ing.object.Uncertainty)
	}
	for _, rule := range ing.spec.Rules {
		if rule.HTTP == nil {
			continue
		}
		for _, p := range rule.HTTP.Paths {
			cl.servers[rule.Host].addCanary(ing, rule.Host, p)
		}
	}
	if backend := ing.spec.DefaultBackend; backend != nil {
		cl.servers[""].addCanary(ing, "", networkingv1.HTTPIngressPath{Backend: *backend})
	}
}

// addCanary attaches one path of a canary Ingress to the locations with the same path. The receiver may be nil.
func (s *server) addCanary(ing *ingress, host string, p networkingv1.HTTPIngressPath) {
	path, found := cmp.Or(p.Path, "/"), false
	for _, key := range []locationKey{{path: path}, {path: path + "/"}, {path, true}} {
		if s == nil || p.Backend.Service == nil || s.locationsByKey[key] == nil ||
			s.locationsByKey[key].originalPath != path {
			continue
		}
		l := s.locationsByKey[key]
		found = true
		if l.canary == nil {
			l.canary = &canary{ing, p.Backend.Service}
		} else if l.canary.ingress != ing {
			ing.notes.NoEffect("path "+host+path,
				"ingress-nginx uses only the canary "+l.canary.ingress.object.String())
		}
	}
	if !found {
		ing.markLost("canary", "the input has no main Ingress for "+host+path+". Convert both together")
	}
}

// propagateCanaries applies each canary to all locations that have the same main backend. This matches ingress-nginx,
// which attaches a canary to a Service port, not to a path.
func (cl *ingressClass) propagateCanaries() {
	type upstream struct {
		namespace string
		backend   networkingv1.IngressServiceBackend
	}
	byUpstream := map[upstream]*location{}
	var others []*location
	for _, s := range cl.serverList {
		for _, l := range s.locations {
			if key := (upstream{l.ingress.namespace, *l.backend}); l.canary == nil {
				others = append(others, l)
			} else if byUpstream[key] == nil {
				byUpstream[key] = l
			}
		}
	}
	for _, l := range others {
		main := byUpstream[upstream{l.ingress.namespace, *l.backend}]
		if main == nil {
			continue
		}
		l.canary = main.canary
		if l.ingress != main.ingress {
			l.canary.ingress.notes.Record(l.ingress.object.String(), verdictBySupport[supportExact], "the canary also takes "+
				"requests of this Ingress, as in ingress-nginx, since it has the same backend as "+
				main.ingress.object.String())
		}
	}
}

func headerNameValue(name, value string) Map { return Map{"name": name, "value": value} }

func headerRegexMatch(name, pattern string) Map {
	return Map{"type": "RegularExpression", "name": name, "value": pattern}
}

func cookieMatch(name, value string) Map {
	return headerRegexMatch("Cookie", `(.*;\s*)?`+regexp.QuoteMeta(name)+"="+value+"(;.*)?")
}

// splits returns the canary's traffic splits in order of precedence. The argument is the name of the cookie that pins a
// session to the canary or to the main backend, or "" if there is no such cookie.
func (k *canary) splits(stickyCookie string) (out []canarySplit) {
	ing := k.ingress
	either := func(match func(name, value string) Map, name string) {
		out = append(out, canarySplit{match(name, "always"), 0, 1}, canarySplit{match(name, "never"), 1, 0})
	}
	if stickyCookie != "" {
		either(cookieMatch, stickyCookie)
	}
	switch header := ing.validText("canary-by-header", validHeaderName); {
	case header == "":
	case ing.validText("canary-by-header-value", validHeaderValue) != "":
		out = append(out, canarySplit{headerNameValue(header, ing.text("canary-by-header-value")), 0, 1})
	case ing.validText("canary-by-header-pattern", validHeaderValue) != "":
		pattern := ing.text("canary-by-header-pattern")
		if _, err := regexp.Compile(pattern); err != nil {
			ing.markLost("canary-by-header-pattern", "RE2 cannot read this expression. Write one without lookaheads")
			break
		}
		out = append(out, canarySplit{headerRegexMatch(header, ".*(?:"+pattern+").*"), 0, 1})
	default:
		either(headerNameValue, header)
	}
	if cookie := ing.validText("canary-by-cookie", validCookieName); cookie != "" {
		either(cookieMatch, cookie)
	}
	total := max(100, ing.number("canary-weight-total", 100))
	weight := min(total, ing.number("canary-weight", 0))
	if total > maxBackendWeight {
		weight, total = weight*maxBackendWeight/total, maxBackendWeight
	}
	return append(out, canarySplit{nil, total - weight, weight})
}

// stickyCookieName returns the name of the cookie that pins a session to the canary or to the main backend. It returns
// "" if sessions are not pinned, in which case the backend is chosen anew for each request.
func (k *canary) stickyCookieName(main *ingress) string {
	if main.traffic.sessionCookieName == "" || strings.EqualFold(k.ingress.text("affinity-canary-behavior"), "legacy") {
		return ""
	}
	return main.traffic.sessionCookieName + "-canary"
}
