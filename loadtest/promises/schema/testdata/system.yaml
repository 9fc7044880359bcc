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
---
kind: EnvoyFleet
metadata: {name: class}
spec:
  allowed: {namespaces: [infra, fleetgate-system]}
  # The Gateway edge has a setting of its own, which wins.
  clientIPDetection: {header: {name: X-Client-Address, trustedCIDRs: [127.0.0.2/32]}}
  service: {name: ingress, nodePorts: [{port: 443, nodePort: 30443}]}
  pod: {serviceAccountName: envoy, hostPorts: [{port: 80, hostPort: 80}]}
