# An install that includes the CRDs of the Gateway API must remove its finalizer from GatewayClasses before its rights are
# gone, or the deletion of their CRD never ends. Only in such an install, the binding below has the annotation
# fleetgate.io/includes-gateway-api, and the replicas put a finalizer on it and on their service account. The leader then
# creates the role of the binding, with the binding as its owner. A test compares these rules with the code.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-release
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-release
subjects:
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
---
# To make that role, and no other. An API server lets nobody grant what he may not do himself, so its rules are here too.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-hold
rules:
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterroles]
  resourceNames: [fleetgate-release]
  verbs: [create, patch]
- apiGroups: [gateway.networking.k8s.io]
  resources: [gatewayclasses]
  verbs: [list, patch]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [fleetgate-release]
  verbs: [get, patch]
- apiGroups: [""]
  resources: [serviceaccounts]
  resourceNames: [fleetgate]
  verbs: [get, patch]
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [fleetgate-system]
  verbs: [get]
- apiGroups: [apps]
  resources: [statefulsets]
  resourceNames: [fleetgate]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-hold
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-hold
subjects:
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
