# SPDX-License-Identifier: Apache-2.0
# Alerting rules for Prometheus, as a file for rule_files. The chart makes a PrometheusRule of it.
# Each rule has a section in deploy/docs/alerts.md, and tests in loadtest/promises/alerts/testdata.
# The label member names a cluster. Earlier releases lack it, and Thanos replaces the label cluster with its own.
groups:
- name: fleetgate-replicas
  rules:
  - alert: FleetgateNoLeader
    expr: max by (namespace) (fleetgate_raft_has_leader) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: Fleetgate has no leader, so changes wait.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatenoleader
  - alert: FleetgateDown
    expr: max by (namespace, job) (up{job=~"fleetgate-(replicas|edge)"}) == 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: No pod of {{ $labels.job }} answers a scrape.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatedown
  - alert: FleetgateScrapeFailing
    expr: up{job=~"fleetgate-(replicas|edge|proxies)"} == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} does not answer a scrape.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatescrapefailing
  - alert: FleetgateNoMetrics
    expr: absent(up{job=~"fleetgate-(replicas|edge|proxies)"})
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: Prometheus finds no pod of Fleetgate.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatenometrics
  - alert: FleetgateReplicaUnreachable
    expr: max by (namespace) (fleetgate_replicas{state="unreachable"}) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The leader does not hear from {{ $value }} of the replicas.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatereplicaunreachable
  - alert: FleetgateReplicaNotReady
    expr: fleetgate_replica_ready == 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Replica {{ $labels.pod }} is not ready.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatereplicanotready
  - alert: FleetgateReplicaBehind
    expr: fleetgate_replica_behind == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: Replica {{ $labels.pod }} gets no changes, and sends its Envoys to the others.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatereplicabehind
  - alert: FleetgateProxiesStranded
    expr: min_over_time(fleetgate_replica_behind[2m]) == 1 and avg_over_time(fleetgate_xds_streams[2m]) > 0.5
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: Envoys stay with replica {{ $labels.pod }}, which gets no changes.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateproxiesstranded
  # The volumes of edge replicas have only 1 GiB.
  - alert: FleetgateVolumeFilling
    expr: |-
      fleetgate_volume_free_bytes < 250e6
      or
      (fleetgate_volume_free_bytes < 1e9 unless fleetgate_edge_connected)
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The volume of {{ $labels.pod }} is nearly full.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatevolumefilling
  # Here and below, max_over_time bridges a change of leader, which would start the wait again.
  - alert: FleetgateReplicaDrained
    expr: max by (namespace) (max_over_time(fleetgate_replicas{state="drained"}[5m])) > 0
    for: 6h
    labels: {severity: warning}
    annotations:
      summary: A replica has been drained for six hours.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatereplicadrained
  - alert: FleetgateEdgeCopyStale
    expr: fleetgate_edge_copy_age_seconds > 300
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: Edge replica {{ $labels.pod }} gets no changes from the group.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateedgecopystale
- name: fleetgate-clusters
  rules:
  - alert: FleetgateClusterUnreadable
    expr: max by (namespace, cluster, member) (fleetgate_member_cluster_problems) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A replica has problems with reading cluster {{ or $labels.member $labels.cluster }}.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateclusterunreadable
  - alert: FleetgateDeletionsHeld
    expr: max by (namespace, cluster, member) (fleetgate_member_cluster_held_deletions) > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: '{{ $value }} deleted objects of cluster {{ or $labels.member $labels.cluster }} are still served.'
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatedeletionsheld
  - alert: FleetgateClusterPaused
    expr: max by (namespace, cluster, member) (max_over_time(fleetgate_member_cluster_paused[5m])) > 0
    for: 4h
    labels: {severity: warning}
    annotations:
      summary: Cluster {{ or $labels.member $labels.cluster }} has been paused for four hours.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateclusterpaused
  - alert: FleetgateClusterDrained
    expr: max by (namespace, cluster, member) (max_over_time(fleetgate_member_cluster_drained_ratio[5m])) > 0
    for: 6h
    labels: {severity: warning}
    annotations:
      summary: Cluster {{ or $labels.member $labels.cluster }} has been drained for six hours.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateclusterdrained
  - alert: FleetgateAddressDead
    expr: |-
      max by (namespace) (fleetgate_dns_dead_gateways) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: An address that Fleetgate has published in DNS does not answer.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateaddressdead
  - alert: FleetgateDNSStale
    expr: |-
      max by (namespace) (fleetgate_dns_failing + fleetgate_dns_endpoints_unread) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: DNS records do not follow the clusters.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatednsstale
  - alert: FleetgateCredentialsExpiring
    expr: |-
      max by (namespace, cluster, member) (
        (fleetgate_member_cluster_credentials_expiry_timestamp_seconds - time())
        /
        (fleetgate_member_cluster_credentials_expiry_timestamp_seconds
          - fleetgate_member_cluster_credentials_issued_timestamp_seconds)
      ) < 0.2
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: The credentials of cluster {{ or $labels.member $labels.cluster }} expire soon.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatecredentialsexpiring
- name: fleetgate-changes
  rules:
  # A listener with thousands of tenants is sent only about twice a minute.
  - alert: FleetgateProxiesLagging
    expr: max by (namespace, cluster, member) (fleetgate_proxy_lag_seconds) > 60
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: A proxy in cluster {{ or $labels.member $labels.cluster }} does not acknowledge changes.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateproxieslagging
  - alert: FleetgatePropagationSlow
    expr: histogram_quantile(0.9, sum by (namespace, le) (rate(fleetgate_change_propagation_seconds_bucket[10m]))) > 30
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: More than a tenth of all changes take over 30 seconds to be live.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatepropagationslow
  - alert: FleetgateChangeRejected
    expr: max by (namespace, cluster, member, object) (fleetgate_object_not_live_seconds{state="rejected"})
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: Envoy rejects {{ $labels.object }} in cluster {{ or $labels.member $labels.cluster }}.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatechangerejected
  - alert: FleetgateProxyRejects
    expr: max by (namespace, cluster, member) (fleetgate_proxies{state="rejected"}) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: >-
        {{ $value }} proxies in cluster {{ or $labels.member $labels.cluster }} reject a part of their configuration.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateproxyrejects
  - alert: FleetgateEnvoyCrashed
    expr: max by (namespace, cluster, member, gateway_namespace, gateway) (fleetgate_proxy_recent_crashes) > 0
    labels: {severity: warning}
    annotations:
      summary: An Envoy of Gateway {{ $labels.gateway_namespace }}/{{ $labels.gateway }} has crashed or hung.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateenvoycrashed
  - alert: FleetgateEnvoysKeepCrashing
    expr: max by (namespace, cluster, member, gateway_namespace, gateway) (fleetgate_proxy_recent_crashes) >= 4
    labels: {severity: critical}
    annotations:
      summary: The Envoys of Gateway {{ $labels.gateway_namespace }}/{{ $labels.gateway }} keep crashing.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateenvoyskeepcrashing
  # An object that changes often is pending in many scrapes, but never for long.
  - alert: FleetgateGatewayNotLive
    expr: |-
      max by (namespace, cluster, member, object, state) (
        fleetgate_object_not_live_seconds{kind="Gateway", state=~"pending|invalid"}
      ) > 30
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: '{{ $labels.object }} in cluster {{ or $labels.member $labels.cluster }} is {{ $labels.state }}.'
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgategatewaynotlive
  - alert: FleetgateRouteNotLive
    expr: |-
      max by (namespace, cluster, member, object, state) (
        fleetgate_object_not_live_seconds{kind=~"Route|ListenerSet", state=~"pending|invalid"}
      ) > 30
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.object }} in cluster {{ or $labels.member $labels.cluster }} is {{ $labels.state }}.'
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateroutenotlive
  - alert: FleetgatePolicyNotLive
    expr: |-
      max by (namespace, cluster, member, object, state) (
        fleetgate_object_not_live_seconds{kind="Policy", state=~"pending|invalid"}
      ) > 30
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.object }} in cluster {{ or $labels.member $labels.cluster }} is {{ $labels.state }}.'
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatepolicynotlive
  - alert: FleetgateRollbackForgotten
    expr: max by (namespace, cluster, member) (max_over_time(fleetgate_rollbacks[5m])) > 0
    for: 12h
    labels: {severity: warning}
    annotations:
      summary: Routes in cluster {{ or $labels.member $labels.cluster }} have been rolled back for twelve hours.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgaterollbackforgotten
