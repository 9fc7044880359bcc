# What Fleetgate may do in the namespace in which it runs itself.
# The group's keys and its marker: made once, by the replica that comes first. A create cannot be limited to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fleetgate-home
  namespace: fleetgate-system
rules:
- apiGroups: [""]
  resources: [secrets, configmaps]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [fleetgate-keys]
  verbs: [get, update] # a rotation changes them
# Secrets with the label fleetgate.io/cluster register member clusters.
- apiGroups: [""]
  resources: [secrets]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [fleetgate-group]
  verbs: [get]
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [fleetgate-ca]
  verbs: [update]
# The address at which replicas in other clusters reach this one.
- apiGroups: [""]
  resources: [services]
  resourceNames: [fleetgate-voter]
  verbs: [get]
# With --dns-domains, the leader writes the records that external-dns publishes.
- apiGroups: [externaldns.k8s.io]
  resources: [dnsendpoints]
  verbs: [list, watch, create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fleetgate-home
  namespace: fleetgate-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fleetgate-home
subjects:
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
