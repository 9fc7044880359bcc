apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: own-listener-filters
  namespace: gateway-conformance-infra
spec:
  gatewayClassName: "{GATEWAY_CLASS_NAME}"
  listeners:
  # The server answers with the headers that X-Echo-Set-Header names. The first filter passes an order on to the second, which alone may set X-User.
  - name: ordered
    port: 80
    protocol: HTTP
    hostname: ordered.example.com
    filters:
      requests:
      - type: ExternalAuth
        externalAuth:
          protocol: HTTP
          backendRef: {name: infra-backend-v3, port: 8080}
          http: {allowedHeaders: [X-Echo-Set-Header], allowedResponseHeaders: [X-Echo-Set-Header]}
      - type: ExternalAuth
        externalAuth:
          protocol: HTTP
          backendRef: {name: infra-backend-v3, port: 8080}
          http: {allowedHeaders: [X-Echo-Set-Header], allowedResponseHeaders: [X-User]}
  - name: reversed
    port: 80
    protocol: HTTP
    hostname: reversed.example.com
    filters:
      requests:
      - type: ExternalAuth
        externalAuth:
          protocol: HTTP
          backendRef: {name: infra-backend-v3, port: 8080}
          http: {allowedHeaders: [X-Echo-Set-Header], allowedResponseHeaders: [X-User]}
      - type: ExternalAuth
        externalAuth:
          protocol: HTTP
          backendRef: {name: infra-backend-v3, port: 8080}
          http: {allowedHeaders: [X-Echo-Set-Header], allowedResponseHeaders: [X-Echo-Set-Header]}
  # The server is in another namespace.
  - name: granted
    port: 80
    protocol: HTTP
    hostname: granted.example.com
    filters:
      requests:
      - type: ExternalAuth
        externalAuth:
          protocol: HTTP
          backendRef: {namespace: gateway-conformance-app-backend, name: app-backend-v1, port: 8080}
          http: {allowedHeaders: [X-Echo-Set-Header], allowedResponseHeaders: [X-User]}
  - name: unfiltered
    port: 80
    protocol: HTTP
    hostname: unfiltered.example.com
---
apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata:
  name: own-listener-filters
  namespace: gateway-conformance-app-backend
spec:
  from:
  - {group: gateway.networking.k8s.io, kind: Gateway, namespace: gateway-conformance-infra}
  to:
  - {group: "", kind: Service, name: app-backend-v1}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: own-listener-filters
  namespace: gateway-conformance-infra
spec:
  parentRefs:
  - name: own-listener-filters
  rules:
  - matches:
    - headers: [{name: X-User, value: ana}]
    - path: {type: PathPrefix, value: /anybody}
      headers: [{name: X-User, value: ana}]
    backendRefs:
    - {name: infra-backend-v2, port: 8080}
  - matches:
    - path: {type: PathPrefix, value: /anybody}
    backendRefs:
    - {name: infra-backend-v1, port: 8080}
