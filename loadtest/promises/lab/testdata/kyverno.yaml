# Three usual rules that Kyverno's module has no fitting file for. They apply to the controllers of pods too.
apiVersion: policies.kyverno.io/v1beta1
kind: ValidatingPolicy
metadata: {name: require-probes}
spec:
  validationActions: [Deny]
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods]}]
  validations:
  - message: Each container needs a probe.
    expression: object.spec.containers.all(c, has(c.readinessProbe) || has(c.livenessProbe) || has(c.startupProbe))
---
apiVersion: policies.kyverno.io/v1beta1
kind: ValidatingPolicy
metadata: {name: require-ro-rootfs}
spec:
  validationActions: [Deny]
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods]}]
  validations:
  - message: No container may write to its root file system.
    expression: object.spec.containers.all(c, c.?securityContext.?readOnlyRootFilesystem.orValue(false))
---
apiVersion: policies.kyverno.io/v1beta1
kind: ValidatingPolicy
metadata: {name: drop-all-capabilities}
spec:
  validationActions: [Deny]
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [pods]}]
  validations:
  - message: Each container must drop all capabilities.
    expression: object.spec.containers.all(c, 'ALL' in c.?securityContext.?capabilities.?drop.orValue([]))
