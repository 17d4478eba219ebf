-- Health of ConcordClusters, ConcordBackups, ConcordBackupSchedules, ConcordUsers and ConcordTenants for Argo CD. In the
-- ConfigMap argocd-cm it is the value of resource.customizations.health.concord.io_ConcordCluster, and the same
-- for the other kinds.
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
-- Of a schedule that nobody understands, and of a cluster without a quorum: waiting does not help.
if ready.reason == "InvalidSchedule" or ready.reason == "QuorumLost" then
  return { status = "Degraded", message = ready.message }
end
return { status = "Progressing", message = ready.message }
