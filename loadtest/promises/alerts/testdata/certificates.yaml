# promtool tests of the group fleetgate-certificates. The series of each first come close to the alert, then cause it.
rule_files: [../../../../deploy/chart/alerts.yaml]
tests:
- name: FleetgateCertExpired
  interval: 1m
  input_series:
  - series: >-
      fleetgate_listener_certificate_expiry_timestamp_seconds{namespace="fleetgate-system", pod="fleetgate-0",
      cluster="eu", object="Secret shop/tls"}
    values: 3600+0x8 60+0x3
  alert_rule_test:
  - {eval_time: 8m, alertname: FleetgateCertExpired}
  - eval_time: 12m
    alertname: FleetgateCertExpired
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, object: Secret shop/tls, severity: critical}
      exp_annotations:
        summary: Secret shop/tls in cluster eu has expired.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatecertexpired
