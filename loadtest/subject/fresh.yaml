# One Envoy, as many as a peer has.
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: fleetgate, namespace: loadtest}
spec: {replicas: 1, accessLog: {type: Text}} # The peers log by default.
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
  infrastructure:
    parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: fleetgate}
  allowedListeners: {namespaces: {from: All}}
  listeners:
  - name: http
    protocol: HTTP
    port: 80
    allowedRoutes: {namespaces: {from: All}}
