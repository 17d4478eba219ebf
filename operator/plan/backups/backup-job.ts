import { settingsHash, type BackupPodOptions } from "../../resources/backup-pod.ts";
import type { Condition } from "../../api/v1alpha1/parts.ts";
import type { JobInfo, Obstacle } from "../observed.ts";
import { conditionOf } from "../status/condition-list.ts";
import { isObstacleReason, obstacleText } from "./obstacle.ts";

/** Returns whether a Job cannot start and has outdated settings. Its template is immutable. */
export const needsReplacement = (job: JobInfo, options: BackupPodOptions): boolean =>
  job.obstacle !== undefined && job.settingsHash !== settingsHash(options);

/**
 * Returns the reason and message of a backup whose Job cannot start.
 *
 * @param job - undefined if it does not exist
 * @param refusal - the API server's error from the last attempt to create it
 */
export function blockage(
  name: string,
  job: JobInfo | undefined,
  refusal: string | undefined,
  advice?: string,
): { readonly reason: string; readonly message: string } | undefined {
  const refused: Obstacle | undefined = refusal === undefined ? undefined : { reason: "JobRefused", message: refusal };
  const obstacle = job === undefined ? refused : job.obstacle;
  return obstacle && { reason: obstacle.reason, message: obstacleText(`Job ${name}`, obstacle, advice) };
}

/** Returns why a Job failed. One that never started reports only its deadline, so the earlier condition adds the cause. */
export function failureText(job: JobInfo, conditions: readonly Condition[] | undefined): string {
  const { reason = "", message = "" } = conditionOf(conditions, "Succeeded") ?? {};
  return isObstacleReason(reason) ? `${job.message}. ${message}` : job.message;
}
