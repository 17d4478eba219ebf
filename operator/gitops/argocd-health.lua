-- Argo CD health check for all Concord resources. In the argocd-cm ConfigMap, set it as
-- resource.customizations.health.concord.io_<kind> for ConcordCluster, ConcordBackup, ConcordBackupSchedule,
-- ConcordOperation, ConcordUser and ConcordTenant.
local status = obj.status or {}
if status.observedGeneration ~= obj.metadata.generation then
  return { status = "Progressing", message = "Waiting for the operator" }
end

local conditions = {}
for _, condition in ipairs(status.conditions or {}) do
  conditions[condition.type] = condition
end

local health = conditions.Healthy
if health ~= nil then
  local names = { True = "Healthy", False = "Degraded", Unknown = "Progressing" }
  return { status = health.reason == "Paused" and "Suspended" or names[health.status], message = health.message }
end

-- An operator older than 0.5.0 wrote this status.
local progressing, stalled, ready = conditions.Progressing or {}, conditions.Stalled or {}, conditions.Ready or {}
if progressing.reason == "Paused" then
  return { status = "Suspended", message = progressing.message }
end
if stalled.status == "True" then
  return { status = "Degraded", message = stalled.message }
end
if ready.reason == "InvalidSchedule" or ready.reason == "QuorumLost" then
  return { status = "Degraded", message = ready.message }
end
return { status = ready.status == "True" and "Healthy" or "Progressing", message = ready.message or "" }
