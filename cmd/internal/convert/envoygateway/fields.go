// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// fieldTables has a verdict on every field of the CRDs of Envoy Gateway v1.9, by kind. The numbers in the notes come
// from package translate/envoy.
var fieldTables = map[string]fieldTable{
	"Backend":              newFieldTable(backendFields),
	"BackendTrafficPolicy": newFieldTable(slices.Concat(targetFields, connectionFields, backendTrafficFields)),
	"ClientTrafficPolicy":  newFieldTable(slices.Concat(targetFields, connectionFields, clientTrafficFields)),
	"EnvoyProxy": newFieldTable(slices.Concat(proxyFields, telemetryFields, workloadFields("envoyDeployment"),
		workloadFields("envoyDaemonSet"))),
	"HTTPRouteFilter": newFieldTable(routeFilterFields),
	"SecurityPolicy":  newFieldTable(slices.Concat(targetFields, securityFields)),
	"EnvoyExtensionPolicy": newFieldTable(slices.Concat(targetFields,
		[]supportEntry{{"", "dynamicModule lua mergeType wasm", supportLost, extensionRemedy},
			{"", "extProc", supportLost, processorRemedy}})),
	"EnvoyPatchPolicy": newFieldTable([]supportEntry{{"", "targetRef", supportConverted, ""},
		{"", "jsonPatches priority type", supportLost, extensionRemedy}}),
}

const (
	extensionRemedy = "Lua, Wasm and patches are never interpreted. If it checks requests, " +
		"replace it with an AccessPolicy or the filter ExternalAuth"
	processorRemedy = "a RouteFilter's externalProcessor can call the same server, but is not access control. If it " +
		"checks requests, replace it with an AccessPolicy or the filter ExternalAuth"
	patchRemedy = "this part of a patch is not interpreted. Look for a field of EnvoyFleet, or use a mutating policy"
	podRemedy   = "an EnvoyFleet has no such setting. Add it to the pods with a mutating policy"

	backendTLSRemedy  = "backends get TLS 1.2 or 1.3 with Envoy's algorithms. Restrict this in the backend"
	backendALPNNote   = "backends are offered HTTP/1.1, or HTTP/2 for gRPC and for the application protocol h2c"
	collectorRemedy   = "the collector gets no such values. Add them in the collector"
	routeOrderRemedy  = "rules are matched in the order that the Gateway API defines. Check them with fleetgate plan"
	filterOrderRemedy = "checks run in a fixed order. Make sure that it suits your policies"
	ejectionNote      = "an endpoint is ejected only for consecutive errors, which include failed connections"
)

var targetFields = []supportEntry{{"", "targetRef targetRefs targetSelectors", supportConverted, ""}}

// connectionFields are the fields that ClientTrafficPolicy and BackendTrafficPolicy have in common.
var connectionFields = []supportEntry{
	{"tcpKeepalive", "idleTime interval probes", supportConverted, ""},
	{"connection", "bufferLimit", supportLeftOut, "a connection buffers 32 KiB, and then reads no more until the " +
		"other side has caught up. That limits the size of no body, but one above 1 MiB is not retried"},
	{"connection", "socketBufferLimit", supportLeftOut, "sockets have the kernel's buffers"},
	{"http2", "initialStreamWindowSize", supportLeftOut,
		"the window of a stream is 256 KiB, so it carries at most that in a round trip"},
	{"http2", "onInvalidMessage", supportLeftOut, "an invalid message closes its connection"},
	{"http2.connectionKeepalive", "idleInterval interval intervalJitter timeout", supportLeftOut,
		"TCP keepalive finds dead peers, and no pings are sent"},
}

