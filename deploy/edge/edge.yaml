# Edge replicas of member cluster {{cluster}}: `fleetgate cluster edge` prints this. They serve the Envoys of this cluster also while the group cannot be reached.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: fleetgate-edge
  namespace: fleetgate-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleetgate-edge
rules:
# The pods behind the Services that routes send requests to.
- apiGroups: [""]
  resources: [services]
  verbs: [list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
- apiGroups: [gateway.networking.x-k8s.io]
  resources: [xbackends]
  verbs: [list, watch]
- apiGroups: [inference.networking.k8s.io]
  resources: [inferencepools]
  verbs: [list, watch]
# Whether this is the known cluster, and whether a CRD is being removed with its objects.
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [kube-system]
  verbs: [get, list]
- apiGroups: [apiextensions.k8s.io]
  resources: [customresourcedefinitions]
  verbs: [get]
# To which Gateway a pod belongs that asks for a certificate, and whether it still exists.
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list]
- apiGroups: [apps]
  resources: [daemonsets, deployments, replicasets]
  verbs: [get]
# Whose token a pod shows, and who may use the admin port.
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
- apiGroups: [authorization.k8s.io]
  resources: [subjectaccessreviews]
  verbs: [create]
---
# For `fleetgate status` of people whose kubeconfig has no token that this cluster knows.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: fleetgate-edge-cli
  namespace: fleetgate-system
automountServiceAccountToken: false
---
# Those who may exec into an edge replica ask as the replica itself. Bind monitoring to fleetgate-view too.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-edge-view
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-view
subjects:
- kind: ServiceAccount
  name: fleetgate-edge-cli
  namespace: fleetgate-system
- kind: ServiceAccount
  name: fleetgate-edge
  namespace: fleetgate-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: fleetgate-edge
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fleetgate-edge
subjects:
- kind: ServiceAccount
  name: fleetgate-edge
  namespace: fleetgate-system
---
# The keys that the edge replicas of this cluster share: made by the first of them. A create cannot be limited to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fleetgate-edge
  namespace: fleetgate-system
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [fleetgate-edge-keys]
  verbs: [get]
# The authority of the group, when it is rotated, and that of their own admin port.
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [fleetgate-edge]
  verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fleetgate-edge
  namespace: fleetgate-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fleetgate-edge
subjects:
- kind: ServiceAccount
  name: fleetgate-edge
  namespace: fleetgate-system
---
# The group asks whether an edge replica is ready, also if it may read only other namespaces.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: fleetgate-edge-watch
  namespace: fleetgate-system
rules:
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: fleetgate-edge-watch
  namespace: fleetgate-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: fleetgate-edge-watch
subjects:
- kind: ServiceAccount
  name: fleetgate
  namespace: fleetgate-system
---
# The authority of the group's replicas, by which edge replicas know them. It is public.
apiVersion: v1
kind: ConfigMap
metadata:
  name: fleetgate-edge
  namespace: fleetgate-system
data:
  group.pem: {{authority}}
---
# Proxies find edge replicas here once these have the configuration of the cluster. They stay ready while the group is away.
apiVersion: v1
kind: Service
metadata:
  name: fleetgate-edge
  namespace: fleetgate-system
  labels: {app.kubernetes.io/name: fleetgate-edge}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: fleetgate-edge}
  ports:
  - {name: xds, port: 18000}
  - {name: certificates, port: 18001}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: fleetgate-edge
  namespace: fleetgate-system
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: fleetgate-edge}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: fleetgate-edge
  namespace: fleetgate-system
  labels: {app.kubernetes.io/name: fleetgate-edge}
spec:
  replicas: 2
  serviceName: fleetgate-edge
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: fleetgate-edge}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: fleetgate-edge
        # Edge replicas have their own mutual TLS, and a service mesh would keep out the Envoys that are not in it.
        sidecar.istio.io/inject: "false"
        istio.io/dataplane-mode: none
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: tmp # or it would never remove the node
    spec:
      serviceAccountName: fleetgate-edge
      enableServiceLinks: false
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
              labelSelector: {matchLabels: {app.kubernetes.io/name: fleetgate-edge}}
      containers:
      - name: fleetgate
        image: {{image}}
        args: [serve, "--admin-listen=:9901"]
        env:
        - name: POD
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - {name: FLEETGATE_POD, value: $(POD)}
        - {name: FLEETGATE_EDGE_OF, value: {{group}}}
        - {name: FLEETGATE_GROUP_CA, value: /run/fleetgate-group/group.pem}
        - {name: FLEETGATE_CLUSTER, value: {{member}}}
        - {name: FLEETGATE_FLEET_XDS, value: "fleetgate-edge.fleetgate-system.svc:18000"}
        - {name: FLEETGATE_ADVERTISE, value: "$(POD).fleetgate-edge.fleetgate-system.svc:18000"}
        - {name: FLEETGATE_DATA_DIR, value: /var/lib/fleetgate}
        - {name: FLEETGATE_HOME_NAMESPACE, value: fleetgate-system}
        - {name: FLEETGATE_TOKEN_FILE, value: /var/run/secrets/kubernetes.io/serviceaccount/token}
        - {name: FLEETGATE_CA_FILE, value: /run/fleetgate/peers-ca.crt}
        ports:
        - {name: xds, containerPort: 18000}
        - {name: certificates, containerPort: 18001}
        - {name: admin, containerPort: 9901}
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
        # Ready = has the configuration of the cluster, of whatever age.
        readinessProbe:
          httpGet: {path: /readyz, port: 9901, scheme: HTTPS}
          periodSeconds: 5
          timeoutSeconds: 10
        resources:
          requests: {cpu: 50m, memory: 128Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: data, mountPath: /var/lib/fleetgate}
        - {name: keys, mountPath: /run/fleetgate}
        - {name: group, mountPath: /run/fleetgate-group, readOnly: true}
        - {name: tmp, mountPath: /tmp}
      volumes:
      - name: keys # not on the volume whose secrets they open
        emptyDir: {medium: Memory, sizeLimit: 1Mi}
      - name: group
        projected:
          sources:
          - serviceAccountToken: {path: token, audience: {{audience}}, expirationSeconds: 3600}
          - configMap: {name: fleetgate-edge}
      - name: tmp
        emptyDir: {}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 1Gi}}
