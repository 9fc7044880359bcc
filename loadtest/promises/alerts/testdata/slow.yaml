# promtool tests of the alerts that wait for hours. The series of each first come close to the alert, then cause it.
rule_files: [../../../../deploy/chart/alerts.yaml]
evaluation_interval: 1h
tests:
- name: FleetgateReplicaDrained
  interval: 60m
  input_series:
  - series: fleetgate_replicas{namespace="fleetgate-system", pod="fleetgate-0", state="drained"}
    values: 0+0x8 1+0x8
  - series: fleetgate_replicas{namespace="fleetgate-system", pod="fleetgate-0", state="live"}
    values: 3+0x8 2+0x8
  alert_rule_test:
  - {eval_time: 480m, alertname: FleetgateReplicaDrained}
  - eval_time: 1020m
    alertname: FleetgateReplicaDrained
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, severity: warning}
      exp_annotations:
        summary: A replica has been drained for six hours.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatereplicadrained
- name: FleetgateClusterPaused
  interval: 60m
  input_series:
  - series: fleetgate_member_cluster_paused{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu"}
    values: 0+0x6 1+0x6
  alert_rule_test:
  - {eval_time: 360m, alertname: FleetgateClusterPaused}
  - eval_time: 780m
    alertname: FleetgateClusterPaused
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, severity: warning}
      exp_annotations:
        summary: Cluster eu has been paused for four hours.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateclusterpaused
- name: FleetgateClusterDrained
  interval: 60m
  input_series:
  - series: fleetgate_member_cluster_drained_ratio{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu"}
    values: 0+0x6 0.5+0x8
  alert_rule_test:
  - {eval_time: 720m, alertname: FleetgateClusterDrained}
  - eval_time: 900m
    alertname: FleetgateClusterDrained
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, severity: warning}
      exp_annotations:
        summary: Cluster eu has been drained for six hours.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateclusterdrained
- name: FleetgateAddressDead
  interval: 1m
  input_series:
  - series: fleetgate_dns_dead_gateways{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 0+0x60 1+0x180
  alert_rule_test:
  - {eval_time: 60m, alertname: FleetgateAddressDead}
  - eval_time: 180m
    alertname: FleetgateAddressDead
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, severity: critical}
      exp_annotations:
        summary: An address that Fleetgate has published in DNS does not answer.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateaddressdead
- name: FleetgateDNSStale
  interval: 60m
  input_series:
  - series: fleetgate_dns_failing{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 0+0x6
  - series: fleetgate_dns_endpoints_unread{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 0 3 0 1+0x3
  alert_rule_test:
  - {eval_time: 60m, alertname: FleetgateDNSStale}
  - eval_time: 300m
    alertname: FleetgateDNSStale
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, severity: warning}
      exp_annotations:
        summary: DNS records do not follow the clusters.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatednsstale
- name: FleetgateRollbackForgotten
  interval: 60m
  input_series:
  - series: fleetgate_rollbacks{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu"}
    values: 0+0x14 1+0x14
  alert_rule_test:
  - {eval_time: 840m, alertname: FleetgateRollbackForgotten}
  - eval_time: 1740m
    alertname: FleetgateRollbackForgotten
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, severity: warning}
      exp_annotations:
        summary: Routes in cluster eu have been rolled back for twelve hours.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgaterollbackforgotten
- name: FleetgateCertExpiring
  interval: 60m
  input_series:
  - series: >-
      fleetgate_listener_certificate_expiry_timestamp_seconds{namespace="fleetgate-system", pod="fleetgate-0",
      cluster="eu", object="Secret shop/tls"}
    values: 1296000+0x3 1123200+0x3
  alert_rule_test:
  - {eval_time: 180m, alertname: FleetgateCertExpiring}
  - eval_time: 420m
    alertname: FleetgateCertExpiring
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, object: Secret shop/tls, severity: warning}
      exp_annotations:
        summary: Secret shop/tls in cluster eu expires within two weeks.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatecertexpiring
- name: FleetgateOwnCertExpiring
  interval: 60m
  input_series:
  - series: >-
      fleetgate_certificate_expiry_timestamp_seconds{namespace="fleetgate-system", pod="fleetgate-0", key="peers",
      certificate="authority"}
    values: 7862400+0x3 7689600+0x3
  - series: >-
      fleetgate_certificate_expiry_timestamp_seconds{namespace="fleetgate-system", pod="fleetgate-0", key="peers",
      certificate="replica"}
    values: 1296000+0x3 1296000+0x3
  alert_rule_test:
  - {eval_time: 180m, alertname: FleetgateOwnCertExpiring}
  - eval_time: 420m
    alertname: FleetgateOwnCertExpiring
    exp_alerts:
    - exp_labels:
        {namespace: fleetgate-system, pod: fleetgate-0, key: peers, certificate: authority, severity: warning}
      exp_annotations:
        summary: The authority certificate for peers of fleetgate-0 expires soon.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateowncertexpiring
- name: FleetgateVersionSkew
  interval: 60m
  input_series:
  - series: fleetgate_build_info{namespace="fleetgate-system", pod="fleetgate-0", version="v2", format_level="5"}
    values: 1+0x8 1+0x8
  - series: fleetgate_build_info{namespace="fleetgate-system", pod="fleetgate-1", version="v2", format_level="5"}
    values: 1+0x8 stale
  - series: fleetgate_build_info{namespace="fleetgate-system", pod="fleetgate-1", version="v1", format_level="5"}
    values: _x9 1+0x8
  - series: fleetgate_outdated{namespace="fleetgate-system", pod="fleetgate-0", kind="proxies"}
    values: 0+0x8 0+0x8
  alert_rule_test:
  - {eval_time: 480m, alertname: FleetgateVersionSkew}
  - eval_time: 1020m
    alertname: FleetgateVersionSkew
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, severity: warning}
      exp_annotations:
        summary: Replicas, edge replicas or proxies have run different releases for six hours.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateversionskew
- name: FleetgateRolloutStuck
  interval: 60m
  input_series:
  - series: fleetgate_rollout_fleets{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu"}
    values: 0+0x8 4+0x8
  alert_rule_test:
  - {eval_time: 480m, alertname: FleetgateRolloutStuck}
  - eval_time: 1020m
    alertname: FleetgateRolloutStuck
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, severity: warning}
      exp_annotations:
        summary: The rollout of a new image to the Envoys has not ended after six hours.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgaterolloutstuck
- name: FleetgateUpgradeUnfinished
  interval: 60m
  input_series:
  - series: fleetgate_format_level_target{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 5+0x26 6+0x26
  - series: fleetgate_format_level{namespace="fleetgate-system", pod="fleetgate-0"}
    values: 5+0x26 5+0x26
  alert_rule_test:
  - {eval_time: 1560m, alertname: FleetgateUpgradeUnfinished}
  - eval_time: 3180m
    alertname: FleetgateUpgradeUnfinished
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, severity: info}
      exp_annotations:
        summary: The upgrade has not been finished after a day.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateupgradeunfinished
