# The namespace of Fleetgate in the installation of installation.yaml.
kind: AccessPolicy
metadata: {name: block}
spec:
  global: {emergency: true}
  addresses: {deny: [203.0.113.0/24]}
  rules: [{action: Deny, match: {paths: [{prefix: /actuator}]}}, {action: Allow}]
---
kind: Gateway
metadata: {name: entrance}
spec:
  gatewayClassName: ours
  listeners: [{name: services, protocol: fleetgate.io/EastWest, port: 15443}]
---
kind: AccessPolicy
metadata: {name: clusters}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: entrance}]
  addresses: {allow: [192.0.2.0/24]}
