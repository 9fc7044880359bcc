# promtool tests of the group fleetgate-changes. The series of each first come close to the alert, then cause it.
rule_files: [../../../../deploy/chart/alerts.yaml]
tests:
- name: FleetgateProxiesLagging
  interval: 1m
  input_series:
  - series: fleetgate_proxy_lag_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu"}
    values: 45+0x9 70+0x4
  alert_rule_test:
  - {eval_time: 9m, alertname: FleetgateProxiesLagging}
  - eval_time: 14m
    alertname: FleetgateProxiesLagging
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, severity: critical}
      exp_annotations:
        summary: A proxy in cluster eu does not acknowledge changes.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateproxieslagging
- name: FleetgatePropagationSlow
  interval: 1m
  input_series:
  - series: fleetgate_change_propagation_seconds_bucket{namespace="fleetgate-system", pod="fleetgate-0", le="30"}
    values: 0+19x22 423+5x25
  - series: fleetgate_change_propagation_seconds_bucket{namespace="fleetgate-system", pod="fleetgate-0", le="60"}
    values: 0+20x22 460+20x25
  - series: fleetgate_change_propagation_seconds_bucket{namespace="fleetgate-system", pod="fleetgate-0", le="+Inf"}
    values: 0+20x22 460+20x25
  alert_rule_test:
  - {eval_time: 22m, alertname: FleetgatePropagationSlow}
  - eval_time: 48m
    alertname: FleetgatePropagationSlow
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, severity: warning}
      exp_annotations:
        summary: More than a tenth of all changes take over 30 seconds to be live.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatepropagationslow
- name: FleetgateChangeRejected
  interval: 1m
  input_series:
  - series: >-
      fleetgate_object_not_live_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", kind="Route",
      state="pending", object="HTTPRoute shop/a"}
    values: 1+0x8 1+0x3
  - series: >-
      fleetgate_object_not_live_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", kind="Route",
      state="rejected", object="HTTPRoute shop/b"}
    values: _x9 1+0x3
  alert_rule_test:
  - {eval_time: 8m, alertname: FleetgateChangeRejected}
  - eval_time: 12m
    alertname: FleetgateChangeRejected
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, object: HTTPRoute shop/b, severity: warning}
      exp_annotations:
        summary: Envoy rejects HTTPRoute shop/b in cluster eu.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatechangerejected
- name: FleetgateProxyRejects
  interval: 1m
  input_series:
  - series: fleetgate_proxies{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", state="rejected"}
    values: 0+0x17 1+0x12
  - series: fleetgate_proxies{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", state="current"}
    values: 3+0x17 2+0x12
  alert_rule_test:
  - {eval_time: 17m, alertname: FleetgateProxyRejects}
  - eval_time: 30m
    alertname: FleetgateProxyRejects
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, severity: warning}
      exp_annotations:
        summary: 1 proxies in cluster eu reject a part of their configuration.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateproxyrejects
- name: FleetgateEnvoyCrashed
  interval: 1m
  input_series:
  - series: >-
      fleetgate_proxy_recent_crashes{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu",
      gateway_namespace="shop", gateway="web"}
    values: _x6 1+0x3
  alert_rule_test:
  - {eval_time: 5m, alertname: FleetgateEnvoyCrashed}
  - eval_time: 7m
    alertname: FleetgateEnvoyCrashed
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, gateway_namespace: shop, gateway: web, severity: warning}
      exp_annotations:
        summary: An Envoy of Gateway shop/web has crashed or hung.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateenvoycrashed
- name: FleetgateEnvoysKeepCrashing
  interval: 1m
  input_series:
  - series: >-
      fleetgate_proxy_recent_crashes{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu",
      gateway_namespace="shop", gateway="web"}
    values: 3+0x5 4+0x3
  alert_rule_test:
  - {eval_time: 5m, alertname: FleetgateEnvoysKeepCrashing}
  - eval_time: 7m
    alertname: FleetgateEnvoysKeepCrashing
    exp_alerts:
    - exp_labels: {namespace: fleetgate-system, cluster: eu, gateway_namespace: shop, gateway: web, severity: critical}
      exp_annotations:
        summary: The Envoys of Gateway shop/web keep crashing.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateenvoyskeepcrashing
- name: FleetgateGatewayNotLive
  interval: 1m
  input_series:
  - series: >-
      fleetgate_object_not_live_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", kind="Gateway",
      state="pending", object="Gateway shop/web"}
    values: 20+0x17 40+0x12
  - series: >-
      fleetgate_object_not_live_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", kind="Route",
      state="pending", object="HTTPRoute shop/a"}
    values: 900+0x17 900+0x12
  alert_rule_test:
  - {eval_time: 17m, alertname: FleetgateGatewayNotLive}
  - eval_time: 30m
    alertname: FleetgateGatewayNotLive
    exp_alerts:
    - exp_labels:
        {namespace: fleetgate-system, cluster: eu, object: Gateway shop/web, state: pending, severity: critical}
      exp_annotations:
        summary: Gateway shop/web in cluster eu is pending.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgategatewaynotlive
- name: FleetgateRouteNotLive
  interval: 1m
  input_series:
  - series: >-
      fleetgate_object_not_live_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", kind="Route",
      state="invalid", object="HTTPRoute shop/a"}
    values: 20+0x17 40+0x12
  - series: >-
      fleetgate_object_not_live_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", kind="Route",
      state="overruled", object="HTTPRoute shop/b"}
    values: 900+0x17 900+0x12
  - series: >-
      fleetgate_object_not_live_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", kind="Route",
      state="unattached", object="HTTPRoute shop/c"}
    values: 900+0x17 900+0x12
  alert_rule_test:
  - {eval_time: 17m, alertname: FleetgateRouteNotLive}
  - eval_time: 30m
    alertname: FleetgateRouteNotLive
    exp_alerts:
    - exp_labels:
        {namespace: fleetgate-system, cluster: eu, object: HTTPRoute shop/a, state: invalid, severity: warning}
      exp_annotations:
        summary: HTTPRoute shop/a in cluster eu is invalid.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgateroutenotlive
- name: FleetgatePolicyNotLive
  interval: 1m
  input_series:
  - series: >-
      fleetgate_object_not_live_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", kind="Policy",
      state="invalid", object="AccessPolicy shop/staff"}
    values: 20+0x17 40+0x12
  - series: >-
      fleetgate_object_not_live_seconds{namespace="fleetgate-system", pod="fleetgate-0", cluster="eu", kind="Policy",
      state="overruled", object="TrafficPolicy shop/old"}
    values: 900+0x17 900+0x12
  alert_rule_test:
  - {eval_time: 17m, alertname: FleetgatePolicyNotLive}
  - eval_time: 30m
    alertname: FleetgatePolicyNotLive
    exp_alerts:
    - exp_labels:
        {namespace: fleetgate-system, cluster: eu, object: AccessPolicy shop/staff, state: invalid, severity: warning}
      exp_annotations:
        summary: AccessPolicy shop/staff in cluster eu is invalid.
        runbook_url: https://github.com/fleetgate/fleetgate/blob/main/deploy/docs/alerts.md#fleetgatepolicynotlive
