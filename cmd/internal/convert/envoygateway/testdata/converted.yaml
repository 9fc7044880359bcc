# Specs by kind, which together set every field that is converted.
Backend:
- type: Endpoints
  appProtocols: [gateway.envoyproxy.io/h2c]
  endpoints: [{ip: {address: 192.0.2.1, port: 443}, zone: a}]
  tls: {caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}], sni: a.test, insecureSkipVerify: false}
- endpoints: [{fqdn: {hostname: a.test, port: 443}}]
  tls: {wellKnownCACertificates: System, autoSNIFromEndpointHostname: true}
BackendTrafficPolicy:
- targetRef: {kind: HTTPRoute, name: web}
  targetSelectors: [{kind: HTTPRoute, matchLabels: {a: b}}]
  mergeType: StrategicMerge
  proxyProtocol: {version: V2}
  requestBuffer: {limit: 1Mi}
  routingType: Service
  tcpKeepalive: {idleTime: 1m, interval: 5s, probes: 2}
  circuitBreaker: {maxConnections: 1, maxParallelRequests: 1, maxParallelRetries: 1, maxPendingRequests: 1}
  compressor: [{type: Gzip, gzip: {}, minContentLength: 99}, {type: Brotli, brotli: {}}, {type: Zstd, zstd: {}}]
  httpUpgrade: [{type: DERP}]
  healthCheck:
    active: {type: HTTP, healthyThreshold: 1, unhealthyThreshold: 2, interval: 5s, timeout: 1s,
      http: {expectedStatuses: [200], hostname: a.test, path: /up}}
    passive: {alwaysEjectOneEndpoint: true, baseEjectionTime: 9s, consecutive5XxErrors: 2, maxEjectionPercent: 20}
  loadBalancer: {type: ConsistentHash, consistentHash: {type: Cookie, cookie: {name: c, ttl: 1m, attributes: {a: b}}}}
  responseOverride:
  - match: {statusCodes: [{type: Value, value: 404}]}
    response: {statusCode: 404, contentType: text/html, body: {type: Inline, inline: gone}}
  - match: {statusCodes: [{type: Range, range: {start: 500, end: 503}}]}
    response: {body: {type: ValueRef, valueRef: {kind: ConfigMap, name: page}}}
  retry: {numRetries: 3, perRetry: {timeout: 1s, backOff: {baseInterval: 1s, maxInterval: 5s}},
    retryOn: {httpStatusCodes: [502], triggers: [retriable-status-codes]}}
  timeout: {tcp: {connectTimeout: 1s}, http: {connectionIdleTimeout: 9s, requestTimeout: 9s, streamIdleTimeout: 9s}}
- compression: [{type: Gzip, gzip: {}, minContentLength: 99}, {type: Brotli, brotli: {}}, {type: Zstd, zstd: {}}]
  healthCheck: {active: {type: GRPC, grpc: {service: a}}}
  loadBalancer: {type: RoundRobin, slowStart: {window: 9s}}
  rateLimit:
    type: Global
    global:
      rules:
      - limit: {requests: 1, unit: Hour}
        shadowMode: false
        shared: true
        clientSelectors: &selectors
        - headers: [{name: a, type: Exact, value: b, invert: false}]
          methods: [{value: GET, invert: false}]
          path: {type: PathPrefix, value: /a, invert: false}
          queryParams: [{name: a, type: Exact, value: b, invert: false}]
          sourceCIDR: {type: Distinct, value: 10.0.0.0/8, invert: false}
- loadBalancer: {type: ConsistentHash, consistentHash: {type: Header, header: {name: a}}}
  rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}, shadowMode: false, clientSelectors: *selectors}]}}
