# What an install needs to be deleted whole, in whatever order: before its rights are gone, it has to take its finalizer off the GatewayClasses that are in use. So while a class is held, the
# service account and the binding below are held too, by a finalizer that replicas put on them and take away. The role of the binding stands in no file: the leader makes it, owned by the
# binding, which outlives by it every other right. A test holds this against the code.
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
# Helm keeps the binding fleetgate-release in an uninstall, and the last replica deletes it.
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [fleetgate-hold]
  verbs: [get]
- apiGroups: [rbac.authorization.k8s.io]
  resources: [clusterrolebindings]
  resourceNames: [fleetgate-release]
  verbs: [delete]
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