var backendFields = []supportEntry{
	{"", "appProtocols type", supportConverted, ""},
	{"endpoints", "fqdn.hostname fqdn.port ip.address ip.port zone", supportConverted, ""},
	{"endpoints", "hostname", supportLost, "an address has no hostname. Remove it, and write a URLRewrite"},
	{"endpoints", "unix", supportLost, "an Envoy has no neighbor in its pod. Give the server a Service"},
	{"", "fallback", supportLost, "the backends of a rule have weights, and no priorities. Remove it"},
	{"tls", "autoSNIFromEndpointHostname caCertificateRefs insecureSkipVerify sni wellKnownCACertificates",
		supportConverted, ""},
	{"tls", "alpnProtocols", supportLost, backendALPNNote},
	{"tls", "ciphers ecdhCurves maxVersion minVersion signatureAlgorithms", supportLost, backendTLSRemedy},
	{"tls", "fingerprints", supportNoEffect, "Envoy takes fingerprints only of clients"},
	{"tls", "clientCertificateRef", supportLost,
		convert.SetBackendCertificate.After("a Gateway shows one certificate to all its backends")},
}

var backendTrafficFields = []supportEntry{
	{"", "mergeType proxyProtocol.version requestBuffer.limit routingType", supportConverted, ""},
	{"", "useClientProtocol", supportLost, "backends get HTTP/1.1 from an HTTPRoute, whatever the client speaks. For " +
		"gRPC, use a GRPCRoute, or set appProtocol on the Service's port, or " + convert.SetBackendProtocol.String()},
	{"", "admissionControl", supportLost, convert.SetCircuitBreaker.After("no request is refused for others' errors")},
	{"", "bandwidthLimit", supportLost, convert.SetRateLimits.After("only the number of requests can be limited")},
	{"", "faultInjection", supportLost, convert.SetDirectResponse.After("a rule can fail only all its requests")},

	{"circuitBreaker", "maxConnections maxParallelRequests maxParallelRetries maxPendingRequests",
		supportConverted, ""},
	{"circuitBreaker", "maxRequestsPerConnection", supportLeftOut, "a connection serves any number of requests"},
	{"circuitBreaker", "perEndpoint", supportLost, convert.SetCircuitBreaker.After("limits are for a whole backend")},
	{"circuitBreaker.retryBudget", "minRetryConcurrency percent", supportLost,
		"retries have only a fixed limit. Give the Service an XBackendTrafficPolicy with a budget"},
	{"compression", "brotli gzip minContentLength type zstd", supportConverted, ""},
	{"compressor", "brotli gzip minContentLength type zstd", supportConverted, ""},
	{"connection.preconnect", "perEndpointPercent predictivePercent", supportLeftOut,
		"a connection is opened when a request needs it"},
	{"dns", "lookupFamily", supportLost, "Fleetgate chooses the family. Use a hostname that has only one"},
	{"dns", "dnsRefreshRate respectDnsTtl", supportLeftOut,
		"hostnames are resolved with Fleetgate's settings"},
	{"http2", "initialConnectionWindowSize", supportLeftOut, "the window of a connection is 512 MiB"},
	{"http2", "maxConcurrentStreams", supportLeftOut, "a connection to a backend has at most 100 requests"},
	{"httpUpgrade", "type", supportConverted, ""},
	{"httpUpgrade", "connect", supportLost, "CONNECT is not served. Give the protocol a TCPRoute"},

	{"healthCheck.active", "grpc.service healthyThreshold http.expectedStatuses http.hostname http.path interval " +
		"timeout type unhealthyThreshold", supportConverted, ""},
	{"healthCheck.active", "initialJitter", supportLeftOut,
		"checks begin at once, and their interval varies by a tenth"},
	{"healthCheck.active", "http.expectedResponse http.method http.requestBody http.retriableStatuses tcp",
		supportLost, "a check is a GET or a connection, and reads only the status. Give the backend such a check"},
	{"healthCheck.active", "overrides", supportLost, "a check uses the port of the requests. Use a readiness probe"},
	{"healthCheck.active", "healthCheckLog", supportLost, "checks are not logged. Read Envoy's metrics"},
	{"healthCheck", "panicThreshold", supportLost,
		"unhealthy endpoints get requests only if all are unhealthy. Make sure that the others can take the load"},
	{"healthCheck.passive", "alwaysEjectOneEndpoint baseEjectionTime consecutive5XxErrors maxEjectionPercent",
		supportConverted, ""},
	{"healthCheck.passive", "interval", supportLeftOut, "an ejection can end each tenth of its length"},
	{"healthCheck.passive", "consecutiveGatewayErrors consecutiveLocalOriginFailures failurePercentageThreshold " +
		"splitExternalLocalOriginErrors", supportLost, convert.SetOutlierDetection.After(ejectionNote)},

	{"loadBalancer", "slowStart.window type", supportConverted, ""},
	{"loadBalancer.consistentHash", "cookie.attributes cookie.name cookie.ttl header.name headers.name " +
		"queryParams.name type", supportConverted, ""},
	{"loadBalancer.consistentHash", "tableSize", supportLeftOut, "the table has 16,381 entries"},
	{"loadBalancer", "backendUtilization dynamicModule", supportLost, algorithmRemedy},
	{"loadBalancer", "endpointOverride", supportLost, convert.SetHashKey.After("a request cannot name its endpoint")},
	{"loadBalancer", "zoneAware", supportLost, "set trafficDistribution on the Service"},

	{"rateLimit", "type", supportConverted, ""},
	{"rateLimit.global.rules", rateLimitRuleFields, supportConverted, ""},
	{"rateLimit.local.rules", rateLimitRuleFields, supportConverted, ""},
	{"rateLimit", "global.rules.cost global.rules.limit.fromMetadata local.rules.cost local.rules.limit.fromMetadata",
		supportLost, convert.SetRateLimits.After("each request counts once, against a fixed limit")},
	{"rateLimit", "local.rules.shared", supportLeftOut, "each route counts on its own"},
	{"rateLimit", "global.rules.shared", supportConverted, ""},
	{"rateLimit", "global.rules.xRateLimitHeaders local.rules.xRateLimitHeaders", supportLeftOut,
		"responses have no X-RateLimit headers"},

	{"responseOverride", "match.statusCodes.range.end match.statusCodes.range.start match.statusCodes.type " +
		"match.statusCodes.value response.body.inline response.body.type response.body.valueRef " +
		"response.contentType response.statusCode", supportConverted, ""},
	{"responseOverride", "match.responseHeaders redirect response.header source", supportLost, errorPageRemedy},

	{"retry", "numRetries perRetry.backOff.baseInterval perRetry.backOff.maxInterval perRetry.timeout " +
		"retryOn.httpStatusCodes retryOn.triggers", supportConverted, ""},
	{"retry", "numAttemptsPerPriority", supportLeftOut, "backends have no priorities"},
	{"telemetry", "metrics.routeStatName", supportLeftOut,
		convert.SetRouteMetrics.After("metrics have Fleetgate's names for routes")},
	{"telemetry", "tracing", supportLost, convert.SetTracing.After("tracing is set for a whole Gateway")},
	{"timeout", "http.connectionIdleTimeout http.requestTimeout http.streamIdleTimeout tcp.connectTimeout",
		supportConverted, ""},
	{"timeout.http", "maxConnectionDuration", supportLeftOut, "a connection stays open until it is idle"},
	{"timeout.http", "maxStreamDuration", supportLost, convert.SetResponseTimeout.After("a busy stream has no limit")},
}