- name: fleetgate-certificates
  rules:
  - alert: FleetgateCertExpiring
    expr: |-
      min by (namespace, cluster, member, object) (fleetgate_listener_certificate_expiry_timestamp_seconds)
        < time() + 14 * 86400
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: '{{ $labels.object }} in cluster {{ or $labels.member $labels.cluster }} expires within two weeks.'
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatecertexpiring
  - alert: FleetgateCertExpired
    expr: min by (namespace, cluster, member, object) (fleetgate_listener_certificate_expiry_timestamp_seconds) < time()
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: '{{ $labels.object }} in cluster {{ or $labels.member $labels.cluster }} has expired.'
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatecertexpired
  - alert: FleetgateOwnCertExpiring
    expr: |-
      fleetgate_certificate_expiry_timestamp_seconds{certificate="replica"} - time() < 14 * 86400
      or
      fleetgate_certificate_expiry_timestamp_seconds{certificate="authority"} - time() < 90 * 86400
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: The {{ $labels.certificate }} certificate for {{ $labels.key }} of {{ $labels.pod }} expires soon.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateowncertexpiring
- name: fleetgate-versions
  rules:
  - alert: FleetgateVersionSkew
    expr: |-
      count by (namespace) (count by (namespace, version) (fleetgate_build_info)) > 1
      or
      sum by (namespace) (max_over_time(fleetgate_outdated[5m])) > 0
    for: 6h
    labels: {severity: warning}
    annotations:
      summary: Replicas, edge replicas or proxies have run different releases for six hours.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateversionskew
  - alert: FleetgateRolloutStuck
    expr: sum by (namespace) (max_over_time(fleetgate_rollout_fleets[5m])) > 0
    for: 6h
    labels: {severity: warning}
    annotations:
      summary: The rollout of a new image to the Envoys has not ended after six hours.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgaterolloutstuck
  - alert: FleetgateUpgradeUnfinished
    expr: |-
      max by (namespace) (max_over_time(fleetgate_format_level_target[5m]))
        > max by (namespace) (max_over_time(fleetgate_format_level[5m]))
    for: 1d
    labels: {severity: info}
    annotations:
      summary: The upgrade has not been finished after a day.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateupgradeunfinished
