# A copy of deploy/examples/clusters/load-balancer.yaml, by `go test ./deploy -update`.
# Where the Envoys and edge replicas of other clusters reach the replicas: apply it in the home cluster before others join, and name its address with --xds. Whoever
# connects has to show a certificate or the token of a pod. A replica that is not ready serves from its disk, so it gets connections too.
apiVersion: v1
kind: Service
metadata:
  name: fleetgate-elsewhere
  namespace: fleetgate-system
  labels: {app.kubernetes.io/name: fleetgate}
  annotations:
    # The AWS Load Balancer Controller makes an internal load balancer by default. Remove this if the networks of all
    # clusters are connected. Other clouds ignore it.
    service.beta.kubernetes.io/aws-load-balancer-scheme: internet-facing
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  # AKS Automatic refuses the selector of fleetgate-xds. There, add fleetgate.io/serves: xds, which pods after v0.6.0 have.
  selector: {app.kubernetes.io/name: fleetgate}
  ports:
  - {name: xds, port: 18000}
  - {name: certificates, port: 18001}
# The chart requires this last line.
