# kind, k3d and minikube. Gateways need no load balancer, and kubectl port-forward reaches them: see deploy/docs/kind.md.
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: kind, namespace: fleetgate-system}
spec:
  replicas: 1
  service: {type: ClusterIP}
  allowed:
    # A Gateway's pods get its labels, so a Service that selects by them sends requests to the Envoys. In a cluster with
    # tenants, remove this list. app.kubernetes.io/managed-by always has the value fleetgate.
    labels: ["*", app, app.kubernetes.io/*]
    annotations: [external-dns.alpha.kubernetes.io/*, external-dns.kubernetes.io/*] # in a Gateway's spec.infrastructure
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: fleetgate}
spec:
  controllerName: fleetgate.io/gatewayclass-controller
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: kind, namespace: fleetgate-system}
