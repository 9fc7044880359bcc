# The service for global rate limits. templates/rate-limits.yaml sets the values, and tests run the programs with these
# settings. Envoys send the cost of each request, a billion divided by its limit, so no entry names a policy.
apiVersion: v1
kind: ConfigMap
metadata:
  name: fleetgate-ratelimit
  labels: {app.kubernetes.io/name: fleetgate-ratelimit}
data:
  fleetgate.yaml: |
    domain: fleetgate
    descriptors:
    - {key: second, rate_limit: {unit: second, requests_per_unit: 1000000000}}
    - {key: minute, rate_limit: {unit: minute, requests_per_unit: 1000000000}}
    - {key: hour, rate_limit: {unit: hour, requests_per_unit: 1000000000}}
    - {key: day, rate_limit: {unit: day, requests_per_unit: 1000000000}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: fleetgate-ratelimit
  labels: {app.kubernetes.io/name: fleetgate-ratelimit}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: fleetgate-ratelimit}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: fleetgate-ratelimit
        # Envoys outside of a service mesh must reach it.
        sidecar.istio.io/inject: "false"
        istio.io/dataplane-mode: none
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector: {matchLabels: {app.kubernetes.io/name: fleetgate-ratelimit}}
        matchLabelKeys: [pod-template-hash] # A rollout does not count the old pods.
      containers:
      - name: ratelimit
        image: docker.io/envoyproxy/ratelimit:3fb70258
        command: [/bin/ratelimit]
        env:
        - {name: RUNTIME_ROOT, value: /data}
        - {name: RUNTIME_SUBDIRECTORY, value: ratelimit}
        - {name: RUNTIME_WATCH_ROOT, value: "false"}
        - {name: RUNTIME_IGNOREDOTFILES, value: "true"}
        - {name: REDIS_SOCKET_TYPE, value: tcp}
        - {name: REDIS_URL, value: "fleetgate-valkey:6379"}
        - {name: REDIS_TIMEOUT, value: 2s}
        # Only gRPC is reachable from outside the pod. Envoys reconnect now and then, and so find new pods.
        - {name: HOST, value: 127.0.0.1}
        - {name: DEBUG_HOST, value: 127.0.0.1}
        - {name: GRPC_MAX_CONNECTION_AGE, value: 5m}
        - {name: USE_STATSD, value: "false"}
        - {name: DISABLE_STATS, value: "true"}
        # A request that one limit refuses does not count for the others.
        - {name: STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT, value: "true"}
        # By default, the counter of each second would stay for up to five minutes.
        - {name: EXPIRATION_JITTER_MAX_SECONDS, value: "2"}
        ports: [{name: grpc, containerPort: 8081}]
        readinessProbe: {tcpSocket: {port: 8081}, periodSeconds: 5}
        resources: {requests: {cpu: 100m, memory: 64Mi}}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts: [{name: config, mountPath: /data/ratelimit/config, readOnly: true}]
      volumes: [{name: config, configMap: {name: fleetgate-ratelimit}}]
---
apiVersion: v1
kind: Service
metadata:
  name: fleetgate-ratelimit
  labels: {app.kubernetes.io/name: fleetgate-ratelimit}
spec:
  selector: {app.kubernetes.io/name: fleetgate-ratelimit}
  ports: [{name: grpc, port: 8081}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fleetgate-ratelimit
  labels: {app.kubernetes.io/name: fleetgate-ratelimit}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: fleetgate-ratelimit}
  policyTypes: [Ingress]
  ingress:
  - ports: [{port: 8081}]
    from:
    - namespaceSelector: {}
      podSelector:
        matchExpressions: [{key: fleetgate.io/fleet, operator: Exists}]
---
# One Valkey without a disk: if it restarts, counting starts anew.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: fleetgate-valkey
  labels: {app.kubernetes.io/name: fleetgate-valkey}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: fleetgate-valkey}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: fleetgate-valkey
        sidecar.istio.io/inject: "false"
        istio.io/dataplane-mode: none
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: valkey
        image: docker.io/valkey/valkey:9.1.0-alpine
        command: [valkey-server]
        # When it is full, it forgets the counters that were idle longest. Clients can only count.
        args: [--save, "", --protected-mode, "no", --maxmemory, 192mb, --maxmemory-policy, allkeys-lru,
          --user, default, "on", nopass, "~*", +ping, +get, +incrby, +expire]
        ports: [{name: valkey, containerPort: 6379}]
        readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 5}
        resources: {requests: {cpu: 100m, memory: 256Mi}}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
---
apiVersion: v1
kind: Service
metadata:
  name: fleetgate-valkey
  labels: {app.kubernetes.io/name: fleetgate-valkey}
spec:
  selector: {app.kubernetes.io/name: fleetgate-valkey}
  ports: [{name: valkey, port: 6379}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fleetgate-valkey
  labels: {app.kubernetes.io/name: fleetgate-valkey}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: fleetgate-valkey}
  policyTypes: [Ingress]
  ingress:
  - ports: [{port: 6379}]
    from:
    - podSelector:
        matchLabels: {app.kubernetes.io/name: fleetgate-ratelimit}
# The chart requires this last line.
