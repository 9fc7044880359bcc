# What Fleetgate may do in a cluster whose Gateways it serves. It may write status, events and the finalizer of GatewayClasses, nothing else; fleets, and the Services by which pods of XBackends are found, are made with rights of their own.
# A test holds this against what the code asks, both ways.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-member
rules:
# Which of the CRDs below there are, and of which release: metadata only.
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [get, list, watch]
# Which namespaces may attach to a Gateway, where the pods of its fleet run, and the Services that routes send requests to.
- apiGroups: [""]
  resources: [namespaces, pods, services]
  verbs: [get, list, watch]
# The pod ranges, in which no address of another cluster's pod may lie. Nodes are read only once something is exported, or the cluster has the label of a network.
- apiGroups: [""]
  resources: [nodes]
  verbs: [list, watch]
# The addresses of the pods behind those Services.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
# Authorities for the whole cluster, by name like the references below; system:cluster-trust-bundle-discovery lets everybody read them, unless it was taken away.
- apiGroups: [certificates.k8s.io]
  resources: [clustertrustbundles]
  verbs: [list, watch]
# What is to be served.
- apiGroups: [gateway.networking.k8s.io]
  resources: [backendtlspolicies, gatewayclasses, gateways, grpcroutes, httproutes, listenersets, referencegrants, tcproutes, tlsroutes, udproutes]
  verbs: [get, list, watch]
# The statuses of Gateway API objects.
- apiGroups: [gateway.networking.k8s.io]
  resources: [backendtlspolicies/status, gatewayclasses/status, gateways/status, grpcroutes/status, httproutes/status, listenersets/status, tcproutes/status, tlsroutes/status, udproutes/status]
  verbs: [update]
# The finalizer that keeps a class while Gateways use it.
- apiGroups: [gateway.networking.k8s.io]
  resources: [gatewayclasses]
  verbs: [patch]
# What has gone wrong with an object, and that it is right again; patch is for what is said again within minutes.
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
# How the Envoys of a Gateway are to run.
- apiGroups: [fleetgate.io]
  resources: [envoyfleets]
  verbs: [get, list, watch]
# Who may enter, and how requests are treated. If AccessPolicies cannot be read, new routes answer 500.
- apiGroups: [fleetgate.io]
  resources: [accesspolicies, routefilters, trafficpolicies]
  verbs: [get, list, watch]
# Whether a policy is valid, and whether it is enforced.
- apiGroups: [fleetgate.io]
  resources: [accesspolicies/status, trafficpolicies/status]
  verbs: [update]
# What the experimental channel adds.
- apiGroups: [gateway.networking.x-k8s.io]
  resources: [xbackends, xbackendtrafficpolicies, xtelemetrypolicies]
  verbs: [get, list, watch]
# The statuses of the experimental kinds.
- apiGroups: [gateway.networking.x-k8s.io]
  resources: [xbackends/status, xbackendtrafficpolicies/status, xtelemetrypolicies/status]
  verbs: [update]
# Services that several clusters export, where a cluster has the CRDs of the Multi-Cluster Services API.
- apiGroups: [multicluster.x-k8s.io]
  resources: [serviceexports, serviceimports]
  verbs: [get, list, watch]
# Whether an export is valid, and whether it conflicts with that of another cluster.
- apiGroups: [multicluster.x-k8s.io]
  resources: [serviceexports/status]
  verbs: [update]
# Pools of model servers, where a cluster has the CRD of the Inference Extension.
- apiGroups: [inference.networking.k8s.io]
  resources: [inferencepools]
  verbs: [get, list, watch]
# Which Gateways use a pool, and whether it is exported.
- apiGroups: [inference.networking.k8s.io]
  resources: [inferencepools/status]
  verbs: [update]
---
# What Gateways and policies refer to is read by name, one object at a time, and only while something refers to it. RBAC cannot say so: this is the right to read all of them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-references
rules:
- apiGroups: [""]
  resources: [configmaps, secrets]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-member
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-member
subjects:
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
---
# To let it read references in some namespaces only, put a RoleBinding to fleetgate-references into each of them in place of this.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-references
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-references
subjects:
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