const rateLimitRuleFields = "clientSelectors.headers.invert clientSelectors.headers.name " +
	"clientSelectors.headers.type clientSelectors.headers.value clientSelectors.methods.invert " +
	"clientSelectors.methods.value clientSelectors.path.invert clientSelectors.path.type clientSelectors.path.value " +
	"clientSelectors.queryParams.invert clientSelectors.queryParams.name clientSelectors.queryParams.type " +
	"clientSelectors.queryParams.value clientSelectors.sourceCIDR.invert clientSelectors.sourceCIDR.type " +
	"clientSelectors.sourceCIDR.value limit.requests limit.unit shadowMode"

var clientTrafficFields = []supportEntry{
	{"", "enableProxyProtocol grpc.enableWeb http3 path.disableMergeSlashes path.escapedSlashesAction " +
		"proxyProtocol.optional", supportConverted, ""},
	{"clientIPDetection", "customHeader.failClosed customHeader.name directSourceIP xForwardedFor.numTrustedHops " +
		"xForwardedFor.trustedCIDRs", supportConverted, ""},
	{"clientIPDetection", "xForwardedFor.disableXForwardedForAppend", supportLostNoDeny,
		"backends always get the address of the peer too. Let them skip it"},
	{"connection.connectionLimit", "maxConnectionDuration value", supportConverted, ""},
	{"connection.connectionLimit", "closeDelay", supportLeftOut, "connections above the limit are closed at once"},
	{"connection.connectionLimit", "maxRequestsPerConnection", supportLeftOut,
		"a connection serves any number of requests"},
	{"connection.connectionLimit", "maxStreamDuration", supportLost,
		convert.SetResponseTimeout.After("a busy stream has no limit")},
	{"connection", "maxAcceptPerSocketEvent", supportNoEffect,
		"it only says in which batches connections are accepted"},

	{"headers", "earlyRequestHeaders.add earlyRequestHeaders.remove earlyRequestHeaders.set lateResponseHeaders.add " +
		"lateResponseHeaders.remove lateResponseHeaders.set preserveXRequestID requestID withUnderscoresAction " +
		"xForwardedClientCert.certDetailsToAdd xForwardedClientCert.mode", supportConverted, ""},
	{"headers", "earlyRequestHeaders.addIfAbsent earlyRequestHeaders.removeOnMatch lateResponseHeaders.addIfAbsent " +
		"lateResponseHeaders.removeOnMatch", supportLost,
		"a header is always set, added or removed, by its whole name. Use one of these, and convert again"},
	{"headers", "disableRateLimitHeaders", supportNoEffect, "there are no such headers"},
	{"headers", "enableEnvoyHeaders", supportLost,
		"Fleetgate decides which x-envoy headers are sent. Check that nothing needs the others"},
	{"headers", "host.stripTrailingHostDot", supportNoEffect, "the dot is always removed"},
	{"", "healthCheck.path", supportConverted, ""},
	{"", "scheme", supportLost, "backends get the scheme of the client's request. Let them accept it"},

	{"http1", "disableSafeMaxConnectionDuration", supportLeftOut, "Envoy's default says how an old connection ends"},
	{"http1", "enableTrailers", supportLost, "HTTP/1.1 carries no trailers. Use HTTP/2"},
	{"http1", "http10", supportLeftOut, "HTTP/1.0 is always served"},
	{"http1", "http10.useDefaultHost", supportLost, "a request without Host needs a route for all hosts. Add one"},
	{"http1", "ignoredUpgradeTypes.type ignoredUpgradeTypes.value", supportLeftOut,
		"every upgrade that Fleetgate does not know is ignored"},
	{"http1", "preserveHeaderCase", supportLost,
		"names of headers are in lower case. Make sure that clients and backends ignore case"},
	{"http2", "initialConnectionWindowSize", supportLeftOut, "the window of a connection is 64 MiB"},
	{"http2", "maxConcurrentStreams", supportLeftOut, "a client may have 1,024 requests on a connection"},

	{"timeout.http", "idleTimeout requestHeadersReceivedTimeout requestReceivedTimeout streamIdleTimeout",
		supportConverted, ""},
	{"timeout.tcp", "connectionInspectionTimeout tlsHandshakeTimeout", supportLeftOut,
		"Fleetgate's own limits apply to a handshake"},
	{"timeout.tcp", "idleTimeout", supportLost, "a silent TCP connection stays open. Let the backend close it"},

	{"tls", "alpnProtocols ciphers ecdhCurves maxVersion minVersion", supportConverted, ""},
	{"tls", "fingerprints", supportLost, "no fingerprint of a client is taken. Let a proxy in front take it"},
	{"tls", "signatureAlgorithms", supportLost, "Envoy's defaults apply. Restrict them by the type of the certificate"},
	{"tls.session.resumption", "stateful stateless", supportLeftOut,
		"Envoy's defaults say whether sessions are resumed"},
	{"tls.clientValidation", "caCertificateRefs mode optional", supportConverted, ""},
	{"tls.clientValidation", "allowExpiredCertificate", supportLostNoDeny,
		"expired certificates are refused. Renew them"},
	{"tls.clientValidation", "certificateHashes crl spkiHashes subjectAltNames", supportLost,
		"every certificate of the authority is accepted. Give these clients an authority of their own"},
}