- loadBalancer: {type: ConsistentHash, consistentHash: {type: Headers, headers: [{name: a}]}}
- loadBalancer: {type: ConsistentHash, consistentHash: {type: QueryParams, queryParams: [{name: a}]}}
ClientTrafficPolicy:
- targetRef: {kind: Gateway, name: edge}
  targetSelectors: [{kind: Gateway, matchLabels: {a: b}}]
  enableProxyProtocol: true
  proxyProtocol: {optional: true}
  grpc: {enableWeb: true}
  healthCheck: {path: /up}
  path: {disableMergeSlashes: true, escapedSlashesAction: KeepUnchanged}
  tcpKeepalive: {idleTime: 1m, interval: 5s, probes: 2}
  clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}
  connection: {connectionLimit: {value: 900, maxConnectionDuration: 1h}}
  headers:
    earlyRequestHeaders: &changes {add: [{name: a, value: b}], set: [{name: c, value: d}], remove: [e]}
    lateResponseHeaders: *changes
    preserveXRequestID: true
    withUnderscoresAction: Allow
    xForwardedClientCert: {mode: SanitizeSet, certDetailsToAdd: [Subject]}
  timeout:
    http: {idleTimeout: 1m, requestHeadersReceivedTimeout: 9s, requestReceivedTimeout: 1m, streamIdleTimeout: 1m}
  tls: {alpnProtocols: [h2], ciphers: [ECDHE-RSA-AES128-GCM-SHA256], ecdhCurves: [X25519], minVersion: "1.2",
    maxVersion: "1.3", clientValidation: {caCertificateRefs: [{name: ca}], mode: RequireAndVerify, optional: false}}
- http3: {}
  headers: {requestID: PreserveOrGenerate}
  clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.0/8]}}
- clientIPDetection: {directSourceIP: {}}
- clientIPDetection: {customHeader: {failClosed: true, name: CF-Connecting-IP}}
EnvoyExtensionPolicy:
- targetRef: {kind: Gateway, name: edge}
  targetSelectors: [{kind: Gateway}]
EnvoyPatchPolicy:
- targetRef: {kind: Gateway, name: edge}
EnvoyProxy:
- concurrency: 2
  backendTLS: {clientCertificateRef: {name: a}}
  ipFamily: IPv6
  mergeGateways: true
  mergeType: Replace
  routingType: Service
  shutdown: {drainTimeout: 1m, minDrainDuration: 9s}
  provider:
    type: Kubernetes
    kubernetes:
      envoyDeployment:
        replicas: 3
        container: {resources: {requests: {cpu: 1}}}
        patch: {type: StrategicMerge}
        pod: &pod
          affinity: {nodeAffinity: {}}
          annotations: {a.test/a: b}
          imagePullSecrets: [{name: a}]
          labels: {c: d}
          nodeSelector: {a: b}
          priorityClassName: a
          tolerations: [{operator: Exists}]
          topologySpreadConstraints: [{maxSkew: 1, topologyKey: a, whenUnsatisfiable: ScheduleAnyway}]
      envoyServiceAccount: {name: a}
      envoyHpa: {minReplicas: 2, maxReplicas: 4,
        metrics: [{type: Resource, resource: {name: cpu, target: {averageUtilization: 70}}}]}
      envoyService: {type: LoadBalancer, allocateLoadBalancerNodePorts: true, annotations: {a.test/a: b}, name: edge,
        externalTrafficPolicy: Local, labels: {a: b}, loadBalancerClass: a.test/a, loadBalancerIP: 192.0.2.1,
        loadBalancerSourceRanges: [10.0.0.0/8], patch: {type: StrategicMerge}}
  telemetry:
    accessLog:
      disable: false
      settings:
      - {type: Route, format: {type: JSON, json: {a: b}}, sinks: [{type: OpenTelemetry, openTelemetry: {host: a.test, port: 4317}}]}
    tracing:
      provider: {type: OpenTelemetry, host: a.test, port: 4317, serviceName: a, openTelemetry: {headers: [{name: a, value: b}]}}
      samplingRate: 5
      tags: {a: b}
      customTags: {c: {type: Literal, literal: {value: d}}}
