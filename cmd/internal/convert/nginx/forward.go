package nginx

import (
	"cmp"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// readForwardAuth returns the forward authentication of an Ingress, which defaults to the global setting in the
// ConfigMap. It returns nil if there is none.
func (c *conversion) readForwardAuth(ing *ingress) Map {
	from, prefix := ing.settings, "auth-"
	if !ing.isSet("auth-url") {
		from, prefix = ing.inherited, "global-auth-"
		if !from.isSet("global-auth-url") || !ing.boolean("enable-global-auth", true) {
			return nil
		}
	}
	server, path, err := c.resolveAuthURL(ing, from.text(prefix+"url"))
	if err != nil {
		ing.deny(prefix+"url", err.Error())
		return nil
	}
	if err := checkAuthSnippet(from.text(prefix + "snippet")); err != nil {
		ing.deny(prefix+"snippet", err.Error()+". Express the snippet in the forward authentication")
	}
	forward := Map{"backendRef": server, "path": path}
	if headers := splitList(from.text(prefix + "response-headers")); len(headers) > 0 {
		forward["responseHeaders"] = headers
	}
	if page := from.text(prefix + "signin"); page != "" {
		parameter := cmp.Or(from.text(prefix+"signin-redirect-param"), "rd")
		if strings.HasPrefix(page, "//") {
			from.markLost(prefix+"signin", convert.SetSignInURL.After("it has no scheme, so browsers get 401"))
		} else if signIn, ok := readSignIn(ing.resolveOwnHost(prefix+"signin", page), parameter); ok {
			forward["signIn"] = signIn
		} else {
			from.markLost(prefix+"signin",
				convert.SetSignInURL.After("it is no URL without variables, so browsers get 401"))
		}
	}
	c.addAuthKeepalive(ing, server)
	return Map{"forward": forward}
}

// redundantAuthHeaderDirective matches the proxy_set_header directives that need no conversion, because Fleetgate
// already sends that header to every authorization server.
var redundantAuthHeaderDirective = regexp.MustCompile(
	`(?i)^proxy_set_header (X-Forwarded-Host \$(http_|best_http_)?host|` +
		`X-(Forwarded|Original)-Method \$request_method|X-Forwarded-Proto \$scheme|X-Forwarded-Uri \$request_uri|` +
		`X-Original-URL \$scheme://\$(http_)?host\$request_uri|X-(Forwarded-For|Real-IP) \$remote_addr)$`)

// checkAuthSnippet returns an error if an auth-snippet does anything but set headers that the authorization server gets
// anyway.
func checkAuthSnippet(text string) error {
	all, err := parseDirectives(text)
	for _, d := range all {
		if d.block != nil || !redundantAuthHeaderDirective.MatchString(d.String()) {
			return unsupportedDirectiveError(d.name)
		}
	}
	return err
}

var validRequestURI = regexp.MustCompile(`^/([-A-Za-z0-9/._~!&'()*+,;=:@?]|%[0-9a-fA-F]{2})*$`)

// resolveAuthURL returns the backend and the path of an auth-url.
func (c *conversion) resolveAuthURL(ing *ingress, address string) (server Map, path string, err error) {
	u, err := url.Parse(strings.Replace(address, "$scheme://", "https://", 1))
	switch {
	case err != nil || u.User != nil:
		return nil, "", errors.New("it is no URL, or has a password. Write the forward authentication yourself")
	case !validRequestURI.MatchString(u.RequestURI()):
		return nil, "", errors.New("its path has variables. Let the server read X-Original-URL")
	case isHostVariable(u.Hostname()):
		server, err = c.serviceForPath(ing, u.Path)
	default:
		server, err = c.backendForURL(ing, u, "AccessPolicy")
	}
	return server, u.RequestURI(), err
}

// serviceForPath returns a reference to the Service that serves a path on all hosts of an Ingress. It is for an
// auth-url whose host is a variable such as $host. nginx sends such an authorization request back to itself and routes
// it by path, whereas Envoy must send it directly to the Service.
func (c *conversion) serviceForPath(ing *ingress, path string) (Map, error) {
	var refs []Map
	for _, s := range ing.servers {
		if s.onlyRedirects {
			continue
		}
		l := s.findLocation(path)
		if l == nil || l.ingress == ing || l.backend == nil || l.ingress.isSet("rewrite-target") ||
			l.ingress.isSet("backend-protocol") || len(l.ingress.restrictingAnnotations()) > 0 {
			return nil, errors.New("no plain Ingress of the input serves this path on " + s.host +
				". Name the server's Service in the URL")
		}
		refs = append(refs, c.backendRef(ing, l.ingress.namespace, l.backend, "AccessPolicy"))
	}
	refs = slices.CompactFunc(refs, func(a, b Map) bool { return fingerprint(a) == fingerprint(b) })
	if len(refs) != 1 || refs[0] == nil {
		return nil, errors.New("its hosts lead to several servers, or to none. Name one Service in the URL")
	}
	return refs[0], nil
}

// findLocation returns the location that serves a path. It returns nil if there is none, or if the result depends on a
// regular expression.
func (s *server) findLocation(path string) *location {
	if l := s.locationsByKey[locationKey{path, true}]; l != nil {
		return l
	}
	for end := len(path); end > 1; end-- {
		if l := s.locationsByKey[locationKey{path: path[:end]}]; l != nil {
			return l
		}
	}
	if s.usesRegex {
		return nil
	}
	return s.locationsByKey[locationKey{path: "/"}]
}

// resolveOwnHost returns the address of a sign-in page as a path or as a URL without a variable for the host. It
// reports under the given key what a login loses by that form.
//
// Fleetgate gives a path only the path to return to, and a URL the whole URL. nginx gives both the whole URL, unless
// the query asks for the path. A path also keeps the scheme of the request, so it may take a login out of HTTPS.
func (ing *ingress) resolveOwnHost(key, page string) string {
	scheme, host, path := "$scheme", "$host", page
	if !strings.HasPrefix(page, "/") {
		var rest string
		scheme, rest, _ = strings.Cut(page, "://")
		host, path, _ = strings.Cut(rest, "/")
		path = "/" + path
	}
	servers := slices.DeleteFunc(slices.Clone(ing.servers), func(s *server) bool { return s.onlyRedirects })
	onlyHost := ""
	if len(servers) == 1 && !strings.HasPrefix(servers[0].host, "*") {
		onlyHost = servers[0].host
	}
	if !isHostVariable(host) && (host != onlyHost || host == "") {
		return page
	}
	redirects := !slices.ContainsFunc(servers, func(s *server) bool { return !s.redirectsToHTTPS(ing) })
	if scheme == "$scheme" && redirects {
		scheme = "https"
	}
	wantsPath := strings.Contains(page, "=$escaped_request_uri") || strings.Contains(page, "=$request_uri")
	pathLosesHTTPS := scheme == "https" && !redirects
	// $http_host may have a port, which only a path keeps.
	hasURL := onlyHost != "" && scheme != "$scheme" && (pathLosesHTTPS || !strings.Contains(host, "http_host"))
	switch {
	case wantsPath && !pathLosesHTTPS:
	case hasURL:
		if wantsPath {
			ing.notes.Warn(key, "the host does not redirect to HTTPS, so the page keeps its URL, and gets the "+
				"whole URL to return to. Let it accept "+onlyHost+", for oauth2-proxy with --whitelist-domain")
		}
		return scheme + "://" + onlyHost + path
	case pathLosesHTTPS:
		ing.notes.NotConverted(key, convert.SetSignInURL.After("the page is on the request's host, so a browser "+
			"that comes with HTTP logs in without TLS")+", or redirect the hosts to HTTPS")
	default:
		ing.notes.Different(key, "the page gets only the path and the query to return to")
	}
	return path
}

// redirectsToHTTPS reports whether the host forwards no request of plain HTTP to a backend of the Ingress.
func (s *server) redirectsToHTTPS(ing *ingress) bool {
	return s.gateway.redirectsHTTP || !slices.ContainsFunc(s.locationsOf[ing], func(l *location) bool {
		return l.localReply == nil && s.httpsRedirect(l) == nil
	})
}

var validSignInURL = regexp.MustCompile(`^(https?://[-\w.:]+|/)[-\w/.~!&'()*+,;=:@?%]*$`)

// readSignIn converts the URL of a sign-in page to the signIn field of forward authentication. A query parameter whose
// value refers to the request's URI becomes the returnParameter, which tells the page where to send the user back.
// Parameters with other nginx variables are dropped.
func readSignIn(address, defaultReturnParameter string) (_ Map, ok bool) {
	page, query, _ := strings.Cut(address, "?")
	page = strings.Replace(page, "$scheme://", "https://", 1)
	var kept []string
	for pair := range strings.SplitSeq(query, "&") {
		if name, value, _ := strings.Cut(pair, "="); strings.Contains(value, "request_uri") {
			defaultReturnParameter = name
		} else if pair != "" && !strings.Contains(pair, "$") {
			kept = append(kept, pair)
		}
	}
	signIn := Map{"url": strings.TrimSuffix(page+"?"+strings.Join(kept, "&"), "?")}
	if defaultReturnParameter != "rd" {
		signIn["returnParameter"] = defaultReturnParameter
	}
	return signIn, validSignInURL.MatchString(signIn["url"].(string))
}

// addAuthKeepalive sets the timeout for idle connections to the authorization server. The first Ingress that sets
// auth-keepalive determines the timeout for the whole Service.
func (c *conversion) addAuthKeepalive(ing *ingress, server Map) {
	if ing.number("auth-keepalive", 0) == 0 {
		return
	}
	idle := formatDuration(min(3600, max(1, ing.number("auth-keepalive-timeout", 60))))
	name := server["name"].(string)
	namespace, _ := cmp.Or[any](server["namespace"], ing.namespace).(string)
	key := "keepalive/" + namespace + "/" + name
	switch {
	case c.sharedNames[key] == "" && server["kind"] == nil:
		c.sharedNames[key] = idle
		port := convert.Port{Namespace: namespace, Service: name}
		c.servicePolicies.Of(port, ing.notes, c.uniqueName)["connectionIdleTimeout"] = idle
	case c.sharedNames[key] == "":
		c.sharedNames[key] = idle
		c.addObjectOnce(ing.notes, convert.FleetgateAPI, "TrafficPolicy", namespace, name+"-keepalive",
			Map{"targetRefs": []Map{server}, "connectionIdleTimeout": idle})
	case c.sharedNames[key] != idle:
		ing.markDifferent("auth-keepalive-timeout",
			"it is "+c.sharedNames[key]+", as another Ingress has it for the same server")
	}
}
