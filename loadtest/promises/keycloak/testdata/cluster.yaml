# These are the objects that the manual's example expects. The test replaces the variables.
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: envoy
  listeners: [{name: https, protocol: HTTPS, port: $PORT, tls: {certificateRefs: [{name: tls}]}}]
---
apiVersion: v1
kind: Secret
metadata: {name: tls}
type: kubernetes.io/tls
stringData: {tls.crt: $CERT, tls.key: $KEY}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ca}
data: {ca.crt: $CERT}
---
apiVersion: v1
kind: Service
metadata: {name: echo-v1}
spec: {selector: {app: echo}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: echo}
spec:
  selector: {matchLabels: {app: echo}}
  template:
    metadata: {labels: {app: echo}}
    spec: {containers: [{name: echo, image: echo, ports: [{containerPort: 80}]}]}
