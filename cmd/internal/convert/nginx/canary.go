package nginx

import (
	"cmp"
	"regexp"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
)

// canary is an Ingress that takes a part of the requests of a location.
type canary struct {
	ingress *ingress
	backend *networkingv1.IngressServiceBackend
}

// maxWeight is the limit of a backendRef.
const maxWeight = 1_000_000

// choice says how the requests with a header are shared between the main backend and the canary.
type choice struct {
	header       Map // nil = all other requests
	main, canary int
}

func (cl *class) addCanary(ing *ingress) {
	if ing.object.Doubt != "" {
		ing.lose("the manifest", ing.object.Doubt)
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

// addCanary joins a path of a canary to the locations with the same path. The server may be nil.
func (s *server) addCanary(ing *ingress, host string, p networkingv1.HTTPIngressPath) {
	path, found := cmp.Or(p.Path, "/"), false
	for _, key := range []locationKey{{path: path}, {path: path + "/"}, {path, true}} {
		if s == nil || p.Backend.Service == nil || s.byKey[key] == nil || s.byKey[key].written != path {
			continue
		}
		l := s.byKey[key]
		found = true
		if l.canary == nil {
			l.canary = &canary{ing, p.Backend.Service}
		} else if l.canary.ingress != ing {
			ing.notes.NoEffect("path "+host+path,
				"ingress-nginx uses only the canary "+l.canary.ingress.object.String())
		}
	}
	if !found {
		ing.lose("canary", "the input has no main Ingress for "+host+path+". Convert both together")
	}
}

// spreadCanaries gives a canary all locations with the backend of its main path. ingress-nginx keeps it with the port
// of the Service, and not with the path.
func (cl *class) spreadCanaries() {
	type upstream struct {
		namespace string
		backend   networkingv1.IngressServiceBackend
	}
	byUpstream := map[upstream]*location{}
	var others []*location
	for _, s := range cl.hosts {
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
			l.canary.ingress.notes.Record(l.ingress.object.String(), verdicts[exact], "the canary also takes requests "+
				"of this Ingress, as in ingress-nginx, since it has the same backend as "+main.ingress.object.String())
		}
	}
}

func headerIs(name, value string) Map { return Map{"name": name, "value": value} }

func headerLike(name, pattern string) Map {
	return Map{"type": "RegularExpression", "name": name, "value": pattern}
}

func cookieIs(name, value string) Map {
	return headerLike("Cookie", `(.*;\s*)?`+regexp.QuoteMeta(name)+"="+value+"(;.*)?")
}

// choices returns the canary's rules in the order of their precedence. sticky is the cookie that keeps a choice.
func (k *canary) choices(sticky string) (out []choice) {
	ing := k.ingress
	either := func(match func(name, value string) Map, name string) {
		out = append(out, choice{match(name, "always"), 0, 1}, choice{match(name, "never"), 1, 0})
	}
	if sticky != "" {
		either(cookieIs, sticky)
	}
	switch header := ing.checked("canary-by-header", headerName); {
	case header == "":
	case ing.checked("canary-by-header-value", headerValue) != "":
		out = append(out, choice{headerIs(header, ing.text("canary-by-header-value")), 0, 1})
	case ing.checked("canary-by-header-pattern", headerValue) != "":
		pattern := ing.text("canary-by-header-pattern")
		if _, err := regexp.Compile(pattern); err != nil {
			ing.lose("canary-by-header-pattern", "RE2 cannot read this expression. Write one without lookaheads")
			break
		}
		out = append(out, choice{headerLike(header, ".*(?:"+pattern+").*"), 0, 1})
	default:
		either(headerIs, header)
	}
	if cookie := ing.checked("canary-by-cookie", cookieName); cookie != "" {
		either(cookieIs, cookie)
	}
	total := max(100, ing.number("canary-weight-total", 100))
	weight := min(total, ing.number("canary-weight", 0))
	if total > maxWeight {
		weight, total = weight*maxWeight/total, maxWeight
	}
	return append(out, choice{nil, total - weight, weight})
}

// stickyCookie returns the name of the cookie that keeps a session with the canary or away from it, or "". Without it,
// each request would be judged anew.
func (k *canary) stickyCookie(main *ingress) string {
	if main.traffic.cookie == "" || strings.EqualFold(k.ingress.text("affinity-canary-behavior"), "legacy") {
		return ""
	}
	return main.traffic.cookie + "-canary"
}
