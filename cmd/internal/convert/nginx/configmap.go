package nginx

// entryLikeAnnotation returns a supportEntry for ConfigMap keys that are converted in the same way as the given
// annotation. names lists the keys, separated by spaces.
func entryLikeAnnotation(names, annotation string) supportEntry {
	e := annotationsByName[annotation]
	e.names = names
	return e
}

const lastForwardedAddressNote = "Without proxy-real-ip-cidr, the client is the last address in " +
	"X-Forwarded-For, and not the first. With the PROXY protocol, these headers are not read"

// configMapKeySupportTable lists every ConfigMap key that ingress-nginx obeys, by name or by glob pattern. A key that
// may restrict access and is not converted makes the whole Gateway deny requests.
var configMapKeySupportTable = []supportEntry{
	{"ssl-redirect force-ssl-redirect whitelist-source-range denylist-source-range proxy-body-size " +
		"proxy-connect-timeout global-auth-signin-redirect-param global-auth-response-headers " +
		"preserve-trailing-slash service-upstream", supportExact, "", "as the annotation"},
	entryLikeAnnotation("proxy-read-timeout proxy-send-timeout", "proxy-read-timeout"),
	entryLikeAnnotation("proxy-next-upstream proxy-next-upstream-tries", "proxy-next-upstream"),
	entryLikeAnnotation("load-balance", "load-balance"),
	entryLikeAnnotation("custom-http-errors", "custom-http-errors"),
	entryLikeAnnotation("global-auth-url", "auth-url"),
	entryLikeAnnotation("global-auth-signin", "auth-signin"),
	{"hsts hsts-max-age hsts-include-subdomains hsts-preload add-headers proxy-set-headers hide-headers", supportExact,
		"",
		"header modifiers in each rule"},
	{"http-redirect-code no-tls-redirect-locations no-auth-locations retry-non-idempotent", supportExact, "",
		"in each rule"},
	{"proxy-ssl-location-only", supportExact, "",
		"an Ingress does not take over the authority of another for its backends"},
	{"block-cidrs", supportExact, "", "the Gateway's AccessPolicy. As in nginx, CORS preflights are answered before it"},
	{"upstream-keepalive-timeout", supportExact, "", "the Gateway's TrafficPolicy"},
	{"use-gzip enable-brotli", supportDifferent, "", "Envoy has its own types, levels and least length, and leaves " +
		"out no browser"},
	{"use-proxy-protocol enable-underscores-in-headers disable-access-log keep-alive client-header-timeout " +
		"ssl-protocols proxy-real-ip-cidr", supportExact, "", "the Gateway's EnvoyFleet"},
	{"ssl-ciphers", supportDifferent, "", "suites that Envoy lacks are left out"},
	{"use-forwarded-headers", supportDifferent, "",
		"X-Forwarded-Host is passed on, but does not replace Host. " + lastForwardedAddressNote +
			", so a proxy that ends TLS must connect to port 443, or redirects to HTTPS are endless"},
	{"enable-real-ip", supportDifferent, "", lastForwardedAddressNote},
	{"http-snippet server-snippet location-snippet", supportExact, "", knownSnippetNote},
	{"main-snippet", supportNoEffect, "", "it may tune nginx. Any other directive denies"},
	entryLikeAnnotation("global-auth-snippet", "auth-snippet"),
	{"*-snippet", supportDenied, "", unknownSnippetNote},
	{"enable-modsecurity enable-owasp-modsecurity-crs", supportDenied, "false", firewallNote},
	{"block-user-agents block-referers", supportDifferent, "",
		"rules of the Gateway's AccessPolicy, which also refuse a " +
			"value in a list with commas. `~*TEXT`, `~*.*TEXT.*`, `~*(A|B)` and `~*^TEXT$` convert, and with `~` they " +
			"also take any case. With any other expression, all hosts get 403"},
	{"global-auth-method", supportDenied, "GET",
		"the server is asked with GET. Make sure that it decides in the same way"},
	{"bind-address bind-address-ipv4 bind-address-ipv6", supportDenied, "",
		"Envoys listen on all addresses of their pod. " +
			"Restrict who reaches them"},
	{"forwarded-for-header", supportLost, "X-Forwarded-For", "only X-Forwarded-For is read, so Ingresses with address " +
		"ranges deny. Let the proxy in front set it"},
	{"global-external-auth", supportDenied, "", "write it with the keys that begin with global-auth"},
	entryLikeAnnotation("global-auth-cache-*", "auth-cache-key"),
	entryLikeAnnotation("global-auth-request-redirect", "auth-request-redirect"),
	entryLikeAnnotation("global-auth-always-set-cookie", "auth-always-set-cookie"),
	entryLikeAnnotation("limit-rate limit-rate-after", "limit-rate"),
	entryLikeAnnotation("proxy-next-upstream-timeout", "proxy-next-upstream-timeout"),
	entryLikeAnnotation("proxy-http-version", "proxy-http-version"),
	entryLikeAnnotation("use-port-in-redirects", "use-port-in-redirects"),
	{"proxy-cookie-* proxy-redirect-*", supportLost, "off", setInBackendNote},
	{"limit-req-status-code", supportLost, "429", "excess requests get 429. Let clients expect it"},
	{"log-format-* *access-log* skip-access-log-urls enable-syslog syslog-*", supportLost, "false",
		"Envoy has a log of its own. Set accessLog in the EnvoyFleet"},
	{"*opentelemetry* otel-* otlp-* jaeger-*", supportLost, "false", "create an XTelemetryPolicy"},
	{"use-geoip* geoip2-* enable-ocsp ssl-ecdh-curve", supportLost, "false",
		"Fleetgate has no GeoIP and no OCSP stapling. " +
			"For curves, set tls in the EnvoyFleet"},
	{"allow-snippet-annotations annotations-risk-level annotation-value-word-blocklist", supportExact, "",
		"the Ingresses " +
			"and the snippets that ingress-nginx ignores are left out"},
	{"allow-* annotation* global-allowed-response-headers strict-validate-path-type", supportNoEffect,
		"", "it limits what Ingresses may ask for. All that they ask for is converted"},
	{"*buffer* *hash-* *worker-* *-header-timeout client-body-timeout keep-alive-requests upstream-keepalive-* " +
		"http2-* use-http2 gzip-* brotli-* ssl-session-* ssl-dh-param ssl-reject-handshake error-log-* disable-ipv6* " +
		"enable-multi-accept enable-aio-write enable-serial-reloads reuse-port server-tokens nginx-status-* " +
		"ignore-invalid-headers limit-conn-* proxy-stream-* lua-shared-dicts default-type debug-connections " +
		"generate-request-id compute-full-forwarded-for proxy-add-original-uri-header relative-redirects " +
		"forwarded-for-proxy-protocol-header forwarded-host-header ssl-early-data proxy-max-temp-file-size",
		supportNoEffect, "", "it tunes nginx, and Envoy keeps its own defaults"},
}

