package nginx

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// server models nginx's server block for one host.
type server struct {
	host          string // "" for all others
	ingresses     []*ingress
	locations     []*location
	locationsOf   map[*ingress][]*location // in the order in which they are tried
	byKey         map[locationKey]*location
	main          *server // the target of an alias or a redirect, or else this server
	regex         bool    // all paths are regular expressions
	onlyRedirects bool    // the server only redirects to main, adding or removing "www."
	passthrough   *ingress
	response      edits // those of server-snippets

	gateway *gateway
	clients clientTLS
	https   *listener // nil = it is served only over HTTP
	http    *listener // nil = the Gateway's own listener on port 80 serves it
	secured bool      // spec.tls covers it, so ssl-redirect applies
}

// locationKey identifies a location. Unless it is exact, nginx compares the path with the beginning of a request's, as
// text and not by segments.
type locationKey struct {
	path  string
	exact bool
}

// location models nginx's location block. A Prefix path yields two: one for the path, and one for all paths below it.
type location struct {
	locationKey
	ingress   *ingress
	written   string                              // the path as the Ingress has it
	backend   *networkingv1.IngressServiceBackend // nil if it only answers
	namespace string                              // that of the backend, "" = that of the Ingress
	fallback  bool                                // backend is the default backend, for which no path is rewritten
	match     Map                                 // nil if that of another location covers it
	answer    []filter                            // filters that answer in place of a backend
	rewrite   []filter
	canary    *canary
	regex     bool // it makes all paths of its server regular expressions

	inSnippet bool  // a server-snippet declares it, so no annotation applies
	first     bool  // it is an expression of such a snippet, which nginx tries before the paths of Ingresses
	response  edits // those of such a location
}

func (cl *class) server(host string, ing *ingress) *server {
	s := cl.servers[host]
	if s == nil {
		s = &server{host: host, locationsOf: map[*ingress][]*location{}, byKey: map[locationKey]*location{}}
		s.main, cl.servers[host], cl.hosts = s, s, append(cl.hosts, s)
	}
	if n := len(s.ingresses); n == 0 || s.ingresses[n-1] != ing {
		s.ingresses, ing.servers = append(s.ingresses, ing), append(ing.servers, s)
	}
	return s
}

// buildServers builds the servers of the class. global is the server-snippet of the ConfigMap.
func (cl *class) buildServers(global snippet) {
	main := slices.DeleteFunc(slices.Clone(cl.ingresses), (*ingress).isCanary)
	for _, ing := range main {
		cl.addRules(ing)
	}
	for _, ing := range main {
		cl.addDefaultBackend(ing)
	}
	for _, ing := range cl.ingresses {
		if ing.isCanary() {
			cl.addCanary(ing)
		}
	}
	cl.spreadCanaries()
	for _, s := range slices.Clone(cl.hosts) {
		s.regex = slices.ContainsFunc(s.locations, func(l *location) bool { return l.regex })
		s.addAppRoot()
		s.addSnippets(global)
		s.addDefaultService()
		s.orderLocations()
		cl.addAliases(s)
	}
	for _, s := range slices.Clone(cl.hosts) {
		cl.addWWW(s)
	}
	for _, s := range cl.hosts {
		cl.closeBelowWildcards(s)
	}
}

func validHost(host string) bool {
	return len(validation.IsDNS1123Subdomain(strings.TrimPrefix(host, "*."))) == 0
}

func (cl *class) addRules(ing *ingress) {
	for _, rule := range ing.spec.Rules {
		if rule.Host != "" && !validHost(rule.Host) {
			ing.notes.NotConverted("host "+rule.Host, "it is no hostname. Correct it, or substitute its variables")
			continue
		}
		if strings.HasPrefix(rule.Host, "*.") {
			ing.notes.Different("host "+rule.Host, "the wildcard also covers several labels")
		}
		s := cl.server(rule.Host, ing)
		if rule.HTTP == nil {
			continue
		}
		for _, p := range rule.HTTP.Paths {
			s.addPath(ing, p)
		}
	}
	if len(ing.spec.Rules) == 0 && ing.spec.DefaultBackend == nil {
		ing.notes.NotConverted("spec", "it has neither rules nor a defaultBackend. Correct it")
	}
}

func (s *server) addPath(ing *ingress, p networkingv1.HTTPIngressPath) {
	path := cmp.Or(p.Path, "/")
	if p.Backend.Service == nil {
		ing.notes.NoEffect("path "+s.host+path, "ingress-nginx skips a backend that is no Service")
		return
	}
	target := ing.text("rewrite-target")
	regex := ing.flag("use-regex", false) || target != "" && target != path
	keys := []locationKey{{path: path}}
	switch {
	case p.PathType == nil:
	case *p.PathType == networkingv1.PathTypeExact:
		keys[0].exact = true
	case *p.PathType == networkingv1.PathTypePrefix && path != "/" && !regex:
		keys = []locationKey{{path: strings.TrimSuffix(path, "/") + "/"}, {path, true}}
	}
	for i, key := range keys {
		s.addLocation(&location{locationKey: key, ingress: ing, written: path, backend: p.Backend.Service,
			regex: regex}, i > 0)
	}
}

// addLocation adds a location, unless an older Ingress has it. The exact part of a Prefix is implied, and yields to a
// path that is written as Exact.
func (s *server) addLocation(l *location, implied bool) {
	first := s.byKey[l.locationKey]
	switch {
	case first == nil:
		s.byKey[l.locationKey], s.locations = l, append(s.locations, l)
	case implied:
	case first.exact && s.partner(first) != nil:
		*first = *l
	case first.ingress != l.ingress:
		where := "path " + s.host + l.written
		l.ingress.notes.NoEffect(where, first.ingress.object.String()+" has it too, and comes first")
		if first.ingress.ageUnknown(l.ingress) && !sameRestrictions(first.ingress, l.ingress) {
			first.ingress.deny(where, fmt.Sprintf("%s has it too, with other restrictions, and the older one is "+
				"unknown. Remove one, or convert the cluster", l.ingress.object))
		}
	}
}

