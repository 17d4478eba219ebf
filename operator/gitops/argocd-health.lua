-- Argo CD health check for ConcordClusters, ConcordBackups, ConcordBackupSchedules, ConcordUsers and ConcordTenants.
-- In the argocd-cm ConfigMap, set it as resource.customizations.health.concord.io_ConcordCluster, and likewise for the
-- other kinds.
local status = obj.status or {}
if status.observedGeneration ~= obj.metadata.generation then
  return { status = "Progressing", message = "Waiting for the operator" }
end

local conditions = {}
for _, condition in ipairs(status.conditions or {}) do
  conditions[condition.type] = condition
end

local function holds(type)
  return conditions[type] ~= nil and conditions[type].status == "True"
end

local progressing = conditions.Progressing
if progressing ~= nil and progressing.reason == "Paused" then
  return { status = "Suspended", message = progressing.message }
end
if holds("Stalled") then
  return { status = "Degraded", message = conditions.Stalled.message }
end
if holds("Ready") then
  local pending = holds("UpdatePending") and conditions.UpdatePending or conditions.Ready
  return { status = "Healthy", message = pending.message }
end
local ready = conditions.Ready or { message = "" }
-- Waiting does not fix an invalid schedule or a lost quorum.
if ready.reason == "InvalidSchedule" or ready.reason == "QuorumLost" then
  return { status = "Degraded", message = ready.message }
end
return { status = "Progressing", message = ready.message }