var routeFilterFields = []supportEntry{
	{"directResponse", "body.inline body.type body.valueRef contentType header.add header.remove header.set " +
		"statusCode", supportConverted, ""},
	{"urlRewrite", "hostname.type path.replaceRegexMatch.pattern path.replaceRegexMatch.substitution path.type",
		supportConverted, ""},
	{"urlRewrite", "appendXForwardedHost", supportLeftOut, "the backend does not get X-Forwarded-Host"},
	{"urlRewrite.hostname", "header pathRegex", supportLost, "a new Host is a fixed name. Write a rule for each name"},
	{"", "credentialInjection", supportLost,
		"let the backend, or a server of forward authentication, add the credential"},
	{"", "matches", supportLost, "a rule cannot match one cookie. Match the header Cookie with an expression"},
}

var securityFields = []supportEntry{
	{"", "mergeType basicAuth.forwardUsernameHeader basicAuth.users", supportConverted, ""},
	{"apiKeyAuth", "credentialRefs extractFrom.cookies extractFrom.headers extractFrom.params forwardClientIDHeader " +
		"sanitize", supportConverted, ""},
	{"cors", "allowCredentials allowHeaders allowMethods allowOrigins exposeHeaders maxAge", supportConverted, ""},
	{"", "csrf", supportLost, "check the header Origin in the application, or in a server of forward authentication"},

	{"authorization", "defaultAction rules.action rules.name", supportConverted, ""},
	{"authorization.rules.operation", "methods path.invert path.type path.value", supportConverted, ""},
	{"authorization.rules.principal", "clientCIDRs headers.name headers.values jwt.claims.name jwt.claims.valueType " +
		"jwt.claims.values jwt.provider jwt.scopes", supportConverted, ""},
	{"authorization.rules", "cel principal.clientIPGeoLocations", supportLost, unsupportedConditionAdvice},

	{"extAuth", "bodyToExtAuth.maxRequestBytes failOpen grpc.backendRef grpc.backendRefs headersToExtAuth " +
		"http.backendRef http.backendRefs http.headersToBackend http.path http.pathOverride statusOnError timeout",
		supportConverted, ""},
	{"extAuth", "grpc.backendSettings http.backendSettings", supportLostNoDeny, backendSettingsRemedy},
	{"extAuth", "contextExtensions includeRouteMetadata", supportLost,
		"the server gets only the request. Let it decide by the host and the path"},
	{"extAuth", "recomputeRoute", supportLost, recomputeRemedy},

	{"jwt", "optional", supportConverted, ""},
	{"jwt", "failOpen", supportLostNoDeny, "an invalid token is always refused. Let clients send none"},
	{"jwt.providers", "audiences claimToHeaders.claim claimToHeaders.header extractFrom.cookies " +
		"extractFrom.headers.name extractFrom.headers.valuePrefix extractFrom.params issuer localJWKS.inline " +
		"localJWKS.type localJWKS.valueRef name remoteJWKS.cacheDuration remoteJWKS.failedRefetchDuration " +
		"remoteJWKS.uri", supportConverted, ""},
	{"jwt.providers", "recomputeRoute", supportLost, recomputeRemedy},
	{"jwt.providers.remoteJWKS", "backendRef backendRefs", supportLostNoDeny,
		convert.SetKeysCA.After(providerBackendNote)},
	{"jwt.providers.remoteJWKS", "backendSettings", supportLostNoDeny, backendSettingsRemedy},

	{"oidc", "clientID clientIDRef clientSecret forwardAccessToken logoutPath passThroughAuthHeader provider.issuer " +
		"redirectURL refreshToken scopes", supportConverted, ""},
	{"oidc", "cookieConfig.sameSite cookieDomain cookieNames.accessToken cookieNames.idToken csrfTokenTTL " +
		"defaultRefreshTokenTTL defaultTokenTTL disableTokenEncryption", supportLeftOut,
		"sessions are in encrypted cookies of Fleetgate's own, for one host, which backends do not get"},
	{"oidc.denyRedirect.headers", "name type value", supportLeftOut,
		"every request that is no GET for HTML gets 401, and no other"},
	{"oidc", "forwardIDToken", supportLost, convert.SetClaimHeaders.After("backends cannot get the ID token")},
	{"oidc", "resources", supportLostNoDeny,
		"the provider is asked for no resource. Configure the audience of the client there"},
	{"oidc.provider", "authorizationEndpoint endSessionEndpoint tokenEndpoint", supportLeftOut,
		"the endpoints are always discovered"},
	{"oidc.provider", "backendRef backendRefs", supportLostNoDeny, convert.SetProviderCA.After(providerBackendNote)},
	{"oidc.provider", "backendSettings", supportLostNoDeny, backendSettingsRemedy},
}

