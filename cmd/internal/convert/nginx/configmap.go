package nginx

// sameAsAnnotation returns the table entry for ConfigMap keys that provide the default of an annotation.
func sameAsAnnotation(names, annotation string) tableEntry {
	e := annotationsByName[annotation]
	e.names = names
	return e
}

const lastAddressNote = "Without proxy-real-ip-cidr, the client is the last address in X-Forwarded-For, and not the " +
	"first. With the PROXY protocol, these headers are not read"

// configMapKeys lists every ConfigMap key that ingress-nginx obeys, by name or by pattern. An entry marked denies makes
// the whole Gateway fail closed.
var configMapKeys = []tableEntry{
	{"ssl-redirect force-ssl-redirect whitelist-source-range denylist-source-range proxy-body-size " +
		"proxy-connect-timeout global-auth-signin-redirect-param global-auth-response-headers " +
		"preserve-trailing-slash service-upstream", exact, "", "as the annotation"},
	sameAsAnnotation("proxy-read-timeout proxy-send-timeout", "proxy-read-timeout"),
	sameAsAnnotation("proxy-next-upstream proxy-next-upstream-tries", "proxy-next-upstream"),
	sameAsAnnotation("load-balance", "load-balance"),
	sameAsAnnotation("custom-http-errors", "custom-http-errors"),
	sameAsAnnotation("global-auth-url", "auth-url"),
	sameAsAnnotation("global-auth-signin", "auth-signin"),
	{"hsts hsts-max-age hsts-include-subdomains hsts-preload add-headers proxy-set-headers hide-headers", exact, "",
		"header modifiers in each rule"},
	{"http-redirect-code no-tls-redirect-locations no-auth-locations retry-non-idempotent", exact, "", "in each rule"},
	{"proxy-ssl-location-only", exact, "", "an Ingress does not take over the authority of another for its backends"},
	{"block-cidrs", exact, "", "the Gateway's AccessPolicy. As in nginx, CORS preflights are answered before it"},
	{"upstream-keepalive-timeout", exact, "", "the Gateway's TrafficPolicy"},
	{"use-gzip enable-brotli", different, "", "Envoy has its own types, levels and least length, and leaves " +
		"out no browser"},
	{"use-proxy-protocol enable-underscores-in-headers disable-access-log keep-alive client-header-timeout " +
		"ssl-protocols proxy-real-ip-cidr", exact, "", "the Gateway's EnvoyFleet"},
	{"ssl-ciphers", different, "", "suites that Envoy lacks are left out"},
	{"use-forwarded-headers", different, "",
		"X-Forwarded-Host is passed on, but does not replace Host. " + lastAddressNote +
			", so a proxy that ends TLS must connect to port 443, or redirects to HTTPS are endless"},
	{"enable-real-ip", different, "", lastAddressNote},
	{"http-snippet server-snippet location-snippet", exact, "", knownSnippetNote},
	{"main-snippet", noEffect, "", "it may tune nginx. Any other directive denies"},
	sameAsAnnotation("global-auth-snippet", "auth-snippet"),
	{"*-snippet", denies, "", unknownSnippetNote},
	{"enable-modsecurity enable-owasp-modsecurity-crs", denies, "false", firewallNote},
	{"block-user-agents block-referers", different, "", "rules of the Gateway's AccessPolicy, which also refuse a " +
		"value in a list with commas. `~*TEXT`, `~*.*TEXT.*`, `~*(A|B)` and `~*^TEXT$` convert, and with `~` they " +
		"also take any case. With any other expression, all hosts get 403"},
	{"global-auth-method", denies, "GET", "the server is asked with GET. Make sure that it decides in the same way"},
	{"bind-address bind-address-ipv4 bind-address-ipv6", denies, "", "Envoys listen on all addresses of their pod. " +
		"Restrict who reaches them"},
	{"forwarded-for-header", lost, "X-Forwarded-For", "only X-Forwarded-For is read, so Ingresses with address " +
		"ranges deny. Let the proxy in front set it"},
	{"global-external-auth", denies, "", "write it with the keys that begin with global-auth"},
	sameAsAnnotation("global-auth-cache-*", "auth-cache-key"),
	sameAsAnnotation("global-auth-request-redirect", "auth-request-redirect"),
	sameAsAnnotation("global-auth-always-set-cookie", "auth-always-set-cookie"),
	sameAsAnnotation("limit-rate limit-rate-after", "limit-rate"),
	sameAsAnnotation("proxy-next-upstream-timeout", "proxy-next-upstream-timeout"),
	sameAsAnnotation("proxy-http-version", "proxy-http-version"),
	sameAsAnnotation("use-port-in-redirects", "use-port-in-redirects"),
	{"proxy-cookie-* proxy-redirect-*", lost, "off", setInBackendNote},
	{"limit-req-status-code", lost, "429", "excess requests get 429. Let clients expect it"},
	{"log-format-* *access-log* skip-access-log-urls enable-syslog syslog-*", lost, "false",
		"Envoy has a log of its own. Set accessLog in the EnvoyFleet"},
	{"*opentelemetry* otel-* otlp-* jaeger-*", lost, "false", "create an XTelemetryPolicy"},
	{"use-geoip* geoip2-* enable-ocsp ssl-ecdh-curve", lost, "false", "Fleetgate has no GeoIP and no OCSP stapling. " +
		"For curves, set tls in the EnvoyFleet"},
	{"allow-snippet-annotations annotations-risk-level annotation-value-word-blocklist", exact, "", "the Ingresses " +
		"and the snippets that ingress-nginx ignores are left out"},
	{"allow-* annotation* global-allowed-response-headers strict-validate-path-type", noEffect,
		"", "it limits what Ingresses may ask for. All that they ask for is converted"},
	{"*buffer* *hash-* *worker-* *-header-timeout client-body-timeout keep-alive-requests upstream-keepalive-* " +
		"http2-* use-http2 gzip-* brotli-* ssl-session-* ssl-dh-param ssl-reject-handshake error-log-* disable-ipv6* " +
		"enable-multi-accept enable-aio-write enable-serial-reloads reuse-port server-tokens nginx-status-* " +
		"ignore-invalid-headers limit-conn-* proxy-stream-* lua-shared-dicts default-type debug-connections " +
		"generate-request-id compute-full-forwarded-for proxy-add-original-uri-header relative-redirects " +
		"forwarded-for-proxy-protocol-header forwarded-host-header ssl-early-data proxy-max-temp-file-size",
		noEffect, "", "it tunes nginx, and Envoy keeps its own defaults"},
}

