# An application with its Gateway, the same in each cluster; see deploy/docs/failover.md.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata:
  name: shop
  namespace: default
  annotations:
    fleetgate.io/dns: "true" # publishes the hostnames of its routes
spec:
  gatewayClassName: fleetgate
  listeners:
  - {name: http, protocol: HTTP, port: 80}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: shop
  namespace: default
  annotations:
    fleetgate.io/dns-probe: / # the replicas request this path
spec:
  parentRefs: [{name: shop}]
  hostnames: [shop.example.com]
  rules:
  - backendRefs: [{name: shop, port: 80}]
---
apiVersion: v1
kind: Service
metadata: {name: shop, namespace: default}
spec:
  selector: {app: shop}
  ports: [{port: 80}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop, namespace: default}
spec:
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      containers:
      - name: nginx
        image: docker.io/library/nginx:1.30
        readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2}
