# What a team on bare metal has before it installs Fleetgate: MetalLB's pools, and a class of local disks.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: default, namespace: metallb-system}
spec: {addresses: [10.151.0.0/24], avoidBuggyIPs: true}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: public, namespace: metallb-system}
spec: {addresses: [10.151.1.0/24], avoidBuggyIPs: true, autoAssign: false}
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: selected, namespace: metallb-system}
spec:
  addresses: [10.151.2.0/24]
  avoidBuggyIPs: true
  serviceAllocation: {priority: 1, serviceSelectors: [{matchLabels: {example.com/network: edge}}]}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local-path}
provisioner: fleetgate.io/directory
