# The pods behind the Services of all tenants, which answer with their name, and the redirect to HTTPS.
apiVersion: apps/v1
kind: Deployment
metadata: {name: tenants, namespace: default}
spec:
  replicas: 3
  selector:
    matchLabels: {app: tenants}
  template:
    metadata:
      labels: {app: tenants}
    spec:
      containers:
      - name: echo
        image: echo-basic
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: redirect, namespace: default}
spec:
  parentRefs: [{namespace: GATEWAY_NAMESPACE, name: GATEWAY_NAME, sectionName: http}]
  rules:
  - filters:
    - type: RequestRedirect
      requestRedirect: {scheme: https, statusCode: 301}
