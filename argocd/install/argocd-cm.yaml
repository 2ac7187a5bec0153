# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`.
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
  namespace: argocd
  labels:
    app.kubernetes.io/part-of: argocd
data:
  resource.customizations.health.argoproj.io_Application: |
    -- An Application that is pinned to a commit is Healthy only when that commit is synced and healthy.
    local os = require("os")
    local hs = {status = "Progressing", message = "Waiting for the comparison with Git"}
    local status = obj.status or {}
    if status.health == nil or status.health.status == nil then
      return hs
    end
    local source = obj.spec.source or {}
    if #(source.targetRevision or "") ~= 40 then
      hs.status = status.health.status
      hs.message = status.health.message or ""
      return hs
    end

    -- Report a slow sync as Degraded, so that the rollout waiting for it checks for a newer commit.
    -- Status timestamps are UTC strings, but os.date formats in the local time zone.
    local ahead = os.time() - os.time(os.date("!*t"))
    local long_ago = os.date("%Y-%m-%dT%H:%M:%SZ", os.time() - 300 - ahead)
    local function waiting(since)
      if since ~= nil and since < long_ago then
        hs.status = "Degraded"
        hs.message = hs.message .. ". Over 5 minutes so far; a newer commit would supersede it"
      end
      return hs
    end

    local sync = status.sync or {}
    local operation = status.operationState or {}
    if sync.revision ~= source.targetRevision or operation.phase == "Running" then
      hs.message = operation.message or hs.message
      return waiting(operation.phase == "Running" and operation.startedAt or nil)
    end
    if sync.status ~= "Synced" then
      if operation.phase == "Failed" or operation.phase == "Error" then
        hs.status = "Degraded"
      end
      hs.message = operation.message or "OutOfSync"
      if obj.operation == nil and hs.status ~= "Degraded" then
        hs.message = "OutOfSync, and waiting for a manual sync or a sync window"
        return waiting(operation.finishedAt or (obj.metadata or {}).creationTimestamp)
      end
      return hs
    end
    hs.status = status.health.status
    hs.message = status.health.message or hs.status
    if hs.status == "Progressing" then
      return waiting(status.health.lastTransitionTime)
    end
    return hs
  resource.customizations.health.novacron.io_DWCPFederation: |
    -- Healthy only if the operator has observed the current generation and reports Ready.
    local hs = {status = "Progressing", message = "Waiting for the operator"}
    local status = obj.status or {}
    if status.observedGeneration ~= obj.metadata.generation then
      return hs
    end
    local found = {}
    for _, condition in ipairs(status.conditions or {}) do
      if condition.status == "True" then
        found[condition.type] = condition
      elseif condition.type == "Ready" then
        hs.message = condition.message
      end
    end
    if found.Degraded then
      hs.status = "Degraded"
      hs.message = found.Degraded.message
    elseif found.Ready then
      hs.status = "Healthy"
      hs.message = found.Ready.message
    elseif found.Progressing then
      hs.message = found.Progressing.message
    end
    return hs
  resource.customizations.health.novacron.io_NovaCronCluster: |
    -- Healthy only if the operator has observed the current generation and reports Ready.
    local hs = {status = "Progressing", message = "Waiting for the operator"}
    local status = obj.status or {}
    if status.observedGeneration ~= obj.metadata.generation then
      return hs
    end
    local found = {}
    for _, condition in ipairs(status.conditions or {}) do
      if condition.status == "True" then
        found[condition.type] = condition
      elseif condition.type == "Ready" then
        hs.message = condition.message
      end
    end
    if found.Degraded then
      hs.status = "Degraded"
      hs.message = found.Degraded.message
    elseif found.Ready then
      hs.status = "Healthy"
      hs.message = found.Ready.message
    elseif found.Progressing then
      hs.message = found.Progressing.message
    end
    return hs
  resource.customizations.health.novacron.io_NovaCronRegion: |
    -- Healthy only if the operator has observed the current generation and reports Ready.
    local hs = {status = "Progressing", message = "Waiting for the operator"}
    local status = obj.status or {}
    if status.observedGeneration ~= obj.metadata.generation then
      return hs
    end
    local found = {}
    for _, condition in ipairs(status.conditions or {}) do
      if condition.status == "True" then
        found[condition.type] = condition
      elseif condition.type == "Ready" then
        hs.message = condition.message
      end
    end
    if found.Degraded then
      hs.status = "Degraded"
      hs.message = found.Degraded.message
    elseif found.Ready then
      hs.status = "Healthy"
      hs.message = found.Ready.message
    elseif found.Progressing then
      hs.message = found.Progressing.message
    end
    return hs
  resource.customizations.health.redis.redis.opstreelabs.in_RedisCluster: |
    local status = obj.status or {}
    local health = {Ready = "Healthy", Failed = "Degraded"}
    return {
      status = health[status.state or ""] or "Progressing",
      message = status.reason or "Waiting for the Redis operator",
    }
