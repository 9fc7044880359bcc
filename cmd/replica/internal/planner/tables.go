package planner

// Every changed leaf of a spec is a loss of protection, unless its row in this file says otherwise.
// TestEveryLeafHasARow compares these tables with the CRDs.

var accessPolicyTable = newTable(
	// These decide which requests pass the policy, so a request that no longer does loses all its checks.
	rowOf(elsewhere, `
		targetRefs[].group targetRefs[].kind targetRefs[].name targetRefs[].sectionName mode public
		global.clusterSelector.matchExpressions[].key global.clusterSelector.matchExpressions[].operator
		global.clusterSelector.matchExpressions[].values global.clusterSelector.matchLabels
		global.gatewaySelector.matchExpressions[].key global.gatewaySelector.matchExpressions[].operator
		global.gatewaySelector.matchExpressions[].values global.gatewaySelector.matchLabels`),
	// See access.go and rules.go. A new leaf of a match must also be compared in covers.
	rowOf(elsewhere, `
		addresses.allow addresses.deny satisfy claims[].anyOf claims[].name rules[].action rules[].match.addresses
		rules[].match.claims[].anyOf rules[].match.claims[].name rules[].match.headers[].anyOf
		rules[].match.headers[].contains rules[].match.headers[].name rules[].match.methods
		rules[].match.paths[].exact rules[].match.paths[].prefix skipAuthentication[].addresses
		skipAuthentication[].claims[].anyOf skipAuthentication[].claims[].name skipAuthentication[].headers[].anyOf
		skipAuthentication[].headers[].contains skipAuthentication[].headers[].name skipAuthentication[].methods
		skipAuthentication[].paths[].exact skipAuthentication[].paths[].prefix`),
	// A rate limit admits every client.
	rowOf(harmless, `
		rateLimits[].by.name rateLimits[].by.type rateLimits[].per rateLimits[].requests rateLimits[].scope
		rateLimits[].match.addresses rateLimits[].match.claims[].anyOf rateLimits[].match.claims[].name
		rateLimits[].match.headers[].anyOf rateLimits[].match.headers[].contains rateLimits[].match.headers[].name
		rateLimits[].match.methods rateLimits[].match.paths[].exact rateLimits[].match.paths[].prefix`),
	rowOf(harmless, `
		global.emergency global.soakSeconds authentication.basic.realm authentication.forward.signIn.returnParameter
		authentication.forward.signIn.url authentication.oidc.afterLogoutPath`),
	rowOf(later, "global.until"),
	// Backends trust these headers, which a client can set once the policy does not.
	rowOf(more, `
		authentication.apiKey.clientHeader authentication.basic.userHeader authentication.forward.responseHeaders
		authentication.jwt.claimHeaders[].claim authentication.jwt.claimHeaders[].header
		authentication.oidc.claimHeaders[].claim authentication.oidc.claimHeaders[].header`),
	rowOf(fewer, `
		authentication.apiKey.forwardCredentials authentication.basic.forwardCredentials
		authentication.jwt.allowNoExpiry authentication.jwt.optional authentication.jwt.otherIssuers[].audiences
		authentication.jwt.otherIssuers[].issuer authentication.jwt.otherIssuers[].keys.caConfigMapRef.key
		authentication.jwt.otherIssuers[].keys.caConfigMapRef.name
		authentication.jwt.otherIssuers[].keys.configMapRef.key
		authentication.jwt.otherIssuers[].keys.configMapRef.name authentication.jwt.otherIssuers[].keys.url`),
	rowOf(upward("true", "true", "false"), "authentication.jwt.forwardToken"),
	rowOf(upward("Ignore", "Ignore", "Match"), "absentClaims"),
	rowOf(narrower, "authentication.jwt.audiences"),
	rowOf(briefer("24h"), "authentication.oidc.sessionLifetime"),
	rowOf(fixed, `
		authentication.apiKey.from[].cookie authentication.apiKey.from[].header authentication.apiKey.from[].query
		authentication.apiKey.secretRef.name authentication.basic.secretRef.key authentication.basic.secretRef.name
		authentication.forward.backendRef.group authentication.forward.backendRef.kind
		authentication.forward.backendRef.name authentication.forward.backendRef.namespace
		authentication.forward.backendRef.port authentication.forward.path authentication.forward.requestHeaders
		authentication.jwt.from[].cookie authentication.jwt.from[].header authentication.jwt.from[].prefix
		authentication.jwt.from[].query authentication.jwt.issuer authentication.jwt.keys.caConfigMapRef.key
		authentication.jwt.keys.caConfigMapRef.name authentication.jwt.keys.configMapRef.key
		authentication.jwt.keys.configMapRef.name authentication.jwt.keys.url authentication.oidc.caConfigMapRef.key
		authentication.oidc.caConfigMapRef.name authentication.oidc.callbackPath authentication.oidc.clientID
		authentication.oidc.clientIDRef.key authentication.oidc.clientIDRef.name
		authentication.oidc.forwardAccessToken authentication.oidc.issuer authentication.oidc.logoutPath
		authentication.oidc.scopes authentication.oidc.secretRef.key authentication.oidc.secretRef.name`),
)

