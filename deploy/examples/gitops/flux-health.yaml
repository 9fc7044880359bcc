# A patch for a Kustomization of Flux: it is ready once Envoys serve the current generation of its routes, Gateways,
# ListenerSets and policies. See deploy/docs/gitops.md.
spec:
  wait: true
  healthCheckExprs:
  - apiVersion: gateway.networking.k8s.io/v1
    kind: HTTPRoute
    # A missing Service or grant may still come, so only these fail before the timeout.
    failed: &routeFailed >-
      status.parents.exists(p, p.conditions.exists(c, c.type == 'fleetgate.io/Programmed' && c.status == 'False' &&
        c.reason != 'Pending' && c.observedGeneration == metadata.generation))
    # No entry has a problem, Fleetgate's entries are programmed, and each parent has accepted this generation.
    current: &routeCurrent >-
      status.parents.size() > 0 &&
      status.parents.all(p, p.conditions.all(c,
        c.?observedGeneration.orValue(metadata.generation) != metadata.generation ||
        !(c.type in ['Accepted', 'ResolvedRefs'] && c.status == 'False' ||
          c.type == 'PartiallyInvalid' && c.status == 'True'))) &&
      status.parents.filter(p, p.controllerName == 'fleetgate.io/gatewayclass-controller' ||
        p.conditions.exists(c, c.type == 'fleetgate.io/Programmed')).all(p, p.conditions.exists(c,
          c.type == 'fleetgate.io/Programmed' && c.status == 'True' && c.observedGeneration == metadata.generation)) &&
      spec.?parentRefs.orValue([]).all(r, status.parents.exists(p,
        p.parentRef.name == r.name && p.parentRef.?kind.orValue('Gateway') == r.?kind.orValue('Gateway') &&
        p.parentRef.?namespace.orValue(metadata.namespace) == r.?namespace.orValue(metadata.namespace) &&
        p.parentRef.?sectionName == r.?sectionName && p.parentRef.?port == r.?port &&
        p.conditions.exists(c, c.type == 'Accepted' && c.status == 'True' &&
          c.?observedGeneration.orValue(metadata.generation) == metadata.generation)))
  - {apiVersion: gateway.networking.k8s.io/v1, kind: GRPCRoute, failed: *routeFailed, current: *routeCurrent}
  - {apiVersion: gateway.networking.k8s.io/v1, kind: TLSRoute, failed: *routeFailed, current: *routeCurrent}
  - {apiVersion: gateway.networking.k8s.io/v1, kind: TCPRoute, failed: *routeFailed, current: *routeCurrent}
  - {apiVersion: gateway.networking.k8s.io/v1, kind: UDPRoute, failed: *routeFailed, current: *routeCurrent}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: Gateway
    failed: &listenersFailed >-
      status.conditions.exists(c, c.type == 'Programmed' && c.reason == 'Rejected' &&
        c.?observedGeneration.orValue(0) == metadata.generation)
    current: &listenersCurrent >-
      ([status] + status.?listeners.orValue([])).all(s,
        s.conditions.exists(c, c.type == 'Programmed' && c.status == 'True' &&
          c.?observedGeneration.orValue(metadata.generation) == metadata.generation) &&
        !s.conditions.exists(c, c.type in ['Accepted', 'ResolvedRefs'] && c.status == 'False' ||
          c.type == 'Conflicted' && c.status == 'True'))
  - {apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, failed: *listenersFailed, current: *listenersCurrent}
  - apiVersion: fleetgate.io/v1alpha1
    kind: AccessPolicy
    # A missing target or Secret may still come, so only these fail before the timeout.
    failed: &policyFailed >-
      status.ancestors.exists(a, a.conditions.exists(c, c.type == 'Programmed' &&
        c.reason in ['Rejected', 'RolledBack'] && c.observedGeneration == metadata.generation))
    current: &policyCurrent >-
      status.ancestors.size() > 0 && status.ancestors.all(a,
        a.conditions.exists(c, c.type == 'Programmed' && c.status == 'True' &&
          c.observedGeneration == metadata.generation) &&
        !a.conditions.exists(c, c.type in ['Accepted', 'ResolvedRefs'] && c.status == 'False' ||
          c.type == 'PartiallyInvalid' && c.status == 'True'))
  - {apiVersion: fleetgate.io/v1alpha1, kind: TrafficPolicy, failed: *policyFailed, current: *policyCurrent}
