# SPDX-License-Identifier: Apache-2.0
apiVersion: v1
kind: ConfigMap
metadata: {name: contour, namespace: projectcontour}
data:
  contour.yaml: |
    gateway:
      gatewayRef: {namespace: projectcontour, name: contour}
    kubernetesClientQPS: 1000
    kubernetesClientBurst: 2000
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: contour}
spec: {controllerName: projectcontour.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: contour, namespace: projectcontour}
spec:
  gatewayClassName: contour
  listeners:
  - name: http
    protocol: HTTP
    port: 80
    allowedRoutes: {namespaces: {from: All}}
  # HTTPProxies bring their own certificates to this listener.
  - name: https
    protocol: projectcontour.io/https
    port: 443
    allowedRoutes: {namespaces: {from: All}}
