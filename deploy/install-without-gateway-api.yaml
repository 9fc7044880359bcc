# Fleetgate: kubectl apply --server-side -f install-without-gateway-api.yaml
# Put together from the files beside it by `go test ./deploy -update`: change those.
---
# Where replicas run.
apiVersion: v1
kind: Namespace
metadata:
  name: fleetgate-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: fleetgate
  namespace: fleetgate-system
---
# Who may use the admin port of the replicas: status, lists, metrics. Probes are open, everything else wants a bearer token of this cluster, whose user
# has these rights. Bind monitoring to fleetgate-view, people who only look to fleetgate-inspect, and people who release or
# remove things, or profile replicas with go tool pprof, to fleetgate-operate.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-view
rules:
# Not the history or graphs, which show what routes contain.
- nonResourceURLs: [/v1/view, /v1/overview, /v1/search, /v1/certificate, /v1/hash, /v1/upgrade/changes,
    /v1/openapi.json, /metrics, /ui/*]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-inspect
rules:
# All that the console shows. Not keys, backups, profiles or the configuration of Envoys.
- nonResourceURLs: [/v1/view, /v1/overview, /v1/search, /v1/certificate, /v1/hash, /v1/upgrade/changes,
    /v1/openapi.json, /metrics, /ui/*, /v1/hosts, /v1/host, /v1/policy, /v1/graph, /v1/traffic, /v1/explain,
    /v1/history, /v1/drift]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-operate
rules:
- nonResourceURLs: [/v1/*, /metrics, /ui/*, /debug/pprof/*]
  verbs: [get]
- nonResourceURLs: [/v1/*]
  verbs: [post]
---
# What fleetgate --context needs of the API server to reach that port. Bind it in addition to one of the roles above.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fleetgate-connect
  namespace: fleetgate-system
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [fleetgate-ca]
  verbs: [get]
- apiGroups: [""]
  resources: [pods]
  verbs: [list]
- apiGroups: [""]
  resources: [pods/portforward]
  verbs: [get, create]
---
# For people whose kubeconfig holds a client certificate and no token: who may create tokens for it is asked by the cluster.
# Those who may exec into a replica ask as the replica itself.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: fleetgate-cli
  namespace: fleetgate-system
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-cli
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-operate
subjects:
- kind: ServiceAccount
  name: fleetgate-cli
  namespace: fleetgate-system
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
---
# What the replicas ask to find out who calls them. Reviews are created, and change nothing.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-access
rules:
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
- apiGroups: [authorization.k8s.io]
  resources: [subjectaccessreviews]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-access
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-access
subjects:
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
---
# Raft and calls among replicas are for replicas; proxies come from every namespace, and from other clusters. The admin port is for monitoring: label the
# namespace from which it comes. Probes and kubectl port-forward come from the node, which no policy keeps out.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fleetgate
  namespace: fleetgate-system
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: fleetgate}
  policyTypes: [Ingress]
  ingress:
  - ports: [{port: 17000}]
    from:
    - podSelector:
        matchLabels: {app.kubernetes.io/name: fleetgate}
  - ports: [{port: 18000}, {port: 18001}]
  - ports: [{port: 9901}]
    from:
    - podSelector:
        matchLabels: {app.kubernetes.io/name: fleetgate}
    - namespaceSelector:
        matchLabels: {fleetgate.io/monitoring: allowed}
---
# What RBAC cannot say. Whoever may create Deployments in every namespace can run a pod as any service account and read any Secret there, and so has all rights of the cluster. Fleetgate
# needs to create Deployments, so the API server holds it to those of its fleets: it changes only what it has made, and its pods have no access to the node, to Secrets or to the Kubernetes API.
# Needs Kubernetes 1.30. A test holds this against what Fleetgate makes.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: fleetgate-fleets
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: ["", apps, autoscaling, policy]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE, DELETE]
      resources: [configmaps, daemonsets, deployments, horizontalpodautoscalers, poddisruptionbudgets, serviceaccounts, services]
  matchConditions:
  - name: by-fleetgate
    expression: request.userInfo.username == 'system:serviceaccount:fleetgate-system:fleetgate'
  - name: not-of-its-own-install # which the Roles fleetgate-home and fleetgate-hold are about
    expression: "!(request.namespace == 'fleetgate-system' && (object != null ? object : oldObject).metadata.name in ['fleetgate', 'fleetgate-ca', 'fleetgate-group'])"
  variables:
  - name: workload
    expression: object != null && request.resource.resource in ['daemonsets', 'deployments']
  - name: pod
    expression: "variables.workload ? object.spec.template.spec : null"
  - name: containers
    expression: "variables.workload ? variables.pod.containers + variables.pod.?initContainers.orValue([]) : []"
  # Each of the next three lists the fields that are refused. Mutating policies run first, so what is harmless passes.
  - name: node
    expression: >-
      !variables.workload ? [] :
      (variables.pod.?hostNetwork.orValue(false) ? ['hostNetwork'] : [])
      + (variables.pod.?hostPID.orValue(false) ? ['hostPID'] : [])
      + (variables.pod.?hostIPC.orValue(false) ? ['hostIPC'] : [])
      + (variables.pod.?securityContext.runAsNonRoot.orValue(false) ? [] : ['securityContext.runAsNonRoot'])
      + variables.containers.map(c, c.?securityContext.allowPrivilegeEscalation.orValue(true),
      'securityContext.allowPrivilegeEscalation of ' + c.name)
      + variables.containers.map(c, c.?securityContext.privileged.orValue(false),
      'securityContext.privileged of ' + c.name)
      + variables.containers.map(c, c.?securityContext.capabilities.add.orValue([]).exists(a, a != 'NET_BIND_SERVICE'),
      'securityContext.capabilities.add of ' + c.name)
      + variables.containers.map(c, !c.?securityContext.runAsNonRoot.orValue(true),
      'securityContext.runAsNonRoot of ' + c.name)
      + variables.containers.map(c, c.?securityContext.runAsUser.orValue(1) == 0,
      'securityContext.runAsUser of ' + c.name)
  - name: secrets # ConfigMaps pass: Fleetgate may read them anyway
    expression: >-
      !variables.workload ? [] :
      variables.pod.?volumes.orValue([]).map(v, !(has(v.emptyDir) || has(v.configMap) || has(v.downwardAPI) ||
      has(v.projected) && v.projected.?sources.orValue([]).all(s, has(s.serviceAccountToken) || has(s.configMap) ||
      has(s.downwardAPI) || has(s.clusterTrustBundle))), 'volume ' + v.name)
      + variables.containers.map(c, !c.?envFrom.orValue([]).all(e, has(e.configMapRef)), 'envFrom of ' + c.name)
      + variables.containers.map(c, !c.?env.orValue([]).all(e, !has(e.valueFrom) || has(e.valueFrom.fieldRef) ||
      has(e.valueFrom.resourceFieldRef) || has(e.valueFrom.configMapKeyRef)), 'env of ' + c.name)
  - name: tokens
    expression: >-
      !variables.workload ? [] :
      (variables.pod.?automountServiceAccountToken.orValue(true) ? ['automountServiceAccountToken'] : [])
      + variables.pod.?volumes.orValue([]).map(v, v.?projected.sources.orValue([]).exists(s,
      has(s.serviceAccountToken) && !s.serviceAccountToken.?audience.orValue('').startsWith('fleetgate/')),
      'volume ' + v.name)
  validations:
  - message: Fleetgate changes only what it has made
    expression: "[object, oldObject].all(o, o == null || o.metadata.?labels['app.kubernetes.io/managed-by'].orValue('') == 'fleetgate')"
  - message: pods of fleets do not get at their node
    messageExpression: "'pods of fleets do not get at their node: ' + variables.node.join(', ')"
    expression: size(variables.node) == 0
  - message: pods of fleets read no Secret and no storage
    messageExpression: "'pods of fleets read no Secret and no storage: ' + variables.secrets.join(', ')"
    expression: size(variables.secrets) == 0
  - message: tokens of fleets are worth nothing to the Kubernetes API
    messageExpression: "'tokens of fleets are worth nothing to the Kubernetes API: ' + variables.tokens.join(', ')"
    expression: size(variables.tokens) == 0
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: fleetgate-fleets
spec:
  policyName: fleetgate-fleets
  validationActions: [Deny]
---
# What Fleetgate may do where it runs fleets or XBackends select pods, for which it makes headless Services.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-fleets
rules:
# What the Envoys of a Gateway need, and how clients reach them.
- apiGroups: [""]
  resources: [configmaps, serviceaccounts, services]
  verbs: [get, list, watch, create, patch, delete]
# Which of them are ready.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch]
# Why a Service gets no load balancer, or a DaemonSet no pods. Without this, a Gateway's status does not tell.
- apiGroups: [""]
  resources: [events]
  verbs: [list, watch]
# The Envoys themselves.
- apiGroups: [apps]
  resources: [daemonsets, deployments]
  verbs: [get, list, watch, create, patch, delete]
# How many of them a drain of nodes may take at once.
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
# How many of them there are, if an EnvoyFleet asks for autoscaling.
- apiGroups: [autoscaling]
  resources: [horizontalpodautoscalers]
  verbs: [get, list, watch, create, patch, delete]
# To which Gateway a pod belongs that asks for a certificate.
- apiGroups: [apps]
  resources: [replicasets]
  verbs: [get]
# Whose token a pod shows.
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-fleets
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-fleets
subjects:
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
---
# A share of the API server that other service accounts cannot use up, so that Fleetgate sees changes while the cluster is busy; and a bound on what it can use up itself.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: fleetgate
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 20
    lendablePercent: 50
    limitResponse:
      type: Queue
      queuing:
        queues: 16
        handSize: 4
        queueLengthLimit: 100
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: fleetgate
spec:
  matchingPrecedence: 1000 # before service-accounts, which has 9000
  priorityLevelConfiguration:
    name: fleetgate
  distinguisherMethod:
    type: ByUser
  rules:
  - subjects:
    - kind: ServiceAccount
      serviceAccount:
        name: fleetgate
        namespace: fleetgate-system
    resourceRules:
    - verbs: ["*"]
      apiGroups: ["*"]
      resources: ["*"]
      namespaces: ["*"]
      clusterScope: true
    nonResourceRules:
    - verbs: ["*"]
      nonResourceURLs: ["*"]
---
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
---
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
---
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    gateway.networking.k8s.io/policy: inherited
  name: accesspolicies.fleetgate.io
spec:
  group: fleetgate.io
  names:
    categories:
    - gateway-api
    kind: AccessPolicy
    listKind: AccessPolicyList
    plural: accesspolicies
    singular: accesspolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.ancestors[*].conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .status.ancestors[*].conditions[?(@.type=="Programmed")].status
      name: Programmed
      type: string
    - jsonPath: .spec.mode
      name: Mode
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          AccessPolicy controls who may send requests, and how often. A request must pass the policies of its Gateway, its
          ListenerSet and its route. If a policy is invalid, its targets answer 500.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: AccessPolicySpec lists the checks that a request must pass.
            properties:
              absentClaims:
                description: |-
                  absentClaims says whether a Deny rule or a rate limit matches a token or session that lacks the claim in its
                  match. With Match it matches, and with Ignore it does not. The default is Ignore, with a warning in the status.
                enum:
                - Match
                - Ignore
                type: string
              addresses:
                description: addresses allows or denies requests by the client's IP
                  address.
                minProperties: 1
                properties:
                  allow:
                    description: allow lists the only IP addresses and CIDR ranges
                      that are allowed. The default is all addresses.
                    items:
                      maxLength: 49
                      type: string
                      x-kubernetes-validations:
                      - message: must be an address or a range, such as 192.0.2.0/24
                        rule: self.matches('^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$')
                    maxItems: 256
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  deny:
                    description: deny lists IP addresses and CIDR ranges that are
                      denied, even if allow includes them.
                    items:
                      maxLength: 49
                      type: string
                      x-kubernetes-validations:
                      - message: must be an address or a range, such as 192.0.2.0/24
                        rule: self.matches('^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$')
                    maxItems: 256
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              authentication:
                description: authentication lists the methods by which clients authenticate.
                minProperties: 1
                properties:
                  apiKey:
                    description: apiKey requires one of the API keys in a Secret.
                    properties:
                      clientHeader:
                        description: |-
                          clientHeader is the header in which backends get the client's name. It replaces a client's own header of that
                          name. The default is no header.
                        maxLength: 256
                        minLength: 1
                        pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                        type: string
                      forwardCredentials:
                        description: forwardCredentials passes the API key on to the
                          backend.
                        type: boolean
                      from:
                        description: |-
                          from lists the places in a request where Envoy looks for the API key. The first key that is found is checked. The
                          default is the header X-API-Key, and then Authorization.
                        items:
                          description: APIKeySource is exactly one place in a request.
                          maxProperties: 1
                          minProperties: 1
                          properties:
                            cookie:
                              description: cookie is the name of a cookie.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9._~-]+$
                              type: string
                            header:
                              description: header is the name of a header. In Authorization,
                                the key follows the word Bearer.
                              maxLength: 256
                              minLength: 1
                              pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                              type: string
                            query:
                              description: query is the name of a query parameter.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9._~-]+$
                              type: string
                          type: object
                        maxItems: 8
                        type: array
                        x-kubernetes-list-type: atomic
                      secretRef:
                        description: |-
                          secretRef names a Secret with one entry for each client. The entry's key is the client's name, and its value is
                          the API key.
                        properties:
                          name:
                            description: name is the name of the Secret.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                    required:
                    - secretRef
                    type: object
                  basic:
                    description: basic requires a user name and password from an htpasswd
                      file.
                    properties:
                      forwardCredentials:
                        description: forwardCredentials passes the Authorization header
                          on to the backend.
                        type: boolean
                      realm:
                        description: realm is the name under which browsers remember
                          the password. The default is Restricted.
                        maxLength: 128
                        pattern: ^[ !#-\[\]-~]*$
                        type: string
                      secretRef:
                        description: secretRef names a Secret with an htpasswd file.
                          The default key is auth, .htpasswd, or the Secret's only
                          key.
                        properties:
                          key:
                            description: key is the key in the object's data. It can
                              be left out if the object has only one key, except in
                              clientIDRef.
                            maxLength: 253
                            type: string
                          name:
                            description: name is the name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      userHeader:
                        description: |-
                          userHeader is the header in which backends get the user's name. It replaces a client's own header of that name.
                          The default is no header.
                        maxLength: 256
                        minLength: 1
                        pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                        type: string
                    required:
                    - secretRef
                    type: object
                  forward:
                    description: forward lets an external authorization server decide
                      about each request (forward auth).
                    properties:
                      backendRef:
                        description: |-
                          backendRef is the authorization server. A server in another namespace needs a ReferenceGrant from the kind
                          AccessPolicy.
                        properties:
                          group:
                            default: ""
                            description: |-
                              Group is the group of the referent. For example, "gateway.networking.k8s.io".
                              When unspecified or empty string, core API group is inferred.
                            maxLength: 253
                            pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                            type: string
                          kind:
                            default: Service
                            description: |-
                              Kind is the Kubernetes resource kind of the referent. For example
                              "Service".

                              Defaults to "Service" when not specified.

                              ExternalName services can refer to CNAME DNS records that may live
                              outside of the cluster and as such are difficult to reason about in
                              terms of conformance. They also may not be safe to forward to (see
                              CVE-2021-25740 for more information). Implementations SHOULD NOT
                              support ExternalName Services.

                              Support: Core (Services with a type other than ExternalName)

                              Support: Implementation-specific (Services with type ExternalName)
                            maxLength: 63
                            minLength: 1
                            pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                            type: string
                          name:
                            description: Name is the name of the referent.
                            maxLength: 253
                            minLength: 1
                            type: string
                          namespace:
                            description: |-
                              Namespace is the namespace of the backend. When unspecified, the local
                              namespace is inferred.

                              Note that when a namespace different than the local namespace is specified,
                              a ReferenceGrant object is required in the referent namespace to allow that
                              namespace's owner to accept the reference. See the ReferenceGrant
                              documentation for details.

                              Support: Core
                            maxLength: 63
                            minLength: 1
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          port:
                            description: |-
                              Port specifies the destination port number to use for this resource.
                              Port is required when the referent is a Kubernetes Service. In this
                              case, the port number is the service port number, not the target port.
                              For other resources, destination port might be derived from the referent
                              resource or this field.
                            format: int32
                            maximum: 65535
                            minimum: 1
                            type: integer
                        required:
                        - name
                        type: object
                        x-kubernetes-validations:
                        - message: Must have port for Service reference
                          rule: '(size(self.group) == 0 && self.kind == ''Service'')
                            ? has(self.port) : true'
                      path:
                        description: path is the path of the auth check, such as /oauth2/auth.
                          It may have a query. The default is /.
                        maxLength: 1024
                        pattern: ^/
                        type: string
                      requestHeaders:
                        description: |-
                          requestHeaders are further headers to send to the server. The server always gets Authorization, Cookie, Accept
                          and a few other common headers.
                        items:
                          maxLength: 256
                          pattern: ^[-A-Za-z0-9_.]+$
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: set
                      responseHeaders:
                        description: |-
                          responseHeaders are the headers of the server's response that the backend gets. Envoy removes a client's own
                          headers with these names, except Authorization and Cookie.
                        items:
                          maxLength: 256
                          pattern: ^[-A-Za-z0-9_.]+$
                          type: string
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: set
                      signIn:
                        description: signIn redirects browsers to a sign-in page if
                          the server answers 401.
                        properties:
                          returnParameter:
                            description: |-
                              returnParameter is the query parameter that passes the original URL to the sign-in page, or only its path and
                              query if url is a path. The default is rd.
                            maxLength: 64
                            type: string
                          url:
                            description: url is the address of the sign-in page. It
                              can also be a path on the request's host, such as /oauth2/start.
                            maxLength: 2048
                            pattern: ^(https?://[^/]|/[^/]|/$)
                            type: string
                        required:
                        - url
                        type: object
                    required:
                    - backendRef
                    type: object
                  jwt:
                    description: jwt requires a JSON Web Token. A request without
                      a valid token gets 401.
                    properties:
                      allowNoExpiry:
                        description: |-
                          allowNoExpiry accepts tokens without the claim exp. These tokens stay valid as long as their signing key is
                          trusted.
                        type: boolean
                      audiences:
                        description: |-
                          audiences lists the accepted values of the claim aud. Without this field, the issuer's tokens for other
                          applications are valid too. The default is any audience.
                        items:
                          maxLength: 1024
                          minLength: 1
                          type: string
                        maxItems: 16
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      claimHeaders:
                        description: claimHeaders copy claims into request headers
                          for the backend.
                        items:
                          description: ClaimHeader copies a claim into a request header.
                            A header of that name from the client is always removed.
                          properties:
                            claim:
                              description: claim is the name of the claim, written
                                as in spec.claims. A list or an object is sent as
                                JSON in base64.
                              maxLength: 256
                              minLength: 1
                              type: string
                            header:
                              description: header is the name of the header.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9-]+$
                              type: string
                          required:
                          - claim
                          - header
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - header
                        x-kubernetes-list-type: map
                      forwardToken:
                        description: |-
                          forwardToken passes the token on to later policies and to the backend. It cannot be false if from names a cookie.
                          The default is true.
                        type: boolean
                      from:
                        description: |-
                          from lists the places in a request where Envoy looks for the token. It validates the first token that it finds,
                          and removes different tokens from the other places. The default is the header Authorization, after "Bearer ".
                        items:
                          description: TokenSource is one place in a request.
                          properties:
                            cookie:
                              description: cookie is the name of a cookie.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9._-]+$
                              type: string
                            header:
                              description: header is the name of a header.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9_-]+$
                              type: string
                            prefix:
                              description: prefix is the text before the token in
                                the header, such as "Bearer ".
                              maxLength: 64
                              pattern: ^[ -~]+$
                              type: string
                            query:
                              description: query is the name of a query parameter.
                                Envoy's default access logs omit the query, but other
                                logs may show it.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9._-]+$
                              type: string
                          type: object
                          x-kubernetes-validations:
                          - message: set one of header, cookie and query
                            rule: '[has(self.header), has(self.cookie), has(self.query)].filter(x,
                              x).size() == 1'
                          - message: prefix needs header
                            rule: '!has(self.prefix) || has(self.header)'
                        maxItems: 4
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      issuer:
                        description: issuer is the value that the claim iss must have.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      keys:
                        description: keys are the issuer's public keys.
                        properties:
                          caConfigMapRef:
                            description: |-
                              caConfigMapRef names a ConfigMap with the CA certificates in PEM that verify url, in place of the system's CAs.
                              The default key is ca.crt.
                            properties:
                              key:
                                description: key is the key in the object's data.
                                  It can be left out if the object has only one key,
                                  except in clientIDRef.
                                maxLength: 253
                                type: string
                              name:
                                description: name is the name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          configMapRef:
                            description: configMapRef names a ConfigMap with a JSON
                              Web Key Set, or with public keys in PEM. The default
                              key is jwks.
                            properties:
                              key:
                                description: key is the key in the object's data.
                                  It can be left out if the object has only one key,
                                  except in clientIDRef.
                                maxLength: 253
                                type: string
                              name:
                                description: name is the name of the object.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - name
                            type: object
                          url:
                            description: url is the https URL of a JSON Web Key Set
                              (JWKS), which each Envoy pod fetches.
                            maxLength: 1024
                            pattern: ^(https://[^/\s]|http://(localhost|127\.0\.0\.1)([:/]|$))
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - message: set either url or configMapRef
                          rule: has(self.url) != has(self.configMapRef)
                        - message: caConfigMapRef needs url
                          rule: '!has(self.caConfigMapRef) || has(self.url)'
                      optional:
                        description: optional allows requests without a token, which
                          get no claimHeaders. An invalid token still gets 401.
                        type: boolean
                      otherIssuers:
                        description: |-
                          otherIssuers lists more trusted issuers, each with its own audiences and keys. The remaining fields of jwt apply
                          to all issuers.
                        items:
                          description: Issuer is a further issuer of tokens.
                          properties:
                            audiences:
                              description: |-
                                audiences lists the accepted values of the claim aud. Without this field, the issuer's tokens for other
                                applications are valid too. The default is any audience.
                              items:
                                maxLength: 1024
                                minLength: 1
                                type: string
                              maxItems: 16
                              minItems: 1
                              type: array
                              x-kubernetes-list-type: atomic
                            issuer:
                              description: issuer is the value of the claim iss.
                              maxLength: 1024
                              minLength: 1
                              type: string
                            keys:
                              description: keys are this issuer's public keys.
                              properties:
                                caConfigMapRef:
                                  description: |-
                                    caConfigMapRef names a ConfigMap with the CA certificates in PEM that verify url, in place of the system's CAs.
                                    The default key is ca.crt.
                                  properties:
                                    key:
                                      description: key is the key in the object's
                                        data. It can be left out if the object has
                                        only one key, except in clientIDRef.
                                      maxLength: 253
                                      type: string
                                    name:
                                      description: name is the name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - name
                                  type: object
                                configMapRef:
                                  description: configMapRef names a ConfigMap with
                                    a JSON Web Key Set, or with public keys in PEM.
                                    The default key is jwks.
                                  properties:
                                    key:
                                      description: key is the key in the object's
                                        data. It can be left out if the object has
                                        only one key, except in clientIDRef.
                                      maxLength: 253
                                      type: string
                                    name:
                                      description: name is the name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - name
                                  type: object
                                url:
                                  description: url is the https URL of a JSON Web
                                    Key Set (JWKS), which each Envoy pod fetches.
                                  maxLength: 1024
                                  pattern: ^(https://[^/\s]|http://(localhost|127\.0\.0\.1)([:/]|$))
                                  type: string
                              type: object
                              x-kubernetes-validations:
                              - message: set either url or configMapRef
                                rule: has(self.url) != has(self.configMapRef)
                              - message: caConfigMapRef needs url
                                rule: '!has(self.caConfigMapRef) || has(self.url)'
                          required:
                          - issuer
                          - keys
                          type: object
                        maxItems: 7
                        minItems: 1
                        type: array
                        x-kubernetes-list-map-keys:
                        - issuer
                        x-kubernetes-list-type: map
                    required:
                    - issuer
                    - keys
                    type: object
                    x-kubernetes-validations:
                    - message: a token in a cookie is always forwarded
                      rule: '!has(self.forwardToken) || self.forwardToken || !has(self.from)
                        || self.from.all(f, !has(f.cookie))'
                    - message: otherIssuers repeats issuer
                      rule: '!has(self.otherIssuers) || self.otherIssuers.all(o, o.issuer
                        != self.issuer)'
                  oidc:
                    description: oidc sends browsers to an OpenID Connect provider
                      to log in.
                    properties:
                      afterLogoutPath:
                        description: |-
                          afterLogoutPath is the path to which browsers return after a logout. Register its URL at the provider. By
                          default, browsers stay at the provider.
                        maxLength: 256
                        pattern: ^/([A-Za-z0-9._~-]+/?)*$
                        type: string
                      caConfigMapRef:
                        description: |-
                          caConfigMapRef names a ConfigMap with the CA certificates in PEM that verify the provider, in place of the
                          system's CAs. The default key is ca.crt.
                        properties:
                          key:
                            description: key is the key in the object's data. It can
                              be left out if the object has only one key, except in
                              clientIDRef.
                            maxLength: 253
                            type: string
                          name:
                            description: name is the name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      callbackPath:
                        description: |-
                          callbackPath is the path of the redirect URI, on the host of the original request. The default is
                          /oauth2/NAMESPACE/NAME/callback, with the namespace and name of the policy.
                        maxLength: 256
                        pattern: ^(/\.?[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+$
                        type: string
                      claimHeaders:
                        description: claimHeaders copy the user's claims into request
                          headers for the backend.
                        items:
                          description: ClaimHeader copies a claim into a request header.
                            A header of that name from the client is always removed.
                          properties:
                            claim:
                              description: claim is the name of the claim, written
                                as in spec.claims. A list or an object is sent as
                                JSON in base64.
                              maxLength: 256
                              minLength: 1
                              type: string
                            header:
                              description: header is the name of the header.
                              maxLength: 128
                              pattern: ^[A-Za-z0-9-]+$
                              type: string
                          required:
                          - claim
                          - header
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - header
                        x-kubernetes-list-type: map
                      clientID:
                        description: clientID is the client ID that the provider has
                          issued for the application.
                        maxLength: 256
                        minLength: 1
                        type: string
                      clientIDRef:
                        description: clientIDRef names a Secret with the client ID,
                          in place of clientID. The default key is client-id.
                        properties:
                          key:
                            description: key is the key in the object's data. It can
                              be left out if the object has only one key, except in
                              clientIDRef.
                            maxLength: 253
                            type: string
                          name:
                            description: name is the name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      forwardAccessToken:
                        description: forwardAccessToken sends the user's access token
                          to the backend, in the header Authorization.
                        type: boolean
                      issuer:
                        description: |-
                          issuer is the https URL of the provider, as in the claim iss of its tokens. A final slash does not matter. Each
                          Envoy pod finds the provider's endpoints by OIDC discovery.
                        maxLength: 1024
                        pattern: ^(https://[^/\s]|http://(localhost|127\.0\.0\.1)([:/]|$))
                        type: string
                      loginParameters:
                        additionalProperties:
                          type: string
                        description: |-
                          loginParameters are added to the URL of the provider's login page, such as prompt: consent. They cannot replace
                          the parameters of the protocol, such as scope or state. Users can edit that URL, so they do not restrict access.
                        maxProperties: 16
                        type: object
                        x-kubernetes-validations:
                        - message: must not set a parameter of the protocol, such
                            as scope or state
                          rule: '![''client_id'', ''client_secret'', ''code_challenge'',
                            ''code_challenge_method'', ''nonce'', ''redirect_uri'',
                            ''request'', ''request_uri'', ''response_mode'', ''response_type'',
                            ''scope'', ''state''].exists(name, name in self)'
                      logoutPath:
                        description: |-
                          logoutPath is the path at which a user logs out, also at the provider. The default is
                          /oauth2/NAMESPACE/NAME/logout.
                        maxLength: 256
                        pattern: ^(/\.?[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+$
                        type: string
                      scopes:
                        description: |-
                          scopes are requested in addition to openid. The default is profile and email. Many providers issue refresh tokens
                          only for offline_access.
                        items:
                          maxLength: 256
                          pattern: ^[!#-\[\]-~]+$
                          type: string
                        maxItems: 32
                        minItems: 1
                        type: array
                        x-kubernetes-list-type: atomic
                      secretRef:
                        description: |-
                          secretRef names a Secret with the client secret. Changing the client secret ends all sessions. The default key is
                          client-secret.
                        properties:
                          key:
                            description: key is the key in the object's data. It can
                              be left out if the object has only one key, except in
                              clientIDRef.
                            maxLength: 253
                            type: string
                          name:
                            description: name is the name of the object.
                            maxLength: 253
                            minLength: 1
                            type: string
                        required:
                        - name
                        type: object
                      sessionLifetime:
                        description: |-
                          sessionLifetime is how long a session lasts after the login. Refreshing its tokens does not extend it. The
                          default is 24h.
                        maxLength: 28
                        pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                        type: string
                        x-kubernetes-validations:
                        - message: must be between 5m and 720h
                          rule: duration(self) >= duration('5m') && duration(self)
                            <= duration('720h')
                    required:
                    - issuer
                    - secretRef
                    type: object
                    x-kubernetes-validations:
                    - message: set either clientID or clientIDRef
                      rule: has(self.clientID) != has(self.clientIDRef)
                type: object
                x-kubernetes-validations:
                - message: set either oidc or forward
                  rule: '!has(self.oidc) || !has(self.forward)'
                - message: an optional token cannot be combined with another authentication
                    method
                  rule: '!has(self.jwt) || !has(self.jwt.optional) || !self.jwt.optional
                    || !(has(self.oidc) || has(self.basic) || has(self.apiKey) ||
                    has(self.forward))'
              claims:
                description: |-
                  claims are conditions that the client's token or OIDC session must all meet. They are not checked for a request
                  that is allowed without a token or session.
                items:
                  description: Claim is a condition on a claim of a token. A request
                    that does not meet it gets 403.
                  properties:
                    anyOf:
                      description: |-
                        anyOf lists the matching values. The claim must equal one value, or be a list that contains one. The claims scope
                        and scp are split at spaces.
                      items:
                        maxLength: 256
                        minLength: 1
                        type: string
                      maxItems: 64
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    name:
                      description: |-
                        name is the name of the claim. A dot selects a nested claim, as in realm_access.roles. A name with a slash, such
                        as https://example.com/roles, is not split at dots. In other names, write \. for a literal dot.
                      maxLength: 256
                      minLength: 1
                      type: string
                  required:
                  - anyOf
                  - name
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              firewall:
                description: |-
                  firewall lets a web application firewall inspect the requests that pass the other checks. A request that its
                  rules refuse gets 403. All requests get 503 while the firewall does not answer.
                properties:
                  backendRef:
                    description: |-
                      backendRef is the server that runs `fleetgate firewall`. A server in another namespace needs a ReferenceGrant
                      from the kind AccessPolicy. In a global policy, it is a Service that every selected cluster must have.
                    properties:
                      group:
                        default: ""
                        description: |-
                          Group is the group of the referent. For example, "gateway.networking.k8s.io".
                          When unspecified or empty string, core API group is inferred.
                        maxLength: 253
                        pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        type: string
                      kind:
                        default: Service
                        description: |-
                          Kind is the Kubernetes resource kind of the referent. For example
                          "Service".

                          Defaults to "Service" when not specified.

                          ExternalName services can refer to CNAME DNS records that may live
                          outside of the cluster and as such are difficult to reason about in
                          terms of conformance. They also may not be safe to forward to (see
                          CVE-2021-25740 for more information). Implementations SHOULD NOT
                          support ExternalName Services.

                          Support: Core (Services with a type other than ExternalName)

                          Support: Implementation-specific (Services with type ExternalName)
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                        type: string
                      name:
                        description: Name is the name of the referent.
                        maxLength: 253
                        minLength: 1
                        type: string
                      namespace:
                        description: |-
                          Namespace is the namespace of the backend. When unspecified, the local
                          namespace is inferred.

                          Note that when a namespace different than the local namespace is specified,
                          a ReferenceGrant object is required in the referent namespace to allow that
                          namespace's owner to accept the reference. See the ReferenceGrant
                          documentation for details.

                          Support: Core
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                      port:
                        description: |-
                          Port specifies the destination port number to use for this resource.
                          Port is required when the referent is a Kubernetes Service. In this
                          case, the port number is the service port number, not the target port.
                          For other resources, destination port might be derived from the referent
                          resource or this field.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    required:
                    - name
                    type: object
                    x-kubernetes-validations:
                    - message: Must have port for Service reference
                      rule: '(size(self.group) == 0 && self.kind == ''Service'') ?
                        has(self.port) : true'
                  exemptions:
                    description: exemptions turn off rules of the firewall. They have
                      no effect on any other policy.
                    items:
                      description: FirewallExemption turns off some rules of a firewall,
                        for whole requests or for the parts that it names.
                      properties:
                        arguments:
                          description: |-
                            arguments names the exempt values of a query, a form or JSON, such as json.user.password. In all names, case is
                            ignored, and * stands for any text.
                          items:
                            maxLength: 128
                            minLength: 1
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        cookies:
                          description: cookies names the exempt cookies.
                          items:
                            maxLength: 128
                            minLength: 1
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        fromRules:
                          description: fromRules are the IDs of the rules that skip
                            the named arguments, cookies and headers. The default
                            is all rules.
                          items:
                            format: int32
                            maximum: 999999999
                            minimum: 1
                            type: integer
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        headers:
                          description: headers names the exempt headers.
                          items:
                            maxLength: 128
                            minLength: 1
                            type: string
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        route:
                          description: route limits the exemption to the requests
                            of one route. The default is all requests.
                          properties:
                            kind:
                              description: kind is HTTPRoute or GRPCRoute. The default
                                is HTTPRoute.
                              enum:
                              - HTTPRoute
                              - GRPCRoute
                              type: string
                            name:
                              description: name is the route's name.
                              maxLength: 253
                              minLength: 1
                              type: string
                            namespace:
                              description: namespace is the route's namespace. The
                                default is the policy's namespace.
                              maxLength: 63
                              minLength: 1
                              pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                              type: string
                          required:
                          - name
                          type: object
                        rules:
                          description: rules are the IDs of the rules that are off
                            for whole requests, as the access log shows them.
                          items:
                            format: int32
                            maximum: 999999999
                            minimum: 1
                            type: integer
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                      - message: set either rules, or arguments, cookies or headers
                          with optional fromRules
                        rule: 'has(self.rules) ? !has(self.fromRules) && !has(self.arguments)
                          && !has(self.cookies) && !has(self.headers) : has(self.arguments)
                          || has(self.cookies) || has(self.headers)'
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  largerBodies:
                    description: |-
                      largerBodies says what happens to a request whose body exceeds maxBody. With Refuse, it gets 413. With
                      CheckHeaders, its body passes uninspected. The default is Refuse.
                    enum:
                    - Refuse
                    - CheckHeaders
                    type: string
                  maxBody:
                    description: |-
                      maxBody is the size of the largest body that is inspected, at most 128Ki. With 0, only headers are inspected.
                      Binary bodies, such as those of gRPC and images, are neither inspected nor limited, unless they begin like JSON,
                      XML or a form. The default is 64Ki.
                    pattern: ^[0-9]{1,6}(Ki|k)?$
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be from 0 to 128Ki
                      rule: type(self) == string || self >= 0 && self <= 131072
                required:
                - backendRef
                type: object
              global:
                description: |-
                  global applies the policy to the Gateways of all member clusters, in addition to their own policies. The policy
                  must be in the home cluster, in the installation's namespace. After an invalid edit, the last valid version stays
                  in force.
                properties:
                  clusterSelector:
                    description: |-
                      clusterSelector selects member clusters by label. Each cluster has its name in the label fleetgate.io/cluster.
                      The default is all clusters.
                    properties:
                      matchExpressions:
                        description: matchExpressions is a list of label selector
                          requirements. The requirements are ANDed.
                        items:
                          description: |-
                            A label selector requirement is a selector that contains values, a key, and an operator that
                            relates the key and values.
                          properties:
                            key:
                              description: key is the label key that the selector
                                applies to.
                              type: string
                            operator:
                              description: |-
                                operator represents a key's relationship to a set of values.
                                Valid operators are In, NotIn, Exists and DoesNotExist.
                              type: string
                            values:
                              description: |-
                                values is an array of string values. If the operator is In or NotIn,
                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                the values array must be empty. This array is replaced during a strategic
                                merge patch.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - key
                          - operator
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: |-
                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                  emergency:
                    description: emergency sends each version of the policy to all
                      clusters at once, and does not count what it refuses.
                    type: boolean
                  gatewaySelector:
                    description: gatewaySelector selects Gateways by label. A Gateway's
                      owner can change its labels. The default is all Gateways.
                    properties:
                      matchExpressions:
                        description: matchExpressions is a list of label selector
                          requirements. The requirements are ANDed.
                        items:
                          description: |-
                            A label selector requirement is a selector that contains values, a key, and an operator that
                            relates the key and values.
                          properties:
                            key:
                              description: key is the label key that the selector
                                applies to.
                              type: string
                            operator:
                              description: |-
                                operator represents a key's relationship to a set of values.
                                Valid operators are In, NotIn, Exists and DoesNotExist.
                              type: string
                            values:
                              description: |-
                                values is an array of string values. If the operator is In or NotIn,
                                the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                the values array must be empty. This array is replaced during a strategic
                                merge patch.
                              items:
                                type: string
                              type: array
                              x-kubernetes-list-type: atomic
                          required:
                          - key
                          - operator
                          type: object
                        type: array
                        x-kubernetes-list-type: atomic
                      matchLabels:
                        additionalProperties:
                          type: string
                        description: |-
                          matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                          map is equivalent to an element of matchExpressions, whose key field is "key", the
                          operator is "In", and the values array contains only "value". The requirements are ANDed.
                        type: object
                    type: object
                    x-kubernetes-map-type: atomic
                  maxRefusedPercent:
                    description: |-
                      maxRefusedPercent takes a new version back if, at a Gateway, it refuses more than this share of the requests
                      that the previous version allowed. Only 100 allows a version that denies every request. The default is 10.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  soakSeconds:
                    description: |-
                      soakSeconds is how long a wave of clusters must run a new version before the next wave gets it. The default is
                      10.
                    format: int32
                    maximum: 3600
                    minimum: 0
                    type: integer
                  until:
                    description: until is the time at which the policy expires, such
                      as 2030-01-31T18:00:00Z. The default is no expiry.
                    format: date-time
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              mode:
                description: |-
                  mode is Enforce, or Report for shadow mode. In Report mode, the policy only counts and logs the requests that it
                  would deny. It changes no request, replaces no other policy, and does not fail closed if it is invalid. The
                  default is Enforce.
                enum:
                - Enforce
                - Report
                type: string
              public:
                description: public makes a policy that allows all requests. Use it
                  to exempt one listener or rule from a wider policy.
                type: boolean
              rateLimits:
                description: rateLimits limit how often clients may send requests.
                  A request that exceeds any limit gets 429.
                items:
                  description: RateLimit limits the number of requests in a period.
                  properties:
                    by:
                      description: |-
                        by is the key that identifies a client, so that each client has its own counter. The default is one counter for
                        all requests.
                      properties:
                        name:
                          description: name is the name of the header or claim. A
                            claim is written as in spec.claims.
                          maxLength: 256
                          minLength: 1
                          pattern: ^[A-Za-z0-9_.:/@#~+\\-]+$
                          type: string
                        type:
                          description: |-
                            type is Address for the client's IPv4 address or IPv6 /64 network, Header for a header of the request, or Claim
                            for a claim of the token that this policy has validated.
                          enum:
                          - Address
                          - Header
                          - Claim
                          type: string
                      required:
                      - type
                      type: object
                      x-kubernetes-validations:
                      - message: the types Header and Claim need a name, and Address
                          has none
                        rule: has(self.name) == (self.type != 'Address')
                      - message: the name of a header consists of letters, digits,
                          '-', '_' and '.'
                        rule: self.type != 'Header' || !has(self.name) || self.name.matches('^[A-Za-z0-9_.-]+$')
                    match:
                      description: match selects the requests that count towards the
                        limit. The default is all requests.
                      minProperties: 1
                      properties:
                        addresses:
                          description: addresses matches a client with any of these
                            IP addresses, or in any of these CIDR ranges.
                          items:
                            maxLength: 49
                            pattern: ^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$
                            type: string
                          maxItems: 256
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        claims:
                          description: |-
                            claims matches a request whose token or session meets all of these conditions. Only a token or session that this
                            policy has validated counts.
                          items:
                            description: Claim is a condition on a claim of a token.
                              A request that does not meet it gets 403.
                            properties:
                              anyOf:
                                description: |-
                                  anyOf lists the matching values. The claim must equal one value, or be a list that contains one. The claims scope
                                  and scp are split at spaces.
                                items:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                maxItems: 64
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              name:
                                description: |-
                                  name is the name of the claim. A dot selects a nested claim, as in realm_access.roles. A name with a slash, such
                                  as https://example.com/roles, is not split at dots. In other names, write \. for a literal dot.
                                maxLength: 256
                                minLength: 1
                                type: string
                            required:
                            - anyOf
                            - name
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        headers:
                          description: headers matches a request that meets all of
                            these conditions on headers.
                          items:
                            description: HeaderMatch is a condition on a header of
                              the request.
                            properties:
                              anyOf:
                                description: |-
                                  anyOf matches a header that equals any of these values. Without anyOf and contains, the header only has to be
                                  present.
                                items:
                                  maxLength: 256
                                  pattern: ^[!-~]([ -~]*[!-~])?$
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              contains:
                                description: |-
                                  contains matches a header whose value contains any of these strings. Deny rules and rate limits ignore case.
                                  Allow rules and skipAuthentication do not.
                                items:
                                  maxLength: 256
                                  pattern: ^[!-~]([ -~]*[!-~])?$
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              name:
                                description: name is the name of the header. It cannot
                                  be Host.
                                maxLength: 128
                                pattern: ^[A-Za-z0-9_.-]+$
                                type: string
                            required:
                            - name
                            type: object
                            x-kubernetes-validations:
                            - message: set either anyOf or contains
                              rule: '!has(self.anyOf) || !has(self.contains)'
                          maxItems: 8
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        methods:
                          description: methods matches a request with any of these
                            HTTP methods.
                          items:
                            maxLength: 32
                            pattern: ^[A-Z][A-Z_-]*$
                            type: string
                            x-kubernetes-validations:
                            - message: a method is written in upper case, like DELETE;
                                to match all, leave methods out
                              rule: self == self.upperAscii() && !self.contains('*')
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        paths:
                          description: paths matches a request whose path matches
                            any entry.
                          items:
                            description: PathMatch is either a prefix or a whole path.
                              Characters outside of ASCII, and spaces, are percent-encoded.
                            maxProperties: 1
                            minProperties: 1
                            properties:
                              exact:
                                description: exact matches one path, with any query.
                                maxLength: 256
                                pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                                type: string
                                x-kubernetes-validations:
                                - message: 'a path begins with a slash, and has no
                                    wildcard or query: for /admin and all below it,
                                    write prefix: /admin'
                                  rule: self.startsWith('/') && !self.contains('*')
                                    && !self.contains('?')
                              prefix:
                                description: 'prefix matches whole segments: /admin
                                  matches /admin and /admin/users, but not /administrator.'
                                maxLength: 256
                                pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                                type: string
                                x-kubernetes-validations:
                                - message: 'a path begins with a slash, and has no
                                    wildcard or query: for /admin and all below it,
                                    write prefix: /admin'
                                  rule: self.startsWith('/') && !self.contains('*')
                                    && !self.contains('?')
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                    per:
                      description: per is the period.
                      enum:
                      - Second
                      - Minute
                      - Hour
                      - Day
                      type: string
                    requests:
                      description: requests is the number of requests that are allowed
                        in each period. They may all arrive in one burst.
                      format: int32
                      maximum: 10000000
                      minimum: 1
                      type: integer
                    scope:
                      description: |-
                        scope says which Envoys share a counter. With Proxy, each Envoy counts on its own. With Global, the Envoys of all
                        clusters share one counter for policies with the same namespace and name. Global needs a rate limit service.
                        While that service is missing or does not answer, each Envoy counts on its own. The default is Proxy.
                      enum:
                      - Proxy
                      - Global
                      type: string
                  required:
                  - per
                  - requests
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              rules:
                description: |-
                  rules allow or deny requests after authentication. The first rule that matches decides. A request that matches no
                  rule gets 403.
                items:
                  description: AccessRule allows or denies some requests.
                  properties:
                    action:
                      description: action is Allow or Deny. A denied request gets
                        403.
                      enum:
                      - Allow
                      - Deny
                      type: string
                    match:
                      description: |-
                        match selects the requests to which the rule applies. A rule without match must be the last. The default is all
                        requests.
                      minProperties: 1
                      properties:
                        addresses:
                          description: addresses matches a client with any of these
                            IP addresses, or in any of these CIDR ranges.
                          items:
                            maxLength: 49
                            pattern: ^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$
                            type: string
                          maxItems: 256
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        claims:
                          description: |-
                            claims matches a request whose token or session meets all of these conditions. Only a token or session that this
                            policy has validated counts.
                          items:
                            description: Claim is a condition on a claim of a token.
                              A request that does not meet it gets 403.
                            properties:
                              anyOf:
                                description: |-
                                  anyOf lists the matching values. The claim must equal one value, or be a list that contains one. The claims scope
                                  and scp are split at spaces.
                                items:
                                  maxLength: 256
                                  minLength: 1
                                  type: string
                                maxItems: 64
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              name:
                                description: |-
                                  name is the name of the claim. A dot selects a nested claim, as in realm_access.roles. A name with a slash, such
                                  as https://example.com/roles, is not split at dots. In other names, write \. for a literal dot.
                                maxLength: 256
                                minLength: 1
                                type: string
                            required:
                            - anyOf
                            - name
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        headers:
                          description: headers matches a request that meets all of
                            these conditions on headers.
                          items:
                            description: HeaderMatch is a condition on a header of
                              the request.
                            properties:
                              anyOf:
                                description: |-
                                  anyOf matches a header that equals any of these values. Without anyOf and contains, the header only has to be
                                  present.
                                items:
                                  maxLength: 256
                                  pattern: ^[!-~]([ -~]*[!-~])?$
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              contains:
                                description: |-
                                  contains matches a header whose value contains any of these strings. Deny rules and rate limits ignore case.
                                  Allow rules and skipAuthentication do not.
                                items:
                                  maxLength: 256
                                  pattern: ^[!-~]([ -~]*[!-~])?$
                                  type: string
                                maxItems: 16
                                minItems: 1
                                type: array
                                x-kubernetes-list-type: atomic
                              name:
                                description: name is the name of the header. It cannot
                                  be Host.
                                maxLength: 128
                                pattern: ^[A-Za-z0-9_.-]+$
                                type: string
                            required:
                            - name
                            type: object
                            x-kubernetes-validations:
                            - message: set either anyOf or contains
                              rule: '!has(self.anyOf) || !has(self.contains)'
                          maxItems: 8
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        methods:
                          description: methods matches a request with any of these
                            HTTP methods.
                          items:
                            maxLength: 32
                            pattern: ^[A-Z][A-Z_-]*$
                            type: string
                            x-kubernetes-validations:
                            - message: a method is written in upper case, like DELETE;
                                to match all, leave methods out
                              rule: self == self.upperAscii() && !self.contains('*')
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        paths:
                          description: paths matches a request whose path matches
                            any entry.
                          items:
                            description: PathMatch is either a prefix or a whole path.
                              Characters outside of ASCII, and spaces, are percent-encoded.
                            maxProperties: 1
                            minProperties: 1
                            properties:
                              exact:
                                description: exact matches one path, with any query.
                                maxLength: 256
                                pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                                type: string
                                x-kubernetes-validations:
                                - message: 'a path begins with a slash, and has no
                                    wildcard or query: for /admin and all below it,
                                    write prefix: /admin'
                                  rule: self.startsWith('/') && !self.contains('*')
                                    && !self.contains('?')
                              prefix:
                                description: 'prefix matches whole segments: /admin
                                  matches /admin and /admin/users, but not /administrator.'
                                maxLength: 256
                                pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                                type: string
                                x-kubernetes-validations:
                                - message: 'a path begins with a slash, and has no
                                    wildcard or query: for /admin and all below it,
                                    write prefix: /admin'
                                  rule: self.startsWith('/') && !self.contains('*')
                                    && !self.contains('?')
                            type: object
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                  required:
                  - action
                  type: object
                maxItems: 32
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: 'a rule without a match takes all requests, so the rules
                    after it are never reached: put it last'
                  rule: 'size(self) == 0 || self.filter(r, !has(r.match)).size() ==
                    (has(self[size(self) - 1].match) ? 0 : 1)'
              satisfy:
                description: |-
                  satisfy says whether a client must pass All checks of its address and credentials, or Any one. With Any, a client
                  needs an address in addresses.allow, or valid credentials for one authentication method. All other fields still
                  apply. The default is All.
                enum:
                - All
                - Any
                type: string
              skipAuthentication:
                description: |-
                  skipAuthentication selects requests that need no credentials, such as CORS preflights. Their credentials reach
                  the backend unchecked, except for a valid password or API key that is not forwarded. All
                  other fields except claims still apply.
                items:
                  description: |-
                    RequestMatch selects the requests that meet all of its fields. In a Deny rule or a rate limit, it also selects other
                    spellings of a request, such as a path in upper case.
                  minProperties: 1
                  properties:
                    addresses:
                      description: addresses matches a client with any of these IP
                        addresses, or in any of these CIDR ranges.
                      items:
                        maxLength: 49
                        pattern: ^(((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(/(3[0-2]|[12]?[0-9]))?|[0-9a-fA-F]*:[0-9a-fA-F:]+(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$
                        type: string
                      maxItems: 256
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    claims:
                      description: |-
                        claims matches a request whose token or session meets all of these conditions. Only a token or session that this
                        policy has validated counts.
                      items:
                        description: Claim is a condition on a claim of a token. A
                          request that does not meet it gets 403.
                        properties:
                          anyOf:
                            description: |-
                              anyOf lists the matching values. The claim must equal one value, or be a list that contains one. The claims scope
                              and scp are split at spaces.
                            items:
                              maxLength: 256
                              minLength: 1
                              type: string
                            maxItems: 64
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                          name:
                            description: |-
                              name is the name of the claim. A dot selects a nested claim, as in realm_access.roles. A name with a slash, such
                              as https://example.com/roles, is not split at dots. In other names, write \. for a literal dot.
                            maxLength: 256
                            minLength: 1
                            type: string
                        required:
                        - anyOf
                        - name
                        type: object
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    headers:
                      description: headers matches a request that meets all of these
                        conditions on headers.
                      items:
                        description: HeaderMatch is a condition on a header of the
                          request.
                        properties:
                          anyOf:
                            description: |-
                              anyOf matches a header that equals any of these values. Without anyOf and contains, the header only has to be
                              present.
                            items:
                              maxLength: 256
                              pattern: ^[!-~]([ -~]*[!-~])?$
                              type: string
                            maxItems: 16
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                          contains:
                            description: |-
                              contains matches a header whose value contains any of these strings. Deny rules and rate limits ignore case.
                              Allow rules and skipAuthentication do not.
                            items:
                              maxLength: 256
                              pattern: ^[!-~]([ -~]*[!-~])?$
                              type: string
                            maxItems: 16
                            minItems: 1
                            type: array
                            x-kubernetes-list-type: atomic
                          name:
                            description: name is the name of the header. It cannot
                              be Host.
                            maxLength: 128
                            pattern: ^[A-Za-z0-9_.-]+$
                            type: string
                        required:
                        - name
                        type: object
                        x-kubernetes-validations:
                        - message: set either anyOf or contains
                          rule: '!has(self.anyOf) || !has(self.contains)'
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    methods:
                      description: methods matches a request with any of these HTTP
                        methods.
                      items:
                        maxLength: 32
                        pattern: ^[A-Z][A-Z_-]*$
                        type: string
                        x-kubernetes-validations:
                        - message: a method is written in upper case, like DELETE;
                            to match all, leave methods out
                          rule: self == self.upperAscii() && !self.contains('*')
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    paths:
                      description: paths matches a request whose path matches any
                        entry.
                      items:
                        description: PathMatch is either a prefix or a whole path.
                          Characters outside of ASCII, and spaces, are percent-encoded.
                        maxProperties: 1
                        minProperties: 1
                        properties:
                          exact:
                            description: exact matches one path, with any query.
                            maxLength: 256
                            pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                            type: string
                            x-kubernetes-validations:
                            - message: 'a path begins with a slash, and has no wildcard
                                or query: for /admin and all below it, write prefix:
                                /admin'
                              rule: self.startsWith('/') && !self.contains('*') &&
                                !self.contains('?')
                          prefix:
                            description: 'prefix matches whole segments: /admin matches
                              /admin and /admin/users, but not /administrator.'
                            maxLength: 256
                            pattern: ^/([-A-Za-z0-9/._~!$&'()+,=:@]|%20|%[89A-F][0-9A-F])*$
                            type: string
                            x-kubernetes-validations:
                            - message: 'a path begins with a slash, and has no wildcard
                                or query: for /admin and all below it, write prefix:
                                /admin'
                              rule: self.startsWith('/') && !self.contains('*') &&
                                !self.contains('?')
                        type: object
                      maxItems: 16
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: a request without authentication has no claims
                  rule: self.all(m, !has(m.claims))
              targetRefs:
                description: |-
                  targetRefs are Gateways, ListenerSets and routes in the policy's namespace. With sectionName, the policy applies
                  to one listener or named rule, where it replaces the policy of the whole object. A route rule can instead name
                  the policy in an ExtensionRef filter. That rule answers 500 while the policy is missing.
                items:
                  description: |-
                    LocalPolicyTargetReferenceWithSectionName identifies an API object to apply a
                    direct policy to. This should be used as part of Policy resources that can
                    target single resources. For more information on how this policy attachment
                    mode works, and a sample Policy resource, refer to the policy attachment
                    documentation for Gateway API.

                    Note: This should only be used for direct policy attachment when references
                    to SectionName are actually needed. In all other cases,
                    LocalPolicyTargetReference should be used.
                  properties:
                    group:
                      description: Group is the group of the target resource.
                      maxLength: 253
                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    kind:
                      description: Kind is kind of the target resource.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                      type: string
                    name:
                      description: Name is the name of the target resource.
                      maxLength: 253
                      minLength: 1
                      type: string
                    sectionName:
                      description: |-
                        SectionName is the name of a section within the target resource. When
                        unspecified, this targetRef targets the entire resource. In the following
                        resources, SectionName is interpreted as the following:

                        * Gateway: Listener name
                        * ListenerSet: Listener name
                        * HTTPRoute: HTTPRouteRule name
                        * Service: Port name

                        If a SectionName is specified, but does not exist on the targeted object,
                        the Policy must fail to attach, and the policy implementation should record
                        a `ResolvedRefs` or similar Condition in the Policy's status.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required:
                  - group
                  - kind
                  - name
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: a target is a Gateway, a ListenerSet or a route, of the
                    group gateway.networking.k8s.io
                  rule: self.all(t, t.group == 'gateway.networking.k8s.io' && t.kind
                    in ['Gateway', 'ListenerSet', 'HTTPRoute', 'GRPCRoute', 'TLSRoute',
                    'TCPRoute', 'UDPRoute'])
            type: object
            x-kubernetes-validations:
            - message: claims need authentication.jwt or authentication.oidc
              rule: '!has(self.claims) || has(self.authentication) && (has(self.authentication.jwt)
                || has(self.authentication.oidc))'
            - message: a rate limit by Claim needs authentication.jwt or authentication.oidc
              rule: '!has(self.rateLimits) || self.rateLimits.all(l, !has(l.by) ||
                l.by.type != ''Claim'') || has(self.authentication) && (has(self.authentication.jwt)
                || has(self.authentication.oidc))'
            - message: 'set addresses, authentication, rules, rateLimits or firewall;
                or, to admit everybody, only public: true'
              rule: (has(self.public) && self.public) != (has(self.addresses) || has(self.authentication)
                || has(self.rules) || has(self.firewall) || has(self.rateLimits) &&
                size(self.rateLimits) > 0)
            - message: a match with claims needs authentication.jwt or authentication.oidc
              rule: (!has(self.rules) || self.rules.all(r, !has(r.match) || !has(r.match.claims)))
                && (!has(self.rateLimits) || self.rateLimits.all(l, !has(l.match)
                || !has(l.match.claims))) || has(self.authentication) && (has(self.authentication.jwt)
                || has(self.authentication.oidc))
            - message: 'satisfy: Any and skipAuthentication need authentication'
              rule: has(self.authentication) || !has(self.skipAuthentication) && (!has(self.satisfy)
                || self.satisfy != 'Any')
            - message: 'several authentication methods need satisfy: Any'
              rule: '!has(self.authentication) || has(self.satisfy) && self.satisfy
                == ''Any'' || [has(self.authentication.jwt), has(self.authentication.oidc),
                has(self.authentication.basic), has(self.authentication.apiKey), has(self.authentication.forward)].filter(x,
                x).size() <= 1'
            - message: public, oidc and forward have no mode Report
              rule: '!has(self.mode) || self.mode != ''Report'' || !(has(self.public)
                && self.public) && (!has(self.authentication) || !has(self.authentication.oidc)
                && !has(self.authentication.forward))'
            - message: 'a global policy has only addresses, rules, rateLimits and
                firewall: remove targetRefs, authentication and public'
              rule: '!has(self.global) || !has(self.targetRefs) && !has(self.authentication)
                && !(has(self.public) && self.public)'
            - message: 'the rules of a global policy must say what happens to all
                other requests: end them with {action: Allow} or {action: Deny}'
              rule: '!has(self.global) || !has(self.rules) || self.rules.exists(r,
                !has(r.match))'
          status:
            description: |-
              PolicyStatus defines the common attributes that all Policies should include within
              their status.
            properties:
              ancestors:
                description: |-
                  Ancestors is a list of ancestor resources (usually Gateways) that are
                  associated with the policy, and the status of the policy with respect to
                  each ancestor. When this policy attaches to a parent, the controller that
                  manages the parent and the ancestors MUST add an entry to this list when
                  the controller first sees the policy and SHOULD update the entry as
                  appropriate when the relevant ancestor is modified.

                  Note that choosing the relevant ancestor is left to the Policy designers;
                  an important part of Policy design is designing the right object level at
                  which to namespace this status.

                  Note also that implementations MUST ONLY populate ancestor status for
                  the Ancestor resources they are responsible for. Implementations MUST
                  use the ControllerName field to uniquely identify the entries in this list
                  that they are responsible for.

                  Note that to achieve this, the list of PolicyAncestorStatus structs
                  MUST be treated as a map with a composite key, made up of the AncestorRef
                  and ControllerName fields combined.

                  A maximum of 16 ancestors will be represented in this list. An empty list
                  means the Policy is not relevant for any ancestors.

                  If this slice is full, implementations MUST NOT add further entries.
                  Instead they MUST consider the policy unimplementable and signal that
                  on any related resources such as the ancestor that would be referenced
                  here. For example, if this list was full on BackendTLSPolicy, no
                  additional Gateways would be able to reference the Service targeted by
                  the BackendTLSPolicy.
                items:
                  description: |-
                    PolicyAncestorStatus describes the status of a route with respect to an
                    associated Ancestor.

                    Ancestors refer to objects that are either the Target of a policy or above it
                    in terms of object hierarchy. For example, if a policy targets a Service, the
                    Policy's Ancestors are, in order, the Service, the HTTPRoute, the Gateway, and
                    the GatewayClass. Almost always, in this hierarchy, the Gateway will be the most
                    useful object to place Policy status on, so we recommend that implementations
                    SHOULD use Gateway as the PolicyAncestorStatus object unless the designers
                    have a _very_ good reason otherwise.

                    In the context of policy attachment, the Ancestor is used to distinguish which
                    resource results in a distinct application of this policy. For example, if a policy
                    targets a Service, it may have a distinct result per attached Gateway.

                    Policies targeting the same resource may have different effects depending on the
                    ancestors of those resources. For example, different Gateways targeting the same
                    Service may have different capabilities, especially if they have different underlying
                    implementations.

                    For example, in BackendTLSPolicy, the Policy attaches to a Service that is
                    used as a backend in a HTTPRoute that is itself attached to a Gateway.
                    In this case, the relevant object for status is the Gateway, and that is the
                    ancestor object referred to in this status.

                    Note that a parent is also an ancestor, so for objects where the parent is the
                    relevant object for status, this struct SHOULD still be used.

                    This struct is intended to be used in a slice that's effectively a map,
                    with a composite key made up of the AncestorRef and the ControllerName.
                  properties:
                    ancestorRef:
                      description: |-
                        AncestorRef corresponds with a ParentRef in the spec that this
                        PolicyAncestorStatus struct describes the status of.
                      properties:
                        group:
                          default: gateway.networking.k8s.io
                          description: |-
                            Group is the group of the referent.
                            When unspecified, "gateway.networking.k8s.io" is inferred.
                            To set the core API group (such as for a "Service" kind referent),
                            Group must be explicitly set to "" (empty string).

                            Support: Core
                          maxLength: 253
                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        kind:
                          default: Gateway
                          description: |-
                            Kind is kind of the referent.

                            There are two kinds of parent resources with "Core" support:

                            * Gateway (Gateway conformance profile)
                            * Service (Mesh conformance profile, ClusterIP Services only)

                            Support for other resources is Implementation-Specific.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                          type: string
                        name:
                          description: |-
                            Name is the name of the referent.

                            Support: Core
                          maxLength: 253
                          minLength: 1
                          type: string
                        namespace:
                          description: |-
                            Namespace is the namespace of the referent. When unspecified, this refers
                            to the local namespace of the Route.

                            Note that there are specific rules for ParentRefs which cross namespace
                            boundaries. Cross-namespace references are only valid if they are explicitly
                            allowed by something in the namespace they are referring to. For example:
                            Gateway has the AllowedRoutes field, and ReferenceGrant provides a
                            generic way to enable any other kind of cross-namespace reference.

                            <gateway:experimental:description>
                            ParentRefs from a Route to a Service in the same namespace are "producer"
                            routes, which apply default routing rules to inbound connections from
                            any namespace to the Service.

                            ParentRefs from a Route to a Service in a different namespace are
                            "consumer" routes, and these routing rules are only applied to outbound
                            connections originating from the same namespace as the Route, for which
                            the intended destination of the connections are a Service targeted as a
                            ParentRef of the Route.
                            </gateway:experimental:description>

                            Support: Core
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        port:
                          description: |-
                            Port is the network port this Route targets. It can be interpreted
                            differently based on the type of parent resource.

                            When the parent resource is a Gateway, this targets all listeners
                            listening on the specified port that also support this kind of Route(and
                            select this Route). It's not recommended to set `Port` unless the
                            networking behaviors specified in a Route must apply to a specific port
                            as opposed to a listener(s) whose port(s) may be changed. When both Port
                            and SectionName are specified, the name and port of the selected listener
                            must match both specified values.

                            <gateway:experimental:description>
                            When the parent resource is a Service, this targets a specific port in the
                            Service spec. When both Port (experimental) and SectionName are specified,
                            the name and port of the selected port must match both specified values.
                            </gateway:experimental:description>

                            Implementations MAY choose to support other parent resources.
                            Implementations supporting other types of parent resources MUST clearly
                            document how/if Port is interpreted.

                            For the purpose of status, an attachment is considered successful as
                            long as the parent resource accepts it partially. For example, Gateway
                            listeners can restrict which Routes can attach to them by Route kind,
                            namespace, or hostname. If 1 of 2 Gateway listeners accept attachment
                            from the referencing Route, the Route MUST be considered successfully
                            attached. If no Gateway listeners accept attachment from this Route,
                            the Route MUST be considered detached from the Gateway.

                            Support: Extended
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        sectionName:
                          description: |-
                            SectionName is the name of a section within the target resource. In the
                            following resources, SectionName is interpreted as the following:

                            * Gateway: Listener name. When both Port (experimental) and SectionName
                            are specified, the name and port of the selected listener must match
                            both specified values.
                            * Service: Port name. When both Port (experimental) and SectionName
                            are specified, the name and port of the selected listener must match
                            both specified values.

                            Implementations MAY choose to support attaching Routes to other resources.
                            If that is the case, they MUST clearly document how SectionName is
                            interpreted.

                            When unspecified (empty string), this will reference the entire resource.
                            For the purpose of status, an attachment is considered successful if at
                            least one section in the parent resource accepts it. For example, Gateway
                            listeners can restrict which Routes can attach to them by Route kind,
                            namespace, or hostname. If 1 of 2 Gateway listeners accept attachment from
                            the referencing Route, the Route MUST be considered successfully
                            attached. If no Gateway listeners accept attachment from this Route, the
                            Route MUST be considered detached from the Gateway.

                            Support: Core
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                      required:
                      - name
                      type: object
                    conditions:
                      description: |-
                        Conditions describes the status of the Policy with respect to the given Ancestor.

                        <gateway:util:excludeFromCRD>

                        Notes for implementors:

                        Conditions are a listType `map`, which means that they function like a
                        map with a key of the `type` field _in the k8s apiserver_.

                        This means that implementations must obey some rules when updating this
                        section.

                        * Implementations MUST perform a read-modify-write cycle on this field
                          before modifying it. That is, when modifying this field, implementations
                          must be confident they have fetched the most recent version of this field,
                          and ensure that changes they make are on that recent version.
                        * Implementations MUST NOT remove or reorder Conditions that they are not
                          directly responsible for. For example, if an implementation sees a Condition
                          with type `special.io/SomeField`, it MUST NOT remove, change or update that
                          Condition.
                        * Implementations MUST always _merge_ changes into Conditions of the same Type,
                          rather than creating more than one Condition of the same Type.
                        * Implementations MUST always update the `observedGeneration` field of the
                          Condition to the `metadata.generation` of the Gateway at the time of update creation.
                        * If the `observedGeneration` of a Condition is _greater than_ the value the
                          implementation knows about, then it MUST NOT perform the update on that Condition,
                          but must wait for a future reconciliation and status update. (The assumption is that
                          the implementation's copy of the object is stale and an update will be re-triggered
                          if relevant.)

                        </gateway:util:excludeFromCRD>
                      items:
                        description: Condition contains details for one aspect of
                          the current state of this API Resource.
                        properties:
                          lastTransitionTime:
                            description: |-
                              lastTransitionTime is the last time the condition transitioned from one status to another.
                              This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                            format: date-time
                            type: string
                          message:
                            description: |-
                              message is a human readable message indicating details about the transition.
                              This may be an empty string.
                            maxLength: 32768
                            type: string
                          observedGeneration:
                            description: |-
                              observedGeneration represents the .metadata.generation that the condition was set based upon.
                              For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                              with respect to the current state of the instance.
                            format: int64
                            minimum: 0
                            type: integer
                          reason:
                            description: |-
                              reason contains a programmatic identifier indicating the reason for the condition's last transition.
                              Producers of specific condition types may define expected values and meanings for this field,
                              and whether the values are considered a guaranteed API.
                              The value should be a CamelCase string.
                              This field may not be empty.
                            maxLength: 1024
                            minLength: 1
                            pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                            type: string
                          status:
                            description: status of the condition, one of True, False,
                              Unknown.
                            enum:
                            - "True"
                            - "False"
                            - Unknown
                            type: string
                          type:
                            description: type of condition in CamelCase or in foo.example.com/CamelCase.
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required:
                        - lastTransitionTime
                        - message
                        - reason
                        - status
                        - type
                        type: object
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys:
                      - type
                      x-kubernetes-list-type: map
                    controllerName:
                      description: |-
                        ControllerName is a domain/path string that indicates the name of the
                        controller that wrote this status. This corresponds with the
                        controllerName field on GatewayClass.

                        Example: "example.net/gateway-controller".

                        The format of this field is DOMAIN "/" PATH, where DOMAIN and PATH are
                        valid Kubernetes names
                        (https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names).

                        Controllers MUST populate this field when writing status. Controllers should ensure that
                        entries to status populated with their ControllerName are cleaned up when they are no
                        longer necessary.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                  required:
                  - ancestorRef
                  - conditions
                  - controllerName
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
            required:
            - ancestors
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: envoyfleets.fleetgate.io
spec:
  group: fleetgate.io
  names:
    categories:
    - gateway-api
    kind: EnvoyFleet
    listKind: EnvoyFleetList
    plural: envoyfleets
    shortNames:
    - ef
    singular: envoyfleet
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.kind
      name: Kind
      type: string
    - jsonPath: .spec.replicas
      name: Replicas
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          EnvoyFleet configures how the Envoys of a Gateway run. A GatewayClass refers to one in spec.parametersRef, and a
          Gateway to one of its own namespace in spec.infrastructure.parametersRef. If both exist, each field of the spec is
          taken as a whole from the Gateway's EnvoyFleet if it is set there, otherwise from the GatewayClass's; replicas,
          autoscaling and kind DaemonSet count as one field. The fields image, service, pod, placement, scopedRoutes and
          allowed can only be set in the EnvoyFleet of a GatewayClass.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            properties:
              accessLog:
                description: |-
                  accessLog configures the access log of all HTTP listeners. The default is the setting --access-log, which is off
                  on Kubernetes.
                properties:
                  collector:
                    description: collector is host:port of an OTLP/gRPC collector.
                      It is required for type OTLP.
                    pattern: ^.+:[0-9]+$
                    type: string
                  fields:
                    additionalProperties:
                      type: string
                    description: |-
                      fields maps the names of a JSON log's fields, or of an OTLP log's attributes, to Envoy's command operators. By
                      default, Fleetgate's own fields are used.
                    type: object
                  format:
                    description: format is the line of a Text log, with Envoy's command
                      operators. The default is Fleetgate's own format.
                    minLength: 1
                    type: string
                  type:
                    description: type is Text, JSON, OTLP or Off. Text and JSON logs
                      are written to standard output.
                    enum:
                    - Text
                    - JSON
                    - OTLP
                    - "Off"
                    type: string
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: collector is required for type OTLP, and cannot be set
                    for other types
                  rule: (self.type == 'OTLP') == has(self.collector)
                - message: format can only be set for type Text
                  rule: '!has(self.format) || self.type == ''Text'''
                - message: fields can only be set for types JSON and OTLP
                  rule: '!has(self.fields) || self.type == ''JSON'' || self.type ==
                    ''OTLP'''
              admin:
                description: |-
                  admin opens Envoy's admin interface on 127.0.0.1:19000 of the pod, for kubectl port-forward: On or Off (the
                  default).
                enum:
                - "On"
                - "Off"
                type: string
              allowed:
                description: allowed lists what Gateways of the GatewayClass may request
                  in their own spec.
                properties:
                  addresses:
                    description: |-
                      addresses are the CIDRs that addresses in spec.addresses of a Gateway must be in. By default, no address is
                      allowed.
                    items:
                      type: string
                    type: array
                  annotations:
                    description: |-
                      annotations are the keys with a prefix that spec.infrastructure.annotations of a Gateway may have:
                      example.com/key, or example.com/* for all keys with that prefix. Keys without a prefix are always allowed,
                      because no controller may read them.
                    items:
                      pattern: ^[^/]+/[^/]+$
                      type: string
                    type: array
                  labels:
                    description: |-
                      labels are the keys that spec.infrastructure.labels of a Gateway may have: key, example.com/key, or example.com/*
                      for all keys with that prefix. The pods of the Gateway get these labels too, so Services and NetworkPolicies of
                      its namespace that select by one of them may select its pods. By default, all keys are allowed except those by
                      which applications are usually selected (app, app.kubernetes.io/*, ...). A list replaces that default, unless it
                      has the entry "*", which stands for the keys that the default allows.
                    items:
                      pattern: ^([^/*]+/)?[^/]+$
                      type: string
                    type: array
                  namespaces:
                    description: |-
                      namespaces are the namespaces whose Gateways get service.nodePorts, pod.hostPorts and pod.serviceAccountName.
                      Other Gateways of the class run without these fields, and are not accepted. Once any class of a cluster sets this
                      field, only the namespaces that some class lists can have default Gateways. The default is the namespace of this
                      EnvoyFleet, and no restriction of default Gateways.
                    items:
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    minItems: 1
                    type: array
                type: object
              allowedHostnames:
                description: |-
                  allowedHostnames says which hostnames the routes and ListenerSets of each namespace may use. A namespace that it
                  does not cover may use none, and the Gateway's own namespace may use all. The default is no restriction.
                properties:
                  byNamespace:
                    additionalProperties:
                      description: HostnamePatterns is a list of hostnames and wildcards.
                      items:
                        maxLength: 253
                        pattern: ^(\*|(\*\.)?([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\})(\.([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\}))*)$
                        type: string
                      maxItems: 256
                      type: array
                    description: |-
                      byNamespace maps the name of a namespace to its hostnames. "*.example.com" stands for all names below
                      example.com, and "*" for any name.
                    type: object
                  bySelector:
                    description: bySelector gives hostnames to all namespaces with
                      certain labels.
                    items:
                      description: SelectedHostnames gives hostnames to the namespaces
                        that a selector selects.
                      properties:
                        hostnames:
                          description: |-
                            hostnames are written as in byNamespace. The label {namespace} stands for the name of the namespace, as in
                            "*.{namespace}.example.com".
                          items:
                            maxLength: 253
                            pattern: ^(\*|(\*\.)?([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\})(\.([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\}))*)$
                            type: string
                          maxItems: 256
                          type: array
                        selector:
                          description: selector selects namespaces by label. {} selects
                            all.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      required:
                      - hostnames
                      - selector
                      type: object
                    maxItems: 32
                    type: array
                type: object
              autoscaling:
                description: autoscaling leaves the number of replicas to a HorizontalPodAutoscaler.
                  It cannot be combined with replicas.
                properties:
                  maxReplicas:
                    description: maxReplicas is the maximum number of replicas.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  minReplicas:
                    description: minReplicas is the minimum number of replicas. The
                      default is 2.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  targetCPUUtilization:
                    description: targetCPUUtilization is the target for the average
                      CPU usage, in percent of the requested CPU. The default is 70.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                required:
                - maxReplicas
                type: object
                x-kubernetes-validations:
                - message: minReplicas must not exceed maxReplicas
                  rule: '!has(self.minReplicas) || self.minReplicas <= self.maxReplicas'
              clientIPDetection:
                description: |-
                  clientIPDetection lists the trusted proxies in front of the Envoys, such as a load balancer. The client's address
                  is taken from their X-Forwarded-For or another header, and their other X-Forwarded headers are kept. By default
                  no proxy is trusted, and these headers are removed from all requests. After a change, existing connections are
                  closed once their drain time is over.
                properties:
                  header:
                    description: header takes the client's address from another header,
                      and begins a new X-Forwarded-For with that address.
                    properties:
                      name:
                        description: |-
                          name is the name of the header, such as CF-Connecting-IP. If it does not hold exactly one address, the client is
                          unknown, and has the address 0.0.0.0.
                        pattern: ^[-A-Za-z0-9]{1,64}$
                        type: string
                      trustedCIDRs:
                        description: trustedCIDRs are the addresses of the proxies.
                          The header is removed from the requests of other addresses.
                        items:
                          pattern: ^[0-9a-fA-F.:]+/[0-9]{1,3}$
                          type: string
                        maxItems: 256
                        minItems: 1
                        type: array
                    required:
                    - name
                    - trustedCIDRs
                    type: object
                  trust:
                    description: |-
                      trust says what is taken from the proxies: AllHeaders (the default), or only the client's Address. With Address,
                      their other X-Forwarded headers, Forwarded and X-Real-IP are removed like those of a client.
                    enum:
                    - AllHeaders
                    - Address
                    type: string
                  xForwardedFor:
                    description: |-
                      xForwardedFor configures which entries of the X-Forwarded-For header are trusted. Exactly one of its fields must
                      be set.
                    properties:
                      numTrustedHops:
                        description: |-
                          numTrustedHops is the number of proxies that every request passes, each of which appends to the header. A client
                          that can reach an Envoy directly can claim any address, so prefer trustedCIDRs.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      trustedCIDRs:
                        description: |-
                          trustedCIDRs are the addresses of the proxies, such as 10.0.0.0/8. The client is the last address in the header
                          that is not one of them. Headers from other addresses are not trusted.
                        items:
                          pattern: ^[0-9a-fA-F.:]+/[0-9]{1,3}$
                          type: string
                        maxItems: 256
                        minItems: 1
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of numTrustedHops and trustedCIDRs
                      rule: has(self.numTrustedHops) != has(self.trustedCIDRs)
                type: object
                x-kubernetes-validations:
                - message: set exactly one of xForwardedFor and header
                  rule: has(self.xForwardedFor) != has(self.header)
              clientTimeouts:
                description: |-
                  clientTimeouts limit how long the clients of HTTP and HTTPS listeners may take; 0s means no limit. After a
                  change, existing connections are closed once their drain time is over.
                properties:
                  idle:
                    description: |-
                      idle is how long a connection without requests stays open. It must exceed the idle timeout of a load balancer
                      that reuses connections. The default is 15m.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  maxConnectionAge:
                    description: |-
                      maxConnectionAge is the age of a connection at which Envoy asks the client to reconnect. Requests in progress
                      continue. The default is no limit.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  request:
                    description: |-
                      request is the time in which a client must send a whole request, unless the response begins first. The default is
                      no limit.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  requestHeaders:
                    description: requestHeaders is the time from the first byte of
                      a request to the end of its headers. The default is 30s.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  streamIdle:
                    description: |-
                      streamIdle ends a request that is idle in both directions for this long, unless its route has its own idle
                      timeout. The default is 5m.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                type: object
              concurrency:
                description: |-
                  concurrency is the number of Envoy's worker threads. The default is the CPU limit, else the CPU request, in whole
                  CPUs and at least 1; it is 2 if neither is set.
                format: int32
                maximum: 1024
                minimum: 1
                type: integer
              connectionLimit:
                description: |-
                  connectionLimit is the maximum number of client connections of one Envoy. The default is 50000. Connections above
                  the limit are closed.
                format: int32
                maximum: 2147483647
                minimum: 1
                type: integer
              drain:
                description: drain configures how an Envoy shuts down.
                properties:
                  delay:
                    description: |-
                      delay is how long an Envoy that shuts down keeps serving while it is not ready, so that load balancers can remove
                      it. The default is 30s with a Service of type LoadBalancer, and otherwise 5s.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  timeout:
                    description: timeout is the maximum time for which the listeners
                      drain after that. The default is 30s.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                type: object
              forwardClientCertificate:
                description: |-
                  forwardClientCertificate sends backends the header X-Forwarded-Client-Cert if the client's certificate passed the
                  validation in tls.frontend of the Gateway. A client's own header is always removed. After a change, existing
                  connections are closed once their drain time is over.
                properties:
                  details:
                    description: |-
                      details lists what the header contains in addition to the certificate's SHA-256 hash. Subject, URI and DNS add
                      the certificate's names. Cert adds the whole certificate, and Chain adds the chain that the client sent. The
                      default is only the hash.
                    items:
                      enum:
                      - Subject
                      - URI
                      - DNS
                      - Cert
                      - Chain
                      type: string
                    maxItems: 5
                    type: array
                    x-kubernetes-list-type: set
                type: object
              headers:
                description: |-
                  headers configures which headers of requests are removed, kept and added. After a change, existing connections
                  are closed once their drain time is over.
                properties:
                  answerExpect:
                    description: |-
                      answerExpect makes Envoy answer Expect: 100-continue at once, so that no client waits where a firewall, a picker
                      or a processor needs the body first. Clients then get no 103, and upload their body before a refusal.
                    type: boolean
                  keepRequestID:
                    description: keepRequestID passes the X-Request-ID of a client
                      on instead of replacing it. A request without one gets one.
                    type: boolean
                  setForwarded:
                    description: |-
                      setForwarded sends backends X-Real-IP, X-Forwarded-Host, X-Forwarded-Port, X-Forwarded-Scheme and X-Scheme, and
                      behind trusted proxies X-Original-Forwarded-For and X-Original-Forwarded-Host. Those of a client are removed.
                    type: boolean
                  withUnderscoresAction:
                    description: |-
                      withUnderscoresAction applies to headers such as x_user: DropHeader (the default), RejectRequest or Allow. Many
                      backends (CGI, WSGI, PHP) treat x_user and X-User as the same header. With Allow, a client can therefore set
                      headers that only a filter, such as ExternalAuth, should set.
                    enum:
                    - DropHeader
                    - RejectRequest
                    - Allow
                    type: string
                type: object
              holdFailingEdits:
                description: |-
                  holdFailingEdits keeps serving a route as it was if an edit is known to make requests fail, until the edit would
                  work: On or Off (the default).
                enum:
                - "On"
                - "Off"
                type: string
              http3:
                description: |-
                  http3 serves each HTTPS port over QUIC too, on the UDP port with the same number, and tells clients so with the
                  header Alt-Svc. The condition fleetgate.io/HTTP3 of a listener says why it has none. A change keeps all TCP
                  connections.
                properties:
                  bypassProxies:
                    description: |-
                      bypassProxies serves HTTP/3 even if numTrustedHops is set. Over QUIC, Envoy uses the source address of the
                      connection, and does not trust X-Forwarded-For. TCP connections must still come only from the trusted proxies.
                    type: boolean
                  disabled:
                    description: disabled turns HTTP/3 off for one Gateway, even if
                      the EnvoyFleet of its GatewayClass turns it on.
                    type: boolean
                  ports:
                    description: |-
                      ports lists the listener ports that clients reach at another UDP port number, such as a node port. By default,
                      Alt-Svc names the port of the listener.
                    items:
                      description: HTTP3Port maps the port of a listener to the UDP
                        port that clients use.
                      properties:
                        advertisedPort:
                          description: advertisedPort is the UDP port that Alt-Svc
                            names.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        port:
                          description: port is the port of HTTPS listeners.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                      required:
                      - advertisedPort
                      - port
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - port
                    x-kubernetes-list-type: map
                type: object
              image:
                description: |-
                  image is the container image, which must contain fleetgate and envoy, and have a numeric user other than root.
                  The default is the image of the control plane.
                minLength: 1
                type: string
              imagePullSecrets:
                description: |-
                  imagePullSecrets name the Secrets, in the namespace of the Gateway, with which nodes pull the image. The default
                  is the Secrets of the setting --proxy-image-pull-secret.
                items:
                  properties:
                    name:
                      description: name is the name of the Secret.
                      maxLength: 253
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required:
                  - name
                  type: object
                type: array
              kind:
                description: 'kind is the kind of workload: Deployment (the default),
                  or DaemonSet, which runs one Envoy on each node.'
                enum:
                - Deployment
                - DaemonSet
                type: string
              minReadySeconds:
                description: |-
                  minReadySeconds is how long a new pod must be ready before a rollout goes on, so that load balancers can add it.
                  The default is 10 with a Service of type LoadBalancer, and otherwise 0.
                format: int32
                maximum: 300
                minimum: 0
                type: integer
              modelRouting:
                description: |-
                  modelRouting makes listeners copy the field model of a JSON body into the headers X-Gateway-Model-Name and
                  X-Gateway-Base-Model-Name before they choose a route. When a listener gains or loses it, existing connections are
                  closed once their drain time is over.
                properties:
                  listeners:
                    description: listeners names HTTP and HTTPS listeners of the Gateway
                      itself.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  maxBody:
                    description: |-
                      maxBody is the size of the largest body that these listeners accept, from 1Ki to 64Mi. Envoy holds each body in
                      memory before any policy runs. The default is 4Mi.
                    pattern: ^([1-9][0-9]{0,3}Ki|([1-9]|[1-5][0-9]|6[0-4])Mi)$
                    type: string
                required:
                - listeners
                type: object
              path:
                description: |-
                  path configures how unusual paths of requests are handled before a route is selected. After a change, existing
                  connections are closed once their drain time is over.
                properties:
                  disableMergeSlashes:
                    description: disableMergeSlashes keeps repeated slashes, which
                      object storage needs. By default, they become one slash.
                    type: boolean
                  escapedSlashesAction:
                    description: |-
                      escapedSlashesAction applies to paths with %2F or %5C: UnescapeAndRedirect (the default), UnescapeAndForward,
                      RejectRequest or KeepUnchanged. GitLab, npm and RabbitMQ need KeepUnchanged. A backend that interprets %2F as a
                      slash may then serve a path that no route allows.
                    enum:
                    - UnescapeAndRedirect
                    - UnescapeAndForward
                    - KeepUnchanged
                    - RejectRequest
                    type: string
                type: object
              placement:
                description: placement restricts where pods may run, as in the spec
                  of a pod.
                properties:
                  affinity:
                    description: affinity contains the scheduling constraints of the
                      pods.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: nodeSelector lists the labels that a node must have.
                    type: object
                  priorityClassName:
                    description: priorityClassName is the PriorityClass of the pods.
                    type: string
                  tolerations:
                    description: tolerations are the taints of nodes that the pods
                      tolerate.
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    type: array
                  topologySpreadConstraints:
                    description: |-
                      topologySpreadConstraints configure how pods are spread. By default, they are spread over nodes and zones if
                      possible.
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    type: array
                type: object
              pod:
                description: pod sets the labels, the annotations, the service account
                  and the host ports of the pods.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: annotations are added to the pods alone. They win
                      over the annotations of a Gateway's spec.infrastructure.
                    type: object
                  hostPorts:
                    description: |-
                      hostPorts opens ports of listeners on the nodes of the pods, for the Gateways of allowed.namespaces. A node then
                      runs at most one of the pods, and a rollout stops an old pod before the new one is ready.
                    items:
                      description: HostPort is a port of a pod's node that leads to
                        a listener.
                      properties:
                        hostPort:
                          description: hostPort is the port of the node.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        port:
                          description: port is the port of the listener.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        protocol:
                          description: protocol is TCP (the default) or UDP.
                          enum:
                          - TCP
                          - UDP
                          type: string
                      required:
                      - hostPort
                      - port
                      type: object
                    maxItems: 64
                    type: array
                  labels:
                    additionalProperties:
                      type: string
                    description: labels are added to the pods alone. They win over
                      the labels of a Gateway's spec.infrastructure.
                    maxProperties: 64
                    type: object
                  serviceAccountName:
                    description: |-
                      serviceAccountName names an existing service account in the Gateway's namespace, for the Gateways of
                      allowed.namespaces. The pods get no token for the Kubernetes API. The default is an account that Fleetgate
                      creates.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                type: object
              processorNamespaces:
                description: |-
                  processorNamespaces lists the namespaces whose external processors, endpoint pickers and XBackends with a
                  hostname the Gateway calls, besides its own. To allow no other, list only the Gateway's. "*" stands for all.
                  The default is all, with a notice once another namespace has one.
                items:
                  maxLength: 63
                  pattern: ^(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$
                  type: string
                maxItems: 1024
                minItems: 1
                type: array
              proxyProtocol:
                description: |-
                  proxyProtocol requires that all TCP connections start with a PROXY header, version 1 or 2, which contains the
                  client's address. Other connections are closed. Whoever can reach an Envoy can claim any address with this
                  header, so only the load balancer should be able to. After a change, existing connections are closed once their
                  drain time is over.
                properties:
                  optional:
                    description: optional also accepts connections without the header.
                    type: boolean
                type: object
                x-kubernetes-map-type: atomic
              replicas:
                description: replicas is the number of pods of a Deployment. The default
                  is 2. It cannot be combined with autoscaling.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              resources:
                description: |-
                  resources are the requests and limits of the container. By default it requests 100m CPU and 256Mi of memory. If
                  there is a memory limit, Envoy starts to reject load before the container reaches it.
                properties:
                  limits:
                    additionalProperties:
                      pattern: ^\+?([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: must not be negative
                        rule: type(self) == string || self >= 0 && self <= 9223372036854775807
                    description: limits are the most that the container may use.
                    maxProperties: 16
                    type: object
                  requests:
                    additionalProperties:
                      pattern: ^\+?([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: must not be negative
                        rule: type(self) == string || self >= 0 && self <= 9223372036854775807
                    description: requests are what the node reserves for the container.
                    maxProperties: 16
                    type: object
                type: object
              routeMetrics:
                description: |-
                  routeMetrics makes the Envoys count and time the requests of each HTTPRoute and GRPCRoute. Without it, they have
                  metrics only for ports and backends. After a change, existing connections are closed once their drain time is
                  over.
                properties:
                  disabled:
                    description: disabled turns route metrics off for one Gateway,
                      even if the EnvoyFleet of its GatewayClass turns them on.
                    type: boolean
                  limit:
                    description: |-
                      limit is the number of route matches for which one Envoy keeps metrics. A match stops counting after one to two
                      hours without a request. The default is 1000.
                    format: int32
                    maximum: 100000
                    minimum: 1
                    type: integer
                type: object
              scopedRoutes:
                description: |-
                  scopedRoutes divides the routes of each HTTP listener by hostname: Auto (the default), On or Off. A changed route
                  then costs an Envoy some 3 ms instead of 250 ms for 10,000 hostnames, and each request some 10 us more. With
                  Auto, Envoys that start when a listener has 1,000 hostnames or more have it, except if more than 100 matches of
                  routes are for wildcards, since these are copied into each of the 128 parts. Running Envoys switch too, which
                  drains their HTTP connections once. They switch back only above 1,000 such matches. After a change of this field,
                  existing connections are closed once their drain time is over.
                enum:
                - Auto
                - "On"
                - "Off"
                type: string
              service:
                description: service configures the Service in front of the Envoys.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: annotations are added to the Service, for example
                      to configure a cloud's load balancer.
                    type: object
                  externalTrafficPolicy:
                    description: |-
                      externalTrafficPolicy is Local, which preserves the client's address, or Cluster. If it is not set, a fleet that
                      already runs keeps its policy. The default is Local, but Cluster for a Deployment behind node ports or several
                      fixed IP addresses.
                    enum:
                    - Cluster
                    - Local
                    type: string
                  ipFamilies:
                    description: |-
                      ipFamilies are the address families of the Service, as in its spec. The default is the cluster's primary family.
                      Kubernetes does not change the first family of an existing Service: delete the Service to have it replaced.
                    items:
                      description: |-
                        IPFamily represents the IP Family (IPv4 or IPv6). This type is used
                        to express the family of an IP expressed by a type (e.g. service.spec.ipFamilies).
                      enum:
                      - IPv4
                      - IPv6
                      type: string
                    maxItems: 2
                    type: array
                  ipFamilyPolicy:
                    description: ipFamilyPolicy is SingleStack (the default), PreferDualStack
                      or RequireDualStack, as in the spec of a Service.
                    enum:
                    - SingleStack
                    - PreferDualStack
                    - RequireDualStack
                    type: string
                  labels:
                    additionalProperties:
                      type: string
                    description: |-
                      labels are added to all Services of the fleet, for example to choose an address pool. They win over the labels of
                      a Gateway's spec.infrastructure.
                    maxProperties: 64
                    type: object
                  loadBalancerClass:
                    description: loadBalancerClass selects the load balancer implementation.
                    type: string
                  loadBalancerIP:
                    description: |-
                      loadBalancerIP is On (the default) or Off. With On, the first address that a Gateway requests becomes the
                      loadBalancerIP of its Service, and the others its externalIPs. Off is for load balancers that refuse that field:
                      select the addresses with their annotations, and the Gateway has them once the load balancer reports them.
                    enum:
                    - "On"
                    - "Off"
                    type: string
                  loadBalancerSourceRanges:
                    description: |-
                      loadBalancerSourceRanges are the only CIDRs from which the load balancer accepts clients, if it supports that
                      field. They do not restrict node ports. The Service then gets no externalIPs. The default is no restriction.
                    items:
                      pattern: ^[0-9a-fA-F.:]+/[0-9]{1,3}$
                      type: string
                    maxItems: 256
                    minItems: 1
                    type: array
                  name:
                    description: |-
                      name is the name of the Service, which only one Gateway of a namespace can have. A change replaces the Service,
                      and so its load balancer. The default is the name of the fleet's other objects.
                    maxLength: 63
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  nodePorts:
                    description: |-
                      nodePorts fixes the node ports of listeners, for the Gateways of allowed.namespaces. By default, Kubernetes
                      chooses them.
                    items:
                      description: NodePort is a port of all nodes that leads to a
                        listener.
                      properties:
                        nodePort:
                          description: nodePort is the port of the nodes. It must
                            be in the cluster's range, which is usually 30000 to 32767.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        port:
                          description: port is the port of the listener.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        protocol:
                          description: protocol is TCP (the default) or UDP.
                          enum:
                          - TCP
                          - UDP
                          type: string
                      required:
                      - nodePort
                      - port
                      type: object
                    maxItems: 64
                    type: array
                  perProtocol:
                    description: |-
                      perProtocol gives the UDP listeners a Service of their own, for load balancers that refuse TCP and UDP together.
                      It applies only to type LoadBalancer.
                    type: boolean
                  type:
                    description: |-
                      type is LoadBalancer (the default), NodePort or ClusterIP. If all addresses of a Gateway have a routability, its
                      Service has type ClusterIP regardless of this field.
                    enum:
                    - LoadBalancer
                    - NodePort
                    - ClusterIP
                    type: string
                type: object
                x-kubernetes-validations:
                - message: ipFamilies has both families if ipFamilyPolicy is PreferDualStack
                    or RequireDualStack, and otherwise one
                  rule: '!has(self.ipFamilies) || size(self.ipFamilies) == 0 || (has(self.ipFamilyPolicy)
                    && self.ipFamilyPolicy != ''SingleStack'' ? ''IPv4'' in self.ipFamilies
                    && ''IPv6'' in self.ipFamilies : size(self.ipFamilies) == 1)'
                - message: loadBalancerSourceRanges needs type LoadBalancer
                  rule: '!has(self.loadBalancerSourceRanges) || !has(self.type) ||
                    self.type == ''LoadBalancer'''
                - message: nodePorts needs type NodePort or LoadBalancer
                  rule: '!has(self.nodePorts) || !has(self.type) || self.type != ''ClusterIP'''
              tcpKeepalive:
                description: |-
                  tcpKeepalive configures the probes on the TCP connections of clients. A change replaces the sockets of all TCP
                  ports, and their existing connections are closed once their drain time is over.
                properties:
                  idleSeconds:
                    description: idleSeconds is how long a connection is silent before
                      the first probe. The default is 120.
                    format: int32
                    maximum: 32767
                    minimum: 1
                    type: integer
                  intervalSeconds:
                    description: intervalSeconds is the time between probes. The default
                      is 30.
                    format: int32
                    maximum: 32767
                    minimum: 1
                    type: integer
                  probes:
                    description: probes is the number of unanswered probes after which
                      the connection is closed. The default is 4.
                    format: int32
                    maximum: 127
                    minimum: 1
                    type: integer
                type: object
              tls:
                description: |-
                  tls restricts the handshakes of clients with HTTPS listeners, and with TLS listeners that terminate. After a
                  change, their existing TCP connections are closed once their drain time is over.
                properties:
                  cipherSuites:
                    description: |-
                      cipherSuites lists the cipher suites for TLS 1.2 and older, in order of preference. The suites of TLS 1.3 cannot
                      be chosen. The default is the six suites with ECDHE and either GCM or CHACHA20.
                    items:
                      enum:
                      - ECDHE-ECDSA-AES128-GCM-SHA256
                      - ECDHE-RSA-AES128-GCM-SHA256
                      - ECDHE-ECDSA-AES256-GCM-SHA384
                      - ECDHE-RSA-AES256-GCM-SHA384
                      - ECDHE-ECDSA-CHACHA20-POLY1305
                      - ECDHE-RSA-CHACHA20-POLY1305
                      - ECDHE-ECDSA-AES128-SHA
                      - ECDHE-RSA-AES128-SHA
                      - ECDHE-ECDSA-AES256-SHA
                      - ECDHE-RSA-AES256-SHA
                      - AES128-GCM-SHA256
                      - AES256-GCM-SHA384
                      - AES128-SHA
                      - AES256-SHA
                      type: string
                    maxItems: 14
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  ecdhCurves:
                    description: ecdhCurves lists the groups for the key exchange,
                      in order of preference. The default is Envoy's own list.
                    items:
                      enum:
                      - X25519MLKEM768
                      - X25519
                      - P-256
                      - P-384
                      - P-521
                      type: string
                    maxItems: 5
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  maxVersion:
                    description: maxVersion is the newest version of TLS, in quotes.
                      The default is "1.3".
                    enum:
                    - "1.2"
                    - "1.3"
                    type: string
                  minVersion:
                    description: minVersion is the oldest version of TLS, in quotes.
                      The default is "1.2".
                    enum:
                    - "1.0"
                    - "1.1"
                    - "1.2"
                    - "1.3"
                    type: string
                type: object
                x-kubernetes-validations:
                - message: minVersion must not exceed maxVersion
                  rule: '!has(self.maxVersion) || !has(self.minVersion) || self.minVersion
                    <= self.maxVersion'
                - message: cipherSuites have no effect on TLS 1.3
                  rule: '!has(self.cipherSuites) || !has(self.minVersion) || self.minVersion
                    != ''1.3'''
                - message: TLS 1.0 and 1.1 need one of the cipherSuites that end in
                    -SHA
                  rule: '!has(self.minVersion) || self.minVersion >= ''1.2'' || has(self.cipherSuites)
                    && self.cipherSuites.exists(c, c.endsWith(''-SHA''))'
              unverifiedBackendTLS:
                description: |-
                  unverifiedBackendTLS says whether the TrafficPolicy of a Service may ask for TLS without a check of the backend's
                  certificate: Allow, or Refuse (the default), with which requests to such a Service get 500.
                enum:
                - Allow
                - Refuse
                type: string
            type: object
            x-kubernetes-validations:
            - message: replicas and autoscaling are mutually exclusive
              rule: '!(has(self.replicas) && has(self.autoscaling))'
            - message: a DaemonSet runs one Envoy on each node and cannot have replicas
                or autoscaling
              rule: '!(has(self.kind) && self.kind == ''DaemonSet'' && (has(self.replicas)
                || has(self.autoscaling)))'
            - message: http3 needs TLS 1.3
              rule: '!has(self.http3) || has(self.http3.disabled) && self.http3.disabled
                || !has(self.tls) || !has(self.tls.maxVersion) || self.tls.maxVersion
                == ''1.3'''
        type: object
    served: true
    storage: true
    subresources: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: routefilters.fleetgate.io
spec:
  group: fleetgate.io
  names:
    categories:
    - gateway-api
    kind: RouteFilter
    listKind: RouteFilterList
    plural: routefilters
    singular: routefilter
  scope: Namespaced
  versions:
  - name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          RouteFilter is a filter that a route rule names with the type ExtensionRef. While the filter is missing or invalid,
          the rule answers 500, and the route's status says why.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: RouteFilterSpec is exactly one filter.
            maxProperties: 1
            minProperties: 1
            properties:
              cors:
                description: |-
                  cors sets the CORS policy for the gRPC-Web requests of a GRPCRoute. It has the fields of an HTTPRoute's CORS
                  filter.
                properties:
                  allowCredentials:
                    description: |-
                      AllowCredentials indicates whether the actual cross-origin request allows
                      to include credentials.

                      When set to true, the gateway will include the `Access-Control-Allow-Credentials`
                      response header with value true (case-sensitive).

                      When set to false or omitted the gateway will omit the header
                      `Access-Control-Allow-Credentials` entirely (this is the standard CORS
                      behavior).

                      Support: Extended
                    type: boolean
                  allowHeaders:
                    description: |-
                      AllowHeaders indicates which HTTP request headers are supported for
                      accessing the requested resource.

                      Header names are not case-sensitive.

                      Multiple header names in the value of the `Access-Control-Allow-Headers`
                      response header are separated by a comma (",").

                      When the `allowHeaders` field is configured with one or more headers, the
                      gateway must return the `Access-Control-Allow-Headers` response header
                      which value is present in the `allowHeaders` field.

                      If any header name in the `Access-Control-Request-Headers` request header
                      is not included in the list of header names specified by the response
                      header `Access-Control-Allow-Headers`, it will present an error on the
                      client side.

                      If any header name in the `Access-Control-Allow-Headers` response header
                      does not recognize by the client, it will also occur an error on the
                      client side.

                      A wildcard indicates that the requests with all HTTP headers are allowed.

                      If the configuration contains the wildcard `*` in `allowHeaders` and
                      `allowCredentials` is set to `false`, the `Access-Control-Allow-Headers`
                      response header may either contain the wildcard `*` or echo the value
                      of the `Access-Control-Request-Headers` request header.

                      If the configuration contains the wildcard `*` in `allowHeaders` and
                      `allowCredentials` is set to `true`, the gateway must not return `*`
                      in the `Access-Control-Allow-Headers` response header. Instead, it must
                      return one or more header names matching the value of the
                      `Access-Control-Request-Headers` request header.
                      If the `Access-Control-Request-Headers` header is not present in the
                      request, the gateway must omit the `Access-Control-Allow-Headers`
                      response header.

                      Support: Extended
                    items:
                      description: |-
                        HTTPHeaderName is the name of an HTTP header.

                        Valid values include:

                        * "Authorization"
                        * "Set-Cookie"

                        Invalid values include:

                          - ":method" - ":" is an invalid character. This means that HTTP/2 pseudo
                            headers are not currently supported by this type.
                          - "/invalid" - "/ " is an invalid character
                      maxLength: 256
                      minLength: 1
                      pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                    x-kubernetes-validations:
                    - message: AllowHeaders cannot contain '*' alongside other methods
                      rule: '!(''*'' in self && self.size() > 1)'
                  allowMethods:
                    description: |-
                      AllowMethods indicates which HTTP methods are supported for accessing the
                      requested resource.

                      Valid values are any method defined by RFC9110, along with the special
                      value `*`, which represents all HTTP methods are allowed.

                      Method names are case-sensitive, so these values are also case-sensitive.
                      (See https://www.rfc-editor.org/rfc/rfc2616#section-5.1.1)

                      Multiple method names in the value of the `Access-Control-Allow-Methods`
                      response header are separated by a comma (",").

                      A CORS-safelisted method is a method that is `GET`, `HEAD`, or `POST`.
                      (See https://fetch.spec.whatwg.org/#cors-safelisted-method) The
                      CORS-safelisted methods are always allowed, regardless of whether they
                      are specified in the `allowMethods` field.

                      When the `allowMethods` field is configured with one or more methods, the
                      gateway must return the `Access-Control-Allow-Methods` response header
                      which value is present in the `allowMethods` field.

                      If the HTTP method of the `Access-Control-Request-Method` request header
                      is not included in the list of methods specified by the response header
                      `Access-Control-Allow-Methods`, it will present an error on the client
                      side.

                      If the configuration contains the wildcard `*` in `allowMethods` and
                      `allowCredentials` is set to `false`, the `Access-Control-Allow-Methods`
                      response header may either contain the wildcard `*` or echo the value
                      of the `Access-Control-Request-Method` request header.

                      If the configuration contains the wildcard `*` in `allowMethods` and
                      `allowCredentials` is set to `true`, the gateway must not return `*`
                      in the `Access-Control-Allow-Methods` response header. Instead, it must
                      return a single HTTP method matching the value of the
                      `Access-Control-Request-Method` request header.
                      If the `Access-Control-Request-Method` header is not present in the request,
                      the gateway must omit the `Access-Control-Allow-Methods` response header.

                      Support: Extended
                    items:
                      enum:
                      - GET
                      - HEAD
                      - POST
                      - PUT
                      - DELETE
                      - CONNECT
                      - OPTIONS
                      - TRACE
                      - PATCH
                      - '*'
                      type: string
                    maxItems: 9
                    type: array
                    x-kubernetes-list-type: set
                    x-kubernetes-validations:
                    - message: AllowMethods cannot contain '*' alongside other methods
                      rule: '!(''*'' in self && self.size() > 1)'
                  allowOrigins:
                    description: |-
                      AllowOrigins indicates whether the response can be shared with requested
                      resource from the given `Origin`.

                      The `Origin` consists of a scheme and a host, with an optional port, and
                      takes the form `<scheme>://<host>(:<port>)`.

                      Valid values for scheme are: `http` and `https`.

                      Valid values for port are any integer between 1 and 65535 (the list of
                      available TCP/UDP ports). Note that, if not included, port `80` is
                      assumed for `http` scheme origins, and port `443` is assumed for `https`
                      origins. This may affect origin matching.

                      The host part of the origin may contain the wildcard character `*`. These
                      wildcard characters behave as follows:

                      * `*` is a greedy match to the _left_, including any number of
                        DNS labels to the left of its position. This also means that
                        `*` will include any number of period `.` characters to the
                        left of its position.
                      * A wildcard by itself matches all hosts.

                      An origin value that includes _only_ the `*` character indicates requests
                      from all `Origin`s are allowed.

                      When the `allowOrigins` field is configured with multiple origins, it
                      means the server supports clients from multiple origins. If the request
                      `Origin` matches the configured allowed origins, the gateway must return
                      the given `Origin` and sets value of the header
                      `Access-Control-Allow-Origin` same as the `Origin` header provided by the
                      client.

                      The status code of a successful response to a "preflight" request is
                      always an OK status (i.e., 204 or 200).

                      If the request `Origin` does not match the configured allowed origins,
                      the gateway returns 204/200 response but doesn't set the relevant
                      cross-origin response headers. Alternatively, the gateway responds with
                      403 status to the "preflight" request is denied, coupled with omitting
                      the CORS headers. The cross-origin request fails on the client side.
                      Therefore, the client doesn't attempt the actual cross-origin request.

                      Conversely, if the request `Origin` matches one of the configured
                      allowed origins, the gateway sets the response header
                      `Access-Control-Allow-Origin` to the same value as the `Origin`
                      header provided by the client.

                      If the configuration contains the wildcard `*` in `allowOrigins` and
                      `allowCredentials` is set to `false`, the `Access-Control-Allow-Origin`
                      response header may either contain the wildcard `*` or echo the value
                      of the `Origin` request header.

                      If the configuration contains the wildcard `*` in `allowOrigins` and
                      `allowCredentials` is set to `true`, the gateway must not return `*`
                      in the `Access-Control-Allow-Origin` response header. Instead, it must
                      return a single origin matching the value of the `Origin` request header.

                      Support: Extended
                    items:
                      description: |-
                        The CORSOrigin MUST NOT be a relative URI, and it MUST follow the URI syntax and
                        encoding rules specified in RFC3986.  The CORSOrigin MUST include both a
                        scheme ("http" or "https") and a scheme-specific-part, or it should be a single '*' character.
                        URIs that include an authority MUST include a fully qualified domain name or
                        IP address as the host.
                      maxLength: 253
                      minLength: 1
                      pattern: (^\*$)|(^(http(s)?):\/\/(((\*\.)?([a-zA-Z0-9\-]+\.)*[a-zA-Z0-9-]+|\*)(:([0-9]{1,5}))?)$)
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                    x-kubernetes-validations:
                    - message: AllowOrigins cannot contain '*' alongside other origins
                      rule: '!(''*'' in self && self.size() > 1)'
                  exposeHeaders:
                    description: |-
                      ExposeHeaders indicates which HTTP response headers can be exposed
                      to client-side scripts in response to a cross-origin request.

                      A CORS-safelisted response header is an HTTP header in a CORS response
                      that it is considered safe to expose to the client scripts.
                      The CORS-safelisted response headers include the following headers:
                      `Cache-Control`
                      `Content-Language`
                      `Content-Length`
                      `Content-Type`
                      `Expires`
                      `Last-Modified`
                      `Pragma`
                      (See https://fetch.spec.whatwg.org/#cors-safelisted-response-header-name)
                      The CORS-safelisted response headers are exposed to client by default.

                      When an HTTP header name is specified using the `exposeHeaders` field,
                      this additional header will be exposed as part of the response to the
                      client.

                      Header names are not case-sensitive.

                      Multiple header names in the value of the `Access-Control-Expose-Headers`
                      response header are separated by a comma (",").

                      A wildcard indicates that the responses with all HTTP headers are exposed
                      to clients.

                      If the configuration contains the wildcard `*` in `exposeHeaders` and
                      `allowCredentials` is set to `false`, the `Access-Control-Expose-Headers`
                      response header can contain the wildcard `*`.

                      If the configuration contains the wildcard `*` in `exposeHeaders` and
                      `allowCredentials` is set to `true`, the gateway cannot use the `*`
                      in the `Access-Control-Expose-Headers` response header.

                      Support: Extended
                    items:
                      description: |-
                        HTTPHeaderName is the name of an HTTP header.

                        Valid values include:

                        * "Authorization"
                        * "Set-Cookie"

                        Invalid values include:

                          - ":method" - ":" is an invalid character. This means that HTTP/2 pseudo
                            headers are not currently supported by this type.
                          - "/invalid" - "/ " is an invalid character
                      maxLength: 256
                      minLength: 1
                      pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  maxAge:
                    default: 5
                    description: |-
                      MaxAge indicates the duration (in seconds) for the client to cache the
                      results of a "preflight" request.

                      The information provided by the `Access-Control-Allow-Methods` and
                      `Access-Control-Allow-Headers` response headers can be cached by the
                      client until the time specified by `Access-Control-Max-Age` elapses.

                      The default value of `Access-Control-Max-Age` response header is 5
                      (seconds).

                      When the `MaxAge` field is unspecified, the gateway sets the response
                      header "Access-Control-Max-Age: 5" by default.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: maxAge must be at most 2147483647
                  rule: '!has(self.maxAge) || self.maxAge <= 2147483647'
              directResponse:
                description: directResponse answers requests in place of the rule's
                  backends.
                properties:
                  body:
                    description: body is the text of the response.
                    maxLength: 32768
                    type: string
                  configMapRef:
                    description: configMapRef names the ConfigMap key that holds the
                      body, in data or binaryData.
                    properties:
                      key:
                        description: key is the key in the object's data. It can be
                          left out if the object has only one key, except in clientIDRef.
                        maxLength: 253
                        type: string
                      name:
                        description: name is the name of the object.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                  contentType:
                    description: |-
                      contentType is the value of the Content-Type header. The default is text/html for an error page, and text/plain
                      for a direct response, both in UTF-8.
                    maxLength: 255
                    pattern: ^[-+.\w]+/[-+.\w]+( *;[ -~]*)?$
                    type: string
                  status:
                    default: 200
                    description: status is the HTTP status code. gRPC clients get
                      the corresponding gRPC status, with the body as its message.
                    format: int32
                    maximum: 599
                    minimum: 200
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: set either body or configMapRef
                  rule: '!has(self.body) || !has(self.configMapRef)'
              externalProcessor:
                description: externalProcessor sends requests or responses to a gRPC
                  server that may change them. It is not access control.
                properties:
                  backendRef:
                    description: |-
                      backendRef is the server's Service. A Service in another namespace needs a ReferenceGrant from the kind
                      RouteFilter.
                    properties:
                      group:
                        default: ""
                        description: |-
                          Group is the group of the referent. For example, "gateway.networking.k8s.io".
                          When unspecified or empty string, core API group is inferred.
                        maxLength: 253
                        pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        type: string
                      kind:
                        default: Service
                        description: |-
                          Kind is the Kubernetes resource kind of the referent. For example
                          "Service".

                          Defaults to "Service" when not specified.

                          ExternalName services can refer to CNAME DNS records that may live
                          outside of the cluster and as such are difficult to reason about in
                          terms of conformance. They also may not be safe to forward to (see
                          CVE-2021-25740 for more information). Implementations SHOULD NOT
                          support ExternalName Services.

                          Support: Core (Services with a type other than ExternalName)

                          Support: Implementation-specific (Services with type ExternalName)
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                        type: string
                      name:
                        description: Name is the name of the referent.
                        maxLength: 253
                        minLength: 1
                        type: string
                      namespace:
                        description: |-
                          Namespace is the namespace of the backend. When unspecified, the local
                          namespace is inferred.

                          Note that when a namespace different than the local namespace is specified,
                          a ReferenceGrant object is required in the referent namespace to allow that
                          namespace's owner to accept the reference. See the ReferenceGrant
                          documentation for details.

                          Support: Core
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                      port:
                        description: |-
                          Port specifies the destination port number to use for this resource.
                          Port is required when the referent is a Kubernetes Service. In this
                          case, the port number is the service port number, not the target port.
                          For other resources, destination port might be derived from the referent
                          resource or this field.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    required:
                    - name
                    type: object
                    x-kubernetes-validations:
                    - message: Must have port for Service reference
                      rule: '(size(self.group) == 0 && self.kind == ''Service'') ?
                        has(self.port) : true'
                  request:
                    description: |-
                      request says what the server gets of each request: its Headers, or these and its body. A BufferedBody is sent at
                      once, and may have 1 MiB. A StreamedBody is sent in pieces, as they arrive.
                    enum:
                    - Headers
                    - BufferedBody
                    - StreamedBody
                    type: string
                  response:
                    description: response says the same for each response.
                    enum:
                    - Headers
                    - BufferedBody
                    - StreamedBody
                    type: string
                  timeout:
                    description: timeout is how long Envoy waits for each answer of
                      the server, before the client gets 504. The default is 10s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 10ms and 2m
                      rule: duration(self) >= duration('10ms') && duration(self) <=
                        duration('2m')
                required:
                - backendRef
                type: object
                x-kubernetes-validations:
                - message: set request or response
                  rule: has(self.request) || has(self.response)
              regexRewrite:
                description: regexRewrite rewrites the path that the backend gets,
                  or the path of a redirect.
                properties:
                  pattern:
                    description: pattern is an RE2 expression that matches from the
                      beginning of the path, such as ^/api/(.*).
                    maxLength: 1024
                    minLength: 1
                    type: string
                  replacement:
                    description: |-
                      replacement replaces the matched part of the path. It begins with a slash, and has no query. $1 to $9 stand for
                      the groups of the pattern; write ${1} if a digit follows. $$ is a dollar sign.
                    maxLength: 1024
                    pattern: ^/[^?#]*$
                    type: string
                required:
                - pattern
                - replacement
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    gateway.networking.k8s.io/policy: inherited
  name: trafficpolicies.fleetgate.io
spec:
  group: fleetgate.io
  names:
    categories:
    - gateway-api
    kind: TrafficPolicy
    listKind: TrafficPolicyList
    plural: trafficpolicies
    singular: trafficpolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.ancestors[*].conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .status.ancestors[*].conditions[?(@.type=="Programmed")].status
      name: Programmed
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          TrafficPolicy configures how Envoy handles requests, responses and backends. For each field of the spec, the most
          specific policy that sets the field wins.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: TrafficPolicySpec holds independent settings.
            properties:
              circuitBreaker:
                description: |-
                  circuitBreaker limits the concurrent connections and requests from each Envoy to a backend. Excess requests get
                  503.
                properties:
                  maxConnections:
                    description: |-
                      maxConnections limits the number of open connections. Further HTTP requests wait, and further TCP connections are
                      closed. The default is no limit.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  maxPendingRequests:
                    description: maxPendingRequests limits the number of requests
                      that wait for a connection. The default is no limit.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  maxRequests:
                    description: maxRequests limits the number of requests in progress.
                      The default is no limit.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  maxRetries:
                    description: |-
                      maxRetries limits the number of retries in progress. The retry budget of an XBackendTrafficPolicy replaces this
                      limit. The default is 1024.
                    format: int32
                    maximum: 1024
                    minimum: 0
                    type: integer
                type: object
              compression:
                description: |-
                  compression lists the algorithms that compress responses, in order of preference. An empty list disables the
                  compression of a less specific policy. The default is no compression.
                items:
                  description: Compression is an algorithm that compresses responses.
                  enum:
                  - Brotli
                  - Gzip
                  - Zstd
                  type: string
                maxItems: 3
                type: array
                x-kubernetes-list-type: set
              connectTimeout:
                description: |-
                  connectTimeout is how long Envoy waits for a connection to an endpoint, including the TLS handshake. The default
                  is 5s.
                maxLength: 28
                pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                type: string
                x-kubernetes-validations:
                - message: must be between 10ms and 2m
                  rule: duration(self) >= duration('10ms') && duration(self) <= duration('2m')
              connectionIdleTimeout:
                description: |-
                  connectionIdleTimeout is how long Envoy keeps an idle HTTP connection to an endpoint. It should be shorter than
                  the backend's keepalive timeout. The default is 1500ms, and 1m for HTTP/2.
                maxLength: 28
                pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                type: string
                x-kubernetes-validations:
                - message: must be between 100ms and 1h
                  rule: duration(self) >= duration('100ms') && duration(self) <= duration('1h')
              errorPages:
                description: |-
                  errorPages replace the bodies of error responses, both from backends and from Envoy. All pages together have at
                  most 32 KiB. An empty list disables the pages of a less specific policy. The default is no pages.
                items:
                  description: ErrorPage replaces the body of responses with certain
                    status codes.
                  properties:
                    body:
                      description: body is the text of the response.
                      maxLength: 32768
                      type: string
                    codes:
                      description: codes are the status codes whose responses get
                        this page. The status code itself does not change.
                      items:
                        format: int32
                        maximum: 599
                        minimum: 400
                        type: integer
                      maxItems: 40
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    configMapRef:
                      description: configMapRef names the ConfigMap key that holds
                        the body, in data or binaryData.
                      properties:
                        key:
                          description: key is the key in the object's data. It can
                            be left out if the object has only one key, except in
                            clientIDRef.
                          maxLength: 253
                          type: string
                        name:
                          description: name is the name of the object.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    contentType:
                      description: |-
                        contentType is the value of the Content-Type header. The default is text/html for an error page, and text/plain
                        for a direct response, both in UTF-8.
                      maxLength: 255
                      pattern: ^[-+.\w]+/[-+.\w]+( *;[ -~]*)?$
                      type: string
                  required:
                  - codes
                  type: object
                  x-kubernetes-validations:
                  - message: set either body or configMapRef
                    rule: has(self.body) != has(self.configMapRef)
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              grpcWeb:
                description: grpcWeb translates the gRPC-Web requests of browsers
                  to gRPC.
                type: boolean
              healthCheck:
                description: |-
                  healthCheck makes each Envoy check each endpoint actively. An unhealthy endpoint gets no traffic, unless all
                  endpoints are unhealthy. The default is no check.
                properties:
                  healthyThreshold:
                    description: healthyThreshold is the number of consecutive successes
                      that mark an endpoint healthy again. The default is 1.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  host:
                    description: host is the Host header. The default is the backend's
                      hostname if it has one, else NAME.NAMESPACE.
                    maxLength: 259
                    pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?$
                    type: string
                  interval:
                    description: interval is the time between two checks of an endpoint
                      by one Envoy. The default is 5s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 1h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('1h')
                  path:
                    description: path is the path of the request. The default is /.
                    maxLength: 1024
                    pattern: ^/[!-~]*$
                    type: string
                  service:
                    description: service is the name of the gRPC service to check.
                      The default is the whole server.
                    maxLength: 253
                    pattern: ^[!-~]+$
                    type: string
                  statuses:
                    description: statuses are the HTTP status codes that mean healthy.
                      The default is 200 to 399.
                    items:
                      format: int32
                      maximum: 599
                      minimum: 200
                      type: integer
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  timeout:
                    description: timeout is how long a check may take. The default
                      is 1s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 10ms and 1500ms
                      rule: duration(self) >= duration('10ms') && duration(self) <=
                        duration('1500ms')
                  type:
                    description: |-
                      type is HTTP for a GET request, GRPC for grpc.health.v1, or TCP for a connection attempt. None disables the check
                      of a less specific policy.
                    enum:
                    - HTTP
                    - GRPC
                    - TCP
                    - None
                    type: string
                  unhealthyThreshold:
                    description: unhealthyThreshold is the number of consecutive failures
                      that mark an endpoint unhealthy. The default is 2.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: path and statuses need type HTTP
                  rule: self.type == 'HTTP' || !(has(self.path) || has(self.statuses))
                - message: service needs type GRPC
                  rule: self.type == 'GRPC' || !has(self.service)
                - message: host needs type HTTP or GRPC
                  rule: self.type in ['HTTP', 'GRPC'] || !has(self.host)
              loadBalancing:
                description: |-
                  loadBalancing sets how Envoy chooses an endpoint. The default is LeastRequest, and RoundRobin for TCP and TLS
                  routes.
                properties:
                  by:
                    description: |-
                      by is the hash key for ConsistentHash. Requests with the same key go to the same endpoint. Requests without the
                      key go to a random endpoint.
                    properties:
                      lifetime:
                        description: |-
                          lifetime makes Envoy set a cookie with this lifetime if a request lacks the cookie. 0s makes a session cookie. By
                          default, Envoy sets no cookie.
                        maxLength: 28
                        pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                        type: string
                        x-kubernetes-validations:
                        - message: must be at most 9600h
                          rule: duration(self) <= duration('9600h')
                      name:
                        description: name is the name of the header, cookie or query
                          parameter.
                        maxLength: 256
                        pattern: ^[-A-Za-z0-9!#$%&'*+.^_|~]+$
                        type: string
                      type:
                        description: type is the source of the key. Address means
                          the client's IP address.
                        enum:
                        - Header
                        - Cookie
                        - QueryParameter
                        - Address
                        type: string
                    required:
                    - type
                    type: object
                    x-kubernetes-validations:
                    - message: type Address has no name, and all others need one
                      rule: (self.type == 'Address') != has(self.name)
                    - message: lifetime needs type Cookie
                      rule: self.type == 'Cookie' || !has(self.lifetime)
                  slowStart:
                    description: |-
                      slowStart is the time in which a new endpoint's share of the traffic grows from a tenth to a full share. The
                      default is no slow start.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 1h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('1h')
                  type:
                    description: type is the load balancing algorithm.
                    enum:
                    - LeastRequest
                    - RoundRobin
                    - Random
                    - ConsistentHash
                    type: string
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: type ConsistentHash needs by, and no other type has it
                  rule: (self.type == 'ConsistentHash') == has(self.by)
                - message: slowStart needs type LeastRequest or RoundRobin
                  rule: self.type in ['LeastRequest', 'RoundRobin'] || !has(self.slowStart)
              maxRequestBody:
                description: |-
                  maxRequestBody is the maximum size of a request body, such as 10Mi, and at most 1Pi. A larger body gets 413. All
                  messages of a gRPC call count together, and WebSocket messages do not count. 0 removes the limit of a less
                  specific policy. The default is no limit.
                pattern: ^\+?([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be from 0 to 1Pi
                  rule: type(self) == string || self >= 0 && self <= 1125899906842624
              outlierDetection:
                description: |-
                  outlierDetection makes each Envoy eject endpoints for a while if their requests fail. By default, only
                  endpoints that stop answering are ejected.
                properties:
                  consecutiveErrors:
                    description: |-
                      consecutiveErrors is the number of consecutive 5xx responses or failed connections that eject an endpoint. 0
                      disables the outlier detection of a less specific policy. The default is 5.
                    format: int32
                    maximum: 1000
                    minimum: 0
                    type: integer
                  ejectionTime:
                    description: |-
                      ejectionTime is the length of the first ejection. Each consecutive ejection adds the same time again, up to ten
                      times this value. The default is 30s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 1h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('1h')
                  maxEjectedPercent:
                    description: |-
                      maxEjectedPercent is the largest percentage of endpoints that can be ejected at once. Envoy can always eject one
                      endpoint. The default is 50.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                type: object
              proxyProtocol:
                description: |-
                  proxyProtocol is the version of the PROXY protocol header that tells the backend the client's address. None
                  overrides a less specific policy, and sends no header. The default is None.
                enum:
                - V1
                - V2
                - None
                type: string
              responseHeaders:
                description: |-
                  responseHeaders changes the headers of the responses of a Gateway, a ListenerSet or a listener, both from
                  backends and from Envoy. A rule's ResponseHeaderModifier wins for the headers that it names. All names and values
                  together have at most 4 KiB. An empty object disables the changes of a less specific policy.
                properties:
                  add:
                    description: add appends values to headers.
                    items:
                      description: Header is a header with a fixed value.
                      properties:
                        name:
                          description: name is the name of the header.
                          maxLength: 256
                          minLength: 1
                          pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                          type: string
                        value:
                          description: value is the value of the header.
                          maxLength: 4096
                          minLength: 1
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  remove:
                    description: remove lists the headers to remove, such as Server.
                    items:
                      description: |-
                        HTTPHeaderName is the name of an HTTP header.

                        Valid values include:

                        * "Authorization"
                        * "Set-Cookie"

                        Invalid values include:

                          - ":method" - ":" is an invalid character. This means that HTTP/2 pseudo
                            headers are not currently supported by this type.
                          - "/invalid" - "/ " is an invalid character
                      maxLength: 256
                      minLength: 1
                      pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  set:
                    description: set replaces headers, or adds them if they are missing.
                    items:
                      description: Header is a header with a fixed value.
                      properties:
                        name:
                          description: name is the name of the header.
                          maxLength: 256
                          minLength: 1
                          pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                          type: string
                        value:
                          description: value is the value of the header.
                          maxLength: 4096
                          minLength: 1
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              retry:
                description: |-
                  retry applies to the rules of HTTPRoutes and GRPCRoutes that have no retry of their own. It has no effect on a
                  ListenerSet or a single listener.
                properties:
                  attempts:
                    description: attempts is the number of retries after the first
                      attempt. 0 disables all retries. The default is 1.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                  backoff:
                    description: backoff is the base of an exponential backoff with
                      jitter. The default is 1ms.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  codes:
                    description: codes are the statuses to retry.
                    items:
                      format: int32
                      maximum: 599
                      minimum: 400
                      type: integer
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                  safeMethodsOnly:
                    description: |-
                      safeMethodsOnly retries a request that a backend has received only if its method is GET, HEAD or OPTIONS. It
                      needs Gateways as targets.
                    type: boolean
                type: object
              sendTo:
                description: |-
                  sendTo says whether Envoy connects to the Endpoints of a Service or to its ClusterIP. Some service meshes need
                  ClusterIP. All targets must be Services. The default is Endpoints.
                enum:
                - Endpoints
                - ClusterIP
                type: string
              streamIdleTimeout:
                description: |-
                  streamIdleTimeout ends a request, gRPC stream or WebSocket that is idle in both directions for this long. 0s
                  disables the timeout. If a route rule has longer timeouts, they apply instead. The default is 5m.
                pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                type: string
              targetRefs:
                description: |-
                  targetRefs are Gateways, ListenerSets, HTTPRoutes, GRPCRoutes, Services and XBackends in the policy's namespace.
                  With sectionName, the policy applies to one listener, named rule or named port.
                items:
                  description: |-
                    LocalPolicyTargetReferenceWithSectionName identifies an API object to apply a
                    direct policy to. This should be used as part of Policy resources that can
                    target single resources. For more information on how this policy attachment
                    mode works, and a sample Policy resource, refer to the policy attachment
                    documentation for Gateway API.

                    Note: This should only be used for direct policy attachment when references
                    to SectionName are actually needed. In all other cases,
                    LocalPolicyTargetReference should be used.
                  properties:
                    group:
                      description: Group is the group of the target resource.
                      maxLength: 253
                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    kind:
                      description: Kind is kind of the target resource.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                      type: string
                    name:
                      description: Name is the name of the target resource.
                      maxLength: 253
                      minLength: 1
                      type: string
                    sectionName:
                      description: |-
                        SectionName is the name of a section within the target resource. When
                        unspecified, this targetRef targets the entire resource. In the following
                        resources, SectionName is interpreted as the following:

                        * Gateway: Listener name
                        * ListenerSet: Listener name
                        * HTTPRoute: HTTPRouteRule name
                        * Service: Port name

                        If a SectionName is specified, but does not exist on the targeted object,
                        the Policy must fail to attach, and the policy implementation should record
                        a `ResolvedRefs` or similar Condition in the Policy's status.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required:
                  - group
                  - kind
                  - name
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              tcpKeepalive:
                description: |-
                  tcpKeepalive configures the probes that detect dead connections to endpoints. Without it, an idle
                  connection is closed once its endpoint has not answered for 11 seconds.
                properties:
                  idle:
                    description: idle is how long a connection is silent before the
                      first probe. The default is 2m.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 2h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('2h')
                  interval:
                    description: interval is the time between probes. The default
                      is 30s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 2h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('2h')
                  probes:
                    description: probes is the number of unanswered probes after which
                      the connection is closed. The default is 4.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                type: object
              timeouts:
                description: |-
                  timeouts applies to the rules of HTTPRoutes and GRPCRoutes that have no timeouts of their own. The default is no
                  limit.
                minProperties: 1
                properties:
                  backendRequest:
                    description: backendRequest is the time for each attempt. 0s means
                      no limit.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  request:
                    description: request is the time for the whole request, including
                      retries and a streamed response. 0s means no limit.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                type: object
              unverifiedTLS:
                description: |-
                  unverifiedTLS makes Envoy connect to a Service over TLS, and accept any certificate. An attacker on the network
                  can then pose as the Service. The Gateway's EnvoyFleet must have unverifiedBackendTLS: Allow, or requests get
                  500. A BackendTLSPolicy takes precedence. All targets must be Services.
                properties:
                  serverName:
                    description: serverName is the server name (SNI) that Envoy sends
                      in the handshake. The default is no name.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              upgrades:
                description: |-
                  upgrades lists the HTTP upgrade protocols that are allowed in addition to WebSocket. An empty list disables the
                  upgrades of a less specific policy. The default is only WebSocket.
                items:
                  description: Upgrade is a protocol that a request may switch to,
                    as named in the Upgrade header.
                  enum:
                  - SPDY/3.1
                  - tailscale-control-protocol
                  - DERP
                  type: string
                maxItems: 3
                type: array
                x-kubernetes-list-type: set
            required:
            - targetRefs
            type: object
            x-kubernetes-validations:
            - message: unverifiedTLS and sendTo need targets of the kind Service
              rule: '!has(self.unverifiedTLS) && !has(self.sendTo) || self.targetRefs.all(t,
                t.kind == ''Service'')'
            - message: retry.safeMethodsOnly needs targets of the kind Gateway
              rule: '!has(self.retry) || !has(self.retry.safeMethodsOnly) || !self.retry.safeMethodsOnly
                || self.targetRefs.all(t, t.kind == ''Gateway'')'
          status:
            description: |-
              PolicyStatus defines the common attributes that all Policies should include within
              their status.
            properties:
              ancestors:
                description: |-
                  Ancestors is a list of ancestor resources (usually Gateways) that are
                  associated with the policy, and the status of the policy with respect to
                  each ancestor. When this policy attaches to a parent, the controller that
                  manages the parent and the ancestors MUST add an entry to this list when
                  the controller first sees the policy and SHOULD update the entry as
                  appropriate when the relevant ancestor is modified.

                  Note that choosing the relevant ancestor is left to the Policy designers;
                  an important part of Policy design is designing the right object level at
                  which to namespace this status.

                  Note also that implementations MUST ONLY populate ancestor status for
                  the Ancestor resources they are responsible for. Implementations MUST
                  use the ControllerName field to uniquely identify the entries in this list
                  that they are responsible for.

                  Note that to achieve this, the list of PolicyAncestorStatus structs
                  MUST be treated as a map with a composite key, made up of the AncestorRef
                  and ControllerName fields combined.

                  A maximum of 16 ancestors will be represented in this list. An empty list
                  means the Policy is not relevant for any ancestors.

                  If this slice is full, implementations MUST NOT add further entries.
                  Instead they MUST consider the policy unimplementable and signal that
                  on any related resources such as the ancestor that would be referenced
                  here. For example, if this list was full on BackendTLSPolicy, no
                  additional Gateways would be able to reference the Service targeted by
                  the BackendTLSPolicy.
                items:
                  description: |-
                    PolicyAncestorStatus describes the status of a route with respect to an
                    associated Ancestor.

                    Ancestors refer to objects that are either the Target of a policy or above it
                    in terms of object hierarchy. For example, if a policy targets a Service, the
                    Policy's Ancestors are, in order, the Service, the HTTPRoute, the Gateway, and
                    the GatewayClass. Almost always, in this hierarchy, the Gateway will be the most
                    useful object to place Policy status on, so we recommend that implementations
                    SHOULD use Gateway as the PolicyAncestorStatus object unless the designers
                    have a _very_ good reason otherwise.

                    In the context of policy attachment, the Ancestor is used to distinguish which
                    resource results in a distinct application of this policy. For example, if a policy
                    targets a Service, it may have a distinct result per attached Gateway.

                    Policies targeting the same resource may have different effects depending on the
                    ancestors of those resources. For example, different Gateways targeting the same
                    Service may have different capabilities, especially if they have different underlying
                    implementations.

                    For example, in BackendTLSPolicy, the Policy attaches to a Service that is
                    used as a backend in a HTTPRoute that is itself attached to a Gateway.
                    In this case, the relevant object for status is the Gateway, and that is the
                    ancestor object referred to in this status.

                    Note that a parent is also an ancestor, so for objects where the parent is the
                    relevant object for status, this struct SHOULD still be used.

                    This struct is intended to be used in a slice that's effectively a map,
                    with a composite key made up of the AncestorRef and the ControllerName.
                  properties:
                    ancestorRef:
                      description: |-
                        AncestorRef corresponds with a ParentRef in the spec that this
                        PolicyAncestorStatus struct describes the status of.
                      properties:
                        group:
                          default: gateway.networking.k8s.io
                          description: |-
                            Group is the group of the referent.
                            When unspecified, "gateway.networking.k8s.io" is inferred.
                            To set the core API group (such as for a "Service" kind referent),
                            Group must be explicitly set to "" (empty string).

                            Support: Core
                          maxLength: 253
                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        kind:
                          default: Gateway
                          description: |-
                            Kind is kind of the referent.

                            There are two kinds of parent resources with "Core" support:

                            * Gateway (Gateway conformance profile)
                            * Service (Mesh conformance profile, ClusterIP Services only)

                            Support for other resources is Implementation-Specific.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                          type: string
                        name:
                          description: |-
                            Name is the name of the referent.

                            Support: Core
                          maxLength: 253
                          minLength: 1
                          type: string
                        namespace:
                          description: |-
                            Namespace is the namespace of the referent. When unspecified, this refers
                            to the local namespace of the Route.

                            Note that there are specific rules for ParentRefs which cross namespace
                            boundaries. Cross-namespace references are only valid if they are explicitly
                            allowed by something in the namespace they are referring to. For example:
                            Gateway has the AllowedRoutes field, and ReferenceGrant provides a
                            generic way to enable any other kind of cross-namespace reference.

                            <gateway:experimental:description>
                            ParentRefs from a Route to a Service in the same namespace are "producer"
                            routes, which apply default routing rules to inbound connections from
                            any namespace to the Service.

                            ParentRefs from a Route to a Service in a different namespace are
                            "consumer" routes, and these routing rules are only applied to outbound
                            connections originating from the same namespace as the Route, for which
                            the intended destination of the connections are a Service targeted as a
                            ParentRef of the Route.
                            </gateway:experimental:description>

                            Support: Core
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        port:
                          description: |-
                            Port is the network port this Route targets. It can be interpreted
                            differently based on the type of parent resource.

                            When the parent resource is a Gateway, this targets all listeners
                            listening on the specified port that also support this kind of Route(and
                            select this Route). It's not recommended to set `Port` unless the
                            networking behaviors specified in a Route must apply to a specific port
                            as opposed to a listener(s) whose port(s) may be changed. When both Port
                            and SectionName are specified, the name and port of the selected listener
                            must match both specified values.

                            <gateway:experimental:description>
                            When the parent resource is a Service, this targets a specific port in the
                            Service spec. When both Port (experimental) and SectionName are specified,
                            the name and port of the selected port must match both specified values.
                            </gateway:experimental:description>

                            Implementations MAY choose to support other parent resources.
                            Implementations supporting other types of parent resources MUST clearly
                            document how/if Port is interpreted.

                            For the purpose of status, an attachment is considered successful as
                            long as the parent resource accepts it partially. For example, Gateway
                            listeners can restrict which Routes can attach to them by Route kind,
                            namespace, or hostname. If 1 of 2 Gateway listeners accept attachment
                            from the referencing Route, the Route MUST be considered successfully
                            attached. If no Gateway listeners accept attachment from this Route,
                            the Route MUST be considered detached from the Gateway.

                            Support: Extended
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        sectionName:
                          description: |-
                            SectionName is the name of a section within the target resource. In the
                            following resources, SectionName is interpreted as the following:

                            * Gateway: Listener name. When both Port (experimental) and SectionName
                            are specified, the name and port of the selected listener must match
                            both specified values.
                            * Service: Port name. When both Port (experimental) and SectionName
                            are specified, the name and port of the selected listener must match
                            both specified values.

                            Implementations MAY choose to support attaching Routes to other resources.
                            If that is the case, they MUST clearly document how SectionName is
                            interpreted.

                            When unspecified (empty string), this will reference the entire resource.
                            For the purpose of status, an attachment is considered successful if at
                            least one section in the parent resource accepts it. For example, Gateway
                            listeners can restrict which Routes can attach to them by Route kind,
                            namespace, or hostname. If 1 of 2 Gateway listeners accept attachment from
                            the referencing Route, the Route MUST be considered successfully
                            attached. If no Gateway listeners accept attachment from this Route, the
                            Route MUST be considered detached from the Gateway.

                            Support: Core
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                      required:
                      - name
                      type: object
                    conditions:
                      description: |-
                        Conditions describes the status of the Policy with respect to the given Ancestor.

                        <gateway:util:excludeFromCRD>

                        Notes for implementors:

                        Conditions are a listType `map`, which means that they function like a
                        map with a key of the `type` field _in the k8s apiserver_.

                        This means that implementations must obey some rules when updating this
                        section.

                        * Implementations MUST perform a read-modify-write cycle on this field
                          before modifying it. That is, when modifying this field, implementations
                          must be confident they have fetched the most recent version of this field,
                          and ensure that changes they make are on that recent version.
                        * Implementations MUST NOT remove or reorder Conditions that they are not
                          directly responsible for. For example, if an implementation sees a Condition
                          with type `special.io/SomeField`, it MUST NOT remove, change or update that
                          Condition.
                        * Implementations MUST always _merge_ changes into Conditions of the same Type,
                          rather than creating more than one Condition of the same Type.
                        * Implementations MUST always update the `observedGeneration` field of the
                          Condition to the `metadata.generation` of the Gateway at the time of update creation.
                        * If the `observedGeneration` of a Condition is _greater than_ the value the
                          implementation knows about, then it MUST NOT perform the update on that Condition,
                          but must wait for a future reconciliation and status update. (The assumption is that
                          the implementation's copy of the object is stale and an update will be re-triggered
                          if relevant.)

                        </gateway:util:excludeFromCRD>
                      items:
                        description: Condition contains details for one aspect of
                          the current state of this API Resource.
                        properties:
                          lastTransitionTime:
                            description: |-
                              lastTransitionTime is the last time the condition transitioned from one status to another.
                              This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                            format: date-time
                            type: string
                          message:
                            description: |-
                              message is a human readable message indicating details about the transition.
                              This may be an empty string.
                            maxLength: 32768
                            type: string
                          observedGeneration:
                            description: |-
                              observedGeneration represents the .metadata.generation that the condition was set based upon.
                              For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                              with respect to the current state of the instance.
                            format: int64
                            minimum: 0
                            type: integer
                          reason:
                            description: |-
                              reason contains a programmatic identifier indicating the reason for the condition's last transition.
                              Producers of specific condition types may define expected values and meanings for this field,
                              and whether the values are considered a guaranteed API.
                              The value should be a CamelCase string.
                              This field may not be empty.
                            maxLength: 1024
                            minLength: 1
                            pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                            type: string
                          status:
                            description: status of the condition, one of True, False,
                              Unknown.
                            enum:
                            - "True"
                            - "False"
                            - Unknown
                            type: string
                          type:
                            description: type of condition in CamelCase or in foo.example.com/CamelCase.
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required:
                        - lastTransitionTime
                        - message
                        - reason
                        - status
                        - type
                        type: object
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys:
                      - type
                      x-kubernetes-list-type: map
                    controllerName:
                      description: |-
                        ControllerName is a domain/path string that indicates the name of the
                        controller that wrote this status. This corresponds with the
                        controllerName field on GatewayClass.

                        Example: "example.net/gateway-controller".

                        The format of this field is DOMAIN "/" PATH, where DOMAIN and PATH are
                        valid Kubernetes names
                        (https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names).

                        Controllers MUST populate this field when writing status. Controllers should ensure that
                        entries to status populated with their ControllerName are cleaned up when they are no
                        longer necessary.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                  required:
                  - ancestorRef
                  - conditions
                  - controllerName
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
            required:
            - ancestors
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
# The replicas: a StatefulSet of three, which make the group's keys and found it by themselves, and serve the cluster that they run in.
# Replicas know each other by these names; they must before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: fleetgate
  namespace: fleetgate-system
  labels: {app.kubernetes.io/name: fleetgate}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: fleetgate}
  ports:
  - {name: raft, port: 17000}
  - {name: admin, port: 9901}
---
# Proxies reach replicas here: by the addresses of all of them, so that the loss of one is no wait for the network to notice, and ready or not, because a replica
# serves from its disk before it has found the others.
apiVersion: v1
kind: Service
metadata:
  name: fleetgate-xds
  namespace: fleetgate-system
  labels: {app.kubernetes.io/name: fleetgate}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: fleetgate}
  ports:
  - {name: xds, port: 18000}
  - {name: certificates, port: 18001}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: fleetgate
  namespace: fleetgate-system
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: fleetgate}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: fleetgate
  namespace: fleetgate-system
  labels: {app.kubernetes.io/name: fleetgate}
spec:
  replicas: 3
  serviceName: fleetgate
  # All at once: the first group needs all three, and a group that lost its quorum must not wait for its first member.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  # Scaling down must not destroy disks: `kubectl scale --replicas=1` would take two of three at once, and a mistake could not be taken back. The group goes on
  # without replicas that are scaled away; one that comes back joins it again, whatever its volume holds.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: fleetgate}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: fleetgate
        fleetgate.io/serves: xds # for a Service that needs a selector of its own
        # Replicas have their own mutual TLS, and a service mesh would keep out the Envoys that are not in it.
        sidecar.istio.io/inject: "false"
        istio.io/dataplane-mode: none
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: tmp # or it would never remove the node
    spec:
      serviceAccountName: fleetgate
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app.kubernetes.io/name: fleetgate}}
          - weight: 50
            podAffinityTerm:
              topologyKey: topology.kubernetes.io/zone
              labelSelector: {matchLabels: {app.kubernetes.io/name: fleetgate}}
      containers:
      - name: fleetgate
        image: fleetgate
        args:
        - serve
        - --admin-listen=:9901
        - --admin-advertise=$(POD).fleetgate.fleetgate-system.svc:9901
        - --cluster=name=home,in-cluster
        - --fleet-xds=fleetgate-xds.fleetgate-system.svc:18000
        # What is in the environment holds for every `kubectl exec fleetgate-0 -- fleetgate ...` too, which asks this
        # replica with the pod's own token.
        env:
        - name: POD
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - {name: FLEETGATE_POD, value: $(POD)}
        # The image of the Envoys that it runs. `images` in a kustomization and `image` of the chart change it with the image above.
        - {name: FLEETGATE_FLEET_IMAGE, value: fleetgate}
        - {name: FLEETGATE_DATA_DIR, value: /var/lib/fleetgate}
        - {name: FLEETGATE_HOME_NAMESPACE, value: fleetgate-system}
        - {name: FLEETGATE_TOKEN_FILE, value: /var/run/secrets/kubernetes.io/serviceaccount/token}
        - {name: FLEETGATE_CA_FILE, value: /run/fleetgate/peers-ca.crt}
        - {name: FLEETGATE_ADVERTISE, value: "$(POD).fleetgate.fleetgate-system.svc:17000"}
        # Those that found the group. More replicas join through these: `kubectl scale --replicas=5` needs no change here.
        - name: FLEETGATE_PEERS
          value: fleetgate-0.fleetgate.fleetgate-system.svc:17000,fleetgate-1.fleetgate.fleetgate-system.svc:17000,fleetgate-2.fleetgate.fleetgate-system.svc:17000
        ports:
        - {name: raft, containerPort: 17000}
        - {name: xds, containerPort: 18000}
        - {name: certificates, containerPort: 18001}
        - {name: admin, containerPort: 9901}
        # Neither asks for a quorum or an API server: to restart a replica for want of either would make it worse.
        startupProbe:
          httpGet: {path: /livez, port: 9901, scheme: HTTPS}
          periodSeconds: 2
          timeoutSeconds: 30
          failureThreshold: 300
        livenessProbe:
          httpGet: {path: /livez, port: 9901, scheme: HTTPS}
          periodSeconds: 30
          timeoutSeconds: 30
          failureThreshold: 10 # five minutes: a restart costs CPU, which a slow replica lacks already
        # Ready = has a vote, and has applied what was committed when it started. A rolling update and the PodDisruptionBudget wait for that, so that one disk is
        # replaced at a time. A ready replica stays so without a leader: it serves proxies from its disk.
        readinessProbe:
          httpGet: {path: /readyz, port: 9901, scheme: HTTPS}
          periodSeconds: 5
          timeoutSeconds: 10 # a busy node is no reason to say that a replica is not ready
        resources:
          requests: {cpu: 200m, memory: 256Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: data, mountPath: /var/lib/fleetgate}
        - {name: keys, mountPath: /run/fleetgate}
        - {name: tmp, mountPath: /tmp}
      volumes:
      # The group's keys must not lie on the volume whose secrets they open. Memory outlives a restart of the container, which then needs no API server.
      - name: keys
        emptyDir: {medium: Memory, sizeLimit: 1Mi}
      - name: tmp
        emptyDir: {}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 10Gi}}
