import type { Health, MemberHealth, FindingCode } from "../../../contract/health/health.ts";

/** What holds, the findings that would deny it, and the fact without which nobody has looked. */
const CHECKS: readonly (readonly [string, readonly FindingCode[], keyof MemberHealth])[] = [
  ["A leader is elected", [], "id"],
  ["All members respond", ["memberMissing", "recovering"], "id"],
  ["The cluster survives a failure", ["fewVoters", "memberMissing"], "id"],
  ["No member lags behind", ["lag", "learner", "memberMissing"], "lag"],
  ["Storage has room", ["noSpace", "fillsUp"], "quotaBytes"],
  ["The disks are fast", ["slowDisk"], "slowestSyncMs"],
  ["No member is overloaded", ["overloaded", "pauses"], "longestPauseMs"],
  ["The clocks agree", ["clock"], "clockAheadMs"],
  ["No certificate expires soon", ["certificate"], "certificateNotAfter"],
  ["No configuration was rejected", ["configurationRejected"], "state"],
  ["There is a recent backup", ["backupOld", "memberMissing"], "lastBackupAt"],
  ["The versions are the same", ["versions"], "version"],
];

/** None while the cluster is unavailable: too little is known then. */
export function passedChecks({ state, findings, members }: Health): string[] {
  if (state === "unavailable") return [];
  return CHECKS.filter(
    ([, codes, fact]) =>
      !findings.some(({ code }) => codes.includes(code)) && members.some((member) => member[fact] !== undefined),
  ).map(([text]) => text);
}
