# A working installation for the generator of mistakes. Next to each restriction stands a laxer neighbour.
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: ours
  allowedListeners:
    namespaces: {from: Selector, selector: {matchExpressions: [{key: tenant, operator: Exists}]}}
  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: edge}}
  tls:
    frontend:
      default: {}
      perPort: [{port: 9443, tls: {validation: {caCertificateRefs: [{group: "", kind: ConfigMap, name: authority}]}}}]
  listeners:
  - {name: http, protocol: HTTP, port: 80}
  - {name: plain, protocol: HTTP, port: 8080, hostname: "*.example.com", allowedRoutes: {namespaces: {from: All}}}
  - name: plain-admin
    protocol: HTTP
    port: 8080
    hostname: admin.example.com
    filters:
      requests: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: web, port: 80}, http: {}}}]
  - name: all
    protocol: HTTPS
    port: 443
    hostname: "*.example.com"
    tls: {certificateRefs: [{name: tls}]}
    allowedRoutes: {namespaces: {from: All}}
  - name: admin
    protocol: HTTPS
    port: 443
    hostname: admin.example.com
    tls: {certificateRefs: [{name: tls}]}
    allowedRoutes:
      namespaces:
        from: Selector
        selector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [infra]}]}
  - {name: machines, protocol: HTTPS, port: 9443, hostname: machines.example.com, tls: {certificateRefs: [{name: tls}]}}
  - {name: pass, protocol: TLS, port: 9443, hostname: "*.example.com", tls: {mode: Passthrough}}
  - {name: database, protocol: TCP, port: 5432}
---
kind: EnvoyFleet
metadata: {name: edge}
spec:
  clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.2/32]}}
  allowedHostnames:
    bySelector:
    - selector: {matchExpressions: [{key: tenant, operator: Exists}]}
      hostnames: ["{namespace}.example.com", "*.{namespace}.example.com"]
---
kind: HTTPRoute
metadata: {name: to-https}
spec:
  parentRefs: [{name: edge, sectionName: http}]
  rules: [{filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]}]
---
kind: HTTPRoute
metadata: {name: fallback}
spec:
  parentRefs: [{name: edge}]
  hostnames: ["*.example.com"]
  rules: [{backendRefs: [{name: web, port: 80}]}]
---
kind: TLSRoute
metadata: {name: fallback}
spec:
  parentRefs: [{name: edge, sectionName: pass}]
  hostnames: ["*.example.com"]
  rules: [{backendRefs: [{name: web, port: 80}]}]
---
kind: TCPRoute
metadata: {name: database}
spec: {parentRefs: [{name: edge, sectionName: database}], rules: [{backendRefs: [{name: web, port: 80}]}]}
---
kind: AccessPolicy
metadata: {name: staff}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: admin}]
  authentication: {basic: {secretRef: {name: users}}}
---
kind: AccessPolicy
metadata: {name: office}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: TCPRoute, name: database}]
  addresses: {allow: [192.0.2.0/24]}
---
kind: TrafficPolicy
metadata: {name: defaults}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  responseHeaders: {set: [{name: Strict-Transport-Security, value: max-age=31536000}], remove: [X-Powered-By]}
  timeouts: {request: 30s}
  retry: {attempts: 2}