- name: fleetgate-traffic
  rules:
  # Each rule about errors needs more than 5 % of all requests, and more than 0.1 errors a second.
  - alert: FleetgateGatewayErrors
    expr: |-
      sum by (member, namespace, gateway) (
        rate(fleetgate_gateway_requests_total{code_class="5xx"}[5m])
      ) > 0.05 * sum by (member, namespace, gateway) (
        rate(fleetgate_gateway_requests_total[5m])
      )
      and
      sum by (member, namespace, gateway) (
        rate(fleetgate_gateway_requests_total{code_class="5xx"}[5m])
      ) > 0.1
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: >-
        Gateway {{ $labels.namespace }}/{{ $labels.gateway }}{{ with $labels.member }} in cluster {{ . }}{{ end }}
        answers more than 5 % of requests with 5xx.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgategatewayerrors
  - alert: FleetgateGatewaySlow
    expr: |-
      histogram_quantile(0.9, sum by (member, namespace, gateway, le) (
        rate(fleetgate_gateway_request_duration_seconds_bucket[5m])
      )) > 5
      and
      sum by (member, namespace, gateway) (rate(fleetgate_gateway_request_duration_seconds_bucket{le="+Inf"}[5m])) > 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: >-
        More than a tenth of the requests to Gateway {{ $labels.namespace }}/{{ $labels.gateway }}{{ with $labels.member }} in cluster {{ . }}{{ end }}
        take over 5 s.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgategatewayslow
  - alert: FleetgateBackendErrors
    expr: |-
      sum by (member, namespace, gateway, backend_namespace, backend) (
        rate(fleetgate_backend_requests_total{code_class="5xx"}[5m])
      ) > 0.05 * sum by (member, namespace, gateway, backend_namespace, backend) (
        rate(fleetgate_backend_requests_total[5m])
      )
      and
      sum by (member, namespace, gateway, backend_namespace, backend) (
        rate(fleetgate_backend_requests_total{code_class="5xx"}[5m])
      ) > 0.1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: >-
        Backend {{ $labels.backend_namespace }}/{{ $labels.backend }}{{ with $labels.member }} in cluster {{ . }}{{ end }}
        fails more than 5 % of its requests.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatebackenderrors
  - alert: FleetgateBackendUnavailable
    expr: |-
      max by (member, namespace, gateway, backend_namespace, backend) (fleetgate_backend_healthy_endpoints) == 0
      and
      sum by (member, namespace, gateway, backend_namespace, backend) (rate(fleetgate_backend_requests_total[5m])) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: >-
        Backend {{ $labels.backend_namespace }}/{{ $labels.backend }}{{ with $labels.member }} in cluster {{ . }}{{ end }}
        gets requests, but has no healthy endpoint.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatebackendunavailable
  - alert: FleetgateRouteErrors
    expr: |-
      sum by (member, namespace, gateway, route_namespace, route) (
        rate(fleetgate_route_requests_total{code=~"5.."}[5m])
      ) > 0.05 * sum by (member, namespace, gateway, route_namespace, route) (
        rate(fleetgate_route_requests_total[5m])
      )
      and
      sum by (member, namespace, gateway, route_namespace, route) (
        rate(fleetgate_route_requests_total{code=~"5.."}[5m])
      ) > 0.1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: >-
        Route {{ $labels.route_namespace }}/{{ $labels.route }}{{ with $labels.member }} in cluster {{ . }}{{ end }}
        answers more than 5 % of requests with 5xx.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgaterouteerrors
  # The counter falls when a backend is removed, which rate() takes for a burst. The wait outlasts that.
  - alert: FleetgateGlobalLimitsFailing
    expr: |-
      sum by (member, namespace, gateway) (rate(fleetgate_global_limit_checks_total{result="error"}[3m]))
      > 0.25 * sum by (member, namespace, gateway) (rate(fleetgate_global_limit_checks_total[3m]))
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: >-
        Gateway {{ $labels.namespace }}/{{ $labels.gateway }}{{ with $labels.member }} in cluster {{ . }}{{ end }}
        gets no answers from the rate limit service.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgategloballimitsfailing
  # A refused refresh is the normal end of a session, and an expired login is a tab that was left open.
  - alert: FleetgateLoginsFailing
    expr: |-
      sum by (member, namespace, gateway, policy_namespace, policy) (
        increase(fleetgate_logins_total{result=~"refused|error"}[15m])
      ) > 3 + sum by (member, namespace, gateway, policy_namespace, policy) (
        increase(fleetgate_logins_total{result="ok"}[15m])
      )
      or
      sum by (member, namespace, gateway, policy_namespace, policy) (
        increase(fleetgate_login_refreshes_total{result="error"}[15m])
      ) > 3 + sum by (member, namespace, gateway, policy_namespace, policy) (
        increase(fleetgate_login_refreshes_total{result="ok"}[15m])
      )
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: >-
        Most logins or refreshes of AccessPolicy
        {{ $labels.policy_namespace }}/{{ $labels.policy }}{{ with $labels.member }} in cluster {{ . }}{{ end }} fail.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateloginsfailing
  - alert: FleetgateProxyOverloaded
    expr: sum without (action, port) (increase(fleetgate_proxy_overload_total[10m])) > 0
    labels: {severity: warning}
    annotations:
      summary: >-
        Envoy {{ $labels.namespace }}/{{ $labels.pod }}{{ with $labels.member }} in cluster {{ . }}{{ end }}
        sheds load.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateproxyoverloaded
  - alert: FleetgateProxyDisconnected
    expr: fleetgate_proxy_connected == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: >-
        Envoy {{ $labels.namespace }}/{{ $labels.pod }}{{ with $labels.member }} in cluster {{ . }}{{ end }}
        is not connected to a replica.
      runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateproxydisconnected
# The chart requires this last line.
