# What each cluster of the long run has besides its tenants. The pods of "rolling" are replaced again and again.
apiVersion: v1
kind: Namespace
metadata: {name: loadtest}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: fleetgate}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: fleetgate, namespace: loadtest}
spec:
  gatewayClassName: fleetgate
  allowedListeners: {namespaces: {from: All}}
  listeners:
  - {name: http, protocol: HTTP, port: 80, allowedRoutes: {namespaces: {from: All}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: rolling, namespace: loadtest}
spec:
  selector:
    matchLabels: {app: rolling}
  template:
    metadata:
      labels: {app: rolling}
    spec:
      containers:
      - name: echo
        image: echo-basic
        readinessProbe: {tcpSocket: {port: 3000}, periodSeconds: 1}
        lifecycle: {preStop: {sleep: {seconds: 10}}}
---
apiVersion: v1
kind: Service
metadata: {name: rolling, namespace: loadtest}
spec:
  selector: {app: rolling}
  ports: [{port: 3000}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: rolling, namespace: loadtest}
spec:
  parentRefs: [{name: fleetgate, sectionName: http}]
  hostnames: [rolling.loadtest.example]
  rules:
  - backendRefs: [{name: rolling, port: 3000}]
