# The Gateway to which the manual's examples attach their routes. See deploy/docs/http-routing.md.
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: fleetgate
  listeners: [{name: http, protocol: HTTP, port: 80}]
