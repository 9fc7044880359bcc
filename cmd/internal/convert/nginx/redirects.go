package nginx

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// filter is a filter of a rule: one of the Gateway API, or a RouteFilter that is created when a rule names it.
type filter struct {
	standard Map
	suffix   string // suffix of the RouteFilter's name
	spec     Map    // spec of the RouteFilter
	response edits  // headers of the answer that it gives
}

func standard(kind, field string, settings Map) filter {
	return filter{standard: Map{"type": kind, field: settings}}
}

func respond(suffix string, status int) filter {
	return filter{suffix: suffix, spec: Map{"directResponse": Map{"status": status}}}
}

func regexRewrite(suffix, pattern, replacement string) filter {
	return filter{suffix: suffix, spec: Map{"regexRewrite": Map{"pattern": pattern, "replacement": replacement}}}
}

func redirect(to Map) filter { return standard("RequestRedirect", "requestRedirect", to) }

func fullPath(path string) Map { return Map{"type": "ReplaceFullPath", "replaceFullPath": path} }

var redirectCodes = []int{301, 302, 303, 307, 308}

// readTarget reads whether a location redirects or rewrites. Both keep requests from paths of the backend, so they deny
// if they cannot be converted.
func (l *location) readTarget() {
	ing := l.ingress
	if l.backend == nil || l.answer != nil || l.rewrite != nil {
		return
	}
	l.answer = ing.snippetAnswer()
	if l.answer != nil || l.fallback && len(ing.spec.Rules) == 0 {
		return
	}
	for _, r := range []struct {
		key           string
		code, highest int
	}{{"temporal-redirect", 302, 307}, {"permanent-redirect", 301, 308}} {
		if target := ing.text(r.key); target != "" {
			code := ing.number(r.key+"-code", r.code)
			if code < 300 || code > r.highest {
				code = r.code
			}
			l.answer = redirectTo(target, code, "")
			if l.answer == nil {
				ing.deny(r.key, "only $scheme, $host and a final $request_uri are converted. Write a RequestRedirect")
			}
			return
		}
	}
	if target := ing.text("rewrite-target"); target != "" && target != l.written && !l.readRewrite(target) &&
		!ing.controller.isDefaultService(l.backend) {
		ing.deny("rewrite-target", "the target must be a path or a URL without a query, and with no variables but "+
			"groups. Write a RouteFilter")
	}
}

func (l *location) readRewrite(target string) (ok bool) {
	if strings.HasPrefix(target, "http://") || strings.HasPrefix(target, "https://") ||
		strings.HasPrefix(target, "$scheme") {
		l.answer = redirectTo(target, 302, l.path)
		return l.answer != nil
	}
	fixed, byGroups, ok := replacePath(l.path, target)
	switch {
	case byGroups != nil:
		l.rewrite = []filter{*byGroups}
	case ok:
		l.rewrite = []filter{standard("URLRewrite", "urlRewrite", Map{"path": fullPath(fixed)})}
	}
	return ok
}

// redirectTo returns the filters that redirect to a URL of nginx, or nil. Its groups are those of the path groupsOf.
func redirectTo(target string, code int, groupsOf string) []filter {
	if fixedValue.MatchString(target) && (strings.ContainsAny(target, "?#") || !slices.Contains(redirectCodes, code)) {
		return fixedRedirect(target, code)
	}
	rest, keepsPath := strings.CutSuffix(target, "$request_uri")
	to, path, ok := redirectOrigin(rest)
	if !ok || !slices.Contains(redirectCodes, code) {
		return nil
	}
	to["statusCode"] = code
	switch {
	case keepsPath && strings.Trim(path, "/") == "":
		return []filter{redirect(to)}
	case keepsPath && newPath.MatchString(path):
		return []filter{redirect(to), regexRewrite("redirect", "/(.*)", strings.TrimSuffix(path, "/")+"/${1}")}
	case keepsPath, groupsOf == "" && strings.Contains(path, "$"):
		return nil
	}
	fixed, byGroups, ok := replacePath(groupsOf, cmp.Or(path, "/"))
	switch {
	case byGroups != nil:
		return []filter{redirect(to), *byGroups}
	case ok:
		to["path"] = fullPath(fixed)
		return []filter{redirect(to)}
	}
	return nil
}

// fixedRedirect sends a Location as it is written, which RequestRedirect cannot do for a query or a fragment.
func fixedRedirect(location string, code int) []filter {
	f := respond("redirect", code)
	f.response = edits{setHeader("Location", location)}
	return []filter{f}
}

