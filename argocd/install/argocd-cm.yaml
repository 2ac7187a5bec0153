# Made by novacron from fleet/. Do not edit: change it there, then run `novacron synth`. File: argocd/install/argocd-cm.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
  namespace: argocd
  labels:
    app.kubernetes.io/part-of: argocd
data:
  resource.customizations.health.argoproj.io_Application: |
    local function check_other_application()
    -- As without a check, no sync wave waits for the Application, and it does not affect its parent's health.
    return {status = "Healthy", message = "Not assessed"}
    end

    local HAS_MUTATING_POLICIES = true

    -- Makes a sync wave wait for the Applications of the previous wave, and reports why it waits.
    local os = require("os")

    local COMMIT_LENGTH = 40

    local metadata = obj.metadata or {}
    local labels = metadata.labels or {}

    -- A root Application has no environment. Its parent, if any, belongs to the user.
    if labels["novacron.io/part"] == nil or labels["novacron.io/environment"] == nil then
      return check_other_application()
    end

    local annotations = metadata.annotations or {}
    local source = obj.spec.source or {}
    local status = obj.status or {}
    local health = status.health or {}
    local sync = status.sync or {}
    local operation = status.operationState or {}
    local region = labels["novacron.io/region"]

    -- A region that is Progressing for this long is reported as Degraded. It continues to sync, and later regions
    -- still wait. Without the mutating policies, only this makes the rollout check for an override.
    local slow_after = {seconds = 180, text = "3 minutes"}
    if not HAS_MUTATING_POLICIES and labels["novacron.io/part"] ~= "add-ons" then
      slow_after = {seconds = 30, text = "30 seconds"}
    end

    local function report(state, reason)
      return {status = state, message = (region and region .. ": " or "") .. reason}
    end

    -- Status timestamps are UTC strings, but os.date formats in the local time zone.
    local function seconds_ago(seconds)
      local ahead = os.time() - os.time(os.date("!*t"))
      return os.date("%Y-%m-%dT%H:%M:%SZ", os.time() - seconds - ahead)
    end

    -- Degraded makes the waiting Application show the reason, and retry.
    local function waiting(since, reason, state)
      if since ~= nil and since < seconds_ago(slow_after.seconds) then
        return report("Degraded", reason .. " (for over " .. slow_after.text .. ")")
      end
      return report(state or "Progressing", reason)
    end

    local last_apply = nil
    for _, entry in ipairs(metadata.managedFields or {}) do
      if entry.operation == "Apply" and (entry.time or "") > (last_apply or "") then
        last_apply = entry.time
      end
    end

    local function waiting_for_comparison()
      return waiting(last_apply, "waiting for the comparison with Git")
    end

    -- Argo CD omits empty values when it copies the source to the status.
    local function contains(copy, original)
      if type(original) ~= "table" then
        return copy == original or (copy == nil and (original == false or original == ""))
      end
      for key, value in pairs(original) do
        if not contains((type(copy) == "table" and copy or {})[key], value) then
          return false
        end
      end
      return true
    end

    if annotations["novacron.io/override"] then
      return report("Healthy", "under an override, so no sync waits for its health")
    end
    local awaited = annotations["novacron.io/awaited"]
    if awaited == "false" then
      return {status = "Healthy", message = "No other chart waits for this chart"}
    end
    if health.status == nil then
      return waiting_for_comparison()
    end

    local is_pinned = #(source.targetRevision or "") == COMMIT_LENGTH
    local is_add_on = region ~= nil and labels["novacron.io/part"] == "add-ons"
    if not (is_pinned or is_add_on or awaited == "true") then
      return {status = health.status, message = health.message or ""}
    end

    -- Later waves start only when this source was compared, applied and found healthy.
    local function find_error(kind)
      for _, condition in ipairs(status.conditions or {}) do
        if condition.type == kind then
          return condition.message
        end
      end
      return nil
    end

    -- Argo CD does not compare an Application whose cluster or project is missing.
    local problem = find_error("InvalidSpecError") or (health.status == "Unknown" and find_error("UnknownError"))
    if problem then
      return report("Degraded", problem)
    end
    local compared = (sync.comparedTo or {}).source or {}
    local is_compared = contains(compared, source) and contains(source, compared)
    if not is_compared or (is_pinned and sync.revision ~= source.targetRevision) then
      return waiting_for_comparison()
    end
    problem = find_error("ComparisonError") or find_error("UnknownError")
    if problem then
      return report("Degraded", problem)
    end

    local result = operation.syncResult or {}
    local is_current = result.revision == sync.revision
    local function failure()
      for _, resource in ipairs(result.resources or {}) do
        if resource.hookPhase == "Failed" or resource.hookPhase == "Error" then
          return resource.kind .. " " .. resource.name .. ": " .. (resource.message or "failed")
        end
      end
      return operation.message or "the sync failed"
    end

    if operation.phase == "Running" then
      local awaits_retry = operation.finishedAt ~= nil
      if awaits_retry and is_current then
        return report("Degraded", failure())
      end
      return waiting(operation.startedAt, operation.message or "syncing")
    end
    if obj.operation ~= nil or operation.phase == "Terminating" then
      return report("Progressing", "starting a sync")
    end
    local has_failed = operation.phase ~= nil and operation.phase ~= "Succeeded"
    if has_failed and is_current then
      return report("Degraded", failure())
    end
    if sync.status ~= "Synced" then
      local reason = find_error("SyncError") or "OutOfSync, and waiting for a manual sync or a sync window"
      return waiting(operation.finishedAt or metadata.creationTimestamp, reason)
    end
    -- Argo CD does not compare hooks, so an unrelated commit is Synced although they have not passed.
    if has_failed and annotations["novacron.io/has-hooks"] then
      return report("Degraded", failure() .. "; repeat the hooks with `argocd app sync " .. metadata.name .. "`")
    end

    -- The order policy ends a soak only after the refresh that the rollout has just requested. If that takes long,
    -- the policy decides, so that an unreachable region does not keep the rollout from a newer commit.
    local REFRESH_SECONDS = 20
    local awaits_refresh = annotations["novacron.io/soak"] and annotations["argocd.argoproj.io/refresh"]
    if health.status == "Healthy" and awaits_refresh and (last_apply or "") > seconds_ago(REFRESH_SECONDS) then
      return report("Progressing", "waiting for a response from the cluster")
    end

    local reason = "the manifests are applied, and the objects are " .. health.status
    if health.status == "Healthy" then
      return report("Healthy", reason)
    end
    reason = reason .. "; see `argocd app get " .. (metadata.name or "") .. "`"
    if health.status == "Suspended" then
      return waiting(health.lastTransitionTime, reason, "Suspended")
    end
    if health.status == "Degraded" then
      return report(health.status, reason)
    end
    return waiting(health.lastTransitionTime, reason)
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
    -- The Redis operator leaves the state Ready when a pod is not ready.
    if obj.metadata.namespace ~= "novacron" or obj.metadata.name ~= "novacron-redis" then
      -- As without a check, no sync waits for your own RedisCluster, and it does not affect its Application.
      return {status = "Healthy", message = "Not assessed"}
    end
    local status = obj.status or {}
    local health = {Ready = "Healthy", Failed = "Degraded"}
    return {
      status = health[status.state or ""] or "Progressing",
      message = status.reason or "Waiting for the Redis operator",
    }
