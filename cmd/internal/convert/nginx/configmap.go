package nginx

// configMapKeys has every key of the ConfigMap that ingress-nginx documents, by name or by a pattern. Where it denies,
// it denies the whole Gateway.
var configMapKeys = []entry{
	{"ssl-redirect force-ssl-redirect whitelist-source-range denylist-source-range proxy-body-size " +
		"proxy-connect-timeout global-auth-signin-redirect-param global-auth-response-headers", exact, "",
		"as the annotation"},
	{"proxy-read-timeout proxy-send-timeout proxy-next-upstream proxy-next-upstream-tries load-balance " +
		"custom-http-errors global-auth-url global-auth-signin", different, "", "it differs as the annotation does"},
	{"hsts hsts-max-age hsts-include-subdomains hsts-preload add-headers proxy-set-headers hide-headers", exact, "",
		"header modifiers in each rule"},
	{"http-redirect-code no-tls-redirect-locations retry-non-idempotent", exact, "", "in each rule"},
	{"block-cidrs", exact, "", "the Gateway's AccessPolicy"},
	{"upstream-keepalive-timeout", exact, "", "the Gateway's TrafficPolicy"},
	{"use-gzip enable-brotli", different, "", "Envoy has its own list of types, and its own levels"},
	{"use-proxy-protocol enable-underscores-in-headers disable-access-log keep-alive client-header-timeout " +
		"ssl-protocols proxy-real-ip-cidr", exact, "", "the Gateway's EnvoyFleet"},
	{"ssl-ciphers", different, "", "suites that Envoy lacks are left out"},
	{"use-forwarded-headers enable-real-ip", different, "", "without proxy-real-ip-cidr, the client is the last " +
		"address in X-Forwarded-For, and not the first. With the PROXY protocol, the header is not read"},
	{"*-snippet", denies, "", snippets},
	{"enable-modsecurity enable-owasp-modsecurity-crs", denies, "false", firewall},
	{"block-user-agents block-referers", denies, "", "add rules that match the header and answer 403"},
	{"global-auth-method", denies, "GET", "the server is asked with GET. Make sure that it decides in the same way"},
	{"bind-address", denies, "", "Envoys listen on all addresses of their pod. Restrict who reaches them"},
	{"forwarded-for-header", lost, "X-Forwarded-For", "only X-Forwarded-For is read, so Ingresses with address " +
		"ranges deny. Let the proxy in front set it"},
	{"no-auth-locations", lost, "/.well-known/acme-challenge", "these paths keep their login. Remove their policy"},
	{"global-auth-* limit-rate limit-rate-after proxy-next-upstream-timeout", lost, "0", "see the annotation"},
	{"proxy-cookie-* proxy-redirect-from", lost, "off", byHand},
	{"service-upstream", lost, "false", "requests go to the pods. Make sure that no service mesh needs the cluster IP"},
	{"limit-req-status-code", lost, "429", "excess requests get 429. Let clients expect it"},
	{"log-format-* *access-log-* skip-access-log-urls enable-syslog syslog-*", lost, "false",
		"Envoy has a log of its own. Set accessLog in the EnvoyFleet"},
	{"*opentelemetry* otel-* otlp-* jaeger-*", lost, "false", "create an XTelemetryPolicy"},
	{"use-geoip* geoip2-* enable-ocsp ssl-ecdh-curve", lost, "false", "Fleetgate has no GeoIP and no OCSP stapling. " +
		"For curves, set tls in the EnvoyFleet"},
	{"allow-* annotation* global-allowed-response-headers strict-validate-path-type proxy-ssl-location-only", needless,
		"", "it limits what Ingresses may ask for. All that they ask for is converted"},
	{"*buffer* *hash-* *worker-* *-header-timeout client-body-timeout keep-alive-requests upstream-keepalive-* " +
		"http2-* use-http2 gzip-* brotli-* ssl-session-* ssl-dh-param ssl-reject-handshake error-log-* disable-ipv6* " +
		"enable-multi-accept enable-aio-write enable-serial-reloads reuse-port server-tokens nginx-status-* " +
		"ignore-invalid-headers limit-conn-* proxy-stream-* lua-shared-dicts default-type debug-connections " +
		"generate-request-id compute-full-forwarded-for proxy-add-original-uri-header relative-redirects " +
		"forwarded-for-proxy-protocol-header", needless, "", "it tunes nginx, and Envoy keeps its own defaults"},
}

// silentDefaults is what ingress-nginx does without being asked.
var silentDefaults = []entry{
	{"limits", exact, "", "the Gateway's TrafficPolicy has 1 MiB for bodies, 60 s of silence, and round robin"},
	{"HTTPS", different, "", "hosts with a certificate get 308 and HSTS, but the redirect keeps a trailing slash. " +
		"Without a default certificate, the handshake fails for other hosts"},
	{"retries", different, "", "a GET is tried twice if its connection fails. nginx tries each request three times"},
	{"buffering", different, "", "bodies are streamed, so a backend sees the beginning of one that is too large"},
	{"headers", different, "", "backends get X-Forwarded-For, X-Forwarded-Proto and X-Request-ID, but no X-Real-IP, " +
		"X-Forwarded-Host, X-Forwarded-Port or X-Scheme"},
	{"paths", different, "", "backends get the normalized path, expressions see the encoded one, and a path with %2F " +
		"is redirected. GitLab and npm need path.escapedSlashesAction in the EnvoyFleet"},
	{"load balancer", different, "", "each Gateway gets a new one, which is public unless the EnvoyFleet of its " +
		"GatewayClass says otherwise"},
}
