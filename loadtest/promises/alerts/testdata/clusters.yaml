# promtool tests of the group fleetgate-clusters. The series of each first come close to the alert, then cause it.
rule_files: [../../../../deploy/chart/alerts.yaml]
tests:
- name: FleetgateClusterUnreadable
  interval: 1m
  input_series:
  - series: fleetgate_member_cluster_problems{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu"}
    values: 0+0x12 0+0x7
  - series: fleetgate_member_cluster_problems{namespace="fleetgate-system", pod="fleetgate-1", cluster="eu"}
    values: 0+0x12 2+0x7
  alert_rule_test:
  - {eval_time: 12m, alertname: FleetgateClusterUnreadable}
  - eval_time: 20m
    alertname: FleetgateClusterUnreadable
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, severity: warning}
      exp_annotations:
        summary: A replica has problems with reading cluster eu.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateclusterunreadable
- name: FleetgateDeletionsHeld
  interval: 1m
  input_series:
  - series: fleetgate_member_cluster_held_deletions{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu"}
    values: 0+0x8 1+0x3
  alert_rule_test:
  - {eval_time: 8m, alertname: FleetgateDeletionsHeld}
  - eval_time: 12m
    alertname: FleetgateDeletionsHeld
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, severity: warning}
      exp_annotations:
        summary: 1 deleted objects of cluster eu are still served.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatedeletionsheld
- name: FleetgateCredentialsExpiring
  interval: 1m
  input_series:
  - series: >-
      fleetgate_member_cluster_credentials_expiry_timestamp_seconds{namespace="fleetgate-system", pod="fleetgate-0",
      cluster="eu"}
    values: 172800+0x22 86400+0x17
  - series: >-
      fleetgate_member_cluster_credentials_issued_timestamp_seconds{namespace="fleetgate-system", pod="fleetgate-0",
      cluster="eu"}
    values: -432000+0x22 -518400+0x17
  alert_rule_test:
  - {eval_time: 22m, alertname: FleetgateCredentialsExpiring}
  - eval_time: 40m
    alertname: FleetgateCredentialsExpiring
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, severity: warning}
      exp_annotations:
        summary: The credentials of cluster eu expire soon.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatecredentialsexpiring
- name: the member is named although Thanos has replaced the label cluster
  interval: 1m
  input_series:
  - series: fleetgate_member_cluster_problems{namespace="fleetgate-system", cluster="home", member="eu"}
    values: 1+0x10
  - series: fleetgate_member_cluster_problems{namespace="fleetgate-system", cluster="home", member="home"}
    values: 0+0x10
  alert_rule_test:
  - eval_time: 10m
    alertname: FleetgateClusterUnreadable
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: home, member: eu, severity: warning}
      exp_annotations:
        summary: A replica has problems with reading cluster eu.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateclusterunreadable
