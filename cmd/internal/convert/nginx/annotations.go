package nginx

import (
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// support says how well an annotation usually converts. The report may give a worse verdict for a particular value.
type support int

const (
	denies    support = iota // not converted, and may restrict access, so requests are denied
	lost                     // not converted
	noEffect                 // needs no conversion
	different                // converted, with a difference
	exact
)

var verdictBySupport = map[support]convert.Verdict{denies: convert.NotConverted, lost: convert.NotConverted,
	noEffect: convert.NoEffect, different: convert.Different, exact: convert.Exact}

// tableEntry describes how a group of annotations, or of ConfigMap keys, is converted.
type tableEntry struct {
	names         string // separated by spaces
	support       support
	harmlessValue string // a value that needs no conversion
	note          string // the result of the conversion, the difference, or the remedy
}

func (e tableEntry) isConverted() bool { return e.support >= different }

func (e tableEntry) isHarmless(value string) bool {
	return value == "" || strings.EqualFold(value, e.harmlessValue)
}

func indexByName(table []tableEntry) map[string]tableEntry {
	byName := map[string]tableEntry{}
	for _, e := range table {
		for name := range strings.FieldsSeq(e.names) {
			byName[name] = e
		}
	}
	return byName
}

// noticeableWhenDropped lists the annotations that need no conversion, but whose absence clients or backends can
// notice.
var noticeableWhenDropped = []string{"auth-tls-verify-depth", "connection-proxy-header", "relative-redirects"}

// removedAnnotations covers the annotations that exist only in earlier versions of ingress-nginx. Some of those
// versions still obey them.
var removedAnnotations = tableEntry{
	"global-rate-limit global-rate-limit-window global-rate-limit-key global-rate-limit-ignored-cidrs",
	lost, "", "ingress-nginx ignores it from v1.12 on. If yours is older, write a global limit into an AccessPolicy"}

var (
	annotationsByName = indexByName(annotations)
	annotationNames   = slices.Sorted(maps.Keys(annotationsByName))
	removedByName     = indexByName([]tableEntry{removedAnnotations})
)

func lookupAnnotation(name string) (tableEntry, bool) {
	e, known := annotationsByName[name]
	if !known {
		e, known = removedByName[name]
	}
	return e, known
}

const (
	ownGatewayNote     = "the hosts with this setting get a Gateway of their own, with another address"
	unknownSnippetNote = "this snippet is not interpreted. Express it with filters and policies"
	knownSnippetNote   = "filters, if it changes headers, redirects or refuses. A directive that may restrict " +
		"access denies"
	firewallNote     = "Fleetgate has no web application firewall. Put one in front of the Gateway"
	setInBackendNote = "Fleetgate cannot change this part of a response. Configure the backend to send it"
)

// annotations lists every annotation that ingress-nginx documents. The table in the manual is generated from it.
var annotations = []tableEntry{
	// Paths and redirects.
	{"use-regex", exact, "", "all paths of the host become RegularExpression matches that ignore case. A pattern " +
		"that RE2 lacks, such as a lookahead, denies"},
	{"rewrite-target", exact, "", "URLRewrite, or a RouteFilter for groups. A target with a query or with other " +
		"variables denies"},
	{"x-forwarded-prefix", exact, "", "RequestHeaderModifier"},
	{"upstream-vhost", exact, "", "URLRewrite, for a hostname without a port or a variable"},
	{"server-alias", exact, "", "more hostnames"},
	{"app-root", different, "", "the redirect keeps the query"},
	{"permanent-redirect temporal-redirect", different, "", "the redirect keeps the query, even without $request_uri"},
	{"permanent-redirect-code temporal-redirect-code", exact, "", "the redirect's status"},
	{"ssl-redirect force-ssl-redirect", exact, "", "a second route, on the HTTP listener"},
	{"preserve-trailing-slash", exact, "true", "with `false`, a RouteFilter removes the slash"},
	{"from-to-www-redirect", exact, "", "a route for the other hostname"},
	{"use-port-in-redirects", lost, "false", "redirects never name port 443. For another port, set it in the filter"},
	{"relative-redirects", noEffect, "false", "Fleetgate's redirects are absolute, and lead to the same place"},

	// Access.
	{"whitelist-source-range allowlist-source-range denylist-source-range", exact, "", "addresses of an AccessPolicy"},
	{"auth-type auth-secret auth-realm", exact, "", "basic authentication. Digest, and a Secret of another " +
		"namespace, deny"},
	{"auth-secret-type", denies, "auth-file", "write the users into one htpasswd file, in the key auth of the Secret"},
	{"auth-url", different, "", "the server gets only the usual headers of the client, and no " +
		"X-Auth-Request-Redirect: name others in requestHeaders. A Service gets the client's Host. The server's " +
		"cookies are set whatever the backend answers"},
	{"auth-signin", different, "", "only a GET or HEAD that accepts text/html is redirected, others get 401. The " +
		"page gets the whole URL to return to"},
	{"auth-signin-redirect-param auth-response-headers enable-global-auth", exact, "", "forward authentication"},
	{"auth-keepalive", different, "", "idle connections to the server are kept, but their number is not limited"},
	{"auth-keepalive-timeout", exact, "", "connectionIdleTimeout of the server's Service"},
	{"auth-keepalive-requests auth-keepalive-share-vars", noEffect, "", "connections are reused without a limit, " +
		"and the server gets the request's X-Request-ID"},
	{"auth-always-set-cookie", noEffect, "true", "the server's cookies are set whatever the backend answers"},
	{"auth-cache-key auth-cache-duration", lost, "", "the server is asked about every request. Make sure that it " +
		"can take that load"},
	{"auth-request-redirect", lost, "", "the server gets no X-Auth-Request-Redirect. Let it read X-Original-URL"},
	{"auth-method", denies, "GET", "the server is asked with GET. Make sure that it decides in the same way"},
	{"auth-proxy-set-headers", denies, "", "no fixed header can be sent to the server. Let it read X-Forwarded-Host " +
		"and X-Forwarded-Uri, or put the values into the query of its path"},
	{"satisfy", different, "all", "`any` becomes satisfy: Any. A wrong password is refused without asking the " +
		"server, and a denied address cannot log in"},
	{"limit-rps limit-rpm limit-burst-multiplier", different, "", "excess requests get 429 instead of 503. Rate and " +
		"burst are two limits, so a client can repeat its burst until it has used the rate of 60 periods"},
	{"limit-whitelist limit-allowlist", different, "", "only IPv4 clients are exempt, and none if a proxy in front " +
		"adds to X-Forwarded-For"},
	{"limit-connections", lost, "0", "connections are not counted by client. Use rateLimits, or circuitBreaker"},
	{"limit-rate limit-rate-after", lost, "0", "Fleetgate does not limit bandwidth. Limit it in the backend"},
	{"enable-modsecurity enable-owasp-core-rules", denies, "false", firewallNote},
	{"modsecurity-transaction-id", noEffect, "", "it only names entries in the log of ModSecurity"},
	{"configuration-snippet server-snippet", exact, "", knownSnippetNote},
	{"auth-snippet", noEffect, "", "it may set the headers that the server gets anyway. Any other directive denies"},
	{"modsecurity-snippet stream-snippet", denies, "", unknownSnippetNote},

	// TLS with clients.
	{"ssl-passthrough", exact, "", "a TLS listener and a TLSRoute. If the host also requires authentication, the " +
		"route denies all connections"},
	{"ssl-ciphers", different, "", ownGatewayNote + ". Suites that Envoy lacks are left out"},
	{"ssl-prefer-server-ciphers", noEffect, "true", "Envoy always prefers its own order"},
	{"auth-tls-secret", different, "", ownGatewayNote + ". The handshake fails where nginx answers 400, chains of " +
		"any depth pass, ca.crl is not read, and X-Forwarded-Client-Cert replaces the ssl-client headers"},
	{"auth-tls-verify-client", different, "on", "with `optional`, an untrusted certificate counts as none, and the " +
		"backend must read X-Forwarded-Client-Cert. `optional_no_ca` denies"},
	{"auth-tls-pass-certificate-to-upstream", different, "false", "it is the field Cert of X-Forwarded-Client-Cert"},
	{"auth-tls-match-cn", exact, "", "a match on the subject in X-Forwarded-Client-Cert; others get 403"},
	{"auth-tls-error-page", exact, "", "a redirect for requests without a trusted certificate"},
	{"auth-tls-verify-depth", noEffect, "", "chains of any depth pass, as they do without it. Use an authority whose " +
		"path length is limited. `0` denies"},

	// Backends.
	{"backend-protocol", exact, "HTTP", "GRPC becomes a GRPCRoute. Without proxy-ssl-secret, HTTPS and GRPCS " +
		"become unverifiedTLS for the Service's port, which the Gateway's EnvoyFleet allows. " +
		"FCGI and AUTO_HTTP are not converted"},
	{"proxy-ssl-secret", different, "", ownGatewayNote + ", which presents the certificate. The backend is always " +
		"verified, and all routes to its port use TLS"},
	{"proxy-ssl-name", exact, "", "the hostname of the BackendTLSPolicy"},
	{"proxy-ssl-verify proxy-ssl-server-name", noEffect, "on", "with proxy-ssl-secret, backends are always verified, " +
		"and always get SNI"},
	{"proxy-ssl-ciphers proxy-ssl-protocols proxy-ssl-verify-depth", lost, "", "backends get TLS 1.2 or 1.3 with " +
		"Envoy's suites, and chains of any depth pass. Restrict this in the backend"},
	{"fastcgi-index fastcgi-params-configmap", lost, "", "Envoy has no FastCGI. Put an HTTP server into the pod"},
	{"proxy-http-version", lost, "1.1", "backends get HTTP/1.1. Make sure that this one understands it"},
	{"connection-proxy-header", noEffect, "", "Envoy writes Connection itself: it keeps connections alive, and " +
		"upgrades WebSockets"},
	{"service-upstream", exact, "false", "sendTo: ClusterIP for the Service's port"},
	{"default-backend", lost, "", "a Service without endpoints answers 503. Set errorPages in a TrafficPolicy"},
	{"proxy-connect-timeout", exact, "", "connectTimeout, of at most 2 minutes"},
	{"proxy-read-timeout proxy-send-timeout", different, "", "streamIdleTimeout, which counts silence in both " +
		"directions, is the read timeout, or the send timeout if that is set and longer"},
	{"proxy-next-upstream proxy-next-upstream-tries", different, "", "statuses and failed connections are retried, " +
		"but no timeout, and no request that the backend has begun to read"},
	{"proxy-next-upstream-timeout", lost, "0", "retries have no time limit of their own. Set the rule's timeouts"},
	{"load-balance", different, "", "ewma becomes LeastRequest"},
	{"upstream-hash-by", exact, "", "ConsistentHash, by one header, cookie or query parameter, or by the address. " +
		"Other keys are not converted"},
	{"upstream-hash-by-subset", lost, "false", "a key leads to one endpoint. Make sure that it can take the load"},
	{"upstream-hash-by-subset-size", noEffect, "", "there are no subsets"},
	{"mirror-target", different, "", "the copy has the client's path and Host"},
	{"mirror-host", lost, "", "the copy has the client's Host. Let the mirror accept it"},
	{"mirror-request-body", lost, "on", "copies have the body, so there is no mirror. Add one if it may see bodies"},

	// Sessions and canaries.
	{"affinity", different, "", "sessions start anew at the move. Without sessionPersistence, the cookie has " +
		"Path=/, and is not Secure"},
	{"affinity-mode", exact, "balanced", "`balanced` is ConsistentHash, and `persistent` is sessionPersistence"},
	{"session-cookie-name session-cookie-max-age", exact, "", "the cookie's name and lifetime"},
	{"session-cookie-expires", different, "", "the cookie has Max-Age in place of Expires"},
	{"session-cookie-path session-cookie-secure session-cookie-samesite", different, "",
		"a path, `true` and `Strict` need sessionPersistence. Its sessions are not rebalanced, and its cookie is " +
			"SameSite=Strict, and Secure on HTTPS"},
	{"session-cookie-domain", lost, "", "the cookie belongs to one host. Hash by a cookie that the backend sets"},
	{"session-cookie-conditional-samesite-none", noEffect, "false", "the cookie never has SameSite=None"},
	{"session-cookie-change-on-failure", lost, "false", "a session moves when its endpoint is not ready. Set " +
		"outlierDetection to move it after errors"},
	{"canary", different, "", "while the canary has no ready pod, its requests get 503. ingress-nginx sends them to " +
		"the main backend"},
	{"canary-weight canary-weight-total", exact, "", "weights in all rules for the port of the main Service"},
	{"canary-by-header canary-by-header-value canary-by-header-pattern canary-by-cookie", exact, "",
		"more rules in the route of the main Ingress"},
	{"affinity-canary-behavior", different, "sticky", "a second cookie keeps the choice; with `legacy`, the " +
		"session's hash does"},

	// Requests and responses.
	{"proxy-body-size", exact, "", "maxRequestBody"},
	{"enable-cors", different, "", "only preflights are answered, and other OPTIONS requests reach the backend. " +
		"Responses name the request's origin, and lack the headers that only preflights need"},
	{"cors-allow-origin", different, "", "a wildcard also covers several labels"},
	{"cors-allow-methods cors-allow-headers cors-expose-headers cors-allow-credentials cors-max-age", exact, "",
		"the CORS filter. The origin `*` gets no credentials, which browsers refuse from nginx too"},
	{"custom-headers", exact, "", "ResponseHeaderModifier, with the ConfigMap's present content"},
	{"custom-http-errors", different, "", "these responses get a plain page in place of the default backend's page. " +
		"Put your own into errorPages"},
	{"disable-proxy-intercept-errors", exact, "false", "no errorPages"},
	{"proxy-cookie-domain proxy-cookie-path proxy-redirect-from proxy-redirect-to", lost, "off", setInBackendNote},
	{"proxy-buffering proxy-request-buffering", noEffect, "off", "Envoy streams bodies, so a slow client holds its " +
		"connection to the backend"},
	{"client-body-buffer-size proxy-buffer-size proxy-buffers-number proxy-busy-buffers-size proxy-max-temp-file-size",
		noEffect, "", "Envoy streams bodies, and accepts 60 KiB of headers"},
	{"http2-push-preload", noEffect, "false", "nginx and browsers have dropped server push"},
	{"enable-access-log", lost, "true", "all routes of a Gateway are logged. Set accessLog in its EnvoyFleet"},
	{"enable-rewrite-log", noEffect, "false", "fleetgate explain shows how a path is rewritten"},
	{"enable-opentelemetry", lost, "false", "tracing is set for a Gateway. Create an XTelemetryPolicy"},
	{"opentelemetry-operation-name opentelemetry-trust-incoming-span", lost, "", "see XTelemetryPolicy"},
}
