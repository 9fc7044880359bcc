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
