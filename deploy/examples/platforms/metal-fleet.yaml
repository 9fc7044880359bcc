# Bare metal with MetalLB, Cilium or kube-vip. Without any load balancer, set service.type to NodePort.
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: metal, namespace: fleetgate-system}
spec:
  service:
    # Local keeps the client's address. Before 1.20.2, Cilium's L2 announcements may choose a node without an Envoy,
    # which drops all connections: write Cluster there, or set spec.kind to DaemonSet.
    externalTrafficPolicy: Local
    # If the cluster and the pool have IPv4 and IPv6, you can add the next line. MetalLB then refuses spec.addresses, so
    # put both addresses into metallb.io/loadBalancerIPs. Avoid PreferDualStack: if only the pool has IPv6, MetalLB adds
    # and removes an address without end. A Service keeps its policy until you set another, such as SingleStack.
    # ipFamilyPolicy: RequireDualStack
    # To choose an IPAddressPool, add:
    # annotations: {metallb.io/address-pool: public}
    # or the labels that a pool of MetalLB or Cilium selects:
    # labels: {pool: public}
  allowed:
    # A Gateway's pods get its labels, so a Service that selects by them sends requests to the Envoys. In a cluster with
    # tenants, remove this list. app.kubernetes.io/managed-by always has the value fleetgate.
    labels: ["*", app, app.kubernetes.io/*]
    addresses: [192.0.2.0/24] # replace with your pool: Gateways may request these in spec.addresses
    # Whoever may write a Gateway may set these keys in its spec.infrastructure, and so choose addresses and DNS names.
    # The list above does not restrict those addresses. In a cluster with tenants, remove these keys.
    annotations:
    - metallb.io/*
    - metallb.universe.tf/*
    - lbipam.cilium.io/*
    - service.cilium.io/*
    - io.cilium/lb-ipam-ips
    - io.cilium/lb-ipam-sharing-key
    - io.cilium/lb-ipam-sharing-cross-namespace
    - kube-vip.io/*
    - external-dns.alpha.kubernetes.io/*
    - external-dns.kubernetes.io/*
  drain: {delay: 10s} # MetalLB follows the endpoints, and waits for no health check
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: fleetgate}
spec:
  controllerName: fleetgate.io/gatewayclass-controller
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: metal, namespace: fleetgate-system}