const (
	backendSettingsRemedy = "connections to it have Fleetgate's settings"
	providerBackendNote   = "the provider is reached by its URL, with the system's authorities"
	recomputeRemedy       = "a rule is chosen once, before authentication. Let the backend route by these headers"
)

var proxyFields = []supportEntry{
	{"", "concurrency ipFamily mergeGateways mergeType provider.type routingType shutdown.drainTimeout " +
		"shutdown.minDrainDuration", supportConverted, ""},
	{"backendTLS", "alpnProtocols", supportLost, backendALPNNote},
	{"backendTLS", "ciphers ecdhCurves maxVersion minVersion signatureAlgorithms", supportLost, backendTLSRemedy},
	{"backendTLS", "fingerprints", supportNoEffect, "Envoy takes fingerprints only of clients"},
	{"backendTLS", "clientCertificateRef", supportConverted, ""},
	{"", "bootstrap extraArgs", supportLost,
		"Envoy's own configuration is never interpreted. Look for a field of EnvoyFleet"},
	{"", "filterOrder", supportLost, filterOrderRemedy},
	{"", "dynamicModules", supportLost, extensionRemedy},
	{"", "geoIP", supportLost, "Fleetgate has no GeoIP. Let the backend look up the client's address"},
	{"", "logging.level", supportNoEffect, "Envoys log warnings and errors"},
	{"", "luaValidation", supportNoEffect, "it only says how Envoy Gateway checks scripts"},
	{"", "mergeBackends mergeBackends.selector", supportLeftOut,
		"Fleetgate decides which routes share the connections to a backend"},
	{"", "preserveRouteOrder", supportLost, routeOrderRemedy},
	{"shutdown", "healthCheckFailureDelay", supportLeftOut, "Fleetgate decides when a stopping Envoy is not ready"},
	{"provider", "host", supportLost, "Fleetgate starts Envoys only in Kubernetes. Run your own Envoys"},

	{"provider.kubernetes", "envoyDeployment.replicas envoyHpa.maxReplicas envoyHpa.metrics envoyHpa.minReplicas " +
		"envoyServiceAccount.name", supportConverted, ""},
	{"provider.kubernetes", "envoyDeployment.initContainers", supportLost, podRemedy},
	{"provider.kubernetes", "envoyHpa.behavior", supportLost,
		"the autoscaler has Fleetgate's behavior. Change it with a mutating policy"},
	{"provider.kubernetes", "envoyHpa.name envoyPDB.name", supportNoEffect, "Fleetgate names the object"},
	{"provider.kubernetes", "envoyHpa.patch", supportLost, patchRemedy},
	{"provider.kubernetes.envoyPDB", "maxUnavailable minAvailable patch.type patch.value", supportLeftOut,
		"a fleet has a disruption budget of Fleetgate's own"},
	{"provider.kubernetes", "useListenerPortAsContainerPort", supportLeftOut,
		"Fleetgate chooses the ports of the pods"},
	{"provider.kubernetes.envoyService", "allocateLoadBalancerNodePorts annotations externalTrafficPolicy labels " +
		"loadBalancerClass loadBalancerIP loadBalancerSourceRanges name patch.type type", supportConverted, ""},
	{"provider.kubernetes.envoyService", "patch.value", supportLost, patchRemedy},
}

