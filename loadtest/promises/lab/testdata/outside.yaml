# What the reader of deploy/docs/https.md has outside the cluster: an ACME server and an OpenID provider.
apiVersion: v1
kind: ConfigMap
metadata: {name: pebble, namespace: outside}
data:
  config.json: |
    {"pebble": {"listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443,
      "certificate": "/tls/tls.crt", "privateKey": "/tls/tls.key", "keyAlgorithm": "ecdsa",
      "retryAfter": {"authz": 1, "order": 1}, "profiles": {"default": {"validityPeriod": 7776000}}}}
---
apiVersion: v1
kind: Pod
metadata: {name: pebble, namespace: outside, labels: {app: pebble}}
spec:
  containers:
  - name: pebble
    image: pebble
    args: [-config, /config/config.json]
    env:
    - {name: PEBBLE_AUTHZREUSE, value: "0"} # every renewal needs a new challenge
    - {name: PEBBLE_VA_NOSLEEP, value: "1"}
    - {name: PEBBLE_WFE_NONCEREJECT, value: "0"}
    readinessProbe: {tcpSocket: {port: 14000}, periodSeconds: 1}
    volumeMounts: [{name: tls, mountPath: /tls}, {name: config, mountPath: /config}]
  volumes: [{name: tls, secret: {secretName: tls}}, {name: config, configMap: {name: pebble}}]
---
apiVersion: v1
kind: Service
metadata: {name: pebble, namespace: outside}
spec:
  selector: {app: pebble}
  ports: [{name: acme, port: 14000}, {name: management, port: 15000}]
---
apiVersion: v1
kind: Pod
metadata: {name: login, namespace: outside, labels: {app: login}}
spec:
  containers:
  - name: provider
    image: provider
    args:
    - -issuer=https://login.outside.svc.cluster.local
    - -client=app
    - -secret=SECRET
    - -redirect=https://app.outside.svc.cluster.local/oauth2/default/login/callback
    readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 1}
    volumeMounts: [{name: tls, mountPath: /tls}]
  volumes: [{name: tls, secret: {secretName: tls}}]
---
apiVersion: v1
kind: Service
metadata: {name: login, namespace: outside}
spec:
  selector: {app: login}
  ports: [{port: 443, targetPort: 8443}]
