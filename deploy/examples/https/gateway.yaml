# A Gateway whose certificate cert-manager keeps in the Secret app-tls. See deploy/docs/https.md.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: web
  namespace: default
  annotations: {cert-manager.io/cluster-issuer: letsencrypt}
spec:
  gatewayClassName: fleetgate
  listeners:
  - {name: http, protocol: HTTP, port: 80}
  - name: https
    protocol: HTTPS
    port: 443
    hostname: app.example.com
    tls: {mode: Terminate, certificateRefs: [{name: app-tls}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: to-https, namespace: default}
spec:
  parentRefs: [{name: web, sectionName: http}]
  hostnames: [app.example.com] # without it, the route of a challenge takes the whole host from the redirect
  rules:
  - filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301}}]
