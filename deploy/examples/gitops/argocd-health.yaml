# A patch for the ConfigMap argocd-cm: routes, Gateways, ListenerSets and policies are healthy once Envoys serve their
# current generation. The scripts need no libraries. See deploy/docs/gitops.md.
data:
  resource.customizations.health.gateway.networking.k8s.io_HTTPRoute: &route |
    local programmed = "fleetgate.io/Programmed"

    local function key(ref)
      return table.concat({ref.kind or "Gateway", ref.namespace or obj.metadata.namespace, ref.name,
        ref.sectionName or "", ref.port or ""}, "/")
    end

    local function is_failure(c)
      if c.type == programmed then return c.status == "False" and c.reason ~= "Pending" end
      if c.type == "PartiallyInvalid" then return c.status == "True" end
      return c.status == "False" and (c.type == "Accepted" or c.type == "ResolvedRefs")
    end

    local served, waiting = {}, nil
    for _, parent in ipairs((obj.status or {}).parents or {}) do
      local name, current = parent.parentRef.name, {}
      local ours = parent.controllerName == "fleetgate.io/gatewayclass-controller"
      for _, c in ipairs(parent.conditions or {}) do
        ours = ours or c.type == programmed
        if (c.observedGeneration or obj.metadata.generation) == obj.metadata.generation then
          if is_failure(c) then
            return {status = "Degraded", message = name .. ": " .. c.reason .. ": " .. c.message}
          end
          current[c.type] = c
        end
      end
      -- Other controllers say no more than that they accept a route.
      local c = current[ours and programmed or "Accepted"]
      if c and c.status == "True" then
        served[key(parent.parentRef)] = true
      elseif ours then
        waiting = name .. ": " .. (c and c.message or "the status is that of an earlier generation")
      end
    end
    for _, ref in ipairs(obj.spec.parentRefs or {}) do
      if not served[key(ref)] then waiting = waiting or ref.name .. ": no controller has reported on this generation" end
    end
    if waiting or not next(served) then
      return {status = "Progressing", message = waiting or "the route has no parent"}
    end
    return {status = "Healthy", message = "every parent serves the route"}
  resource.customizations.health.gateway.networking.k8s.io_GRPCRoute: *route
  resource.customizations.health.gateway.networking.k8s.io_TLSRoute: *route
  resource.customizations.health.gateway.networking.k8s.io_TCPRoute: *route
  resource.customizations.health.gateway.networking.k8s.io_UDPRoute: *route

  resource.customizations.health.gateway.networking.k8s.io_Gateway: &listeners |
    local status = obj.status or {}
    local passing = {Pending = true, AddressNotAssigned = true}

    local function is_failure(c)
      if c.type == "Programmed" then return c.status == "False" and not passing[c.reason] end
      if c.type == "Conflicted" then return c.status == "True" end
      return c.status == "False" and (c.type == "Accepted" or c.type == "ResolvedRefs")
    end

    local parts = {{name = obj.metadata.name, conditions = status.conditions}}
    for _, listener in ipairs(status.listeners or {}) do table.insert(parts, listener) end

    local waiting = nil
    for _, part in ipairs(parts) do
      local programmed = nil
      for _, c in ipairs(part.conditions or {}) do
        if (c.observedGeneration or obj.metadata.generation) == obj.metadata.generation then
          if is_failure(c) then
            return {status = "Degraded", message = part.name .. ": " .. c.reason .. ": " .. c.message}
          end
          if c.type == "Programmed" then programmed = c end
        end
      end
      if not waiting and not (programmed and programmed.status == "True") then
        waiting = part.name .. ": " .. (programmed and programmed.message or "no status for this generation")
      end
    end
    if waiting then return {status = "Progressing", message = waiting} end
    return {status = "Healthy", message = "every listener is served"}
  resource.customizations.health.gateway.networking.k8s.io_ListenerSet: *listeners

  resource.customizations.health.fleetgate.io_AccessPolicy: &policy |
    local function is_failure(c)
      if c.type == "Programmed" then return c.status == "False" and c.reason ~= "Pending" end
      if c.type == "PartiallyInvalid" then return c.status == "True" end
      return c.status == "False" and (c.type == "Accepted" or c.type == "ResolvedRefs")
    end

    local ancestors, waiting = (obj.status or {}).ancestors or {}, nil
    for _, ancestor in ipairs(ancestors) do
      local name, programmed = ancestor.ancestorRef.name, nil
      for _, c in ipairs(ancestor.conditions or {}) do
        if c.observedGeneration == obj.metadata.generation then
          if is_failure(c) then
            return {status = "Degraded", message = name .. ": " .. c.reason .. ": " .. c.message}
          end
          if c.type == "Programmed" then programmed = c end
        end
      end
      if not (programmed and programmed.status == "True") then
        waiting = name .. ": " .. (programmed and programmed.message or "no status for this generation")
      end
    end
    if waiting or #ancestors == 0 then
      return {status = "Progressing", message = waiting or "the policy has no status"}
    end
    return {status = "Healthy", message = "every Gateway enforces the policy"}
  resource.customizations.health.fleetgate.io_TrafficPolicy: *policy
