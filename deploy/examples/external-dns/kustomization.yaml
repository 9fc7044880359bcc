# For dns.followLeader: the external-dns of a cluster with a voter; see deploy/docs/failover.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [external-dns.yaml, follow-leader.yaml]
patches:
# Before each pass, it asks its cluster's replica whether it may publish, and exits if not. This source must come first.
- target: {kind: Deployment, name: external-dns}
  patch: |
    - {op: add, path: /spec/template/spec/containers/0/args/0, value: --source=connector}
    - {op: add, path: /spec/template/spec/containers/0/args/-, value: "--connector-source-server=fleetgate-dns:18002"}
