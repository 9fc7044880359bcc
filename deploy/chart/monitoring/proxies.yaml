# Scrapes the Envoys of all Gateways in this cluster. Their pods are in the namespaces of their Gateways.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: fleetgate-proxies
  namespace: fleetgate-system
spec:
  namespaceSelector: {any: true}
  selector:
    matchLabels: {app.kubernetes.io/managed-by: fleetgate}
  podMetricsEndpoints:
  - port: metrics
    path: /metrics
    relabelings:
    - {action: replace, targetLabel: job, replacement: fleetgate-proxies}
    - {action: replace, targetLabel: gateway, sourceLabels: [__meta_kubernetes_pod_annotation_fleetgate_io_gateway]}
# The chart requires this last line.
