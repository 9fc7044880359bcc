package nginx

import "github.com/fleetgate/fleetgate/cmd/internal/convert"

// entryLikeAnnotation returns a supportEntry for ConfigMap keys that are converted in the same way as the given
// annotation. names lists the keys, separated by spaces.
func entryLikeAnnotation(names, annotation string) supportEntry {
	e := annotationsByName[annotation]
	e.names = names
	return e
}

const (
	lastForwardedAddressNote = "Without proxy-real-ip-cidr, the client is the last address in " +
		"X-Forwarded-For, and not the first. With the PROXY protocol, these headers are not read"
	requestHeaderLimitNote = "a request may have 1,000 headers, and 96 KiB in its URL and headers"
	compressionNote        = "Envoy has its own types, levels and least length, and leaves out no browser"
)

// configMapKeySupportTable lists every ConfigMap key that ingress-nginx v1.15 reads. A key that may restrict access and
// is not converted makes the whole Gateway deny requests. A key has supportNoEffect only if no request or response
// depends on it.
var configMapKeySupportTable = []supportEntry{
	// Defaults of annotations.
	{"ssl-redirect force-ssl-redirect whitelist-source-range denylist-source-range proxy-body-size " +
		"proxy-connect-timeout global-auth-signin-redirect-param global-auth-response-headers " +
		"preserve-trailing-slash service-upstream disable-proxy-intercept-errors", supportExact, "",
		"as the annotation"},
	entryLikeAnnotation("proxy-read-timeout proxy-send-timeout", "proxy-read-timeout"),
	entryLikeAnnotation("proxy-next-upstream proxy-next-upstream-tries", "proxy-next-upstream"),
	entryLikeAnnotation("proxy-next-upstream-timeout", "proxy-next-upstream-timeout"),
	entryLikeAnnotation("load-balance", "load-balance"),
	entryLikeAnnotation("custom-http-errors", "custom-http-errors"),
	entryLikeAnnotation("global-auth-url", "auth-url"),
	entryLikeAnnotation("global-auth-signin", "auth-signin"),
	entryLikeAnnotation("global-auth-snippet", "auth-snippet"),
	entryLikeAnnotation("global-auth-method", "auth-method"),
	entryLikeAnnotation("global-auth-cache-key global-auth-cache-duration", "auth-cache-key"),
	entryLikeAnnotation("global-auth-request-redirect", "auth-request-redirect"),
	entryLikeAnnotation("global-auth-always-set-cookie", "auth-always-set-cookie"),
	entryLikeAnnotation("limit-rate limit-rate-after", "limit-rate"),
	entryLikeAnnotation("proxy-http-version", "proxy-http-version"),
	entryLikeAnnotation("use-port-in-redirects", "use-port-in-redirects"),
	entryLikeAnnotation("relative-redirects", "relative-redirects"),
	entryLikeAnnotation("proxy-cookie-domain proxy-cookie-path proxy-redirect-from proxy-redirect-to",
		"proxy-cookie-path"),
	entryLikeAnnotation("proxy-buffering proxy-request-buffering", "proxy-buffering"),
	entryLikeAnnotation("proxy-buffer-size grpc-buffer-size-kb", "proxy-buffer-size"),
	entryLikeAnnotation("client-body-buffer-size proxy-buffers-number proxy-busy-buffers-size "+
		"proxy-max-temp-file-size", "client-body-buffer-size"),
	{"app-root upstream-hash-by upstream-hash-by-subset upstream-hash-by-subset-size", supportNoEffect, "",
		"ingress-nginx obeys only the annotation"},

	// Access.
	{"block-cidrs", supportExact, "",
		"the Gateway's AccessPolicy. As in nginx, CORS preflights are answered before it"},
	{"block-user-agents block-referers", supportDifferent, "",
		"rules of the Gateway's AccessPolicy, which also refuse a value in a list with commas. `~*TEXT`, " +
			"`~*.*TEXT.*`, `~*(A|B)` and `~*^TEXT$` convert, and with `~` they also take any case. With any other " +
			"expression, all hosts get 403"},
	{"http-redirect-code no-tls-redirect-locations no-auth-locations retry-non-idempotent", supportExact, "",
		"in each rule"},
	{"limit-conn-zone-variable", supportDifferent, "$binary_remote_addr", "rate limits count by the address or by " +
		"one header, and requests without that header count as one client. With another key, their Ingresses deny"},
	{"limit-req-status-code", supportLost, "429", "excess requests get 429. Let clients expect it"},
	{"limit-conn-status-code", supportLeftOut, "", "connections are not counted by client, so none gets this status"},
	{"enable-modsecurity", supportDifferent, "false", firewallNote},
	{"enable-owasp-modsecurity-crs", supportLeftOut, "true", coreRulesNote},
	{"modsecurity-snippet", supportDifferent, "", firewallSnippetNote},
	{"bind-address bind-address-ipv4 bind-address-ipv6", supportDenied, "",
		"Envoys listen on all addresses of their pod. Restrict who reaches them"},
	{"global-external-auth", supportDenied, "", "write it with the keys that begin with global-auth"},
	{"nginx-status-ipv4-whitelist nginx-status-ipv6-whitelist", supportLeftOut, "",
		"/nginx_status is not served. Read Envoy's metrics"},

	// What Ingresses may ask for.
	{"allow-snippet-annotations annotations-risk-level annotation-value-word-blocklist", supportExact, "",
		"the Ingresses and the snippets that ingress-nginx ignores are left out"},
	{"allow-cross-namespace-resources global-allowed-response-headers", supportExact, "",
		"an Ingress that asks for more denies, as it does in ingress-nginx"},
	{"strict-validate-path-type", supportNoEffect, "", "only the admission webhook reads it"},

	// Snippets.
	{"http-snippet server-snippet location-snippet", supportExact, "", knownSnippetNote},
	{"main-snippet", supportNoEffect, "", "it may size nginx's processes. Any other directive denies"},
	{"stream-snippet", supportDenied, "", unknownSnippetNote},

	// Headers.
	{"hsts hsts-max-age hsts-include-subdomains hsts-preload add-headers", supportExact, "",
		"the Gateway's TrafficPolicy"},
	{"proxy-set-headers hide-headers", supportExact, "", "header modifiers in each rule"},
	{"default-type", supportExact, "", "the type of a text that a snippet returns"},
	{"enable-underscores-in-headers use-proxy-protocol proxy-real-ip-cidr", supportExact, "",
		"the Gateway's EnvoyFleet"},
	{"ignore-invalid-headers", supportDifferent, "true",
		"with `false`, names with underscores pass, but a name with a space or a bracket gets 400"},
	{"use-forwarded-headers", supportDifferent, "false",
		"X-Forwarded-Host is passed on, but does not replace Host. " + lastForwardedAddressNote +
			", so a proxy that ends TLS must connect to port 443, or redirects to HTTPS are endless"},
	{"enable-real-ip", supportDifferent, "false", lastForwardedAddressNote},
	{"forwarded-for-header", supportDifferent, "X-Forwarded-For", "if a request of a trusted proxy lacks this header " +
		"or has a list in it, the client is unknown, and every list of allowed or denied addresses refuses it. " +
		"With the PROXY protocol, the header is not read"},
	{"forwarded-for-proxy-protocol-header", supportDifferent, "",
		"backends do not get this header, not even from a client. Let them read X-Real-IP"},
	{"forwarded-host-header", supportLeftOut, "X-Forwarded-Host",
		"X-Original-Forwarded-Host is a copy of X-Forwarded-Host"},
	{"compute-full-forwarded-for", supportLeftOut, "true",
		"behind a trusted proxy, backends get the whole X-Forwarded-For"},
	{"proxy-add-original-uri-header", supportLost, "false", "backends get no X-Original-URI, and a client's own is " +
		"removed. Let them read the request's path"},
	{"generate-request-id", supportLeftOut, "true", "a request without X-Request-ID gets one"},
	{"server-tokens allow-backend-server-header", supportLeftOut, "false",
		"Server names neither nginx nor the backend"},

	// Clients.
	{"keep-alive client-header-timeout", supportExact, "", "the timeouts for clients in the Gateway's EnvoyFleet"},
	{"client-body-timeout", supportLeftOut, "",
		convert.SetRequestTimeout.After("a body may pause for as long as a response may")},
	{"keep-alive-requests", supportLeftOut, "", "a client's connection serves any number of requests"},
	{"large-client-header-buffers client-header-buffer-size", supportLeftOut, "", requestHeaderLimitNote},
	{"use-http2", supportLeftOut, "true", "clients can always use HTTP/2"},
	{"http2-max-concurrent-streams", supportLeftOut, "1024", "a client may have 1,024 requests on a connection"},
	{"http2-max-field-size http2-max-header-size http2-max-requests", supportNoEffect, "",
		"nginx ignores these obsolete directives"},
	{"max-worker-connections max-worker-open-files", supportLeftOut, "0",
		convert.SetConnectionLimit.After("the number of connections has Fleetgate's limit")},
	{"proxy-protocol-header-timeout", supportLeftOut, "", "Envoy's own limit applies to the wait for a PROXY header"},
	{"worker-shutdown-timeout", supportLeftOut, "",
		convert.SetDrainTimeout.After("a stopping Envoy waits for open requests for Fleetgate's default time")},
	{"disable-ipv6", supportExact, "false", "the Gateway's Service does not get a second family of addresses"},
	{"use-gzip enable-brotli", supportDifferent, "false", compressionNote},
	{"gzip-level gzip-min-length gzip-types gzip-disable brotli-level brotli-min-length brotli-types",
		supportLeftOut, "", compressionNote},

	// TLS.
	{"ssl-protocols", supportExact, "", "the Gateway's EnvoyFleet"},
	{"ssl-ciphers", supportDifferent, "", "suites that Envoy lacks are left out"},
	{"ssl-ecdh-curve", supportDifferent, "auto", "curves that Envoy lacks are left out"},
	{"ssl-dh-param", supportLeftOut, "", "Envoy has no DHE suites, so clients need ECDHE"},
	{"ssl-early-data", supportLeftOut, "false", "requests are not accepted before the handshake is complete"},
	{"ssl-reject-handshake", supportExact, "false", "unknown hosts get no route with HTTPS. With a default " +
		"certificate it is not converted, because their handshake succeeds"},
	{"ssl-session-cache ssl-session-cache-size ssl-session-timeout ssl-session-tickets ssl-session-ticket-key",
		supportLeftOut, "", "Envoy's defaults say whether a TLS session is resumed"},
	{"enable-ocsp", supportLost, "false", "Fleetgate staples no OCSP responses. Use certificates without Must-Staple"},

	// Backends.
	{"proxy-ssl-location-only", supportExact, "",
		"an Ingress does not take over the authority of another for its backends"},
	{"upstream-keepalive-timeout", supportExact, "", "the Gateway's TrafficPolicy"},
	{"upstream-keepalive-connections upstream-keepalive-requests upstream-keepalive-time", supportLeftOut, "",
		"connections to backends are always reused, until they are idle"},
	{"disable-ipv6-dns", supportLeftOut, "false", "an external hostname may resolve to IPv6 addresses"},
	{"proxy-stream-timeout proxy-stream-responses", supportLeftOut, "",
		"a silent TCP connection stays open, and a UDP session ends when it is silent"},
	{"proxy-stream-next-upstream proxy-stream-next-upstream-timeout proxy-stream-next-upstream-tries",
		supportLeftOut, "", "Fleetgate decides how often a TCP connection is tried"},

	// Logs and traces.
	{"log-format-upstream", supportDifferent, "", "the Gateway's EnvoyFleet, with Envoy's operators. The report " +
		"names each variable whose value differs or is missing"},
	{"log-format-escape-json log-format-escape-none", supportLeftOut, "",
		"values are escaped if the format is a JSON object, and otherwise not"},
	{"disable-access-log disable-http-access-log", supportExact, "false", "the Gateway's EnvoyFleet"},
	{"log-format-stream disable-stream-access-log", supportLost, "false",
		convert.SetAccessLog.After("TCP connections are in the log of requests, and UDP is not logged")},
	{"access-log-path http-access-log-path stream-access-log-path", supportLost, "/var/log/nginx/access.log",
		convert.SetAccessLog.After("the log goes to standard output")},
	{"access-log-params", supportLost, "", "all requests are logged. Filter them where the logs are collected"},
	{"enable-access-log-for-default-backend", supportLeftOut, "true", "requests without a route are logged"},
	{"enable-auth-access-log", supportLost, "false", "an auth check has no line of its own. Read the server's log"},
	{"skip-access-log-urls", supportLost, "", "all requests are logged. Filter them where the logs are collected"},
	{"enable-syslog", supportLost, "false", convert.SetAccessLog.After("logs go to standard output or to OTLP")},
	{"syslog-host syslog-port", supportLeftOut, "", "nothing is sent to syslog"},
	{"error-log-level error-log-path debug-connections", supportNoEffect, "", "it concerns only nginx's own messages"},
	entryLikeAnnotation("enable-opentelemetry", "enable-opentelemetry"),
	entryLikeAnnotation("opentelemetry-config opentelemetry-operation-name opentelemetry-trust-incoming-span "+
		"otlp-collector-host otlp-collector-port otel-service-name otel-sampler otel-sampler-ratio "+
		"otel-sampler-parent-based otel-max-queuesize otel-schedule-delay-millis otel-max-export-batch-size",
		"opentelemetry-operation-name"),
	{"use-geoip2", supportLost, "false", "Fleetgate has no GeoIP. Let the backend look up X-Real-IP"},
	{"geoip2-autoreload-in-minutes", supportLeftOut, "0", "there is no GeoIP database to reload"},

	// The process.
	{"worker-processes worker-cpu-affinity enable-multi-accept reuse-port enable-aio-write enable-serial-reloads",
		supportNoEffect, "", "it only spreads nginx's work over processes and time"},
	{"map-hash-bucket-size proxy-headers-hash-bucket-size proxy-headers-hash-max-size server-name-hash-bucket-size " +
		"server-name-hash-max-size variables-hash-bucket-size variables-hash-max-size lua-shared-dicts " +
		"ssl-buffer-size", supportNoEffect, "", "it only sizes a table or a buffer of nginx"},
}

