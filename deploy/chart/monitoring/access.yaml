# The token with which Prometheus scrapes replicas and edge replicas. A PodMonitor can take one only from a Secret.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: fleetgate-metrics
  namespace: fleetgate-system
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: fleetgate-metrics
  namespace: fleetgate-system
  annotations: {kubernetes.io/service-account.name: fleetgate-metrics}
type: kubernetes.io/service-account-token
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-scrape
rules:
- nonResourceURLs: [/metrics]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-scrape
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-scrape
subjects:
- kind: ServiceAccount
  name: fleetgate-metrics
  namespace: fleetgate-system
# The chart requires this last line.