// redirectOrigin returns the fields of a RequestRedirect for the scheme, host and port of a URL, and its path.
func redirectOrigin(target string) (to Map, path string, ok bool) {
	to = Map{}
	scheme, rest, absolute := strings.Cut(target, "://")
	if !absolute {
		return to, target, strings.HasPrefix(target, "/")
	}
	if scheme != "$scheme" {
		to["scheme"] = scheme
	}
	authority := rest
	if i := strings.IndexByte(rest, '/'); i >= 0 {
		authority, path = rest[:i], rest[i:]
	}
	u := url.URL{Host: strings.ToLower(authority)}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err == nil && port > 0 {
		to["port"] = port
	}
	if !isOwnHost(u.Hostname()) {
		to["hostname"] = u.Hostname()
	}
	return to, path, slices.Contains([]string{"http", "https", "$scheme"}, scheme) &&
		(isOwnHost(u.Hostname()) || validHost(u.Hostname()) || net.ParseIP(u.Hostname()).To4() != nil)
}

// isOwnHost reports whether a text is a variable for the host of the request.
func isOwnHost(host string) bool {
	return slices.Contains([]string{"$host", "$http_host", "$best_http_host", "$server_name"}, host)
}

// addAppRoot redirects "/", before any location is tried.
func (s *server) addAppRoot() {
	ing := s.first("app-root")
	if ing == nil {
		return
	}
	root := ing.text("app-root")
	if !strings.HasPrefix(root, "/") {
		ing.invalid("app-root", "a path")
		return
	}
	l := &location{locationKey: locationKey{"/", true}, ingress: ing, written: "/", match: pathMatch("Exact", "/"),
		answer: redirectTo(root, 302, "")}
	if l.answer == nil {
		ing.lose("app-root", "it has a variable. Write a RequestRedirect")
		return
	}
	if !s.regex {
		s.locations = slices.DeleteFunc(s.locations,
			func(other *location) bool { return other.locationKey == l.locationKey })
	}
	s.locations = append(s.locations, l)
}

// addWWW adds the server that redirects from the host with or without "www.".
func (cl *class) addWWW(s *server) {
	ing := s.first("from-to-www-redirect")
	if ing == nil || s.main != s || !ing.flag("from-to-www-redirect", false) || s.host == "" || s.host[0] == '*' {
		return
	}
	host, cut := strings.CutPrefix(s.host, "www.")
	if !cut {
		host = "www." + host
	}
	if cl.servers[host] != nil {
		ing.ignore("from-to-www-redirect", "an Ingress serves "+host)
		return
	}
	from := cl.server(host, ing)
	l := &location{locationKey: locationKey{path: "/"}, ingress: ing, written: "/", match: pathMatch("PathPrefix", "/"),
		answer: []filter{redirect(Map{"hostname": s.host, "statusCode": redirectCode(ing.inherited)})}}
	from.main, from.byKey[l.locationKey], from.locationsOf[ing] = s, l, []*location{l}
	from.onlyRedirects = true
}

func redirectCode(configMap *settings) int {
	if code := configMap.number("http-redirect-code", 308); slices.Contains(redirectCodes, code) {
		return code
	}
	return 308
}

// toHTTPS returns the filters that redirect a location from HTTP to HTTPS, or nil if it is served on both.
func (s *server) toHTTPS(l *location) []filter {
	ing := l.ingress
	wanted, forced := ing.flag("ssl-redirect", true), ing.flag("force-ssl-redirect", false)
	exempt := ing.inherited.exemptPaths("no-tls-redirect-locations")
	switch {
	case s.onlyRedirects:
		return nil
	case s.clients.secret != "" || s.passthrough != nil: // HTTP would get past the certificate, or reach a TLS port
	case l.answer != nil && (l.backend != nil || !l.fallback): // nginx gives such answers before it looks at the scheme
		return nil
	case !forced && (!wanted || !s.secured),
		slices.ContainsFunc(exempt, func(prefix string) bool { return strings.HasPrefix(l.path, prefix) }):
		return nil
	}
	filters := []filter{redirect(Map{"scheme": "https", "statusCode": redirectCode(ing.inherited)})}
	if !ing.flag("preserve-trailing-slash", true) {
		filters = append(filters, regexRewrite("no-trailing-slash", "/(.*)/$", "/${1}"))
	}
	return filters
}
