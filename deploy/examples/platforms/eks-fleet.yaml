# Amazon EKS with the AWS Load Balancer Controller: a public Network Load Balancer that sends to the pods directly.
#
# Label each namespace that has Gateways, so that the controller gives new pods a readiness gate. A rollout then waits
# until the load balancer uses them:
#
#   kubectl label namespace NAME elbv2.k8s.aws/pod-readiness-gate-inject=enabled
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: eks, namespace: fleetgate-system}
spec:
  service:
    loadBalancerClass: service.k8s.aws/nlb
    perProtocol: true
    loadBalancerIP: "Off" # select fixed addresses with aws-load-balancer-eip-allocations
    annotations:
      service.beta.kubernetes.io/aws-load-balancer-scheme: internet-facing # the default is internal
      service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip
      service.beta.kubernetes.io/aws-load-balancer-attributes: load_balancing.cross_zone.enabled=true
      # With the PROXY protocol, remove these three: the checks then send its header, which this port refuses.
      service.beta.kubernetes.io/aws-load-balancer-healthcheck-protocol: http
      service.beta.kubernetes.io/aws-load-balancer-healthcheck-port: "19003"
      service.beta.kubernetes.io/aws-load-balancer-healthcheck-path: /ready
      # An Envoy that drains is unhealthy, and its connections must not be reset for that.
      # Without preserve_client_ip, policies would see the load balancer's addresses.
      service.beta.kubernetes.io/aws-load-balancer-target-group-attributes: target_health_state.unhealthy.connection_termination.enabled=false,preserve_client_ip.enabled=true
      # In an IPv6 cluster, add:
      # service.beta.kubernetes.io/aws-load-balancer-ip-address-type: dualstack
  minReadySeconds: 30 # for pods without a readiness gate, such as the first ones
  drain: {delay: 3m} # a target can get new connections for minutes after it was deregistered
  allowed:
    # A Gateway's pods get its labels, so a Service that selects by them sends requests to the Envoys. In a cluster with
    # tenants, remove this list. app.kubernetes.io/managed-by always has the value fleetgate.
    labels: ["*", app, app.kubernetes.io/*]
    # Whoever may write a Gateway may set these keys in its spec.infrastructure, and so choose addresses and DNS names.
    # In a cluster with tenants, remove the list.
    # The annotations above win over a Gateway's, so an internal load balancer needs a class of its own.
    annotations:
    - service.beta.kubernetes.io/aws-load-balancer-additional-resource-tags
    - service.beta.kubernetes.io/aws-load-balancer-eip-allocations
    - service.beta.kubernetes.io/aws-load-balancer-ip-address-type
    - service.beta.kubernetes.io/aws-load-balancer-name
    - service.beta.kubernetes.io/aws-load-balancer-private-ipv4-addresses
    - service.beta.kubernetes.io/aws-load-balancer-subnets
    - service.beta.kubernetes.io/aws-load-balancer-type
    - external-dns.alpha.kubernetes.io/*
    - external-dns.kubernetes.io/*
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: fleetgate}
spec:
  controllerName: fleetgate.io/gatewayclass-controller
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: eks, namespace: fleetgate-system}
