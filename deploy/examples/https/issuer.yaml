# Gets certificates from Let's Encrypt by HTTP-01, through the Gateway's listener http. See deploy/docs/https.md.
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata: {name: letsencrypt}
spec:
  acme:
    server: https://acme-v02.api.letsencrypt.org/directory
    privateKeySecretRef: {name: letsencrypt-account}
    solvers:
    - http01:
        gatewayHTTPRoute:
          parentRefs: [{kind: Gateway, name: web, namespace: default, sectionName: http}]
