# Issues the certificates of the tenants in deploy/docs/tenants.md by HTTP-01, through the Gateway's listener http.
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata: {name: tenants}
spec:
  acme:
    server: https://acme-v02.api.letsencrypt.org/directory
    privateKeySecretRef: {name: tenants-acme-account}
    solvers:
    - http01:
        gatewayHTTPRoute:
          parentRefs: [{kind: Gateway, name: public, namespace: default, sectionName: http}]