// workloadFields returns the entries for envoyDeployment or envoyDaemonSet.
func workloadFields(name string) []supportEntry {
	parent := "provider.kubernetes." + name
	return []supportEntry{
		{parent, "container.resources patch.type pod.affinity pod.annotations pod.imagePullSecrets pod.nodeSelector " +
			"pod.labels pod.priorityClassName pod.tolerations pod.topologySpreadConstraints", supportConverted, ""},
		{parent, "container.image container.imageRepository", supportLeftOut, "Envoys run Fleetgate's image"},
		{parent, "container.securityContext pod.securityContext", supportLost,
			"the pods have Fleetgate's security context, and do not run as root. Change it with a mutating policy"},
		{parent, "container.env container.volumeMounts pod.volumes", supportLost, podRemedy},
		{parent, "name", supportNoEffect, "Fleetgate names the workload"},
		{parent, "patch.value", supportLost, patchRemedy},
		{parent, "strategy", supportLeftOut, rolloutDifferenceMessage},
	}
}

var telemetryFields = []supportEntry{
	{"telemetry.accessLog", "disable settings.format.json settings.format.text settings.format.type settings.type",
		supportConverted, ""},
	{"telemetry.accessLog.settings", "matches", supportLost,
		"all requests are logged. Filter them where the logs are collected"},
	{"telemetry.accessLog.settings.sinks", "file.path openTelemetry.backendRef openTelemetry.backendRefs " +
		"openTelemetry.host openTelemetry.port type", supportConverted, ""},
	{"telemetry.accessLog.settings.sinks", "als", supportLost, logSinkRemedy},
	{"telemetry.accessLog.settings.sinks.openTelemetry", "headers resourceAttributes resources", supportLost,
		collectorRemedy},
	{"telemetry.accessLog.settings.sinks.openTelemetry", "backendSettings", supportLost, backendSettingsRemedy},
	{"telemetry", "healthCheckLog", supportLost, "checks are not logged. Read Envoy's metrics"},

	{"telemetry.metrics", "clusterStatName enableGRPCStats enablePerEndpointStats enableRequestResponseSizesStats " +
		"enableVirtualHostStats matches.type matches.value", supportLost,
		convert.SetRouteMetrics.After("Fleetgate chooses and names the metrics")},
	{"telemetry.metrics.prometheus", "disable compression.brotli compression.gzip compression.minContentLength " +
		"compression.type compression.zstd", supportNoEffect, "Envoys always have metrics for Prometheus"},
	{"telemetry.metrics", "sinks", supportLost, "metrics are not pushed. Let the collector scrape the Envoys"},

	{"telemetry", "requestID.tracing", supportLeftOut, "Fleetgate decides whether X-Request-ID affects sampling"},
	{"telemetry.tracing", "customTags provider.backendRef provider.backendRefs provider.host " +
		"provider.openTelemetry.headers provider.port provider.serviceName provider.type samplingFraction " +
		"samplingRate tags", supportConverted, ""},
	{"telemetry.tracing", "clientSamplingFraction overallSamplingFraction provider.openTelemetry.sampler", supportLost,
		convert.SetSamplingRate.After("there is one rate, and the traces that callers begin are sampled")},
	{"telemetry.tracing", "spanName.client spanName.server", supportLeftOut, "spans have Fleetgate's names"},
	{"telemetry.tracing.provider", "openTelemetry.resourceAttributes", supportLost, collectorRemedy},
	{"telemetry.tracing.provider", "backendSettings", supportLost, backendSettingsRemedy},
	{"telemetry.tracing.provider", "zipkin", supportLost, otlpRemedy},
}
