# promtool tests of the group fleetgate-replicas. The series of each first come close to the alert, then cause it.
rule_files: [../../../../deploy/chart/alerts.yaml]
tests:
- name: FleetgateNoLeader
  interval: 1m
  input_series:
  - series: fleetgate_raft_has_leader{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 1+0x8 0+0x3
  - series: fleetgate_raft_has_leader{namespace="fleetgate-system", pod="fleetgate-1"}
    values: 0+0x8 0+0x3
  alert_rule_test:
  - {eval_time: 8m, alertname: FleetgateNoLeader}
  - eval_time: 12m
    alertname: FleetgateNoLeader
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, severity: critical}
      exp_annotations:
        summary: Fleetgate has no leader, so changes wait.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatenoleader
- name: FleetgateDown
  interval: 1m
  input_series:
  - series: up{namespace="fleetgate-system", pod="fleetgate-0", job="fleetgate-replicas"}
    values: 1+0x12 0+0x7
  - series: up{namespace="fleetgate-system", pod="fleetgate-1", job="fleetgate-replicas"}
    values: 0+0x12 0+0x7
  alert_rule_test:
  - {eval_time: 12m, alertname: FleetgateDown}
  - eval_time: 20m
    alertname: FleetgateDown
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, job: fleetgate-replicas, severity: critical}
      exp_annotations:
        summary: No pod of fleetgate-replicas answers a scrape.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatedown
- name: FleetgateScrapeFailing
  interval: 1m
  input_series:
  - series: up{namespace="fleetgate-system", pod="fleetgate-0", job="fleetgate-replicas"}
    values: 1+0x22 0+0x17
  - series: up{namespace="shop", pod="web-0", job="other"}
    values: 0+0x22 0+0x17
  alert_rule_test:
  - {eval_time: 22m, alertname: FleetgateScrapeFailing}
  - eval_time: 40m
    alertname: FleetgateScrapeFailing
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, pod: fleetgate-0, job: fleetgate-replicas, severity: warning}
      exp_annotations:
        summary: Pod fleetgate-system/fleetgate-0 does not answer a scrape.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatescrapefailing
- name: FleetgateNoMetrics
  interval: 1m
  input_series:
  - series: up{namespace="fleetgate-system", pod="fleetgate-0", job="fleetgate-replicas"}
    values: 1+0x22 stale
  alert_rule_test:
  - {eval_time: 22m, alertname: FleetgateNoMetrics}
  - eval_time: 45m
    alertname: FleetgateNoMetrics
    exp_alerts:
    - exp_labels: {severity: warning}
      exp_annotations:
        summary: Prometheus finds no pod of Fleetgate.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatenometrics
- name: FleetgateReplicaUnreachable
  interval: 1m
  input_series:
  - series: fleetgate_replicas{namespace="fleetgate-system", pod="fleetgate-0", state="unreachable"}
    values: 0+0x12 1+0x7
  - series: fleetgate_replicas{namespace="fleetgate-system", pod="fleetgate-0", state="live"}
    values: 3+0x12 2+0x7
  alert_rule_test:
  - {eval_time: 12m, alertname: FleetgateReplicaUnreachable}
  - eval_time: 20m
    alertname: FleetgateReplicaUnreachable
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, severity: warning}
      exp_annotations:
        summary: The leader does not hear from 1 of the replicas.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatereplicaunreachable
- name: FleetgateReplicaNotReady
  interval: 1m
  input_series:
  - series: fleetgate_replica_ready{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 1+0x17 0+0x12
  alert_rule_test:
  - {eval_time: 17m, alertname: FleetgateReplicaNotReady}
  - eval_time: 30m
    alertname: FleetgateReplicaNotReady
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, pod: fleetgate-0, severity: warning}
      exp_annotations:
        summary: Replica fleetgate-0 is not ready.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatereplicanotready
- name: FleetgateReplicaBehind
  interval: 1m
  input_series:
  - series: fleetgate_replica_behind{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 0+0x4 1 0+0x4 1+0x5
  alert_rule_test:
  - {eval_time: 10m, alertname: FleetgateReplicaBehind}
  - eval_time: 15m
    alertname: FleetgateReplicaBehind
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, pod: fleetgate-0, severity: warning}
      exp_annotations:
        summary: Replica fleetgate-0 gets no changes, and sends its Envoys to the others.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatereplicabehind
- name: FleetgateProxiesStranded
  interval: 1m
  input_series:
  - series: fleetgate_replica_behind{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 1+0x20
  - series: fleetgate_xds_streams{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 0+0x10 2+0x9
  - series: fleetgate_replica_behind{namespace="fleetgate-system", pod="fleetgate-1"}
    values: 0+0x20
  - series: fleetgate_xds_streams{namespace="fleetgate-system", pod="fleetgate-1"}
    values: 5+0x20
  alert_rule_test:
  - {eval_time: 10m, alertname: FleetgateProxiesStranded}
  - eval_time: 18m
    alertname: FleetgateProxiesStranded
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, pod: fleetgate-0, severity: critical}
      exp_annotations:
        summary: Envoys stay with replica fleetgate-0, which gets no changes.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateproxiesstranded
- name: FleetgateVolumeFilling
  interval: 1m
  input_series:
  - series: fleetgate_volume_free_bytes{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 1100000000+0x17 900000000+0x12
  - series: fleetgate_volume_free_bytes{namespace="fleetgate-system", pod="edge-0"}
    values: 900000000+0x17 900000000+0x12
  - series: fleetgate_edge_connected{namespace="fleetgate-system", pod="edge-0"}
    values: 1+0x17 1+0x12
  alert_rule_test:
  - {eval_time: 17m, alertname: FleetgateVolumeFilling}
  - eval_time: 30m
    alertname: FleetgateVolumeFilling
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, pod: fleetgate-0, severity: warning}
      exp_annotations:
        summary: The volume of fleetgate-0 is nearly full.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatevolumefilling
- name: FleetgateEdgeCopyStale
  interval: 1m
  input_series:
  - series: fleetgate_edge_copy_age_seconds{namespace="fleetgate-system", pod="edge-0"}
    values: 290+0x9 310+0x4
  alert_rule_test:
  - {eval_time: 9m, alertname: FleetgateEdgeCopyStale}
  - eval_time: 14m
    alertname: FleetgateEdgeCopyStale
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, pod: edge-0, severity: critical}
      exp_annotations:
        summary: Edge replica edge-0 gets no changes from the group.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateedgecopystale
