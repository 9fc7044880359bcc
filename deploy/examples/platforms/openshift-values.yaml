# Values of the chart for OpenShift. They follow Red Hat's documentation, and have never been run there.
omitUserIDs: true # the SCC restricted-v2 admits only IDs from the range of the namespace, and assigns them
# On a cloud with three zones, where a disk keeps its replica in the zone of its first start:
# spreadVotersBy: topology.kubernetes.io/zone
xdsService:
  enabled: true # only member clusters need it; add the annotations of your cloud, or of MetalLB