- provider:
    kubernetes:
      envoyDaemonSet: {container: {resources: {requests: {cpu: 1}}}, patch: {type: StrategicMerge}, pod: *pod}
  telemetry:
    accessLog: {settings: [{format: {type: Text, text: "a\n"}, sinks: [{type: File, file: {path: /dev/stdout}}]}]}
    tracing: {provider: {backendRefs: [{name: a, port: 4317}]}, samplingFraction: {numerator: 5}}
- telemetry:
    accessLog: {settings: [{sinks: [{openTelemetry: {backendRefs: [{name: a, port: 4317}]}}]}]}
    tracing: {provider: {backendRef: {name: a, port: 4317}}}
- telemetry: {accessLog: {settings: [{sinks: [{openTelemetry: {backendRef: {name: a, port: 4317}}}]}]}}
HTTPRouteFilter:
- directResponse: {statusCode: 200, contentType: text/html, body: {type: Inline, inline: a}, header: *changes}
- directResponse: {statusCode: 200, body: {type: ValueRef, valueRef: {kind: ConfigMap, name: page}}}
- urlRewrite:
    hostname: {type: Backend}
    path: {type: ReplaceRegexMatch, replaceRegexMatch: {pattern: ^/a, substitution: /b}}
SecurityPolicy:
- targetRef: {kind: HTTPRoute, name: web}
  targetSelectors: [{kind: HTTPRoute, matchLabels: {a: b}}]
  mergeType: StrategicMerge
  basicAuth: {users: {name: a}, forwardUsernameHeader: X-User}
  cors: {allowCredentials: true, allowHeaders: [a], allowMethods: [GET], allowOrigins: ["https://a.test"],
    exposeHeaders: [a], maxAge: 1m}
- apiKeyAuth: {credentialRefs: [{name: a}], extractFrom: [{cookies: [a]}, {headers: [a]}, {params: [a]}],
    forwardClientIDHeader: X-User, sanitize: true}
- jwt:
    optional: true
    providers:
    - name: a
      issuer: https://a.test
      audiences: [a]
      claimToHeaders: [{claim: sub, header: X-User}]
      extractFrom: {cookies: [a], params: [a], headers: [{name: a, valuePrefix: b}]}
      remoteJWKS: {uri: "https://a.test/keys", cacheDuration: 1m, failedRefetchDuration: 1s}
  authorization:
    defaultAction: Deny
    rules:
    - name: a
      action: Allow
      operation: {methods: [GET], path: {type: Exact, value: /a, invert: false}}
      principal: {clientCIDRs: [10.0.0.0/8], headers: [{name: b, values: [c]}],
        jwt: {provider: a, scopes: [a], claims: [{name: a, valueType: String, values: [b]}]}}
- jwt:
    providers:
    - {name: a, issuer: "https://a.test", localJWKS: {type: ValueRef, valueRef: {kind: ConfigMap, name: keys}}}
    - name: b
      issuer: https://b.test
      localJWKS: {inline: '{"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}'}
- extAuth: {grpc: {backendRefs: [{name: a, port: 80}]}, bodyToExtAuth: {maxRequestBytes: 9}, failOpen: true,
    headersToExtAuth: [a], statusOnError: 503, timeout: 1s}
- extAuth: {grpc: {backendRef: {name: a, port: 80}}}
- extAuth: {http: {backendRefs: [{name: a, port: 80}], path: /a, headersToBackend: [a]}}
- extAuth: {http: {backendRef: {name: a, port: 80}, pathOverride: /a}}
- oidc: {clientID: a, clientSecret: {name: a}, forwardAccessToken: true, logoutPath: /bye, refreshToken: true,
    provider: {issuer: "https://a.test"}, redirectURL: "https://a.test/back", scopes: [a], passThroughAuthHeader: true}
  jwt: {providers: [{name: a, issuer: "https://a.test", remoteJWKS: {uri: "https://a.test/keys"}}]}
- oidc: {clientIDRef: {name: a}, clientSecret: {name: a}, provider: {issuer: "https://a.test"}}
