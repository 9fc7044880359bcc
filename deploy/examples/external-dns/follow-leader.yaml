# What kustomization.yaml adds to external-dns.yaml. The leader copies the DNSEndpoints to this cluster, and runs its
# external-dns only while it is here.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: fleetgate-dns, namespace: fleetgate-system}
rules:
- apiGroups: [externaldns.k8s.io]
  resources: [dnsendpoints]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [external-dns]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments]
  resourceNames: [external-dns]
  verbs: [get]
- apiGroups: [apps]
  resources: [deployments/scale]
  resourceNames: [external-dns]
  verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: fleetgate-dns, namespace: fleetgate-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: fleetgate-dns}
subjects:
- {kind: ServiceAccount, name: fleetgate, namespace: fleetgate-system} # or the user of the cluster's kubeconfig
- {kind: ServiceAccount, name: fleetgate-voter, namespace: fleetgate-system}
---
apiVersion: v1
kind: Service
metadata: {name: fleetgate-dns, namespace: fleetgate-system}
spec:
  publishNotReadyAddresses: true # a replica may lead before it is ready
  selector: {app.kubernetes.io/name: fleetgate}
  ports: [{port: 18002}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: fleetgate-dns, namespace: fleetgate-system}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: fleetgate}
  policyTypes: [Ingress]
  ingress:
  - from: [{podSelector: {matchLabels: {app: external-dns}}}]
    ports: [{port: 18002}]
