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
