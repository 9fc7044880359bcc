# Installs Fleetgate with Flux. Set the tag and the image, and change both to upgrade. See deploy/docs/gitops.md.
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: fleetgate, namespace: flux-system}
spec:
  interval: 1h
  url: https://github.com/fleetgate/fleetgate
  ref: {tag: v1.2.3} # a release after v0.6.0, or {commit: ...}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: fleetgate, namespace: flux-system}
spec:
  interval: 1h
  timeout: 15m # the replicas restart one at a time
  releaseName: fleetgate
  targetNamespace: fleetgate-system
  storageNamespace: fleetgate-system
  install: {createNamespace: true}
  chart:
    spec:
      chart: deploy/chart
      sourceRef: {kind: GitRepository, name: fleetgate}
      reconcileStrategy: Revision # in Git, the chart's version never changes
  values:
    image: registry.example/fleetgate@sha256:...
