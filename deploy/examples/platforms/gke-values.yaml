# Values of the chart for Google Kubernetes Engine. They follow Google's documentation, and have never been run there.
storage:
  className: premium-rwo # SSD: every change waits for the disk
# A disk keeps its replica in the zone of its first start, so the voters must start in three zones. If the nodes cannot
# span three, use kubernetes.io/hostname instead. Otherwise replicas stay Pending, and the others form a smaller group,
# which survives no failure. fleetgate status names the Pending pods in notices, and exits with 0.
spreadVotersBy: topology.kubernetes.io/zone
xdsService:
  enabled: true # only member clusters need it
  # For clusters outside of the VPC and its peers, remove the annotations, and set loadBalancerSourceRanges.
  annotations:
    networking.gke.io/load-balancer-type: Internal
    networking.gke.io/internal-load-balancer-allow-global-access: "true" # for clusters in other regions