var trafficPolicyTable = newTable(
	// The leaves of the policies that a request passes are compared, whichever policy has them.
	rowOf(elsewhere, "targetRefs[].group targetRefs[].kind targetRefs[].name targetRefs[].sectionName"),
	// No check sees what an upgraded connection carries.
	rowOf(fewer, "upgrades"),
	rowOf(fixed, "unverifiedTLS unverifiedTLS.serverName"),
	// Like a rate limit, a limit of size or load admits every client.
	rowOf(harmless, `
		circuitBreaker.maxConnections circuitBreaker.maxPendingRequests circuitBreaker.maxRequests
		circuitBreaker.maxRetries compression connectTimeout connectionIdleTimeout errorPages[].body
		errorPages[].codes errorPages[].configMapRef.key errorPages[].configMapRef.name errorPages[].contentType
		grpcWeb healthCheck.healthyThreshold healthCheck.host healthCheck.interval healthCheck.path
		healthCheck.service healthCheck.statuses healthCheck.timeout healthCheck.type healthCheck.unhealthyThreshold
		loadBalancing.by.lifetime loadBalancing.by.name loadBalancing.by.type loadBalancing.slowStart
		loadBalancing.type maxRequestBody outlierDetection.consecutiveErrors outlierDetection.ejectionTime
		outlierDetection.maxEjectedPercent proxyProtocol sendTo streamIdleTimeout tcpKeepalive.idle
		tcpKeepalive.interval tcpKeepalive.probes`),
)

// routeFilterTable is applied to compiled routes, so it covers the CORS filter of the Gateway API too.
var routeFilterTable = newTable(
	// These count only where browsers may send credentials: see corsLeaves.
	rowOf(fewer, "cors.allowCredentials cors.allowHeaders cors.allowMethods cors.allowOrigins cors.exposeHeaders"),
	// See lostRequirements.
	rowOf(elsewhere, "directResponse.status"),
	// A rewrite is a part of routing, like the choice of a backend.
	rowOf(harmless, `
		cors.maxAge directResponse.body directResponse.configMapRef.key directResponse.configMapRef.name
		directResponse.contentType regexRewrite.pattern regexRewrite.replacement`),
)

// clientAddressRow has the leaves of an EnvoyFleet that decide what a client's address is.
var clientAddressRow = rowOf(elsewhere, `
	clientIPDetection.xForwardedFor.numTrustedHops clientIPDetection.xForwardedFor.trustedCIDRs
	http3.bypassProxies proxyProtocol proxyProtocol.optional service.externalTrafficPolicy`)

var envoyFleetTable = newTable(
	// These are a loss for the requests whose addresses are checked: see lostClientAddress.
	clientAddressRow,
	rowOf(upward("AllHeaders", "AllHeaders", "Address"), "clientIPDetection.trust"),
	rowOf(upward("UnescapeAndRedirect", "KeepUnchanged", "UnescapeAndForward", "UnescapeAndRedirect", "RejectRequest"),
		"path.escapedSlashesAction"),
	rowOf(upward("DropHeader", "Allow", "DropHeader", "RejectRequest"), "headers.withUnderscoresAction"),
	rowOf(upward("1.2", "1.0", "1.1", "1.2", "1.3"), "tls.minVersion"),
	rowOf(upward("1.3", "1.2", "1.3"), "tls.maxVersion"),
	rowOf(upward("Refuse", "Allow", "Refuse"), "unverifiedBackendTLS"),
	rowOf(upward("Off", "On", "Off"), "admin"),
	rowOf(upward("LoadBalancer", "LoadBalancer", "NodePort", "ClusterIP"), "service.type"),
	rowOf(shorter, "tls.cipherSuites tls.ecdhCurves"),
	rowOf(fewer, "allowed.addresses allowed.annotations allowed.labels path.disableMergeSlashes"),
	// Without it, backends get the X-Real-IP of a client.
	rowOf(more, "headers.setForwarded"),
	// These may be what keeps a load balancer private.
	rowOf(fixed, "service.annotations service.loadBalancerClass"),
	rowOf(harmless, `
		accessLog.collector accessLog.fields accessLog.format accessLog.type autoscaling.maxReplicas
		autoscaling.minReplicas autoscaling.targetCPUUtilization clientTimeouts.idle clientTimeouts.maxConnectionAge
		clientTimeouts.request clientTimeouts.requestHeaders clientTimeouts.streamIdle concurrency connectionLimit
		drain.delay drain.timeout forwardClientCertificate.details headers.keepRequestID http3.disabled
		http3.ports[].advertisedPort http3.ports[].port image imagePullSecrets[].name kind minReadySeconds
		placement.affinity placement.nodeSelector placement.priorityClassName placement.tolerations
		placement.topologySpreadConstraints replicas resources.limits resources.requests routeMetrics.disabled
		routeMetrics.limit scopedRoutes service.ipFamilies service.ipFamilyPolicy service.loadBalancerIP
		service.perProtocol tcpKeepalive.idleSeconds tcpKeepalive.intervalSeconds tcpKeepalive.probes`),
)