// removedConfigMapKeys lists the keys that only releases from v1.0 to v1.11 read.
var removedConfigMapKeys = []supportEntry{
	{"plugins", supportDenied, "", removedNote + ", and Lua is not interpreted. Express it with filters and policies"},
	{"use-geoip", supportLost, "false", removedNote + ", and Fleetgate has no GeoIP"},
	{"enable-opentracing", supportLost, "false", convert.SetTracing.After(removedNote)},
	{"opentracing-operation-name opentracing-location-operation-name opentracing-trust-incoming-span " +
		"datadog-collector-host datadog-collector-port datadog-environment datadog-operation-name-override " +
		"datadog-priority-sampling datadog-sample-rate datadog-service-name jaeger-baggage-header " +
		"jaeger-collector-host jaeger-collector-port jaeger-debug-header jaeger-endpoint jaeger-propagation-format " +
		"jaeger-sampler-host jaeger-sampler-param jaeger-sampler-port jaeger-sampler-type jaeger-service-name " +
		"jaeger-trace-baggage-header-prefix jaeger-tracer-baggage-header-prefix jaeger-trace-context-header-name " +
		"zipkin-collector-host zipkin-collector-port zipkin-sample-rate zipkin-service-name " +
		"global-rate-limit-memcached-host global-rate-limit-memcached-port global-rate-limit-memcached-pool-size " +
		"global-rate-limit-memcached-connect-timeout global-rate-limit-memcached-max-idle-timeout " +
		"global-rate-limit-status-code", supportLeftOut, "", removedNote},
}
