# Azure Kubernetes Service: a public address of the cluster's Standard Load Balancer.
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: aks, namespace: fleetgate-system}
spec:
  service:
    externalTrafficPolicy: Local # keeps the client's address, and health probes ask the node, not a listener
    annotations:
      service.beta.kubernetes.io/azure-load-balancer-tcp-idle-timeout: "20" # minutes; Envoy closes after 15
      # For an address inside the virtual network, add:
      # service.beta.kubernetes.io/azure-load-balancer-internal: "true"
  allowed:
    # A Gateway's pods get its labels, so a Service that selects by them sends requests to the Envoys. In a cluster with
    # tenants, remove this list. app.kubernetes.io/managed-by always has the value fleetgate.
    labels: ["*", app, app.kubernetes.io/*]
    # Whoever may write a Gateway may set these keys in its spec.infrastructure, and so choose addresses and DNS names.
    # In a cluster with tenants, remove the list.
    annotations:
    - service.beta.kubernetes.io/azure-dns-label-name
    - service.beta.kubernetes.io/azure-load-balancer-health-probe-request-path
    - service.beta.kubernetes.io/azure-load-balancer-internal
    - service.beta.kubernetes.io/azure-load-balancer-internal-subnet
    - service.beta.kubernetes.io/azure-load-balancer-ipv4
    - service.beta.kubernetes.io/azure-load-balancer-ipv6
    - service.beta.kubernetes.io/azure-load-balancer-resource-group
    - service.beta.kubernetes.io/azure-pip-name
    - external-dns.alpha.kubernetes.io/*
    - external-dns.kubernetes.io/*
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: fleetgate}
spec:
  controllerName: fleetgate.io/gatewayclass-controller
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: aks, namespace: fleetgate-system}