// implicitDefaults lists the behaviors that ingress-nginx has without any configuration.
var implicitDefaults = []tableEntry{
	{"limits", exact, "", "the Gateway's TrafficPolicy has 1 MiB for bodies, 60 s of silence, and round robin"},
	{"HTTPS", different, "", "hosts with a certificate get 308 and HSTS, but the redirect keeps a trailing slash. " +
		"Without a default certificate, the handshake fails for other hosts"},
	{"certificates", different, "", "a host whose Secret is missing or invalid gets 421 or no handshake, and not the " +
		"default certificate. One whose certificate is for another name presents it. fleetgate plan names such " +
		"Secrets"},
	{"errors", different, "", "a missing Service or Secret gives 500 and not 503, and Envoy's own answers have no " +
		"page of HTML"},
	{"passwords", different, "", "a user with crypt, plain text or a bcrypt cost above 12 in an htpasswd file gets " +
		"401, and a file with no other user gives 500. fleetgate plan names such lines"},
	{"retries", different, "", "a GET is tried twice if its connection fails. nginx tries each request three times"},
	{"buffering", different, "", "bodies are streamed, so a backend sees the beginning of one that is too large"},
	{"headers", different, "", "backends get X-Real-IP, X-Request-ID and the X-Forwarded headers. " +
		"X-Original-Forwarded headers come only from a trusted proxy, whose address is added to X-Forwarded-For. A " +
		"client's Proxy passes"},
	{"upgrades", different, "", "only WebSocket, SPDY, DERP and Tailscale are passed on"},
	{"health checks", different, "", "/healthz is not answered for hosts without an Ingress. Check the port with TCP"},
	{"paths", different, "", "backends get the normalized path, expressions see the encoded one, and a path with %2F " +
		"is redirected. GitLab and npm need path.escapedSlashesAction in the EnvoyFleet"},
	{"load balancer", different, "", "each Gateway gets a new one, which is public unless the EnvoyFleet of its " +
		"GatewayClass says otherwise"},
}
