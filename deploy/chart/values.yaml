# The image of the replicas and of the Envoys that they run, best by digest: registry.example/fleetgate@sha256:...
# `make image PUSH=registry.example/fleetgate:TAG` prints it.
image: fleetgate

# Secrets with which the image is pulled, as in a pod: [{name: registry}]. The Envoys use the same names, so the Secrets
# must also exist in the namespace of each Gateway.
imagePullSecrets: []

# The namespace of a new installation; "" = that of the release. It is fleetgate-system instead if that is "default", if
# fleetgate-system has the data of an earlier installation, or if Helm sees no cluster (helm template, Argo CD).
namespace: ""

# The member clusters, in the order in which their Envoys get a new image: names, or patterns such as "prod-*". All
# others follow, by name.
rolloutOrder: []

# One hostname in many clusters, through external-dns: see deploy/docs/dns.md.
dns:
  # Which Gateways may publish which domains, as DOMAIN=CLUSTER[/NAMESPACE[/GATEWAY]]: ["example.com=prod-*/infra"].
  domains: []
  ttl: 60s
  weights: none # or route53, or route53-latency: see deploy/docs/route53.md
  # report names an address that does not answer, withdraw also takes it out of DNS, and "off" probes nothing.
  probes: report
  # The servers that are asked whether records are published, as HOST[:PORT], or [none]. By default, those of the zone.
  nameServers: []
  # Domains whose Gateways are meant to have different routes or global policies.
  mayDiffer: []
  # With voters in three clusters, each of which has an external-dns: publish through the one in the leader's cluster.
  followLeader: false

# 3, 5 or 7: of these, 1, 2 or 3 may fail at the same time. 1 if three clusters have one each (fleetgate cluster voter).
replicas: 3

# Further replicas, which own shards and serve Envoys, but do not vote: see deploy/docs/scaling.md.
nonVoters: 0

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

# A label of nodes, such as topology.kubernetes.io/zone. No value of it may then hold so many voters that its loss would
# take the quorum. That needs nodes with three values: see deploy/docs/scaling.md.
spreadVotersBy: ""

# Leaves the user, the group and fsGroup to the cluster, as OpenShift requires.
omitUserIDs: false

# Labels of all objects and of the replicas' pods, and annotations of all objects.
commonLabels: {}
commonAnnotations: {}

# Of the replicas' pods. Like commonLabels, they can replace the labels that keep pods out of Istio's mesh.
podLabels: {}
podAnnotations: {}

# More settings of `fleetgate serve`, as flags (["--log-level=debug"]) or as variables of a container
# ([{name: FLEETGATE_LOG_LEVEL, value: debug}]). Voters in other clusters inherit only variables.
extraArgs: []
extraEnv: []

# The Service fleetgate-elsewhere, through which the Envoys and edge replicas of other clusters reach the replicas.
xdsService:
  enabled: false
  labels: {}
  annotations: {}
  # Gives a new Service another selector than that of fleetgate-xds, which has the same ports. AKS Automatic demands it.
  ownSelector: false
  # The others are as in a Service; empty = the cluster's default.
  type: LoadBalancer # or NodePort or ClusterIP, behind a TCP proxy of your own
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ""
  ipFamilyPolicy: ""
  ipFamilies: []

# The service that counts requests for rate limits with scope Global: see deploy/docs/rate-limits.md.
rateLimits:
  # Installs envoyproxy/ratelimit and Valkey, for the Envoys of this cluster.
  enabled: false
  # grpc://HOST:PORT, or grpcs:// for TLS: a service of your own. With enabled, where other clusters reach this one.
  address: ""
  # PEM certificates that Envoys trust for TLS; "" = those of their system.
  ca: ""
  # The others apply with enabled.
  image: docker.io/envoyproxy/ratelimit:3fb70258
  valkeyImage: docker.io/valkey/valkey:9.1.0-alpine
  replicas: 2 # of envoyproxy/ratelimit
  # A Secret of type kubernetes.io/tls, for fleetgate-ratelimit.NAMESPACE.svc and the host of address; "" = no TLS.
  tlsSecret: ""
  # Of the Service fleetgate-ratelimit.
  serviceType: ClusterIP
  serviceAnnotations: {}
  # Address ranges that may connect beside the Envoys that Fleetgate runs in this cluster. A LoadBalancer needs some.
  allowFrom: []

# A web application firewall, which AccessPolicies can name: see deploy/docs/firewall.md.
firewall:
  enabled: false
  # Namespaces whose AccessPolicies may name it. Each gets a ReferenceGrant, whose CRD must be installed already.
  namespaces: []
  replicas: 2
  # Of each pod, as in a container; {} = requests of 1 CPU and 640Mi, and a limit of 2 CPUs.
  resources: {}
  # Directives in ModSecurity's language, before and after the Core Rule Set.
  rules: ""
  rulesAfter: ""
  # A Secret with tls.crt and tls.key, which a BackendTLSPolicy can verify; "" = a self-signed certificate.
  tlsSecret: ""

# For the Prometheus Operator and Grafana: see deploy/docs/monitoring.md.
monitoring:
  # Scrape the replicas, and the Envoys of this cluster.
  podMonitors:
    enabled: false
    labels: {} # by which your Prometheus selects PodMonitors
    prometheusNamespace: monitoring # a NetworkPolicy admits it to the replicas
    interval: "" # "" = that of Prometheus
    backends: 1000 # the most that one scrape of an Envoy has
    edge: false # also scrape edge replicas in this cluster
  # The alerts of deploy/docs/alerts.md.
  prometheusRule:
    enabled: false
    labels: {} # by which your Prometheus selects PrometheusRules
    disabled: [] # names of alerts to leave out
  # ConfigMaps for Grafana's sidecar.
  dashboards:
    enabled: false
    namespace: "" # "" = that of the installation
    labels: {} # beside grafana_dashboard: "1", or another value for it
    annotations: {}

rights:
  # Namespaces in which it may read the Secrets and ConfigMaps that Gateways and policies refer to; [] = all.
  references: []