// partner returns the other location that the same Prefix has made, or nil.
func (s *server) partner(l *location) *location {
	key := locationKey{l.written, true}
	if l.exact {
		key = locationKey{path: strings.TrimSuffix(l.written, "/") + "/"}
	}
	if other := s.byKey[key]; other != nil && other.backend == l.backend {
		return other
	}
	return nil
}

// addDefaultBackend serves "/" of the hosts that an Ingress was the first to name, or of all others if it names none.
func (cl *class) addDefaultBackend(ing *ingress) {
	if ing.spec.DefaultBackend == nil || ing.spec.DefaultBackend.Service == nil {
		return
	}
	if len(ing.spec.Rules) == 0 {
		cl.server("", ing)
	}
	used := false
	for _, s := range ing.servers {
		root := locationKey{path: "/"}
		if s.byKey[root] == nil && (len(ing.spec.Rules) == 0 || s.ingresses[0] == ing && s.host != "") {
			s.addLocation(&location{locationKey: root, ingress: ing, written: "/", fallback: true,
				backend: ing.spec.DefaultBackend.Service}, false)
			used = true
		}
	}
	if used {
		ing.notes.Exact("spec.defaultBackend")
	} else {
		ing.notes.NoEffect("spec.defaultBackend", "ingress-nginx sends no request to it")
	}
}

// first returns the oldest Ingress of the host that has an annotation, or nil.
func (s *server) first(annotation string) *ingress {
	for _, ing := range s.main.ingresses {
		if ing.own(annotation) {
			return ing
		}
	}
	return nil
}

func (cl *class) addAliases(s *server) {
	ing := s.first("server-alias")
	if ing == nil {
		return
	}
	for _, host := range split(strings.ReplaceAll(strings.ToLower(ing.text("server-alias")), " ", ",")) {
		switch {
		case cl.servers[host] != nil: // a host wins over an alias
		case !validHost(host):
			ing.lose("server-alias", fmt.Sprintf("%s is a pattern. List its hosts, or begin it with *.", host))
		default:
			alias := *s
			alias.host, cl.servers[host], cl.hosts = host, &alias, append(cl.hosts, &alias)
			for _, user := range s.ingresses {
				user.servers = append(user.servers, &alias)
			}
		}
	}
}

// closeBelowWildcards answers 404 for the paths that a host lacks. nginx chooses the host first, but the Gateway API
// would go on to the routes of a wildcard, or to those without a hostname, such as that of the default Service.
func (cl *class) closeBelowWildcards(s *server) {
	root := locationKey{path: "/"}
	ing := s.ingresses[0]
	covered := ing.controller.defaultService != nil ||
		slices.ContainsFunc(covering(s.host)[1:], func(host string) bool { return cl.servers[host] != nil })
	if s.host == "" || s.byKey[root] != nil || !covered {
		return
	}
	l := &location{locationKey: root, ingress: ing, written: "/", match: pathMatch("PathPrefix", "/"),
		answer: []filter{respond("not-found", 404)}, fallback: true}
	s.byKey[root], s.locationsOf[ing] = l, append(s.locationsOf[ing], l)
}

// covering returns the hostnames that cover a host, from itself to "".
func covering(host string) []string {
	all := []string{host}
	for _, rest, ok := strings.Cut(strings.TrimPrefix(host, "*."), "."); ok; _, rest, ok = strings.Cut(rest, ".") {
		all = append(all, "*."+rest)
	}
	return append(all, "")
}

// hostWide are the annotations that restrict all paths of a host.
var hostWide = []string{"server-snippet", "auth-tls-", "ssl-ciphers"}

// spreadDenials denies the other Ingresses of a host for what is lost of the whole host.
func (cl *class) spreadDenials() {
	for _, s := range cl.hosts {
		s.denyOpenCalls()
		i := slices.IndexFunc(s.ingresses, func(ing *ingress) bool {
			return slices.ContainsFunc(ing.denials, func(key string) bool {
				return slices.ContainsFunc(hostWide, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
			})
		})
		for j, ing := range s.ingresses {
			if i >= 0 && j != i {
				ing.deny("host "+s.host, s.ingresses[i].object.String()+" may restrict the whole host, in a way that "+
					"is not converted")
			}
		}
	}
}

// denyOpenCalls denies where requests could get past the restrictions of another path to the same Service. A GRPCRoute
// is tried before all HTTPRoutes of its host, and leaves them the requests that are no gRPC.
func (s *server) denyOpenCalls() {
	type use struct {
		namespace, service string
		grpc               bool
	}
	restricted := map[use]*ingress{}
	for _, l := range s.locations {
		if l.backend != nil && len(l.ingress.restrictions()) > 0 {
			restricted[use{l.ingress.namespace, l.backend.Name, l.ingress.grpc}] = l.ingress
		}
	}
	for _, l := range s.locations {
		if l.backend == nil {
			continue
		}
		other := restricted[use{l.ingress.namespace, l.backend.Name, !l.ingress.grpc}]
		if other != nil && !sameRestrictions(l.ingress, other) {
			l.ingress.deny("Service "+l.backend.Name, "with a GRPCRoute, requests could get past the restrictions of "+
				other.object.String()+". Set appProtocol: kubernetes.io/h2c in the Service, and convert again")
		}
	}
}
