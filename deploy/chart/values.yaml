# The image of the replicas and of the Envoys that they run, best by digest: registry.example/fleetgate@sha256:...
# `make image PUSH=registry.example/fleetgate:TAG` prints it.
image: fleetgate

# The member clusters, in the order in which their Envoys get a new image: names, or patterns such as "prod-*". All
# others follow, by name.
rolloutOrder: []

# 3, 5 or 7: of these, 1, 2 or 3 may fail at the same time. 1 if three clusters have one each (fleetgate cluster voter).
replicas: 3

# The volume of each replica. Kubernetes does not let a StatefulSet change this later.
storage:
  size: 10Gi
  className: "" # "" = the cluster's default

# Of each replica, as in a container.
resources:
  requests: {cpu: 200m, memory: 256Mi}

# nodeSelector, tolerations, affinity, topologySpreadConstraints and priorityClassName, as in a pod. By default, replicas prefer
# different nodes and zones.
placement: {}

rights:
  # Namespaces in which it may read the Secrets and ConfigMaps that Gateways and policies refer to; [] = all.
  references: []
