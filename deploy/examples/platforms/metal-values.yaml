# Values of the chart for bare metal with MetalLB. They have run with its controller, but not with its speakers.
storage:
  className: local-path # any class of local disks will do, because the replicas copy the data themselves
# A local volume ties its replica to a node for good, so the voters must start on different ones. This needs three nodes.
spreadVotersBy: kubernetes.io/hostname
xdsService:
  enabled: true # only member clusters need it
  annotations:
    metallb.io/address-pool: default # the name of your IPAddressPool
