package replicatest

import "strings"

// GatewayWith returns the manifests of a GatewayClass and of the Gateway default/gw, with an HTTP listener on each
// port.
func GatewayWith(ports ...string) string {
	listeners := ""
	for _, p := range ports {
		listeners += "\n  - {name: at-" + p + ", protocol: HTTP, port: " + p + "}"
	}
	return strings.NewReplacer("LISTENERS", listeners, "CONTROLLER", Controller).Replace(`
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: CONTROLLER}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: gw, namespace: default}
spec:
  gatewayClassName: envoy
  listeners:LISTENERS
`)
}

// OneBackend holds the manifests of an HTTPRoute for the Gateway default/gw, the route's Service, and one endpoint.
const OneBackend = `
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web, namespace: default}
spec:
  parentRefs: [{name: gw}]
  rules: [{backendRefs: [{name: web, port: 80}]}]
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: default}
spec: {ports: [{port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-1, namespace: default, labels: {kubernetes.io/service-name: web}}
addressType: IPv4
ports: [{name: "", port: 80}]
endpoints: [{addresses: [10.0.0.1]}]
`
