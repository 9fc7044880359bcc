# Who may use the admin port of the replicas: status, lists, metrics. Probes are open, everything else wants a bearer token of this cluster, whose user
# has these rights. Bind monitoring to fleetgate-view, people who only look to fleetgate-inspect, and people who release or
# remove things, or profile replicas with go tool pprof, to fleetgate-operate.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-view
rules:
# Not the history or graphs, which show what routes contain.
- nonResourceURLs: [/v1/view, /v1/overview, /v1/search, /v1/certificate, /v1/hash, /v1/upgrade/changes,
    /v1/openapi.json, /metrics, /ui/*]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-inspect
rules:
# All that the console shows. Not keys, backups, profiles or the configuration of Envoys.
- nonResourceURLs: [/v1/view, /v1/overview, /v1/search, /v1/certificate, /v1/hash, /v1/upgrade/changes,
    /v1/openapi.json, /metrics, /ui/*, /v1/hosts, /v1/host, /v1/policy, /v1/graph, /v1/traffic, /v1/explain,
    /v1/history, /v1/drift]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-operate
rules:
- nonResourceURLs: [/v1/*, /metrics, /ui/*, /debug/pprof/*]
  verbs: [get]
- nonResourceURLs: [/v1/*]
  verbs: [post]
---
# What fleetgate --context needs of the API server to reach that port. Bind it in addition to one of the roles above.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fleetgate-connect
  namespace: fleetgate-system
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [fleetgate-ca]
  verbs: [get]
- apiGroups: [""]
  resources: [pods]
  verbs: [list]
- apiGroups: [""]
  resources: [pods/portforward]
  verbs: [get, create]
---
# For people whose kubeconfig holds a client certificate and no token: who may create tokens for it is asked by the cluster.
# Those who may exec into a replica ask as the replica itself.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: fleetgate-cli
  namespace: fleetgate-system
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-cli
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-operate
subjects:
- kind: ServiceAccount
  name: fleetgate-cli
  namespace: fleetgate-system
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
---
# What the replicas ask to find out who calls them. Reviews are created, and change nothing.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-access
rules:
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
- apiGroups: [authorization.k8s.io]
  resources: [subjectaccessreviews]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-access
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-access
subjects:
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
---
# Raft and calls among replicas are for replicas; proxies come from every namespace, and from other clusters. The admin port is for monitoring: label the
# namespace from which it comes. Probes and kubectl port-forward come from the node, which no policy keeps out.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fleetgate
  namespace: fleetgate-system
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: fleetgate}
  policyTypes: [Ingress]
  ingress:
  - ports: [{port: 17000}]
    from:
    - podSelector:
        matchLabels: {app.kubernetes.io/name: fleetgate}
  - ports: [{port: 18000}, {port: 18001}]
  - ports: [{port: 9901}]
    from:
    - podSelector:
        matchLabels: {app.kubernetes.io/name: fleetgate}
    - namespaceSelector:
        matchLabels: {fleetgate.io/monitoring: allowed}