// implicitDefaults lists the behaviors that ingress-nginx has without any configuration.
var implicitDefaults = []supportEntry{
	{"limits", supportExact, "", "the Gateway's TrafficPolicy has 1 MiB for bodies, 60 s of silence, and round robin"},
	{"HTTPS", supportDifferent, "",
		"hosts with a certificate get 308 and HSTS, but the redirect keeps a trailing slash. " +
			"Without a default certificate, the handshake fails for other hosts"},
	{"certificates", supportDifferent, "",
		"a host whose Secret is missing or invalid gets 421 or no handshake, and not the default certificate. " +
			"One whose certificate is for another name presents it. fleetgate plan names such " +
			"Secrets"},
	{"errors", supportDifferent, "",
		"a missing Service or Secret gives 500 and not 503, and Envoy's own answers have no " +
			"page of HTML"},
	{"passwords", supportDifferent, "",
		"a user with crypt, plain text or a bcrypt cost above 12 in an htpasswd file gets " +
			"401, and a file with no other user gives 500. fleetgate plan names such lines"},
	{"retries", supportDifferent, "",
		"a GET is tried twice if its connection fails. nginx tries each request three times"},
	{"buffering", supportDifferent, "", "bodies are streamed, so a backend sees the beginning of one that is too large"},
	{"headers", supportDifferent, "", "backends get X-Real-IP, X-Request-ID and the X-Forwarded headers. " +
		"X-Original-Forwarded headers come only from a trusted proxy, whose address is added to X-Forwarded-For. A " +
		"client's Proxy passes"},
	{"upgrades", supportDifferent, "", "only WebSocket, SPDY, DERP and Tailscale are passed on"},
	{"health checks", supportDifferent, "",
		"/healthz is not answered for hosts without an Ingress. Check the port with TCP"},
	{"paths", supportDifferent, "",
		"backends get the normalized path, expressions see the encoded one, and a path with %2F " +
			"is redirected. GitLab and npm need path.escapedSlashesAction in the EnvoyFleet"},
	{"load balancer", supportDifferent, "", "each Gateway gets a new one, which is public unless the EnvoyFleet of its " +
		"GatewayClass says otherwise"},
}
