# Google Kubernetes Engine: a public passthrough Network Load Balancer with a backend service.
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: gke, namespace: fleetgate-system}
spec:
  service:
    externalTrafficPolicy: Local # keeps the client's address
    perProtocol: true
    annotations:
      cloud.google.com/l4-rbs: enabled # counts only when a Service is created
      # For a load balancer inside the VPC, use instead:
      # networking.gke.io/load-balancer-type: Internal
  allowed:
    # A Gateway's pods get its labels, so a Service that selects by them sends requests to the Envoys. In a cluster with
    # tenants, remove this list. app.kubernetes.io/managed-by always has the value fleetgate.
    labels: ["*", app, app.kubernetes.io/*]
    # Whoever may write a Gateway may set these keys in its spec.infrastructure, and so choose addresses and DNS names.
    # In a cluster with tenants, remove the list.
    annotations:
    - cloud.google.com/network-tier
    - networking.gke.io/load-balancer-type
    - networking.gke.io/load-balancer-ip-addresses
    - networking.gke.io/internal-load-balancer-allow-global-access
    - networking.gke.io/internal-load-balancer-subnet
    - networking.gke.io/weighted-load-balancing
    - external-dns.alpha.kubernetes.io/*
    - external-dns.kubernetes.io/*
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: fleetgate}
spec:
  controllerName: fleetgate.io/gatewayclass-controller
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: gke, namespace: fleetgate-system}
