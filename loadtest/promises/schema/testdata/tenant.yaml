# One tenant of installation.yaml. TENANT stands for its name.
kind: ListenerSet
metadata: {name: web}
spec:
  parentRef: {name: edge, namespace: infra}
  listeners:
  - {name: https, protocol: HTTPS, port: 443, hostname: TENANT.example.com, tls: {certificateRefs: [{name: tls}]}}
  - name: private
    protocol: HTTPS
    port: 443
    hostname: private.TENANT.example.com
    tls: {certificateRefs: [{name: tls}]}
  - {name: db, protocol: TLS, port: 9443, hostname: db.TENANT.example.com, tls: {mode: Passthrough}}
---
kind: ListenerSet
metadata: {name: second}
spec:
  parentRef: {name: edge, namespace: infra}
  listeners:
  - {name: https, protocol: HTTPS, port: 8443, hostname: TENANT.example.com, tls: {certificateRefs: [{name: tls}]}}
---
kind: HTTPRoute
metadata: {name: site}
spec:
  parentRefs: [{kind: ListenerSet, name: web, sectionName: https}, {kind: ListenerSet, name: second}]
  hostnames: [TENANT.example.com]
  rules:
  - matches: [{path: {type: RegularExpression, value: "/admin(/.*)?"}}]
    filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: staff}}]
    backendRefs: [{name: web, port: 80}]
  - name: reports
    matches: [{path: {value: /reports}}]
    filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: processed}}]
    backendRefs: [{group: inference.networking.k8s.io, kind: InferencePool, name: model}]
  - matches: [{path: {value: /api}, method: GET, headers: [{type: RegularExpression, name: x-one, value: "v[0-9]"}]}]
    filters:
    - {type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: auth, port: 80}, http: {}}}
    backendRefs: [{name: web, port: 80}]
  - matches: [{path: {type: Exact, value: /metrics}}]
    filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: forbidden}}]
  - matches: [{queryParams: [{type: RegularExpression, name: debug, value: "1|true"}]}]
  - backendRefs: [{name: web, port: 80}]
  - name: search
    matches: [{path: {value: /search}}]
    backendRefs: [{name: web, port: 80}]
---
kind: HTTPRoute
metadata: {name: private}
spec:
  parentRefs: [{kind: ListenerSet, name: web, sectionName: private}]
  rules: [{backendRefs: [{name: web, port: 80}]}]
---
kind: HTTPRoute
metadata: {name: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.TENANT.example.com]
  rules: [{backendRefs: [{name: web, port: 80}]}]
---
kind: HTTPRoute
metadata: {name: internal}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: all}, {name: edge, namespace: infra, sectionName: plain}]
  hostnames: [shop.TENANT.example.com]
  rules: [{name: main, matches: [{path: {value: /internal}}], backendRefs: [{name: web, port: 80}]}]
---
kind: GRPCRoute
metadata: {name: blocked}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: all}]
  hostnames: [rpc.TENANT.example.com]
  rules:
  - matches: [{method: {service: shop.Admin}}]
    filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: forbidden}}]
---
kind: GRPCRoute
metadata: {name: rest}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: all}]
  hostnames: [rpc.TENANT.example.com]
  rules: [{backendRefs: [{name: web, port: 80}]}]
---
kind: TLSRoute
metadata: {name: db}
spec:
  parentRefs: [{kind: ListenerSet, name: web, sectionName: db}]
  hostnames: [db.TENANT.example.com]
  rules: [{backendRefs: [{name: web, port: 80}]}]
---
kind: InferencePool
metadata: {name: model}
spec:
  selector: {matchLabels: {app: model}}
  targetPorts: [{number: 8000}]
  endpointPickerRef: {name: picker, port: {number: 80}, failureMode: FailOpen}
---
kind: RouteFilter
metadata: {name: processed}
spec: {externalProcessor: {backendRef: {name: auth, port: 80}, request: Headers}}
---
kind: RouteFilter
metadata: {name: forbidden}
spec: {directResponse: {status: 403}}
---
kind: AccessPolicy
metadata: {name: staff}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: ListenerSet, name: web, sectionName: private}
  authentication: {basic: {secretRef: {name: users}, userHeader: X-User}}
---
kind: AccessPolicy
metadata: {name: readers}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: site, sectionName: reports}]
  authentication: {jwt: {issuer: "https://login.example.com", keys: {configMapRef: {name: keys}}}}
  skipAuthentication: [{paths: [{exact: /reports/health}]}]
  rules:
  - {action: Deny, match: {addresses: [198.51.100.0/24]}}
  - {action: Allow, match: {paths: [{prefix: /reports/1}, {exact: /reports/health}]}}
---
kind: AccessPolicy
metadata: {name: office}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: internal}
  - {group: gateway.networking.k8s.io, kind: TLSRoute, name: db}
  addresses: {allow: [192.0.2.0/24, 127.0.0.2/31]} # The balancer stands in the office.
---
kind: AccessPolicy
metadata: {name: limit}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: internal}]
  rateLimits: [{requests: 1000, per: Second}]
---
kind: AccessPolicy
metadata: {name: trial}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: internal, sectionName: main}
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop}
  mode: Report
  rules: [{action: Deny}]
---
kind: AccessPolicy
metadata: {name: inspected}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: site, sectionName: search}]
  firewall: {backendRef: {name: auth, port: 80}, exemptions: [{rules: [942100], route: {name: site}}]}
---
kind: TrafficPolicy
metadata: {name: tuning}
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: GRPCRoute, name: rest}
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop}
  maxRequestBody: 1Mi
  circuitBreaker: {maxRequests: 100}
