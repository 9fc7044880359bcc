# Values of the chart for Azure Kubernetes Service. They follow Microsoft's documentation, and were never run there.
storage:
  className: managed-csi-premium # the size of the nodes must support premium storage; else use managed-csi
# A disk keeps its replica in the zone of its first start, so the voters must start in three zones. If the nodes cannot
# span three, use kubernetes.io/hostname instead. Otherwise replicas stay Pending, and the others form a smaller group,
# which survives no failure. fleetgate status names the Pending pods in notices, and exits with 0.
spreadVotersBy: topology.kubernetes.io/zone
xdsService:
  enabled: true # only member clusters need it
  ownSelector: true # for AKS Automatic
  # For clusters outside of the virtual network and its peers, remove the annotation, and set loadBalancerSourceRanges.
  annotations:
    service.beta.kubernetes.io/azure-load-balancer-internal: "true"
