# Values of the chart for Amazon EKS. They follow the documentation of AWS, and have never been run there.
storage:
  # New clusters have no default class. Install the EBS CSI driver, and create this one with the provisioner
  # ebs.csi.aws.com, the parameter type: gp3, and volumeBindingMode: WaitForFirstConsumer.
  className: gp3
# A disk keeps its replica in the zone of its first start, so the voters must start in three zones. If the nodes cannot
# span three, use kubernetes.io/hostname instead. Otherwise replicas stay Pending, and the others form a smaller group,
# which survives no failure. fleetgate status names the Pending pods in notices, and exits with 0.
spreadVotersBy: topology.kubernetes.io/zone
xdsService:
  enabled: true # only member clusters need it
  loadBalancerClass: service.k8s.aws/nlb # of the AWS Load Balancer Controller; with Auto Mode, eks.amazonaws.com/nlb
  annotations:
    service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip
    # For clusters outside of the VPC and its peers, choose internet-facing, and set loadBalancerSourceRanges.
    service.beta.kubernetes.io/aws-load-balancer-scheme: internal
    service.beta.kubernetes.io/aws-load-balancer-attributes: load_balancing.cross_zone.enabled=true
    # An IPv6 cluster also needs:
    # service.beta.kubernetes.io/aws-load-balancer-ip-address-type: dualstack
