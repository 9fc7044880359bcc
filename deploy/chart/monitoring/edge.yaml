# Scrapes the edge replicas of a member cluster, with the token of access.yaml.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: fleetgate-edge
  namespace: fleetgate-system
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: fleetgate-edge}
  podMetricsEndpoints:
  - port: admin
    path: /metrics
    scheme: https
    authorization:
      credentials: {name: fleetgate-metrics, key: token}
    tlsConfig:
      ca:
        configMap: {name: fleetgate-edge, key: ca.crt}
      serverName: localhost # the one name that the certificates of all pods have
    relabelings:
    - {action: replace, targetLabel: job, replacement: fleetgate-edge}
# The chart requires this last line.
