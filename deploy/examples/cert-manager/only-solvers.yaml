# In the namespaces of tenants, only cert-manager may attach a route to the Gateway. See deploy/docs/tenants.md.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: only-solvers}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [gateway.networking.k8s.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [httproutes, grpcroutes]
  matchConditions:
  - name: not-the-namespace-of-the-gateway
    expression: request.namespace != 'default'
  - name: not-cert-manager
    expression: request.userInfo.username != 'system:serviceaccount:cert-manager:cert-manager'
  validations:
  - expression: >-
      !object.spec.?parentRefs.orValue([]).exists(p,
        p.?kind.orValue('Gateway') == 'Gateway' && p.name == 'public' && p.?namespace.orValue('') == 'default')
    message: attach the route to your ListenerSet, and not to the Gateway default/public
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: only-solvers}
spec:
  policyName: only-solvers
  validationActions: [Deny]
