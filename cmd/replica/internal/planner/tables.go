package planner

// The tables in this file say how each leaf field (a field without subfields) of a spec may change without weakening
// protection. The planner reports any other change as a loss of protection. TestEveryLeafHasARow checks that the tables
// cover all leaf fields of the CRDs.

var accessPolicyTable = newRuleTable(
	// These fields decide which requests the policy applies to. A request that the policy no longer applies to loses
	// all of the policy's checks.
	rowOf(checkedElsewhere, `
		targetRefs[].group targetRefs[].kind targetRefs[].name targetRefs[].sectionName mode public
		global.clusterSelector.matchExpressions[].key global.clusterSelector.matchExpressions[].operator
		global.clusterSelector.matchExpressions[].values global.clusterSelector.matchLabels
		global.gatewaySelector.matchExpressions[].key global.gatewaySelector.matchExpressions[].operator
		global.gatewaySelector.matchExpressions[].values global.gatewaySelector.matchLabels`),
	// The code in access.go and rules.go compares these fields. If you add a field to a rule's match, extend the
	// function named covers to compare the new field too.
	rowOf(checkedElsewhere, `
		addresses.allow addresses.deny satisfy claims[].anyOf claims[].name rules[].action rules[].match.addresses
		rules[].match.claims[].anyOf rules[].match.claims[].name rules[].match.headers[].anyOf
		rules[].match.headers[].contains rules[].match.headers[].name rules[].match.methods
		rules[].match.paths[].exact rules[].match.paths[].prefix skipAuthentication[].addresses
		skipAuthentication[].claims[].anyOf skipAuthentication[].claims[].name skipAuthentication[].headers[].anyOf
		skipAuthentication[].headers[].contains skipAuthentication[].headers[].name skipAuthentication[].methods
		skipAuthentication[].paths[].exact skipAuthentication[].paths[].prefix`),
	// A rate limit is not access control: it admits every client.
	rowOf(mayChange, `
		rateLimits[].by.name rateLimits[].by.type rateLimits[].per rateLimits[].requests rateLimits[].scope
		rateLimits[].match.addresses rateLimits[].match.claims[].anyOf rateLimits[].match.claims[].name
		rateLimits[].match.headers[].anyOf rateLimits[].match.headers[].contains rateLimits[].match.headers[].name
		rateLimits[].match.methods rateLimits[].match.paths[].exact rateLimits[].match.paths[].prefix`),
	rowOf(mayChange, `
		global.emergency global.maxRefusedPercent global.soakSeconds authentication.basic.realm
		authentication.forward.signIn.returnParameter authentication.forward.signIn.url
		authentication.oidc.afterLogoutPath`),
	rowOf(mustNotChange, `
		firewall.backendRef.group firewall.backendRef.kind firewall.backendRef.name firewall.backendRef.namespace
		firewall.backendRef.port`),
	rowOf(mayShrink, `
		firewall.exemptions[].route.kind firewall.exemptions[].route.name firewall.exemptions[].route.namespace
		firewall.exemptions[].rules firewall.exemptions[].arguments firewall.exemptions[].cookies
		firewall.exemptions[].headers firewall.exemptions[].fromRules`),
	rowOf(mayGetStricter("Refuse", "CheckHeaders", "Refuse"), "firewall.largerBodies"),
	rowOf(mayEnlarge("64Ki"), "firewall.maxBody"),
	rowOf(mayEndLater, "global.until"),
	// Backends trust these headers. Once the policy stops setting one of them, a client can forge it.
	rowOf(mayGrow, `
		authentication.apiKey.clientHeader authentication.basic.userHeader authentication.forward.responseHeaders
		authentication.jwt.claimHeaders[].claim authentication.jwt.claimHeaders[].header
		authentication.oidc.claimHeaders[].claim authentication.oidc.claimHeaders[].header`),
	rowOf(mayShrink, `
		authentication.apiKey.forwardCredentials authentication.basic.forwardCredentials
		authentication.jwt.allowNoExpiry authentication.jwt.optional authentication.jwt.otherIssuers[].audiences
		authentication.jwt.otherIssuers[].issuer authentication.jwt.otherIssuers[].keys.caConfigMapRef.key
		authentication.jwt.otherIssuers[].keys.caConfigMapRef.name
		authentication.jwt.otherIssuers[].keys.configMapRef.key
		authentication.jwt.otherIssuers[].keys.configMapRef.name authentication.jwt.otherIssuers[].keys.url`),
	rowOf(mayGetStricter("true", "true", "false"), "authentication.jwt.forwardToken"),
	rowOf(mayGetStricter("Ignore", "Ignore", "Match"), "absentClaims"),
	rowOf(mayNarrow, "authentication.jwt.audiences"),
	rowOf(mayShorten("24h"), "authentication.oidc.sessionLifetime"),
	rowOf(mustNotChange, "authentication.oidc.loginParameters"),
	rowOf(mustNotChange, `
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

var trafficPolicyTable = newRuleTable(
	// The targets need no comparison of their own: the planner compares the settings that apply to each request, no
	// matter which policy those settings come from.
	rowOf(checkedElsewhere, "targetRefs[].group targetRefs[].kind targetRefs[].name targetRefs[].sectionName"),
	// Allowing another protocol upgrade weakens protection, because no access check sees the traffic inside an upgraded
	// connection.
	rowOf(mayShrink, "upgrades"),
	// Headers such as Strict-Transport-Security protect browsers.
	rowOf(mayGrow, `
		responseHeaders.add[].name responseHeaders.add[].value responseHeaders.set[].name responseHeaders.set[].value`),
	// A longer list may remove such a header, and a shorter list may reveal an internal one.
	rowOf(mustNotChange, "responseHeaders.remove"),
	rowOf(mustNotChange, "unverifiedTLS unverifiedTLS.serverName"),
	// Like a rate limit, a size or load limit is not access control: it admits every client.
	rowOf(mayChange, `
		circuitBreaker.maxConnections circuitBreaker.maxPendingRequests circuitBreaker.maxRequests
		circuitBreaker.maxRetries compression connectTimeout connectionIdleTimeout errorPages[].body
		errorPages[].codes errorPages[].configMapRef.key errorPages[].configMapRef.name errorPages[].contentType
		grpcWeb healthCheck.healthyThreshold healthCheck.host healthCheck.interval healthCheck.path
		healthCheck.service healthCheck.statuses healthCheck.timeout healthCheck.type healthCheck.unhealthyThreshold
		loadBalancing.by.lifetime loadBalancing.by.name loadBalancing.by.type loadBalancing.slowStart
		loadBalancing.type maxRequestBody outlierDetection.consecutiveErrors outlierDetection.ejectionTime
		outlierDetection.maxEjectedPercent proxyProtocol sendTo streamIdleTimeout tcpKeepalive.idle
		tcpKeepalive.interval tcpKeepalive.probes retry.attempts retry.backoff retry.codes retry.safeMethodsOnly
		timeouts.backendRequest timeouts.request`),
)

// routeFilterTable says how the fields of a route filter may change without weakening protection. The planner reads
// these fields from compiled routes, so the table also covers the CORS filter of the Gateway API.
var routeFilterTable = newRuleTable(
	// A change to these fields can be a loss of protection only if browsers may send credentials. See corsLeaves.
	rowOf(mayShrink, "cors.allowCredentials cors.allowHeaders cors.allowMethods cors.allowOrigins cors.exposeHeaders"),
	// lostRequirements compares this field.
	rowOf(checkedElsewhere, "directResponse.status"),
	// A rewrite is a routing decision, like the choice of a backend, and protects nothing.
	rowOf(mayChange, `
		cors.maxAge directResponse.body directResponse.configMapRef.key directResponse.configMapRef.name
		directResponse.contentType regexRewrite.pattern regexRewrite.replacement`),
	// An external processor is not access control.
	rowOf(mayChange, `
		externalProcessor.backendRef.group externalProcessor.backendRef.kind externalProcessor.backendRef.name
		externalProcessor.backendRef.namespace externalProcessor.backendRef.port externalProcessor.request
		externalProcessor.response externalProcessor.timeout`),
)

// clientAddressRow lists the EnvoyFleet fields that determine how Envoy finds a client's address.
var clientAddressRow = rowOf(checkedElsewhere, `
	clientIPDetection.xForwardedFor.numTrustedHops clientIPDetection.xForwardedFor.trustedCIDRs
	clientIPDetection.header.name clientIPDetection.header.trustedCIDRs
	http3.bypassProxies proxyProtocol proxyProtocol.optional service.externalTrafficPolicy`)

var envoyFleetTable = newRuleTable(
	// A change to these fields is a loss of protection only for requests whose client address is checked. See
	// clientAddressLosses.
	clientAddressRow,
	rowOf(mayGetStricter("AllHeaders", "AllHeaders", "Address"), "clientIPDetection.trust"),
	rowOf(mayGetStricter("UnescapeAndRedirect", "KeepUnchanged", "UnescapeAndForward", "UnescapeAndRedirect",
		"RejectRequest"), "path.escapedSlashesAction"),
	rowOf(mayGetStricter("DropHeader", "Allow", "DropHeader", "RejectRequest"), "headers.withUnderscoresAction"),
	rowOf(mayGetStricter("1.2", "1.0", "1.1", "1.2", "1.3"), "tls.minVersion"),
	rowOf(mayGetStricter("1.3", "1.2", "1.3"), "tls.maxVersion"),
	rowOf(mayGetStricter("Refuse", "Allow", "Refuse"), "unverifiedBackendTLS"),
	rowOf(mayGetStricter("Off", "On", "Off"), "admin"),
	// widerHostnames compares these fields.
	rowOf(checkedElsewhere, `
		allowedHostnames.byNamespace allowedHostnames.bySelector[].hostnames
		allowedHostnames.bySelector[].selector.matchExpressions[].key
		allowedHostnames.bySelector[].selector.matchExpressions[].operator
		allowedHostnames.bySelector[].selector.matchExpressions[].values
		allowedHostnames.bySelector[].selector.matchLabels`),
	rowOf(mayGetStricter("LoadBalancer", "LoadBalancer", "NodePort", "ClusterIP"), "service.type"),
	rowOf(mayShrinkButNotToEmpty, "tls.cipherSuites tls.ecdhCurves"),
	rowOf(mayShrink, "allowed.addresses allowed.annotations allowed.labels path.disableMergeSlashes"),
	// Each of these fields opens a port of the nodes, or gives the pods an identity.
	rowOf(mayShrink, `
		allowed.namespaces pod.hostPorts[].hostPort pod.hostPorts[].port pod.hostPorts[].protocol pod.serviceAccountName
		service.nodePorts[].nodePort service.nodePorts[].port service.nodePorts[].protocol`),
	rowOf(mayNarrow, "processorNamespaces"),
	rowOf(mayCoverLess, "service.loadBalancerSourceRanges"),
	// This setting may be turned on, but not off: without it, backends receive the X-Real-IP header that the client
	// sent.
	rowOf(mayGrow, "headers.setForwarded"),
	// On a listener that leaves this list, a client can choose the route of any model.
	rowOf(mayGrow, "modelRouting.listeners"),
	// These fields may be all that keeps a load balancer private, so any change could expose it.
	rowOf(mustNotChange, "service.annotations service.loadBalancerClass"),
	// An annotation can switch off a pod's sandbox, or its service mesh.
	rowOf(mustNotChange, "pod.annotations"),
	// A label can make a NetworkPolicy apply, or select a pool of public addresses.
	rowOf(mustNotChange, "pod.labels service.labels"),
	rowOf(mayChange, `
		accessLog.collector accessLog.fields accessLog.format accessLog.type autoscaling.maxReplicas
		autoscaling.minReplicas autoscaling.targetCPUUtilization clientTimeouts.idle clientTimeouts.maxConnectionAge
		clientTimeouts.request clientTimeouts.requestHeaders clientTimeouts.streamIdle concurrency connectionLimit
		drain.delay drain.timeout forwardClientCertificate.details headers.keepRequestID http3.disabled
		http3.ports[].advertisedPort http3.ports[].port image imagePullSecrets[].name kind minReadySeconds
		placement.affinity placement.nodeSelector placement.priorityClassName placement.tolerations
		placement.topologySpreadConstraints replicas resources.limits resources.requests routeMetrics.disabled
		routeMetrics.limit scopedRoutes service.ipFamilies service.ipFamilyPolicy service.loadBalancerIP
		holdFailingEdits service.name service.perProtocol tcpKeepalive.idleSeconds tcpKeepalive.intervalSeconds
		tcpKeepalive.probes modelRouting.maxBody headers.answerExpect`),
)
