# Scrapes the replicas, with the token of access.yaml.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: fleetgate-replicas
  namespace: fleetgate-system
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: fleetgate}
  podMetricsEndpoints:
  - port: admin
    path: /metrics
    scheme: https
    authorization:
      credentials: {name: fleetgate-metrics, key: token}
    tlsConfig:
      ca:
        configMap: {name: fleetgate-ca, key: ca.crt}
      serverName: localhost # the one name that the certificates of all pods have
    relabelings:
    - {action: replace, targetLabel: job, replacement: fleetgate-replicas}
---
# Opens their admin port to the namespace of Prometheus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fleetgate-metrics
  namespace: fleetgate-system
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: fleetgate}
  policyTypes: [Ingress]
  ingress:
  - ports: [{port: 9901}]
    from:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}
# The chart requires this last line.
